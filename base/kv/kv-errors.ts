/**
 * Errors that the key-value layer reports to SQL. `sql/errors/from-kv.ts` is the only place that translates them to
 * SQLSTATE codes.
 */
import { QuorateError } from '../errors.ts';
import type { ErrorFlags } from '../errors.ts';
import type { Key, Span } from '../span.ts';

export type KvErrorCode =
  /** A serialization conflict, such as failed read validation or a lost lock. Retry the transaction (40001). */
  | 'conflict'
  /**
   * The snapshot must advance, but rows that this statement read have changed. Restart the statement (see
   * `KvTxn.restart`).
   */
  | 'snapshot_moved'
  /** Chosen as the victim of a deadlock (40P01). */
  | 'deadlock'
  /** COMMIT may or may not have taken effect (40003). */
  | 'ambiguous'
  /** A lock was not granted within the timeout, or immediately with `NOWAIT` (55P03). */
  | 'lock_timeout'
  | 'lock_not_available'
  /** A table's schema version differs from the one that the statement was planned with. Thrown as `SchemaMismatch`. */
  | 'schema_mismatch'
  /** The range has no quorum or no leader. The request certainly had no effect (58000). */
  | 'unavailable'
  /** The cluster cannot keep up with the writes. Nothing was committed (53000). */
  | 'overloaded'
  /** The transaction's writes exceed `txn_max_bytes` (54000). */
  | 'too_large'
  /** The transaction has reached a leader's limit on row locks (54000). */
  | 'too_many_locks'
  /** The node has too little free memory for the large values of a read or write (53200). */
  | 'out_of_memory'
  /** A range needs a replica whose disk has too little free space for the transaction's writes (53100). */
  | 'disk_full'
  /** The snapshot is below the GC threshold ("snapshot too old", 72000). */
  | 'too_old'
  | 'cancelled';

export class KvError extends QuorateError<KvErrorCode> {
  override readonly name: string = 'KvError';

  constructor(code: KvErrorCode, message: string, flags?: Partial<ErrorFlags>, cause?: unknown) {
    super(code, message, { ...DEFAULT_FLAGS[code], ...flags }, cause);
  }
}

/** A serialization conflict: another transaction changed data that this one read. */
export class ReadConflict extends KvError {
  override readonly name = 'ReadConflict';
  /** A key inside the invalidated read. Undefined if the leader did not report one. */
  readonly key: Key | undefined;
  /** The value that was passed to `SessionTxn.beginStatement` for the statement that made the read, if it is known. */
  readonly statement: object | undefined;
  /** The invalidated read: a scanned span, a single key or an existence check. */
  readonly read: Span | undefined;
  /** If `key` is undefined, the ids of all tables that the transaction has read. */
  readonly tableIds: readonly number[];
  /** True if the statement could go on at the old snapshot. The session replays the block, and never reports this. */
  isOffer = false;

  constructor(key?: Key, statement?: object, read?: Span, tableIds: readonly number[] = []) {
    super('conflict', 'another transaction changed data that this transaction read');
    this.key = key;
    this.statement = statement;
    this.read = read;
    this.tableIds = tableIds;
  }
}

/**
 * Why a commit was refused although no concurrent write was found:
 *
 * - `earlierCommit`: the keys are still held by a commit that was prepared before the snapshot, or has been aborted.
 * - `timeout`: the leader has waited too long for the clock or for another commit.
 * - `tableLock`: a table is locked, for example by a schema change.
 * - `tooOld`: the versions that validation needs have been garbage collected.
 */
export type CommitObstacle = 'earlierCommit' | 'timeout' | 'tableLock' | 'tooOld';

/** It is a `ReadConflict`, because the same work may succeed at a newer snapshot. */
export class BlockedCommit extends ReadConflict {
  readonly obstacle: CommitObstacle;

