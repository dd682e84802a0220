/**
 * Translates errors of the key-value layer to the SQL errors that clients see. No other code does so. The session
 * normally handles `snapshot_moved` and `schema_mismatch` by retrying. If a retry is no longer possible, they become
 * 40001.
 */
import { ScratchError } from '../../base/scratch.ts';
import type { BackupErrorCode } from '../../base/kv/backups.ts';
import { BackupError } from '../../base/kv/backups.ts';
import type { CommitObstacle } from '../../base/kv/kv-errors.ts';
import {
  BlockedCommit,
  FullReplicas,
  IdleBlocker,
  KvError,
  LeaderChange,
  ChangedRights,
  MissedSchemaChange,
} from '../../base/kv/kv-errors.ts';
import { MembershipError } from '../../base/kv/membership-error.ts';
import { RETRY_HINT, SqlError, serializationFailure } from './sql-error.ts';
import type { SqlState } from './sqlstate.ts';
import { SQLSTATE } from './sqlstate.ts';

/**
 * Returns the error to report. Known lower-layer errors are translated. Anything else, such as an `SqlError` or a bug,
 * is returned unchanged.
 */
export function fromKv(error: unknown): unknown {
  if (error instanceof KvError) return sqlErrorOf(error);
  if (error instanceof MembershipError) return membershipError(error);
  if (error instanceof BackupError) return backupError(error);
  if (error instanceof ScratchError)
    return scratchFileError(
      error,
      'Free disk space on the node, or write less data in one transaction.',
    );
  return isTextTooLong(error)
    ? new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'requested length too large', { cause: error })
    : error;
}

function membershipError({ code, message, hint }: MembershipError): SqlError {
  const state =
    code === 'no_such_node' ? SQLSTATE.UNDEFINED_OBJECT : SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE;
  return new SqlError(state, message, { hint });
}

const BACKUP_STATES: Readonly<Record<BackupErrorCode, SqlState>> = {
  bad_location: SQLSTATE.INVALID_PARAMETER_VALUE,
  not_configured: SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
  no_backup: SQLSTATE.UNDEFINED_FILE,
  not_covered: SQLSTATE.INVALID_PARAMETER_VALUE,
  damaged: SQLSTATE.DATA_CORRUPTED,
  newer_format: SQLSTATE.FEATURE_NOT_SUPPORTED,
  wrong_key: SQLSTATE.INVALID_PARAMETER_VALUE,
  not_encrypted: SQLSTATE.INVALID_PARAMETER_VALUE,
  in_use: SQLSTATE.OBJECT_IN_USE,
  not_allowed: SQLSTATE.INSUFFICIENT_PRIVILEGE,
  store_full: SQLSTATE.DISK_FULL,
  store_denied: SQLSTATE.INSUFFICIENT_PRIVILEGE,
  store_unavailable: SQLSTATE.IO_ERROR,
};

function backupError(error: BackupError): SqlError {
  return new SqlError(BACKUP_STATES[error.code], error.message, { hint: error.hint, cause: error });
}

export function scratchFileError(cause: ScratchError, hintIfFull: string): SqlError {
  const message = `could not spill rows to a scratch file: ${cause.message}`;
  if (cause.code === 'scratch_io') return new SqlError(SQLSTATE.IO_ERROR, message, { cause });
  if (cause.code === 'scratch_full')
    return new SqlError(SQLSTATE.DISK_FULL, message, { hint: hintIfFull, cause });
  const hint = "Try again later, or raise the node's limit on open files (ulimit -n).";
  return new SqlError(SQLSTATE.INSUFFICIENT_RESOURCES, message, { hint, cause });
}

/** Detects V8's limit on string length, about 2^29 characters, which any function or operator may hit. */
function isTextTooLong(error: unknown): boolean {
  return error instanceof RangeError && error.message === 'Invalid string length';
}

/** The message of a `KvError` is a lower-case phrase, but a DETAIL is a full sentence. */
function detailOf({ message }: KvError): string {
  return `${message.charAt(0).toUpperCase()}${message.slice(1)}.`;
}

interface AbortText {
  /** Completes the message "could not serialize access due to ...". */
  readonly reason: string;
  readonly detail: string;
  readonly advice: string;
}

const SEE_DOCTOR = 'If this happens often, run "quorate doctor".';

const OBSTACLES: Readonly<Record<CommitObstacle, AbortText>> = {
  earlierCommit: {
    reason: 'an unfinished earlier commit',
    detail:
      'A range has not yet learned the outcome of an earlier transaction that used the same data.',
    advice: SEE_DOCTOR,
  },
  timeout: {
    reason: 'a commit timeout',
    detail: 'The leader of a range waited too long for other nodes or for an earlier commit.',
    advice: SEE_DOCTOR,
  },
  tableLock: {
    reason: 'a table lock',
    detail: 'A table of this transaction is locked by a schema change or by LOCK TABLE.',
    advice: 'pg_locks shows the holder.',
  },
  tooOld: {
    reason: 'an expired snapshot',
    detail: 'The row versions that are needed to validate this transaction have been removed.',
    advice: 'If this happens often, shorten the transaction or increase --retention.',
  },
};

const CHANGED_RIGHTS: AbortText = {
  reason: 'a change of privileges',
  detail:
    'The privileges of a role that the statement relies on have changed during the transaction.',
  advice: 'The retry is checked against the new privileges.',
};

