/** Polls for a condition that a benchmark waits for. */
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../base/errors.ts';

export const POLL_MS = 25;
const WAIT_MAX_MS = 1_800_000;

export async function waitFor(what: string, isDone: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + WAIT_MAX_MS;
  while (!(await isDone())) {
    if (performance.now() > deadlineMs) {
      throw new QuorateError('bench', `timed out waiting for ${what}`);
    }
    await sleep(POLL_MS);
  }
}
