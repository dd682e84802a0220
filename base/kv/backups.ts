/**
 * The interface through which SQL takes and reads backups. A backup holds keys and values. Only the SQL layer knows
 * which objects they form, so it implements RESTORE on top of a `BackupSnapshot`.
 *
 * A location is the text from the statement, such as `file:nightly` or `s3://bucket/prod`. All methods throw
 * `BackupError` or `KvError`.
 */
import { QuorateError } from '../errors.ts';
import type { NodeId } from '../ids.ts';
import type { PackedRows } from '../packed-rows.ts';
import type { Span } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';
import type { ClockMark } from './clock-history.ts';

/** A restore raises the cluster's clock to the end of the backup, but by no more than this without `advance_clock`. */
export const CLOCK_AHEAD_MAX_MS = 3_600_000;

export type BackupErrorCode =
  /** The location is malformed, or outside of what the node's configuration allows. */
  | 'bad_location'
  /** The node or the cluster is not set up for the request. */
  | 'not_configured'
  /** The location holds no backup. */
  | 'no_backup'
  /** The backup does not cover the requested time. */
  | 'not_covered'
  /** A file is missing or fails its checksum. */
  | 'damaged'
  | 'newer_format'
  /** The key is unknown to the node, or does not decrypt the backup. */
  | 'wrong_key'
  /** The backup is not encrypted, although the reader expects that. */
  | 'not_encrypted'
  /** Another job or cluster is writing to the location. */
  | 'in_use'
  /** The request needs a superuser. */
  | 'not_allowed'
  | 'store_full'
  /** The store refused the node's credentials, or a directory's permissions did. */
  | 'store_denied'
  /** The store failed or did not answer. Trying again later may succeed. */
  | 'store_unavailable';

export class BackupError extends QuorateError<BackupErrorCode> {
  override readonly name = 'BackupError';
  /** What the user can do about the error, in full sentences. */
  readonly hint: string;

  constructor(code: BackupErrorCode, message: string, hint: string, cause?: unknown) {
    super(code, message, undefined, cause);
    this.hint = hint;
  }
}

export type BackupProblem = 'damaged' | 'retention';

/** The state of a backup job or of a running restore, for `SHOW BACKUP JOBS`, metrics and warnings. */
export interface BackupJobStatus {
  readonly location: string;
  readonly kind: 'full' | 'incremental' | 'continuous' | 'restore';
  /** A job that is `retrying` has an `error` that may pass. A `failed` one has given up. */
  readonly state: 'waiting' | 'running' | 'retrying' | 'done' | 'failed';
  /** The node that runs the job. */
  readonly nodeId: NodeId | undefined;
  /** The newest time to which the location can be restored. Undefined while its files are known to be damaged. */
  readonly restorableTo: Timestamp | undefined;
  /** The resolved timestamp of a running job's feed. */
  readonly resolved: Timestamp | undefined;
  /** The progress of the running full backup or restore, in bytes of keys and values. The total is an estimate. */
  readonly doneBytes: number;
  readonly totalBytes: number;
  /** Also describes the `problem`. */
  readonly error: string | undefined;
  /** A problem that has not stopped the job: its newest backup is damaged, or expired files could not be removed. */
  readonly problem?: BackupProblem | undefined;
}

/** Counts memory that a call keeps until its statement ends. Throws if the node does not have that much. */
export type ReserveMemory = (bytes: number) => void;

/** Says which encryption a reader expects. */
export interface KeyOptions {
  /** The name of a configured key, which makes encryption mandatory. Defaults to the name in the backup. */
  readonly key: string | undefined;
  /** Called for an unencrypted backup from a time at which the location already had an encrypted one. */
  readonly onWarning?: (message: string) => void;
}

export interface OpenOptions extends KeyOptions {
  /** Makes the unencrypted backup that `onWarning` would report an error instead. */
  readonly refusesPlaintext?: boolean | undefined;
  readonly reserve?: ReserveMemory | undefined;
  /** The time to restore. Defaults to the newest restorable point. */
  readonly asOf: Timestamp | undefined;
  readonly signal: AbortSignal;
}

