/** Repeats the steps of an online schema change through leader changes and short outages. */
import { FullReplicas, KvError } from '../../../base/kv/kv-errors.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { CopyPorts } from './copy-ports.ts';
import { cancellationOf } from '../../../base/cancellation.ts';
import { sessionWait } from '../../../base/waits.ts';

export type RetryPorts = Pick<CopyPorts, 'signal' | 'scheduler'>;

/** With exponential backoff, the pauses between these tries add up to about a minute. */
const TRIES_MAX = 40;
const FIRST_PAUSE_MS = 5;
const PAUSE_MS_MAX = 2000;

export function isTransient(error: unknown): error is KvError {
  if (!(error instanceof KvError)) return false;
  const { code, retry, ambiguous } = error;
  return retry !== 'never' || ambiguous || code === 'unavailable' || code === 'overloaded';
}

/** Runs `work` until it succeeds. It must cope with the effects of an earlier try whose commit was ambiguous. */
export function* retrying<T>(ports: RetryPorts, work: () => Steps<T>): Steps<T> {
  for (let tries = 1; ; tries++) {
    try {
      return yield* work();
    } catch (error) {
      // After a deadlock the session keeps its other locks, so a retry would close the same cycle.
      if (!isTransient(error) || error.code === 'deadlock') throw error;
      // A full disk needs an operator, so the client must hear of it.
      if (error instanceof FullReplicas) throw error;
      // The statement has had no visible effect, whatever became of this commit.
      if (tries >= TRIES_MAX) throw new KvError('unavailable', error.message, {}, error);
    }
    yield* backOff(ports, tries);
  }
}

export function* backOff({ signal, scheduler }: RetryPorts, tries: number): Steps<void> {
  signal.throwIfAborted();
  const pauseMs = Math.min(FIRST_PAUSE_MS * 2 ** (tries - 1), PAUSE_MS_MAX);
  const paused = new Promise<void>((resolve) => scheduler.after(pauseMs, resolve));
  yield* wait(sessionWait(cancellationOf(signal), 'retry wait', paused));
  signal.throwIfAborted();
}
