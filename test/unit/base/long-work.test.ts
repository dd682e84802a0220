/** Checks that `LongWork` yields once its time slice is used up, and not earlier. */
import { expect, it } from 'vitest';
import { run } from '../../../base/steps.ts';
import { LongWork } from '../../../base/long-work.ts';

it('yields to the event loop after a few milliseconds', async () => {
  let now = 1000;
  const deferred: (() => void)[] = [];
  const work = new LongWork({
    clock: { monotonicMs: () => now },
    scheduler: { defer: (fn) => deferred.push(fn) },
  });
  const first = run(work.yieldNow());
  deferred.pop()?.();
  await first;
  now += 4;
  expect(run(work.yieldNow())).toBeUndefined();
  now += 4;
  const second = run(work.yieldNow());
  expect(second).toBeInstanceOf(Promise);
  now += 100;
  deferred.pop()?.();
  await second;
  expect(run(work.yieldNow())).toBeUndefined();
});
