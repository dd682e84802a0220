/**
 * The transactional key-value interface, which is the only boundary between SQL and the cluster. SQL sees keys, values,
 * snapshots, locks and an atomic commit. Ranges and clocks are hidden, apart from the administrative calls at the end
 * of `KvClient`.
 *
 * There are two implementations: the cluster's transaction coordinator, and `test/support/local-kv.ts`, which serves as
 * the executable specification.
 *
 * This file has the calls that belong to no transaction, and kv-txn.ts has the transactions. Every transaction and
 * every latest read is strictly serializable.
 */
import type { LockWaitGroup } from '../open-transactions.ts';
import type { LearnedReads } from './reservations.ts';
import type { ContentionTracker } from '../contention/contention-tracker.ts';
import type { MaybePromise } from '../maybe-promise.ts';
import type { PackedPart } from '../packed-rows.ts';
import type { Key, Span } from '../span.ts';
import type { NodeId, RangeId } from '../ids.ts';
import type { Timestamp } from '../timestamp.ts';
import type { Shortcuts } from '../shortcuts.ts';
import type { LockQueue } from './lock-queue.ts';
import type { HeldAdvisoryLock, AdvisoryLockOptions, KvAdvisoryLock } from './kv-advisory-lock.ts';
import type { KvError } from './kv-errors.ts';
import type { LockGroup } from '../lock-group.ts';
import type { FeedOptions, KvFeed } from './kv-feed.ts';
import type {
  BeginOptions,
  KvCursor,
  KvRow,
  ScanOptions,
  SessionTxn,
  TableFence,
} from './kv-txn.ts';
import type { NonTransactionalRead, PendingConfirmation, VoterTerm } from './confirmation.ts';
import type { KeyLease } from './key-lease.ts';
import type { FilterDecoder } from './read-filter.ts';
import type { ScannedRows } from './scan-programs.ts';
import type { SpaceAdmin } from './space-admin.ts';
import type { ClusterAdmin } from './cluster-admin.ts';
import type { KvPeers } from './peer-question.ts';
import type { Protections } from './protections.ts';
import type { BoundProgram, ProgramCommit, ProgramRunner } from './row-programs.ts';
import type { ClockHistory } from './clock-history.ts';
import type { RequestWait } from '../waits.ts';
import type { LargeValue } from './value-references.ts';
import type { Revocations } from './revocations.ts';

export type SchemaListener = (table: TableFence | 'in doubt' | undefined) => Promise<void>;

/**
 * Runs an encoded scan program over a cursor and returns its encoded result, or undefined if it cannot run the program.
 * It stops early only if no further row can affect the result.
 */
export type ScanRunner = (
  program: Uint8Array,
  rows: KvCursor,
  signal: AbortSignal,
) => Promise<{ readonly bytes: Uint8Array; readonly rows: ScannedRows } | undefined>;

export interface LatestGet {
  readonly key: Key;
  /** Omitted for a catalog row. */
  readonly table?: TableFence;
}

export interface LatestScanOptions extends ScanOptions {
  /** Requests packed rows, because thousands are expected. Only for forward scans without a limit. */
  readonly isPacked?: boolean;
}

export interface LatestScan {
  readonly rows: readonly KvRow[];
  /** May be returned instead of `rows` if the caller set `isPacked`. */
  readonly parts?: readonly PackedPart[];
  /** False if one request could not return all rows. The caller must then repeat the scan as a snapshot read. */
  readonly isComplete: boolean;
}

export interface RangeInfo {
  readonly rangeId: RangeId;
  readonly generation: number;
  readonly start: Key;
  readonly end: Key;
  readonly replicas: readonly NodeId[];
  readonly leader: NodeId | undefined;
  /** Approximate bytes of live and old versions at the leader. */
  readonly sizeBytes: number;
}

/** This node's view of a cluster member. */
export interface NodeInfo {
  readonly nodeId: NodeId;
  readonly isUp: boolean;
  /** The locality that the node last reported (see `locality.ts`). */
  readonly locality: string | undefined;
}