/** The catalog and the tables of a cluster as of one time. It is listed as a running restore until it is closed. */
export interface BackupSnapshot {
  readonly ts: Timestamp;
  /**
   * The newest timestamp that the backed-up cluster wrote to the location, and at least `ts`. Later backups do not
   * count if they are more than `CLOCK_AHEAD_MAX_MS` in the future, because they were taken with a wrong clock.
   */
  readonly endTs: Timestamp;
  readonly clusterId: string;
  /**
   * Reads the rows of the spans, which must be in key order. It reads only the blocks that overlap them, but visits
   * every segment since the last full backup, so pass many spans to one call. Memory use is bounded.
   */
  read(spans: readonly Span[]): BackupCursor;
  close(): void;
}

export interface BackupClock {
  readonly marks: readonly ClockMark[];
  /** The newest restorable point of that cluster. */
  readonly endTs: Timestamp;
}

export interface BackupCursor {
  /** Returns the next rows in key order, or undefined at the end. They are never empty, and lie within one span. */
  next(): Promise<PackedRows | undefined>;
  close(): void;
}

export interface BackupRequest {
  /** A `standalone` backup is a full one that keeps no history for a later incremental one. */
  readonly kind: 'full' | 'standalone' | 'incremental' | 'continuous';
  /** The interval between the full backups of a continuous job. */
  readonly fullEveryMs?: number | undefined;
  /** The period that stays restorable. Older backups are removed. */
  readonly keepMs?: number | undefined;
  /** The name of a configured key. Defaults to the key of the location's backups. */
  readonly key?: string | undefined;
  /** Writes without a key, even if the location has encrypted backups. */
  readonly isUnencrypted?: boolean | undefined;
  /** True if the user is not a superuser. The request then cannot weaken the location's settings. */
  readonly isRestricted?: boolean | undefined;
}

export interface BackupResult {
  readonly location: string;
  /** What was written, which may differ from the request. */
  readonly kind: 'full' | 'incremental';
  readonly restorableTo: Timestamp;
  readonly sizeBytes: number;
  readonly notices: readonly string[];
  readonly warnings: readonly string[];
}

/** A period, including both ends, to any time of which a location can be restored. */
export interface BackupInterval {
  readonly restorableFrom: Timestamp;
  readonly restorableTo: Timestamp;
  readonly fulls: number;
  readonly segments: number;
  readonly key: string | undefined;
  readonly clusterId: string;
  /** The name of the chain's folders. */
  readonly chain: string;
}

export interface BackupListing {
  readonly intervals: readonly BackupInterval[];
  /** The missing and damaged files that the listing has met. It does not read data files. */
  readonly problems: readonly BackupError[];
}

export interface VerifyOptions extends KeyOptions {
  readonly reserve?: ReserveMemory | undefined;
  readonly isDeep: boolean;
  readonly signal: AbortSignal;
  /** Called for each file that is damaged or missing. The verification continues. */
  readonly onDamage: (error: BackupError) => void;
}

export interface VerifyResult {
  readonly fulls: number;
  readonly segments: number;
  readonly files: number;
  readonly sizeBytes: number;
  /** The number of full backups that were found to equal the previous one plus the segments between them. */
  readonly comparedFulls: number;
}

export interface Backups {
  /** Starts a job, and resolves once its first backup is durable. Aborting the signal cancels a one-off job. */
  backUp(location: string, request: BackupRequest, signal: AbortSignal): Promise<BackupResult>;
  /** Ends the location's job and releases its protection. Returns false if there is none. */
  cancel(location: string, signal: AbortSignal): Promise<boolean>;
  list(location: string, signal: AbortSignal, reserve?: ReserveMemory): Promise<BackupListing>;
  verify(location: string, options: VerifyOptions): Promise<VerifyResult>;
  /** Tells the listener when this node waits for the location's failing store. The result removes the listener. */
  onRetry?(location: string, listener: (reason: string) => void): () => void;
  /** Lists the backup jobs and the running restores of the whole cluster. */
  jobs(signal: AbortSignal): Promise<readonly BackupJobStatus[]>;
  /** Reads the clock marks of the cluster that wrote the backups at or near a time. Undefined if it is this cluster. */
  clockOf(
    location: string,
    near: Timestamp,
    options: Omit<OpenOptions, 'asOf'>,
  ): Promise<BackupClock | undefined>;
  /** Checks the location, the key, the format and that no segment up to the time is missing. */
  open(location: string, options: OpenOptions): Promise<BackupSnapshot>;
}
