/**
 * The only seam between SQL and the cluster. SQL sees keys, values, snapshots, locks and one atomic commit; it sees
 * no ranges (but for the administrative calls at the end) and no clocks. Implementations: the cluster's transaction
 * coordinator, and `test/support/local-kv.ts`, which is the executable meaning of this file.
 *
 * Strict serializability is promised for every `KvTxn` and every latest read; callers need not ask for it.
 * All calls of one `KvTxn` are made one at a time (await each before the next), except `release`.
 */
import type { MaybePromise } from '../base/maybe-promise.ts';
import type { PackedPart } from '../base/packed-rows.ts';
import type { Key, Span } from '../base/span.ts';
import type { NodeId, RangeId } from '../base/ids.ts';
import type { Timestamp } from '../base/timestamp.ts';
import type { LockQueue, TableUse } from './lock-queue.ts';
import type { HeldName, HoldOptions, KvHold, LockGroup } from './kv-hold.ts';
import type { LockStrength } from './lock-strength.ts';
import type { ScanPieces } from './scan-programs.ts';
import type { SpaceAdmin } from './space-admin.ts';
import type { ClusterAdmin } from './cluster-admin.ts';

export interface KvRow {
  readonly key: Key;
  /** Never changed by anyone after it was handed over. */
  readonly value: Uint8Array;
}

/** The table a request belongs to and the schema version it was planned with: TXN-3, 4 and 7 check its fence. */
export interface TableFence {
  readonly tableId: number;
  readonly version: number;
}

/** A new version of a table's schema; `version` 0 says: dropped. */
export interface NewFence extends TableFence {
  /** Whatever was read under the version before is still the table's, and as complete: a change that only adds. */
  readonly keepsReads: boolean;
  /**
   * No session can be using the table, as its database is being made or dropped: nobody is waited for, and no node is told.
   * Who uses it all the same is found out by the fence.
   */
  readonly isUnused?: boolean;
}

export interface ScanOptions {
  readonly reverse?: boolean;
  /** The caller needs no more rows than this; batches are not larger. */
  readonly limit?: number;
}

/** Batches of a scan, in key order; own writes overlaid. Must be closed when it is not read to the end. */
export interface KvCursor {
  /** The next rows, never empty, or undefined at the end. Throws `schema_mismatch`, `unavailable`, `cancelled`. */
  next(): MaybePromise<readonly KvRow[] | undefined>;
  /** The same for who reads many: as many as come at once. Absent where rows are not kept packed. */
  nextPacked?(): MaybePromise<readonly PackedPart[] | undefined>;
  close(): void;
}

export type LockWait = 'block' | 'nowait';

export interface LockOptions {
  readonly strength: LockStrength;
  readonly wait: LockWait;
  /** For `block`: milliseconds until `lock_timeout`; 0 waits without limit (a deadlock is still found). */
  readonly timeoutMs: number;
  /** The rows are to be new: nobody else is expected to want these locks. */
  readonly isClaim?: boolean;
  /** Read as the rows are, and not locked: they come behind them in the answer. */
  readonly alsoRead?: readonly Key[];
}

/** For SKIP LOCKED. */
export interface FreeRowOptions {
  readonly strength: LockStrength;
  /** No more rows than this are locked; Infinity for all. */
  readonly limit: number;
  /**
   * Whether the row of the key with this index is wanted as it is now; one that is not is not locked either. May be asked
   * again of the same. Undefined: rows are wanted as the snapshot has them.
   */
  readonly accepts: ((index: number, value: Uint8Array) => boolean) | undefined;
}

export interface FreeRows {
  /** Indexes of the keys that are locked. */
  readonly taken: readonly number[];
  /** How many keys were gone through until there were enough. */
  readonly tried: number;
}

export interface LockedRow {
  readonly key: Key;
  /**
   * The newest committed value, own writes overlaid; undefined when there is no row (the absence is then in the read
   * set).
   */
  readonly value: Uint8Array | undefined;
}

/** A point to come back to: the writes, reads and locks of a transaction so far. */
export interface KvMark {
  readonly writeSeq: number;
  readonly readCount: number;
  readonly lockCount: number;
}

/** A set of very many keys, of which few are in memory. It ends with its transaction at the latest. */
export interface KvKeySet {
  has(k: Key): boolean;
  add(k: Key): void;
  close(): void;
}

