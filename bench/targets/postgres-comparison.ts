/** Defines targets that run the same measurement on Quorate and on PostgreSQL with two standbys. */
import type { Target } from '../driver/target.ts';
import type { Runner } from '../runner.ts';
import type { BenchmarkTarget, Cell, CellRun, Heading, Sample } from './benchmark-target.ts';
import { memoized } from './benchmark-target.ts';

export type SqlSystem = 'quorate' | 'postgres';

export const READ_COMMITTED_PEER = 'PostgreSQL ANY 1, read committed';
export const SERIALIZABLE_PEER = 'PostgreSQL ANY 1, serializable';

/** `settings` apply to PostgreSQL's sessions. */
export function serverOf(runner: Runner, system: SqlSystem, settings = ''): Promise<Target> {
  return system === 'quorate' ? runner.quorate() : runner.postgres(settings);
}

export function againstPostgres(
  heading: Heading & { readonly peer?: string; readonly phase?: number },
  measure: (runner: Runner, system: SqlSystem, run: CellRun) => Promise<Sample>,
): BenchmarkTarget {
  const { name, unit, needs = [], phase = 0 } = heading;
  const cellOn = (system: SqlSystem): Cell => ({
    name: `${name}, ${system}`,
    phase,
    measure: (runner, run) => measure(runner, system, run),
  });
  return {
    peer: unit === 'per second' ? READ_COMMITTED_PEER : 'PostgreSQL ANY 1',
    ...heading,
    ours: cellOn('quorate'),
    theirs: cellOn('postgres'),
    needs: [...needs, 'postgres'],
  };
}

export function withMemoizedCells(target: BenchmarkTarget): BenchmarkTarget {
  return { ...target, ours: memoized(target.ours), theirs: memoized(target.theirs) };
}
