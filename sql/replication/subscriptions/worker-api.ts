/** The interface between the scheduler of subscriptions and the worker that copies and applies the rows of one. */
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import type { SubscriptionRows } from '../../catalog/replication/subscription-rows.ts';

/**
 * Runs until the signal is aborted or the worker fails, and settles only after it has closed its connections. At
 * `stopLsn` it keeps waiting. A `SubscriptionStopped` stops the subscription. After any other error except `ClaimLost`,
 * the scheduler logs the message and starts a new worker with back-off.
 */
export type SubscriptionWorker = (run: SubscriptionRun) => Promise<void>;

export interface SubscriptionRun {
  /** It is enabled and has a slot name. It does not change during the run, because ALTER starts a new worker. */
  readonly subscription: Subscription;
  readonly rows: SubscriptionRows;
  /** Every transaction of the worker must pass it to `rows.readAsWorker` or `rows.requireClaim`. */
  readonly token: string;
  /** The worker keeps it current. The views and metrics read it. */
  readonly status: WorkerStatus;
  readonly signal: AbortSignal;
  /** Logs a warning that names the subscription. */
  readonly warn: (fields: Readonly<Record<string, unknown>>, event: string) => void;
}

/** What only the running worker knows. Times are Unix milliseconds. */
export interface WorkerStatus {
  /** Leaving `connecting` clears the error of the previous attempt. */
  phase: 'connecting' | 'copying' | 'streaming' | 'waiting';
  /** The rows that the initial copy has read, and that no committed `SubscribedTable.rowsCopied` includes yet. */
  rowsCopying: number;
  /** The highest position in any message from the publisher. */
  receivedLsn: bigint | undefined;
  /** The publisher's time in its latest message, and this node's time when that message arrived. */
  lastSendMs: number | undefined;
  lastReceiptMs: number | undefined;
  /** The position in the latest keepalive, and the publisher's time in it. */
  latestEndLsn: bigint | undefined;
  latestEndMs: number | undefined;
  /**
   * The commit time of the oldest source transaction that has begun to arrive and is not committed here. Undefined if
   * there is none, and the lag is then zero.
   */
  pendingSinceMs: number | undefined;
}

/** An error that a retry cannot fix, such as a conflict or a missing column. */
export class SubscriptionStopped extends Error {
  override readonly name = 'SubscriptionStopped';
  /** Its message and detail name the row. Roles other than superusers see only its SQLSTATE and its table. */
  readonly error: SqlError;
  /** The commit record of the source transaction that failed, for SKIP. Undefined outside a source transaction. */
  readonly lsn: bigint | undefined;

  constructor(error: SqlError, lsn?: bigint) {
    super(error.message);
    this.error = error;
    this.lsn = lsn;
  }
}
