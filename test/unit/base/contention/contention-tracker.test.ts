import { describe, expect, it } from 'vitest';
import type { ContentionSettings } from '../../../../base/contention/contention-tracker.ts';
import { ContentionTracker } from '../../../../base/contention/contention-tracker.ts';

const HOUR_MS = 3_600_000;

function start(
  settings: Partial<ContentionSettings> = {},
  time = { ms: 1e9 },
): { tracker: ContentionTracker; time: { ms: number } } {
  const env = {
    clock: { wallMs: () => time.ms },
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

describe('optimistic locks', () => {
  /** Returns how many writers have to commit before the next one need not wait, or Infinity. */
  function commitsNeeded({ tracker }: Node): number {
    for (let count = 0; count < 1000; count++) {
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

  /** Returns a node, and a peer that has learned from it that the table is optimistic. */
  async function optimisticPair(): Promise<[Node, Node]> {
    const node = start();
    const peer = start({}, node.time);
    node.tracker.onEvidence = (tables) => peer.tracker.merge(tables);
    commitsNeeded(node);
    await Promise.resolve();
    expect(commitsNeeded(peer)).toBe(0);
    return [node, peer];
  }

  it('stop on all nodes after a collision, until each has had many commits without one', async () => {
    const [node, peer] = await optimisticPair();
    await node.tracker.noteLocking(1, 'collision');
    expect(node.tracker.noteLocking(1, 'collision')).toBeUndefined();
    expect([node, peer].map(commitsNeeded)).toEqual([256, 256]);
  });

  it('stop on all nodes for an hour after an explicit lock', async () => {
    const [node, peer] = await optimisticPair();
    await node.tracker.noteLocking(1, 'explicit');
    expect(node.tracker.noteLocking(1, 'explicit')).toBeUndefined();
    node.time.ms += HOUR_MS - 1;
    expect(commitsNeeded(peer)).toBe(Infinity);
    node.time.ms++;
    expect(commitsNeeded(peer)).toBeLessThanOrEqual(2);
  });
});