/** What rows are read from. */
export type KvReads = Pick<KvTxn, 'get' | 'getMany' | 'scan'>;

export interface BeginOptions {
  /** Session settings, in milliseconds and bytes. */
  readonly txnMaxBytes: number;
  /** The session has lost to others lately: the transaction waits until it is let in (`contention-gate.ts`). */
  readonly hasLostLately?: boolean;
  /** Cancels calls, after which the transaction can go on: see `listenTo`. */
  readonly signal: AbortSignal;
  /** Of its session. */
  readonly group?: LockGroup;
  /**
   * Reads at this time: not above what `KvClient.now` has said. Its snapshot is kept from the beginning; what is too old
   * fails with `too_old`. It locks nothing, and writes only if this is the `snapshotTs` of another transaction: then it is one
   * that began when that did.
   */
  readonly asOf?: Timestamp | undefined;
}

/** Scans of a transaction that run where their ranges are led: see scan-programs.ts. */
export interface LeaderReads {
  /** Whether that can be done and shares the work: the transaction has written nothing, and several nodes lead the span. */
  maySpread(span: Span): boolean;
  /** At the snapshot, without own writes. The spans, which are in order, join the read set whole. */
  scan(spans: readonly Span[], table: TableFence, program: Uint8Array): MaybePromise<ScanPieces>;
}

export interface KvTxn {
  /**
   * Reads at the snapshot with own writes overlaid; the key, present or absent, joins the read set. The snapshot is taken by
   * whatever needs one first: it is at or above everything published before the transaction began.
   */
  get(k: Key, table: TableFence | undefined): MaybePromise<Uint8Array | undefined>;
  /** As many `get`s, in few requests; answers in the order asked. */
  getMany(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (Uint8Array | undefined)[]>;
  /**
   * Which of the keys have a row at the snapshot, own writes overlaid. Of one that has, no more than that joins the read
   * set (TXN-18): others may change the row, and only who deletes it is in conflict.
   */
  haveRows(keys: readonly Key[], table: TableFence): MaybePromise<readonly boolean[]>;
  /** False guarantees that the transaction has neither put nor deleted the key. Nothing joins the read set. */
  wrote(k: Key): boolean;
  /** The span joins the read set as far as it was read. */
  scan(span: Span, table: TableFence | undefined, options?: ScanOptions): KvCursor;

  /** Absent where there is one node. */
  readonly atLeaders?: LeaderReads;

  /**
   * Locks keys and reads their newest values. If one is newer than the snapshot, the snapshot moves up to it after
   * everything read before has been validated there (TXN-13). If that fails because of reads since the last `mark`,
   * throws `snapshot_moved`; because of older reads, `conflict`. Also `deadlock`, `lock_timeout`, `lock_not_available`.
   */
  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]>;

  /**
   * SKIP LOCKED: of the keys, in the order given, locks those that nobody else has, and reads their newest values; the
   * snapshot moves as for `lock`. Waits for nobody but those whose COMMIT is being decided. Throws `snapshot_moved` for a
   * row that has changed, if nobody can say whether it is wanted; and as `lock`.
   */
  lockFree(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: FreeRowOptions,
  ): MaybePromise<FreeRows>;

  /** Buffers a write. It becomes visible to this transaction's reads at once, to others at commit. */
  put(k: Key, value: Uint8Array, table: TableFence | undefined): MaybePromise<void>;
  delete(k: Key, table: TableFence | undefined): MaybePromise<void>;
  /** As `put` of each; the rows are of one index. Absent where few are written. */
  putPacked?(part: PackedPart, table: TableFence): MaybePromise<void>;
  /** Creates a key set for a statement that has to remember its rows. Absent in transactions that write few rows. */
  newKeySet?(): KvKeySet | undefined;
  /**
   * Sets the schema version of a table in every range that overlaps it: waits for other changes of its schema and for
   * those who have locked rows of it, moves the snapshot behind them, then buffers the writes. Nobody else writes to the
   * table until the transaction ends. Own requests pass with either version from now on.
   */
  bumpFence(fence: NewFence, options: LockOptions): Promise<void>;

  /** Whether statements on rows of the table are worth deferring: many wait for its rows. */
  mayDefer(table: TableFence): boolean;
  /**
   * Defers a statement: it is run with the commit, at its leader (TXN-17). True, and it has changed one row, or the
   * transaction will not commit. False: it is to be run now.
   */
  tryDefer(program: RowProgram): boolean;