const MISSED_SCHEMA_CHANGE: AbortText = {
  reason: 'a schema change',
  detail:
    'The node was unreachable during a schema change, and the statement may have used an outdated definition.',
  advice: 'The retry uses the current definitions.',
};

/** Every abort has SQLSTATE 40001, so that retry loops work. Only a concurrent write gets PostgreSQL's message. */
function abortOf(error: KvError): SqlError {
  const text = abortTextOf(error);
  if (text === undefined) return serializationFailure(detailOf(error), error);
  return new SqlError(
    SQLSTATE.SERIALIZATION_FAILURE,
    `could not serialize access due to ${text.reason}`,
    { detail: text.detail, hint: `${RETRY_HINT} ${text.advice}`, cause: error },
  );
}

function abortTextOf(error: KvError): AbortText | undefined {
  if (error instanceof BlockedCommit) return OBSTACLES[error.obstacle];
  if (error instanceof ChangedRights) return CHANGED_RIGHTS;
  if (error instanceof MissedSchemaChange) return MISSED_SCHEMA_CHANGE;
  if (!(error instanceof LeaderChange)) return undefined;
  return { reason: 'a leader change or timeout', detail: detailOf(error), advice: SEE_DOCTOR };
}

function idleBlockerError(cause: IdleBlocker): SqlError {
  const { message, processId, idleMs } = cause;
  return new SqlError(SQLSTATE.LOCK_NOT_AVAILABLE, message, {
    detail: `Process ${processId} has been idle for ${Math.floor(idleMs)} ms in a transaction that has written, and that conflicts with this statement.`,
    hint: `End that transaction, or call pg_terminate_backend(${processId}). If it belongs to the same task, use its connection for this statement. idle_blocker_timeout sets the limit.`,
    cause,
  });
}

function sqlErrorOf(error: KvError): SqlError {
  const cause = { cause: error };
  switch (error.code) {
    case 'conflict':
    case 'snapshot_moved':
    case 'schema_mismatch':
      return abortOf(error);
    case 'deadlock':
      return new SqlError(SQLSTATE.DEADLOCK_DETECTED, 'deadlock detected', {
        ...cause,
        hint: 'The transaction might succeed if retried.',
      });
    case 'ambiguous':
      return new SqlError(
        SQLSTATE.STATEMENT_COMPLETION_UNKNOWN,
        'the outcome of the transaction is not known',
        {
          ...cause,
          detail: detailOf(error),
          hint: 'The transaction may have committed, or may still commit. Retry it only if applying it twice is harmless or would be detected. If it was named with coord.name_transaction(), ask coord.transaction_outcome().',
        },
      );
    case 'lock_timeout':
      if (error instanceof IdleBlocker) return idleBlockerError(error);
      return new SqlError(
        SQLSTATE.LOCK_NOT_AVAILABLE,
        'canceling statement due to lock timeout',
        cause,
      );
    case 'lock_not_available':
      return new SqlError(SQLSTATE.LOCK_NOT_AVAILABLE, 'could not obtain lock on row', cause);
    case 'unavailable':
      if (error instanceof FullReplicas) {
        return new SqlError(SQLSTATE.DISK_FULL, error.message, {
          ...cause,
          hint: 'The statement was not applied. Free some disk space there, or start the nodes that are down.',
        });
      }
      return new SqlError(SQLSTATE.SYSTEM_ERROR, 'part of the data is not available', {
        ...cause,
        detail: detailOf(error),
        hint: 'The statement was not applied. Retry the transaction, preferably on another node.',
      });
    case 'overloaded':
      return new SqlError(
        SQLSTATE.INSUFFICIENT_RESOURCES,
        'the cluster is overloaded with writes',
        {
          ...cause,
          detail: detailOf(error),
          hint: 'Nothing was committed. Retry the transaction later, or use fewer concurrent writers.',
        },
      );
    case 'too_large':
      return new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'the transaction is too large', {
        ...cause,
        detail: detailOf(error),
        hint: 'Split the writes into several transactions, or increase txn_max_bytes.',
      });
    case 'too_many_locks':
      return new SqlError(
        SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
        'the transaction holds too many row locks in one range',
        {
          ...cause,
          detail: 'Another large transaction holds locks between these rows.',
          hint: 'Lock fewer rows in one transaction, or retry the transaction later.',
        },
      );
    case 'out_of_memory':
      return new SqlError(SQLSTATE.OUT_OF_MEMORY, 'out of memory', {
        ...cause,
        detail: error.message,
        hint: 'Retry when fewer statements are running, name fewer rows in one statement, or give the node more memory with --memory.',
      });
    case 'disk_full':
      return new SqlError(SQLSTATE.DISK_FULL, `could not write: ${error.message}`, {
        ...cause,
        hint: 'Free space with TRUNCATE, DROP or DELETE in small transactions, or enlarge the disk.',
      });
    case 'too_old':
      return new SqlError(SQLSTATE.SNAPSHOT_TOO_OLD, 'snapshot too old', {
        ...cause,
        detail: detailOf(error),
        hint: 'Shorten the transaction or increase --retention. With AS OF SYSTEM TIME, use a more recent time or increase --history.',
      });
    case 'cancelled':
      return new SqlError(
        SQLSTATE.QUERY_CANCELED,
        'canceling statement due to user request',
        cause,
      );
  }
}
