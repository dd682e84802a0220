/** Enforces `statement_timeout`. The time of a statement includes its aborted attempts, and the pauses after them. */
import { queryCanceled } from '../../errors/sql-error.ts';
import type { SessionTimer } from '../../exec/session-env.ts';
import type { SessionState } from '../state/session-state.ts';

export class StatementTimeout {
  readonly #ctx: SessionState;
  /** The deadline of the latest statement on the monotonic clock. Undefined if it had no timeout. */
  #deadlineMs: number | undefined;
  /** The time that remains for each statement that waits for its retry. */
  #remainingMs: WeakMap<object, number> | undefined;
  /** The error of the latest timeout. */
  #expiry: Error | undefined;

  constructor(ctx: SessionState) {
    this.#ctx = ctx;
  }

  /** Starts an attempt. The caller must cancel the timer when the attempt ends. */
  start(job: object, isTimed: boolean): SessionTimer | undefined {
    const { statementTimeoutMs } = this.#ctx.settings.parsed;
    this.#deadlineMs = undefined;
    if (statementTimeoutMs === 0 || !isTimed) return undefined;
    const delayMs = this.#remainingMs?.get(job) ?? statementTimeoutMs;
    this.#remainingMs?.delete(job);
    this.#deadlineMs = this.#ctx.shared.env.clock.monotonicMs() + delayMs;
    return this.#expireAfter(delayMs);
  }

  /** A statement that has committed succeeds despite its timeout, which must then not cancel the next statement. */
  noteSuccess(): void {
    this.#ctx.withdrawAbort(this.#expiry);
  }

  /** Keeps the timeout of the latest statement running during the pause before its retry. */
  during(job: object, pause: Promise<void>): Promise<void> {
    const deadlineMs = this.#deadlineMs;
    if (deadlineMs === undefined) return pause;
    const { clock } = this.#ctx.shared.env;
    const remainingMs = (): number => Math.max(0, deadlineMs - clock.monotonicMs());
    const timer = this.#expireAfter(remainingMs());
    return pause.finally(() => {
      timer.cancel();
      (this.#remainingMs ??= new WeakMap()).set(job, remainingMs());
    });
  }

  #expireAfter(delayMs: number): SessionTimer {
    return this.#ctx.shared.env.scheduler.after(delayMs, () => {
      this.#expiry = queryCanceled('canceling statement due to statement timeout');
      this.#ctx.abort(this.#expiry);
    });
  }
}
