/** The parts of `.ci/full`. Each can run alone, and must end within 30 minutes on two cores. */
import { recordedCosts } from './recorded-costs.ts';
import { TIERS, filesMatching } from './tiers.ts';

export interface Part {
  readonly name: string;
  /** The major version of Node.js. */
  readonly node: number;
  /** What it needs beyond the programs of `.ci/run`, by the names of the steps of `.ci/install`. */
  readonly programs?: readonly string[];
  /** The test files. They run after the commands, which can install drivers that they need. */
  readonly files: readonly string[];
  /** Vitest's configuration for the files, if it is not the usual one. */
  readonly config?: string;
  readonly commands?: readonly string[];
}

/** The oldest supported version, and every newer LTS. */
export const NODE_VERSIONS = [20, 22, 24, 26];
const OLDEST = Math.min(...NODE_VERSIONS);
const NEWEST = Math.max(...NODE_VERSIONS);

const CLIENTS = filesMatching(['test/clients/*.test.ts']);
const PROCESSES = TIERS.e2e.filter((file) => !CLIENTS.includes(file));
/** The tests with real processes that depend most on Node.js itself: on its sockets, files, threads, heap and crypto. */
const VERSION_SENSITIVE = filesMatching([
  'test/e2e/{call-workers,certificates,crash,demo,memory-limit,package,psql,stored-formats}.test.ts',
]);

const costOf = recordedCosts('full');

/** Divides the files into `count` parts of about equal cost. */
function divided(name: string, node: number, files: readonly string[], count: number): Part[] {
  const parts = Array.from({ length: count }, (_, i) => ({
    name: `${name}-${i + 1}`,
    node,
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
  { name: 'static', node: NEWEST, files: [], commands: ['.ci/static'] },
  // The simulator needs much less CPU time on the newest version.
  ...divided('simulated', NEWEST, [...TIERS.slow, ...TIERS.sim], 2),
  ...divided('processes', OLDEST, PROCESSES, 2).map((part) => ({
    ...part,
    programs: ['namespaces'],
  })),
  ...NODE_VERSIONS.map((node) => ({
    name: `node-${node}`,
    node,
    files: [...TIERS.quick, ...(node === OLDEST ? [] : VERSION_SENSITIVE)],
  })),
  {
    name: 'clients',
    node: OLDEST,
    programs: ['runtimes'],
    files: CLIENTS,
    commands: ['npm run --silent clients -- --all'],
  },
  {
    name: 'upgrade',
    node: OLDEST,
    files: [],
    commands: ['npm run --silent chaos -- --scenario network --minutes 0 --faults upgrade'],
  },
  {
    name: 'windows',
    node: OLDEST,
    programs: ['wine'],
    files: TIERS.windows,
    config: 'test/windows/vitest.config.ts',
  },
];
