/** Waits that an `AbortSignal` can end, and the retry loop. */
import { codeOf, isTransient, SQLSTATE } from './errors.ts';
import type { CallOptions } from './types.ts';

/** How long a call retries before it has reached the database once. A wrong address must not hang a program. */
export const GIVE_UP_MS = 15_000;
const BACKOFF_MIN_MS = 25;
const BACKOFF_MAX_MS = 500;
/** Node.js runs a longer timer immediately. */
export const TIMER_MAX_MS = 0x7fff_ffff;

export interface RetryOptions extends CallOptions {
  /** The time from the first failure until the error is thrown. Default: no limit. */
  readonly giveUpMs?: number | undefined;
  /** If true, the pauses do not keep the process alive. */
  readonly isBackground?: boolean;
  /** The default suits statements that are safe to repeat. */
  readonly isRetryable?: (error: unknown) => boolean;
}

/** Unlike a listener, this does not count toward the listener limit of a signal that many calls share. */
export function anySignal(...signals: readonly (AbortSignal | undefined)[]): AbortSignal {
  return AbortSignal.any(signals.filter((signal) => signal !== undefined));
}

export function untilAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal?.reason as Error);
    if (signal?.aborted === true) abort();
    signal?.addEventListener('abort', abort);
    void promise.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort));
  });
}

export async function pause(ms: number, { signal, isBackground }: RetryOptions): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const elapsed = new Promise((resolve) => {
    timer = setTimeout(resolve, Math.min(ms, TIMER_MAX_MS));
    if (isBackground === true) timer.unref();
  });
  await untilAborted(elapsed, signal).finally(() => clearTimeout(timer));
}

export function withJitter(ms: number): number {
  return ms * (0.5 + Math.random());
}

export async function retry<T>(
  options: RetryOptions,
  attempt: (isRetry: boolean) => Promise<T>,
): Promise<T> {
  const { signal, onRetry, giveUpMs = Infinity, isRetryable = isWorthRepeating } = options;
  let giveUpAt: number | undefined;
  for (let backoffMs = BACKOFF_MIN_MS; ; backoffMs = Math.min(2 * backoffMs, BACKOFF_MAX_MS)) {
    signal?.throwIfAborted();
    try {
      return await attempt(giveUpAt !== undefined);
    } catch (error) {
      giveUpAt ??= performance.now() + giveUpMs;
      if (!isRetryable(error) || performance.now() >= giveUpAt) throw error;
      signal?.throwIfAborted();
      onRetry?.(error as Error);
    }
    await pause(withJitter(backoffMs), options);
  }
}

function isWorthRepeating(error: unknown): boolean {
  const { OUTCOME_UNKNOWN, QUERY_CANCELED, LOCK_TIMEOUT } = SQLSTATE;
  const codes: readonly unknown[] = [OUTCOME_UNKNOWN, QUERY_CANCELED, LOCK_TIMEOUT];
  return isTransient(error) || codes.includes(codeOf(error));
}
