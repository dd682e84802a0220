/**
 * What a node's status says about its open transactions. It contains no statement, key or name. An id is that of a lock
 * owner, in hexadecimal, and only serves to match a wait on one node with a session on another.
 */

export interface OpenTransactions {
  /** The sessions that have a transaction or own locks. */
  readonly sessions: readonly SessionStatus[];
  readonly lockWaits: readonly LockWaitGroup[];
}

export interface SessionStatus {
  readonly pid: number;
  /** The session's state, such as `active` or `idle in transaction`. */
  readonly state: string;
  /** The time since `xact_start`. Absent outside a transaction. */
  readonly transactionAgeMs?: number | undefined;
  /** The time since the last statement began. Absent while a statement runs. */
  readonly idleMs?: number | undefined;
  readonly ids: readonly string[];
}

/** A lock owner for which requests have waited, with the times since the first and the last of those waits began. */
export interface Blocker {
  readonly id: string;
  readonly firstWaitAgeMs: number;
  readonly lastWaitAgeMs: number;
}

/** Requests of one gateway that wait for the same holders of a row lock, a table lock, a reservation or a turn. */
export interface LockWaitGroup {
  readonly holders: readonly string[];
  readonly waiters: readonly { readonly id: string; readonly waitedMs: number }[];
}
