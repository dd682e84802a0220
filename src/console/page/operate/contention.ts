/** Waits come and go between two looks: the rows that are waited for again and again are found by counting. */
import type { Contention } from '../../api.ts';
import { LISTED_MAX } from '../../bounds.ts';

export interface Contended extends Contention {
  /** Waiters of all looks together. */
  readonly seen: number;
}

/** Those of now, then the ones that have been seen most. Rows whose keys are not shown are one line for their table. */
export function withLook(
  before: readonly Contended[],
  now: readonly Contention[],
): readonly Contended[] {
  const keyOf = ({ table, row }: Contention): string => JSON.stringify([table, row]);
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