export interface KvClient {
  readonly peers: KvPeers;
  readonly contention: ContentionTracker;
  /** What this node has learned about the reads of statements. */
  readonly readEvidence: { copy(): LearnedReads; inherit(learned: LearnedReads): void };
  readonly shortcuts: Shortcuts;
  readonly revocations: Revocations;
  /**
   * Returns the cluster version: no member runs an older release, or ever will. Check it before using a
   * feature that an older node would misread. It only rises, but nodes may see a rise at different times.
   */
  clusterVersion(): number;
  readonly nodeId: NodeId;
  /**
   * Begins a transaction. This costs nothing until the first read, lock or write. The quorum clock is gathered for the
   * snapshot when one is first needed (TXN-1).
   */
  begin(options: BeginOptions): SessionTxn;

  /** Opens a change feed. It makes no progress in ranges whose leader runs a release without feeds. */
  feed(options: FeedOptions): KvFeed;
  /** True if the operator has chosen `--reads lease`. Only then may an answer depend on the rate of a clock. */
  readonly usesLeases: boolean;
  /** Returns this node's term in the key's range, for a read that the leader will make on its behalf (READ-2). */
  voterTerm(key: Key): VoterTerm | undefined;
  /** Reads the newest committed value from the key's leader (TXN-3). Only for statements in autocommit mode. */
  latestGet(k: Key, table: TableFence, signal: AbortSignal): MaybePromise<Uint8Array | undefined>;
  /**
   * Performs several latest reads atomically, in one request. Returns undefined if that is not possible, and the caller
   * must then read the keys one by one.
   */
  latestGets(
    gets: readonly LatestGet[],
    signal: AbortSignal,
    nonTransactional?: NonTransactionalRead,
  ): MaybePromise<readonly (Uint8Array | undefined)[] | undefined>;
  /**
   * Performs a latest read of a span (TXN-3). If one request to one leader is not enough, the result's `isComplete` is
   * false.
   */
  latestScan(
    span: Span,
    table: TableFence | undefined,
    options: LatestScanOptions,
    signal: AbortSignal,
  ): MaybePromise<LatestScan>;

  /** Like `KvTxn.largeValues`, for the rows of any read. */
  largeValues(
    references: readonly LargeValue[],
    signal: AbortSignal,
  ): MaybePromise<readonly Uint8Array[]>;

  /**
   * Runs the program and commits it, in one request to one leader. Returns undefined if it had no effect, and the
   * caller must then run it as an ordinary transaction. Throws `lock_timeout`, `cancelled` or `ambiguous`, and
   * `deadlock` if its `group` has advisory locks. It commits only if the `pending` read was not stale (READ-3).
   */
  runAtLeader(
    program: BoundProgram,
    signal: AbortSignal,
    group?: LockGroup,
    pending?: PendingConfirmation,
  ): MaybePromise<ProgramCommit | undefined>;
  /**
   * Returns true if `shareParents` would neither wait nor send a request now. Only then may a program that writes
   * through these partitioned tables run without a transaction. Never rejects.
   */
  admitsWriters(parents: readonly number[]): MaybePromise<boolean>;
  /** Returns false if `runAtLeader` asks no leader, because the program needs keys of several ranges. */
  isInOneRange(program: BoundProgram): boolean;
  /**
   * Pipelines several programs of one client, each as with `runAtLeader` (TXN-15). A program commits only if all
   * earlier ones do, and is serialized after them. If a result is undefined, neither that program nor any later one had
   * an effect.
   */
  runAllAtLeader(
    programs: readonly BoundProgram[],
    signal: AbortSignal,
    group?: LockGroup,
  ): Promise<ProgramCommit | undefined>[];
  /** Registers the function that runs row programs sent by other nodes. */
  onProgram(runner: ProgramRunner): void;
  onScanProgram(runner: ScanRunner): void;
  /** Registers the function that decodes read filters. Until then, reads are validated by their whole spans. */
  onReadFilter(decoder: FilterDecoder): void;

  /**
   * Registers a listener for cache invalidation. It is called with the new version (0 if dropped) when another node
   * changes a table's schema, and that node waits for it to finish. It is called with undefined when invalidations may
   * have been missed, and with `in doubt` when a change may also still commit without an invalidation.
   */
  onSchemaChange(listener: SchemaListener): void;
  /**
   * Returns the ids of the objects whose schema changes this node has learned of since `ts`. It is only a hint, which
   * may omit changes or include earlier ones.
   */
  schemaChangesSince(ts: Timestamp): readonly number[];
  /**
   * Returns true only if no key in the spans was written between the snapshots `from` and `to`. It may return false
   * for other reasons too, such as a later write or a snapshot that is too old.
   */
  isUnchanged(
    spans: readonly Span[],
    from: Timestamp,
    to: Timestamp,
    signal: AbortSignal,
  ): Promise<boolean>;

