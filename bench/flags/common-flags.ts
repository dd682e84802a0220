/** The flags that several benchmarks share. Every process loads this folder, so it must not import a benchmark. */
import type { Flags } from '../../src/bin/cli/definition.ts';
import { DELAY_FLAGS } from '../../src/bin/cli/delay-flags.ts';

interface IntegerFlag {
  readonly value: string;
  readonly description: string;
  readonly default: number;
  readonly range: readonly [min: number, max: number];
}

export function integer(
  description: string,
  byDefault: number,
  min = 1,
  max = Number.MAX_SAFE_INTEGER,
): IntegerFlag {
  return { value: 'n', description, default: byDefault, range: [min, max] };
}

export function port(description: string, byDefault: number, max: number): IntegerFlag {
  return { ...integer(description, byDefault, 1, max), value: 'port' };
}

export function portFlags(
  max: number,
): Record<'sql-port' | 'http-port' | 'peer-port', IntegerFlag> {
  return {
    'sql-port': port('First SQL port of the new cluster.', 17_432, max),
    'http-port': port('First HTTP port of the new cluster.', 17_480, max),
    'peer-port': port('First peer port of the new cluster.', 17_532, max),
  };
}

export const LATENCY_FLAGS = {
  profile: {
    value: 'rack|zones|regions',
    description:
      'Set `--rtt` and `--sync-delay` as for one rack (0.2 and 0.1), three zones (2 and 1) or three regions (60 and 1).',
  },
  ...DELAY_FLAGS,
} as const satisfies Flags;
