/**
 * How long a session has been idle (TXN-45). Turns and reservations end when that time reaches their timeout.
 *
 * A session is idle while it waits for its client, between statements or inside one. It is also idle while it waits for
 * such a session, directly or through others. It then inherits that session's idle time, so that the waiters behind one
 * idle session do not each start a timeout of their own.
 *
 * A wait in `coord.lock()` or `coord.watch()` counts like a wait for the client. Any client may be the one to end it, so
 * it has no edge in the waits-for graph.
 */

/** `paused` is a statement that waits for its client to read results or to send COPY data. */
export type SessionPhase = 'running' | 'paused' | 'between statements';

/** A turn, or the reservations of a transaction. */
export interface IdleListener {
  /** Gives up what it holds if the session has been idle for too long, and returns whether it has. */
  checkIdle(): boolean;
}

export class Idleness {
  /** The deadlock detector looks for idle blockers only if a session has listeners. */
  readonly listeners = new Set<IdleListener>();
  /** Set by the session's owner. */
  phase: () => SessionPhase = () => 'running';
  /** The longest `clientMs` among the sessions that this one waits for, when the deadlock detector last asked. */
  blockerMs = 0;
  readonly #clock: { monotonicMs(): number };
  #sinceMs: number | undefined;
  #isWaitingForOthers = false;

  constructor(clock: { monotonicMs(): number }) {
    this.#clock = clock;
  }

  /** Call this whenever the session begins to wait for its client, and may hold something. */
  noteClientWait(): void {
    this.#sinceMs = this.#clock.monotonicMs();
  }

  /** Counts the session as idle until `work` settles, although its statement is running. */
  during<T>(work: Promise<T>): Promise<T> {
    this.noteClientWait();
    this.#isWaitingForOthers = true;
    return work.finally(() => (this.#isWaitingForOthers = false));
  }

  /** How long the session has been waiting for a client. */
  get clientMs(): number {
    if (this.#sinceMs === undefined || (this.phase() === 'running' && !this.#isWaitingForOthers))
      return 0;
    return this.#clock.monotonicMs() - this.#sinceMs;
  }

  get ms(): number {
    return Math.max(this.clientMs, this.blockerMs);
  }
}
