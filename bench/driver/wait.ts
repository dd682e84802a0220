/** Polls for conditions and times work. */
import { QuorateError } from '../../base/errors.ts';
import { REAL_CLOCK } from './database.ts';

export const POLL_MS = 25;
const WAIT_MAX_MS = 1_800_000;

export async function waitFor(
  what: string,
  isDone: () => Promise<boolean> | boolean,
  { clock = REAL_CLOCK, maxMs = WAIT_MAX_MS, pollMs = POLL_MS } = {},
): Promise<void> {
  const deadlineMs = clock.nowMs() + maxMs;
  while (!(await isDone())) {
    if (clock.nowMs() > deadlineMs)
      throw new QuorateError('bench', `timed out after ${maxMs / 1000} s waiting for ${what}`);
    await clock.sleep(pollMs);
  }
}

/** Returns how many milliseconds the work took. */
export async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

/** Repeats the work for `forMs`, at least once, and returns its mean time in microseconds. */
export async function meanTimeUs(forMs: number, work: () => Promise<unknown>): Promise<number> {
  let [count, totalMs] = [0, 0];
  for (; count === 0 || totalMs < forMs; count++) totalMs += await timeMs(work);
  return (totalMs * 1000) / count;
}
