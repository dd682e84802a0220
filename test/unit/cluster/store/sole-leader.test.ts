/** CLOCK-5: tests when a node may assume that it leads every range. */
import { describe, expect, it } from 'vitest';
import { LeaderState } from '../../../../cluster/leader/leader-state.ts';
import { leadsEverything } from '../../../../cluster/store/sole-leader.ts';
import type { Span } from '../../../../base/span.ts';
import { KEY_MAX, KEY_MIN, key } from '../../../../base/span.ts';

interface Range {
  readonly state: { readonly descriptor: Span };
  readonly replica: {
    readonly leaderState: LeaderState | undefined;
    isCertain(leader: LeaderState): boolean;
  };
}

function range(start: string, end: string, leader?: LeaderState, hasLease = true): Range {
  const descriptor = { start: key(start), end: key(end) };
  return { state: { descriptor }, replica: { leaderState: leader, isCertain: () => hasLease } };
}

const all = (...ranges: Range[]): ReadonlyMap<number, Range> => new Map(ranges.entries());
const leader = (): LeaderState =>
  new LeaderState(1, 1, { env: {} } as ConstructorParameters<typeof LeaderState>[2]);

describe('leadsEverything', () => {
  it('is true when the node leads every range, listed in any order', () => {
    expect(leadsEverything(all(range(KEY_MIN, KEY_MAX, leader())))).toBe(true);
    const parts = [range('m', 't', leader()), range(KEY_MIN, 'm', leader())];
    expect(leadsEverything(all(...parts, range('t', KEY_MAX, leader())))).toBe(true);
  });

  it('is false when a range has another leader or is unknown', () => {
    expect(leadsEverything(all(range(KEY_MIN, 'm', leader()), range('m', KEY_MAX)))).toBe(false);
    expect(leadsEverything(all(range(KEY_MIN, 'm', leader())))).toBe(false);
    expect(leadsEverything(all(range('m', KEY_MAX, leader())))).toBe(false);
    expect(leadsEverything(all())).toBe(false);
  });

  it('is false without a lease, or once a split is proposed', () => {
    expect(leadsEverything(all(range(KEY_MIN, KEY_MAX, leader(), false)))).toBe(false);
    const splitting = leader();
    splitting.isSplitting = true;
    expect(leadsEverything(all(range(KEY_MIN, KEY_MAX, splitting)))).toBe(false);
  });
});