  constructor(obstacle: CommitObstacle, { key, statement, read, tableIds }: ReadConflict) {
    super(key, statement, read, tableIds);
    this.obstacle = obstacle;
  }
}

/** The rights that a statement was planned with do not apply at its snapshot. A rerun plans it again at a newer one. */
export class ChangedRights extends ReadConflict {}

/** A statement was planned on a node that had missed a cache invalidation (SCHEMA-2). A rerun plans it again. */
export class MissedSchemaChange extends ReadConflict {}

/**
 * An abort that no other transaction has caused: a range's leader changed or did not answer in time, or the range was
 * split, merged or moved.
 */
export class LeaderChange extends KvError {
  constructor(message: string) {
    super('conflict', message);
  }
}

/**
 * Returns whether the error is an abort by a failover or a delay, which a retry overcomes once the cluster recovers.
 */
export function isFaultAbort(error: unknown): boolean {
  if (!(error instanceof BlockedCommit)) return error instanceof LeaderChange;
  return error.obstacle === 'earlierCommit' || error.obstacle === 'timeout';
}

/** A statement has waited for a sealed block whose session has been idle for too long (TXN-63). */
export class IdleBlocker extends KvError {
  readonly processId: number;
  readonly idleMs: number;

  constructor(processId: number, idleMs: number) {
    super('lock_timeout', 'canceling statement due to an idle transaction in another session');
    this.processId = processId;
    this.idleMs = idleMs;
  }
}

/**
 * A range has no majority without replicas whose disks are full. Background work retries as in any outage, but a client
 * gets 53100.
 */
export class FullReplicas extends KvError {
  constructor(rangeId: number, nodes: readonly number[]) {
    const disks =
      nodes.length === 1
        ? `the disk of node ${nodes.join()} is`
        : `the disks of nodes ${nodes.join(', ')} are`;
    super('unavailable', `range ${rangeId} has no majority, because ${disks} full`);
  }
}

/** The schema fence of table `tableId` has a different version than the request expected. */
export class SchemaMismatch extends KvError {
  override readonly name = 'SchemaMismatch';
  readonly tableId: number;
  /** The version in effect at the request's timestamp, or 0 if the table did not exist or was dropped. */
  readonly foundVersion: number;

  constructor(tableId: number, foundVersion: number) {
    super('schema_mismatch', `table ${tableId} has schema version ${foundVersion}`);
    this.tableId = tableId;
    this.foundVersion = foundVersion;
  }
}

/**
 * Returns whether the error only says that the transaction's snapshot or schema is out of date. The same work may then
 * succeed at a newer snapshot, under the locks that the transaction still holds (`SessionTxn.beginReplay`).
 */
export function isStaleSnapshot(error: unknown): error is KvError {
  return error instanceof ReadConflict || error instanceof SchemaMismatch || isSnapshotMoved(error);
}

export function isSnapshotMoved(error: unknown): error is KvError {
  return error instanceof KvError && error.code === 'snapshot_moved';
}

/** Returns whether the error is a serialization conflict or a deadlock. It then says nothing about the data. */
export function isAbort(error: unknown): error is KvError {
  return error instanceof KvError && error.retry !== 'never';
}

const DEFAULT_FLAGS: Readonly<Record<KvErrorCode, Partial<ErrorFlags>>> = {
  conflict: { retry: 'transaction' },
  snapshot_moved: { retry: 'statement' },
  deadlock: { retry: 'transaction' },
  ambiguous: { ambiguous: true },
  lock_timeout: {},
  lock_not_available: {},
  schema_mismatch: { retry: 'statement' },
  unavailable: {},
  overloaded: {},
  too_large: {},
  too_many_locks: {},
  out_of_memory: {},
  disk_full: {},
  too_old: {},
  cancelled: {},
};

/** An error handler for requests that may fail without harm. It rethrows anything but a `KvError`. */
export function ignoreKvError(error: unknown): void {
  if (!(error instanceof KvError)) throw error;
}
