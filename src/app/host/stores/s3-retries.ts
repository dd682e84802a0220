/**
 * Repeats the failed calls of one S3 store. Every transient failure gets a few attempts. An outage of the server is
 * waited out for minutes if the store's user is patient, so that a backup or a restore continues where it was.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BackupError } from '../../../../base/kv/backups.ts';
import { HttpTimeout } from './http-exchange.ts';
import type { RetryBoard } from './retry-board.ts';
import type { S3Client } from './s3-client.ts';

const ATTEMPTS_MAX = 5;
/** A timeout has already taken long, so it is retried only once. */
const TIMEOUTS_MAX = 2;
/** The longest pause, and the time after which a failure is shown, as multiples of the first pause. */
const PAUSE_FACTOR_MAX = 25;
const QUIET_FACTOR = 5;
/** A download that has advanced this far gets the whole time for retries again. */
const PROGRESS_BYTES = 64 << 10;

export class S3Retries {
  readonly #location: string;
  readonly #client: S3Client;
  readonly #board: RetryBoard;
  readonly #mayRetryLong: () => boolean;
  /** Once a call has waited in vain, the clean-up that follows does not wait again. A success resets this. */
  #hasGivenUp = false;

  constructor(location: string, client: S3Client, board: RetryBoard, mayRetryLong: () => boolean) {
    this.#location = location;
    this.#client = client;
    this.#board = board;
    this.#mayRetryLong = mayRetryLong;
  }

  /** `what` begins the message of an error. `doneBytes` returns how much the attempts so far have downloaded. */
  async run<T>(
    what: string,
    signal: AbortSignal,
    attempt: () => Promise<T>,
    doneBytes: () => number = () => 0,
  ): Promise<T> {
    const { backoffMs, retryMs } = this.#client.timeouts;
    const call = { attempts: 0, timeouts: 0, bytes: 0 };
    let since = { ms: performance.now(), bytes: 0 };
    try {
      for (;;) {
        signal.throwIfAborted();
        try {
          const result = await attempt();
          this.#hasGivenUp = false;
          return result;
        } catch (error) {
          signal.throwIfAborted();
          const bytes = doneBytes();
          if (bytes > call.bytes) Object.assign(call, { attempts: 0, timeouts: 0, bytes });
          if (bytes >= since.bytes + PROGRESS_BYTES) since = { ms: performance.now(), bytes };
          call.attempts++;
          if (error instanceof HttpTimeout) call.timeouts++;

          const { code, message, hint, retry } = this.#client.failureOf(error);
          const failedMs = performance.now() - since.ms;
          const isOver = failedMs >= retryMs;
          const waits = retry === 'patiently' && !this.#hasGivenUp && this.#mayRetryLong();
          const hasAttempts = call.attempts < ATTEMPTS_MAX && call.timeouts < TIMEOUTS_MAX;
          if (retry === 'never' || isOver || !(waits || hasAttempts)) {
            this.#hasGivenUp ||= isOver;
            const tried = isOver ? `; gave up after ${Math.round(failedMs / 1000)} s` : '';
            throw new BackupError(code, `${what}: ${message}${tried}`, hint);
          }
          if (waits && failedMs >= QUIET_FACTOR * backoffMs)
            this.#board.post(this.#location, call, `${what}: ${message}`);
        }
        const factor = Math.min(2 ** (call.attempts - 1), PAUSE_FACTOR_MAX);
        const pauseMs = backoffMs * factor * (0.5 + Math.random() / 2);
        await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
      }
    } finally {
      this.#board.remove(this.#location, call);
    }
  }
}
