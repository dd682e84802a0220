import { describe, expect, it } from 'vitest';
import type { ContentionSettings } from '../../../../base/contention/contention-tracker.ts';
import { ContentionTracker, SITES_MAX } from '../../../../base/contention/contention-tracker.ts';

const HOUR_MS = 3_600_000;

function start(
  settings: Partial<ContentionSettings> = {},
  time = { ms: 1e9 },
): { tracker: ContentionTracker; time: { ms: number } } {
  const env = {
    clock: { wallMs: () => time.ms, monotonicMs: () => time.ms },
    scheduler: { defer: queueMicrotask },
  };
  return { tracker: new ContentionTracker(env, { deferAfterWaits: 4, ...settings }), time };
}

type Node = ReturnType<typeof start>;

describe('deferral', () => {
  const wait = ({ tracker, time }: Node, tableId: number, times: number, everyMs: number): void => {
    for (let i = 0; i < times; i++, time.ms += everyMs) tracker.noteLockWait(tableId);
  };

  it('begins after many lock waits in one second', () => {
    const node = start();
    wait(node, 1, 3, 10);
    wait(node, 2, 40, 500);
    expect([1, 2].map((id) => node.tracker.defersUpdates(id))).toEqual([false, false]);
    wait(node, 1, 4, 10);
    expect([1, 2].map((id) => node.tracker.defersUpdates(id))).toEqual([true, false]);
  });

  it('lasts for two minutes', () => {
    const node = start();
    wait(node, 1, 4, 0);
    node.time.ms += 119_999;
    expect(node.tracker.defersUpdates(1)).toBe(true);
    node.time.ms++;
    expect(node.tracker.defersUpdates(1)).toBe(false);
  });

  it('applies to every table if the threshold is 0, unless it is switched off', () => {
    expect(start({ deferAfterWaits: 0 }).tracker.defersUpdates(3)).toBe(true);
    expect(
      start({ deferAfterWaits: 0, contentionOff: ['deferral'] }).tracker.defersUpdates(3),
    ).toBe(false);
  });
});

describe('read sites', () => {
  it('expire', () => {
    const { tracker, time } = start();
    tracker.learn('s', 1, 'write');
    expect(tracker.reservationOf('s', 1)).toBe('exclusive');
    time.ms += 7 * 24 * HOUR_MS;
    expect([tracker.reservationOf('s', 1), tracker.all()]).toEqual([undefined, []]);
  });

  it('reserve a read that is seldom written only after a conflict', () => {
    const { tracker } = start();
    tracker.learn('s', 1, 'write');
    for (let i = 0; i < 50; i++) tracker.noteReadEnd('s', 1, i % 5 === 0 ? 'written' : 'read only');
    expect(tracker.reservationOf('s', 1)).toBeUndefined();
    tracker.noteContention(1);
    expect(tracker.reservationOf('s', 1)).toBe('exclusive');
  });

  it('reserve other reads of a contended table, until they turn out to be read-only', () => {
    const { tracker, time } = start();
    const modes = (...statements: string[]): unknown[] =>
      statements.map((each) => tracker.reservationOf(each, 1));
    tracker.noteContention(1);
    expect([...modes('s'), tracker.reservationOf('s', 2)]).toEqual(['shared', undefined]);
    for (let i = 0; i < 2; i++) tracker.noteReadEnd('s', 1, 'read only');
    for (let i = 0; i < 9; i++) tracker.noteReadEnd('t', 1, 'unwritten');
    expect(modes('s', 't')).toEqual([undefined, 'shared']);
    tracker.learn('t', 1, 'write');
    time.ms += 2 * HOUR_MS;
    expect(modes('t', 'u')).toEqual(['exclusive', undefined]);
  });

  it('keep the format in which version 4 sends and stores them', () => {
    const { tracker, time } = start();
    const sites = [
      { statement: '*', table: 1, until: { contention: time.ms + 1 }, written: 1, writing: 1 },
      { statement: 's', table: 2, until: { write: time.ms + 1 }, written: 0.6, writing: 0.9 },
    ];
    tracker.merge(sites);
    expect([tracker.reservationOf('s', 1), tracker.reservationOf('s', 2)]).toEqual([
      'shared',
      'exclusive',
    ]);
    expect(tracker.all()).toEqual(sites);
  });

  it('accept the kinds of evidence of release 5', () => {
    const { tracker, time } = start();
    const sites = Object.entries({ '*': 'explicit', s: 'writer' }).map(([statement, kind]) => ({
      statement,
      table: 1,
      until: { [kind]: time.ms + 1 },
      written: 1,
      writing: 1,
    }));
    tracker.merge(sites);
    expect([tracker.isUncontended(1), tracker.reservationOf('s', 1)]).toEqual([false, 'exclusive']);
  });

  it('are bounded', () => {
    const { tracker } = start();
    for (let table = 0; table <= SITES_MAX.usual; table++) tracker.learn('s', table, 'write');
    expect([tracker.all().length, tracker.hasTable(0)]).toEqual([SITES_MAX.usual, false]);
  });
});

describe('optimistic locks', () => {
  /** Returns how many writers have to commit before the next one need not wait, or Infinity. */
  function commitsNeeded({ tracker }: Node): number {
    for (let count = 0; count < 100; count++) {
      if (tracker.locksOptimistically(1)) return count;
      tracker.noteLocksFree(1);
    }
    return Infinity;
  }

  it('need more commits if writers overlap', () => {
    const node = start();
    expect(commitsNeeded(node)).toBe(2);
    void node.tracker.noteLocking(1, 'overlap');
    expect(commitsNeeded(node)).toBe(50);
  });

  it.each([
    ['collision', HOUR_MS],
    ['explicit', HOUR_MS],
  ] as const)('stop on all nodes after the evidence %s', async (evidence, ms) => {
    const node = start();
    const peer = start({}, node.time);
    node.tracker.onEvidence = (sites) => peer.tracker.merge(sites);
    commitsNeeded(node);
    await Promise.resolve();
    expect(commitsNeeded(peer)).toBe(0);
    await node.tracker.noteLocking(1, evidence);
    expect(node.tracker.noteLocking(1, evidence)).toBeUndefined();
    node.time.ms += ms - 1;
    expect(commitsNeeded(peer)).toBe(Infinity);
    node.time.ms++;
    expect(commitsNeeded(peer)).toBeLessThanOrEqual(2);
  });
});
