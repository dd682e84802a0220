/**
 * Enforces `transaction_timeout`, which ends a session whose transaction has lasted too long. A running statement is
 * canceled as by `statement_timeout`, so the error is never reported for a transaction that has committed.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SessionTimer } from '../../exec/session-env.ts';
import type { SessionState } from './session-state.ts';

/** A statement can finish before it notices the cancellation, which is then repeated. */
const REPEAT_MS = 10;

export class TransactionTimeout {
  /** The value of the setting for which the timer was started, or 0. While it is current, `update` has no effect. */
  timeoutMs = 0;
  readonly #ctx: SessionState;
  readonly #onExpired: (error: SqlError) => void;
  #armed: { readonly startMs: number; timer: SessionTimer } | undefined;

  constructor(ctx: SessionState, onExpired: (error: SqlError) => void) {
    this.#ctx = ctx;
    this.#onExpired = onExpired;
  }

  /** Starts the timer for the current transaction, or adjusts it after a change of the setting. */
  update(): void {
    const { settings, options, shared } = this.#ctx;
    // A subscriber takes Quorate for PostgreSQL 15, so it does not turn the setting off for its initial copy.
    const timeoutMs = options.isReplication === true ? 0 : settings.parsed.transactionTimeoutMs;
    if (timeoutMs === this.timeoutMs) return;
    const nowMs = shared.env.clock.monotonicMs();
    const startMs = this.#armed?.startMs ?? nowMs;
    this.stop();
    if (timeoutMs === 0) return;
    const timer = shared.env.scheduler.after(
      Math.max(0, startMs + timeoutMs - nowMs),
      this.#expire,
    );
    this.timeoutMs = timeoutMs;
    this.#armed = { startMs, timer };
  }

  stop(): void {
    this.#armed?.timer.cancel();
    this.#armed = undefined;
    this.timeoutMs = 0;
  }

  readonly #expire = (): void => {
    if (this.#armed === undefined) return;
    this.#armed.timer = this.#ctx.shared.env.scheduler.after(REPEAT_MS, this.#expire);
    const message = 'terminating connection due to transaction timeout';
    this.#onExpired(new SqlError(SQLSTATE.TRANSACTION_TIMEOUT, message, { severity: 'FATAL' }));
  };
}
