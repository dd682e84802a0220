import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { HotRows } from '../../../../base/contention/hot-rows.ts';
import type { Key } from '../../../../base/span.ts';

const keys = (count: number): Key[] => Array.from({ length: count }, (_, i) => `row ${i}` as Key);

function start(time = { ms: 1 }): HotRows {
  return new HotRows({
    clock: { monotonicMs: () => time.ms },
    scheduler: { defer: queueMicrotask },
  });
}

function run(hot: HotRows, count: number, hasConflict: boolean, durationMs: number): void {
  for (let i = 0; i < count; i++) hot.noteEnd(1, hasConflict, durationMs);
}

describe('hot rows', () => {
  it.each([
    ['most transactions conflict', 90, 10, 8, true],
    ['they conflict on two rows', 90, 10, 2, false],
    ['a few fast clients conflict', 90, 1, 8, false],
    ['a few transactions wait for long', 5, 1000, 8, false],
  ])('decide on a crowd if %s', async (_, conflicts, durationMs, rows, isCrowded) => {
    const hot = start();
    run(hot, 10, false, 10);
    run(hot, conflicts, true, durationMs);
    hot.heat(new Map([[1, keys(rows)]]), 'cycle');
    await setImmediate();
    expect(hot.isCrowded(1)).toBe(isCrowded);
  });

  it('see no crowd if most transactions run on other nodes without conflicts', async () => {
    const [hot, peer] = [start(), start()];
    hot.askTallies = (id) => Promise.resolve([peer.tallyOf(id)]);
    run(peer, 6, false, 10);
    run(hot, 4, true, 10);
    hot.heat(new Map([[1, keys(8)]]), 'cycle');
    await setImmediate();
    expect(hot.isCrowded(1)).toBe(false);
  });

  it('crowd a table on all nodes, and only while most transactions conflict', async () => {
    const time = { ms: 1 };
    const [hot, idle] = [start(time), start(time)];
    hot.onReports = (reports) => {
      for (const report of reports) idle.merge(report);
    };
    run(hot, 20, true, 10);
    hot.heat(new Map([[1, keys(8)]]), 'cycle');
    await setImmediate();
    expect(idle.isCrowded(1)).toBe(true);
    const states: boolean[] = [];
    for (const conflicts of [9, 9, 9, 9, 4, 4, 4, 4, 4]) {
      time.ms += 1000;
      run(hot, conflicts, true, 10);
      run(hot, 10 - conflicts, false, 10);
      hot.heat(new Map([[1, []]]), 'prevented');
      await setImmediate();
      states.push(hot.isCrowded(1));
    }
    expect(states.indexOf(false)).toBe(7);
  });

  it('end a crowd on all nodes as soon as few transactions conflict', async () => {
    const [hot, calm] = [start(), start()];
    calm.askTallies = (id) => Promise.resolve([hot.tallyOf(id)]);
    calm.onReports = (reports) => {
      for (const report of reports) hot.merge(report);
    };
    run(hot, 20, true, 10);
    for (const node of [hot, calm])
      node.merge({ tableId: 1, queueId: 1, keys: [], isCrowded: true });
    for (const isCrowded of [true, false]) {
      run(calm, 20, false, 10);
      await setImmediate();
      expect([hot.isCrowded(1), calm.isCrowded(1)]).toEqual([isCrowded, isCrowded]);
    }
  });

  it.each([
    [10, false],
    [200, true],
  ])('forget calm traffic of %d ms only if it has stopped', (durationMs, isCalm) => {
    const time = { ms: 1 };
    const hot = start(time);
    run(hot, 100, false, durationMs);
    time.ms += 300;
    expect(hot.isCalm(1)).toBe(isCalm);
  });

  it('follow a queue that has joined another', () => {
    const hot = start();
    hot.link([2, 3]);
    hot.link([1, 2]);
    expect(hot.queueOf(3)).toBe(1);
  });

  it('of the tables in one cycle share a queue, and are bounded', () => {
    const hot = start();
    hot.heat(new Map([3, 2].map((id) => [id, keys(200)])), 'cycle');
    expect([1, 2, 3].map((id) => hot.queueOf(id))).toEqual([undefined, 2, 2]);
    expect(keys(200).filter((key) => hot.isHot(3, key))).toHaveLength(128);
  });
});