  /** Marks the start of a statement or savepoint. */
  mark(): KvMark;
  /**
   * Drops the writes since, and gives up the locks taken since; reads and snapshot stay. Also after a call that failed,
   * whatever with.
   */
  rollbackTo(mark: KvMark): void;
  /** Resolves when the locks given up so far are free for others, or their leader is out of reach; never rejects. */
  whenUnlocked(): MaybePromise<void>;
  /** Those that a mark would name now. */
  readonly readCount: number;
  /**
   * Takes the reads since then, all or those within a span, out of the read set: nothing rests on them that anyone will
   * see.
   */
  forgetReads(mark: Pick<KvMark, 'readCount'>, within?: Span): void;
  /**
   * Restarts a statement whose results nobody has seen: drops writes *and reads* since `mark`, and moves the snapshot
   * to now, validating the reads before the mark there; throws `conflict` if they have changed.
   */
  restart(mark: KvMark): Promise<void>;

  /**
   * Commits. Resolves once the transaction is durable on majorities and published. Throws `conflict`, `ambiguous`
   * (outcome unknown), `too_large`, `unavailable` (certainly not committed). A transaction without writes and locks
   * just ends; what it saw is already published.
   */
  commit(): MaybePromise<Timestamp>;
  /** Ends without effect; locks go. May be called at any time, also after a failure; idempotent; never throws. */
  rollback(): void;
  /** Calls from now on are cancelled by this signal: the one before has been used up. */
  listenTo(signal: AbortSignal): void;
}

/** One that belongs to a session, which may take rows over several statements. */
export interface SessionTxn extends KvTxn {
  /** What its locks are known by: see `LockParty`. */
  readonly txnId: string;
  readonly hasWrites: boolean;
  /** Undefined: it has read nothing yet. */
  readonly snapshotTs: Timestamp | undefined;
  tableUses(): readonly TableUse[];
  /** Reads as now: what is written later is not seen. */
  view(): KvReads;
  putPacked(part: PackedPart, table: TableFence): MaybePromise<void>;
  /**
   * As `putPacked`, for parts in key order, of which none is empty, in a transaction that began `asOf`. Keys that others have written
   * since may be left out: then it gives false. It commits only if no other key that it puts has been. May throw `conflict`.
   */
  putUnchanged(parts: readonly PackedPart[], table: TableFence): Promise<boolean>;
  /** As if its schema were to be changed: see `bumpFence`. Whoever changes rows has a `share`. */
  lockTable(tableId: number, options: LockOptions): Promise<void>;
}

/**
 * A statement on one row as a function of its transaction. It can be run at the leader of its row, in one request and with
 * its own commit (`KvClient.runAtLeader`), or with the commit of its transaction (`KvTxn.tryDefer`).
 */
export interface RowProgram {
  /** The one table it reads and writes. */
  readonly table: TableFence;
  /** Milliseconds; 0 waits for row locks without limit. */
  readonly lockTimeoutMs: number;
  /**
   * Reads, locks and writes, with nothing but what `txn` gives; may be called several times, each from the start.
   * False: it cannot be run like this, or fails, or changes nothing. Whatever has to wait leaves it standing for ever.
   */
  run(txn: KvTxn): MaybePromise<boolean>;
  /** The same for the `ProgramRunner` of another node; undefined when it needs what only this session has. */
  encode(): Uint8Array | undefined;
}

export type SchemaListener = (table: TableFence | undefined) => Promise<void>;

/** Runs what another node has encoded; as `RowProgram.run`. */
export type ProgramRunner = (program: Uint8Array, txn: KvTxn) => MaybePromise<boolean>;

/** Runs a program over all rows of a cursor, or fewer if it needs no more at all. Undefined: it cannot. */
export type ScanRunner = (
  program: Uint8Array,
  rows: KvCursor,
  signal: AbortSignal,
) => Promise<Uint8Array | undefined>;

export interface LatestGet {
  readonly key: Key;
  /** Missing for a row of the catalog. */
  readonly table?: TableFence;
}

export interface LatestScanOptions extends ScanOptions {
  /** Of a forward scan without a limit: some thousand rows are expected. */
  readonly isPacked?: boolean;
}