  /** Returns the presumed leader of the key's range, if one is known. It is only a hint, and may be stale. */
  leaderOf(k: Key): NodeId | undefined;
  /** Returns the presumed replicas of the key's range. This is a hint too. */
  replicasOf(k: Key): readonly NodeId[];

  /**
   * Keeps the versions that latest reads see from now on, as an open transaction does, until the result is closed. A
   * caller needs that if it fetches their large values later.
   */
  keepVersions(): { close(): void };

  /**
   * Leases catalog keys (TXN-37). Returns undefined unless this node leads their range under a lease, and no write to
   * them is pending. `onWanted` is called when a request waits for the lease.
   */
  leaseKeys(keys: readonly Key[], onWanted: () => void): KeyLease | undefined;

  /** Creates a handle for the advisory lock `name`, without acquiring the lock. See `KvAdvisoryLock`. */
  advisoryLock(name: string, options: AdvisoryLockOptions): KvAdvisoryLock;
  /**
   * Terminates the sessions whose advisory locks this node can no longer guarantee. Call it before a session that holds
   * such locks does anything.
   */
  checkAdvisoryLocks(): void;
  /**
   * Checks that the session has not lost an advisory lock, as a commit with writes does. Resolves to the error if it has.
   * The session may release the locks without waiting for the result.
   */
  verifyAdvisoryLocks(group: LockGroup): Promise<KvError | undefined> | undefined;
  /** Lists all advisory locks held in the cluster. */
  listAdvisoryLocks(): Promise<readonly HeldAdvisoryLock[]>;

  /**
   * Lists the blocked requests of this gateway, with their ids in raw form. Waits for advisory locks are left out,
   * because an application may wait for one indefinitely, as in a leader election.
   */
  lockWaits?(): readonly LockWaitGroup[];
  /** Lists the locks that have waiters, in the ranges that this node leads. */
  lockQueues(): readonly LockQueue[];
  /** Returns the waits of requests in the ranges that this node leads. */
  requestWaits?(): readonly RequestWait[];
  /** Returns the ids under which the session's requests without a transaction id can appear there. */
  requestIds?(session: { readonly openRequests: readonly object[] | undefined }): readonly string[];
  /**
   * Returns the ids under which this node's sessions hold or await locks. The map's key is the session's `group`, or
   * for a `runAtLeader` request the `Cancellation` of its signal.
   */
  txnIds(): ReadonlyMap<unknown, readonly string[]>;

  /** Triggers the `onWake` listeners of all other nodes. Delivery is best effort. */
  wakeNodes(): void;
  onWake(listener: () => void): void;

  /** Returns the current reading of this node's hybrid logical clock. */
  now(): Timestamp;
  /** Relates timestamps to wall times. Use it for every time or age that a user gives or sees. */
  clockHistory(): ClockHistory;
  /** Returns the time of day for SQL. It is `wallMs`, unless this node's wall clock is behind those of the others. */
  timeOfDay(wallMs: number): number;
  /**
   * Raises the cluster's clock to `ts`, so that all later snapshots and commits are at or above it. The clock never
   * goes back, and CLOCK-4 does not limit this call, so the caller must make sure that `ts` is not far in the future.
   */
  advanceClock(ts: Timestamp): Promise<void>;
  /**
   * Returns the newest closed timestamp, at which this node can serve historical reads (`BeginOptions.asOf`) from its
   * own replicas.
   */
  closedTime(): Timestamp;
  /**
   * Returns an integer that is unique across the cluster and increases on each node. Used for hidden row ids, for
   * example.
   */
  uniqueInt(): bigint;
  /**
   * Splits the range that contains `k`, so that a range begins at `k`. Does nothing if one already does. The two halves
   * may be merged again only if the split `isAutomatic`.
   */
  splitAt(k: Key, signal: AbortSignal, isAutomatic?: boolean): Promise<void>;
  listRanges(span: Span, signal: AbortSignal): Promise<RangeInfo[]>;
  /** Estimates the bytes that one replica of a span occupies, including old versions. */
  sizeOf(span: Span): Promise<number>;
  transferLeader(range: RangeId, to: NodeId, signal: AbortSignal): Promise<void>;
  nodes(): readonly NodeInfo[];
  readonly cluster: ClusterAdmin;
  readonly space: SpaceAdmin;
  readonly protections: Protections;
}
