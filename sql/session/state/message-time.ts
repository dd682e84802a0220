/**
 * The timestamps behind `now()` and related functions, fixed when a client message arrives. `now()` is constant within
 * a transaction. So is the literal `'now'`, whether it is parsed within the transaction or before it begins (as a bound
 * parameter or a literal of a cached plan).
 */
import type { SessionEnv } from '../session-env.ts';

export class MessageTime {
  readonly #clock: SessionEnv['clock'];
  #statementMs: number;
  #transactionMs: number | undefined;

  constructor({ clock }: SessionEnv) {
    this.#clock = clock;
    this.#statementMs = clock.wallMs();
  }

  /** Records the arrival time of a client message. */
  received(): void {
    this.#statementMs = this.#clock.wallMs();
    this.#transactionMs ??= this.#statementMs;
  }

  /**
   * Called when all of the client's requests are done, so that the next transaction takes its time from the next
   * message.
   */
  answered(): void {
    this.#transactionMs = undefined;
  }

  /** Arrival time of the message being processed, in Unix milliseconds. */
  get statementMs(): number {
    return this.#statementMs;
  }

  /** A replay sets the time that each statement had when it first ran. */
  set statementMs(ms: number) {
    this.#statementMs = ms;
  }

  /**
   * Arrival time of the first message since `answered`, in Unix milliseconds. A transaction that begins now uses it for
   * `now()`.
   */
  get transactionMs(): number {
    this.#transactionMs ??= this.#clock.wallMs();
    return this.#transactionMs;
  }
}