export interface LatestScan {
  readonly rows: readonly KvRow[];
  /** Instead of `rows`, perhaps, for who has asked for them packed. */
  readonly parts?: readonly PackedPart[];
  /** False: there is more, and the caller starts again as a snapshot. */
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

/** A member of the cluster, as this node knows it. */
export interface NodeInfo {
  readonly nodeId: NodeId;
  readonly isUp: boolean;
  /** As it has said last (locality.ts). */
  readonly locality: string | undefined;
}

export interface KvClient {
  readonly nodeId: NodeId;
  /** Begins; the gather runs in the background (TXN-1). Costs nothing until something is read, locked or written. */
  begin(options: BeginOptions): SessionTxn;
  /** TXN-3: the newest committed value at the key's leader, under its lease. For autocommit statements only. */
  latestGet(k: Key, table: TableFence, signal: AbortSignal): MaybePromise<Uint8Array | undefined>;
  /**
   * As many, answered at one moment by one request. Undefined: that cannot be done, and they are to be asked for one by one.
   */
  latestGets(
    gets: readonly LatestGet[],
    signal: AbortSignal,
  ): MaybePromise<readonly (Uint8Array | undefined)[] | undefined>;
  /** TXN-3 for a span: one request to one leader, or `isComplete` false. */
  latestScan(
    span: Span,
    table: TableFence,
    options: LatestScanOptions,
    signal: AbortSignal,
  ): MaybePromise<LatestScan>;

  /**
   * Runs the program and commits, in one request to one leader. False: nothing has happened, and the caller makes a
   * transaction of it. Throws `lock_timeout`, `cancelled`, `ambiguous`.
   */
  runAtLeader(program: RowProgram, signal: AbortSignal): MaybePromise<boolean>;
  /**
   * As many, sent together in the order of one client (TXN-15): one is done only if those before it are, and is serialized
   * behind them. False of one: nothing of it, nor of those behind it, has happened. Rejections as above.
   */
  runAllAtLeader(programs: readonly RowProgram[], signal: AbortSignal): Promise<boolean>[];
  /** Who runs the programs that other nodes send. */
  onProgram(runner: ProgramRunner): void;
  onScanProgram(runner: ScanRunner): void;

  /**
   * Calls back when another node has changed the schema of a table (`version` is the new one; 0: dropped), which waits for
   * the answer; without a table when such news may have been missed.
   */
  onSchemaChange(listener: SchemaListener): void;

  /** What the other nodes, or one of them, answer to a question, as far as they do so soon. Both are plain values. */
  askPeers(question: unknown, only?: NodeId): Promise<readonly unknown[]>;
  /** Who answers other nodes. */
  onQuestion(answerer: (question: unknown) => unknown): void;

  /** A lock on a name, to be taken: see `KvHold`. */
  hold(name: string, options: HoldOptions): KvHold;
  /** Ends the sessions whose holds this node cannot answer for any more: before a session with holds does anything. */
  checkHolds(): void;
  /** All names that are held in the cluster. */
  listHolds(): Promise<readonly HeldName[]>;

  /** Locks of the ranges led here that sessions wait for. */
  lockQueues(): readonly LockQueue[];
  /**
   * What the locks of this node's sessions are known by: by the `group` of the session, or, for what `runAtLeader` has
   * sent, by the `Cancellation` of its signal.
   */
  txnIds(): ReadonlyMap<unknown, readonly string[]>;

  /** Calls the listeners of all other nodes, as far as they can be reached: a hint. */
  wakeNodes(): void;
  onWake(listener: () => void): void;

  /** What the clock shows. */
  now(): Timestamp;
  /** The newest time at which this node answers all reads by itself (`BeginOptions.asOf`). */
  closedTime(): Timestamp;
  /** Unique over the cluster and rising in a node: hidden row ids, object ids. */
  uniqueInt(): bigint;
  /** Splits the range that holds `k` so that a range begins at `k`; no effect when one does. */
  splitAt(k: Key, signal: AbortSignal): Promise<void>;
  listRanges(span: Span, signal: AbortSignal): Promise<RangeInfo[]>;
  /** Approximate bytes that the keys of a span take at a node that has them, in all their versions. */
  sizeOf(span: Span): Promise<number>;
  transferLeader(range: RangeId, to: NodeId, signal: AbortSignal): Promise<void>;
  nodes(): readonly NodeInfo[];
  readonly cluster: ClusterAdmin;
  readonly space: SpaceAdmin;
}
