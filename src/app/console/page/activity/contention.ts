/**
 * Finds frequently contended rows by counting lock waits across polls, since a single wait is usually too short to
 * notice.
 */
import { LISTED_MAX } from '../../bounds.ts';
import type { ContendedLock } from '../../reports/activity-types.ts';

export interface Contended extends ContendedLock {
  /** The total number of waiters seen across all polls. */
  readonly seen: number;
}

/**
 * Adds one poll to the counts. Current waits come first, then the most frequently seen. Rows whose keys are hidden
 * share one line per table.
 */
export function withSample(
  before: readonly Contended[],
  now: readonly ContendedLock[],
): readonly Contended[] {
  const keyOf = ({ table, row }: ContendedLock): string => JSON.stringify([table, row]);
  const all = new Map<string, Contended>(
    before.map((each) => [keyOf(each), { ...each, holders: [], waiters: [] }]),
  );
  for (const each of now) {
    const { holders = [], waiters = [], seen = 0 } = all.get(keyOf(each)) ?? {};
    all.set(keyOf(each), {
      ...each,
      holders: [...new Set([...holders, ...each.holders])],
      waiters: [...waiters, ...each.waiters],
      seen: seen + each.waiters.length,
    });
  }
  const isNow = ({ waiters }: Contended): number => Number(waiters.length > 0);
  return [...all.values()]
    .sort((a, b) => isNow(b) - isNow(a) || b.seen - a.seen)
    .slice(0, LISTED_MAX);
}
