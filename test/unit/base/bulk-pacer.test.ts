import { expect, it } from 'vitest';
import { BulkPacer } from '../../../base/bulk-pacer.ts';

/** Returns the share of the time in which a job works beside this many short requests per second. */
async function workShare(perSecond: number, stepMs: number): Promise<number> {
  let nowMs = 5000;
  const runQueue = {
    get shortRequests() {
      return Math.floor((nowMs * perSecond) / 1000);
    },
  };
  const after = (ms: number, fn: () => void): void => {
    nowMs += ms;
    fn();
  };
  const pacer = new BulkPacer({
    clock: { monotonicMs: () => nowMs },
    scheduler: { after, runQueue },
  });
  for (let step = 0; step < 2000; step++) {
    nowMs += stepMs;
    await pacer.pause();
  }
  return (2000 * stepMs) / (nowMs - 5000);
}

it.each([
  ['an idle node', 0, 1, 1],
  ['a few requests', 10, 1, 0.92],
  ['steady requests', 200, 1, 0.42],
  ['steady requests, with long steps', 200, 30, 0.42],
  ['a saturated node', 5000, 5, 1],
  ['a job that mostly waits', 200, 1000, 0.93],
])('paces %s', async (_, perSecond, stepMs, share) => {
  expect(await workShare(perSecond, stepMs)).toBeCloseTo(share, 1);
});
