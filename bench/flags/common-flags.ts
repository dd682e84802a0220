/** The flags that several benchmarks share. Every process loads this folder, so it must not import a benchmark. */
import type { FlagValues, Flags } from '../../src/app/flags/definition.ts';
import { DELAY_FLAGS } from '../../src/app/flags/delay-flags.ts';

const UNBOUNDED = Number.MAX_SAFE_INTEGER;

interface IntegerFlag {
  readonly value: string;
  readonly description: string;
  readonly default: number;
  readonly range: readonly [min: number, max: number];
}

export function integer(description: string, usual: number, min = 1, max = UNBOUNDED): IntegerFlag {
  return { value: 'n', description, default: usual, range: [min, max] };
}

export function port(description: string, byDefault: number, max: number): IntegerFlag {
  return { ...integer(description, byDefault, 1, max), value: 'port' };
}

export function portFlags(max: number) {
  return {
    'sql-port': port('First SQL port of the new cluster.', 17_432, max),
    'http-port': port('First HTTP port of the new cluster.', 17_480, max),
    'peer-port': port('First peer port of the new cluster.', 17_532, max),
  };
}

export function text(value: string, description: string) {
  return { value, description };
}

/** A comma-separated list of names. `shownDefault` says what the command does without it. */
export function names(description: string, shownDefault: string) {
  return { value: 'name,...', description, shownDefault };
}

export const RESULT_FILE = text('file', 'Write the results to this JSON file.');

export const LATENCY_FLAGS = {
  profile: {
    value: 'rack|zones|regions',
    description:
      'Set `--rtt` and `--sync-delay` as for one rack (0.2 and 0.1), three zones (2 and 1) or three regions (60 and 1).',
  },
  ...DELAY_FLAGS,
} as const satisfies Flags;

export type LatencyFlags = FlagValues<typeof LATENCY_FLAGS>;

export const POSTGRES_PORT = port('First port for PostgreSQL.', 17_550, 65_000);
