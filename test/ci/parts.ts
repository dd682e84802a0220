/** The parts of `.ci/full`. Each can run alone, and must end within 30 minutes on two cores. */
import { recordedCosts } from './recorded-costs.ts';
import { TIERS, filesMatching } from './tiers.ts';

export interface Part {
  readonly name: string;
  /** What it needs beyond the programs of `.ci/run`, by the names of the steps of `.ci/install`. */
  readonly programs?: readonly string[];
  /** The test files. They run after the commands, which can install drivers that they need. */
  readonly files: readonly string[];
  /** Vitest's configuration for the files, if it is not the usual one. */
  readonly config?: string;
  readonly commands?: readonly string[];
}

const CLIENTS = filesMatching(['test/clients/*.test.ts']);
const PROCESSES = TIERS.e2e.filter((file) => !CLIENTS.includes(file));

const costOf = recordedCosts('full');

/** Divides the files into `count` parts of about equal cost. */
function divided(name: string, files: readonly string[], count: number): Part[] {
  const parts = Array.from({ length: count }, (_, i) => ({
    name: `${name}-${i + 1}`,
    files: [] as string[],
    seconds: 0,
  }));
  for (const file of [...files].sort((a, b) => costOf(b) - costOf(a))) {
    const lightest = parts.reduce((a, b) => (b.seconds < a.seconds ? b : a));
    lightest.files.push(file);
    lightest.seconds += costOf(file);
  }
  return parts;
}

export const PARTS: readonly Part[] = [
  { name: 'static', files: [], commands: ['.ci/static'] },
  { name: 'quick', files: TIERS.quick },
  ...divided('simulated', [...TIERS.slow, ...TIERS.sim], 2),
  ...divided('processes', PROCESSES, 2).map((part) => ({ ...part, programs: ['namespaces'] })),
  { name: 'clients', files: CLIENTS, commands: ['npm run --silent clients -- --all'] },
  {
    name: 'upgrade',
    files: [],
    commands: ['npm run --silent chaos -- --scenario network --minutes 0 --faults upgrade'],
  },
  {
    name: 'windows',
    programs: ['wine'],
    files: TIERS.windows,
    config: 'test/windows/vitest.config.ts',
  },
];
