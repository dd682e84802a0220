/**
 * A transaction of the key-value interface: its reads, locks, buffered writes and atomic commit. `KvClient.begin`
 * (kv-client.ts) creates one.
 *
 * Every `KvTxn` is strictly serializable. A call that commits, moves the snapshot, rolls back to a mark or waits for a
 * lock must not overlap another such call. Reads may overlap any call, because they are sent ahead. `rollback` may be
 * called at any time.
 *
 * No member is optional, so that the compiler checks that a wrapper forwards them all.
 */
import type { PendingConfirmation } from './confirmation.ts';
import type { MaybePromise } from '../maybe-promise.ts';
import type { DecodedColumns, PackedPart } from '../packed-rows.ts';
import type { Key, Span } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';
import type { TableUse } from './lock-queue.ts';
import type { LockGroup } from '../lock-group.ts';
import type { LockStrength } from './lock-strength.ts';
import type { ReadFilter } from './read-filter.ts';
import type { ScanPieces } from './scan-programs.ts';
import type { Presumptions } from './presumptions.ts';
import type { ReadConflict } from './kv-errors.ts';
import type { DeferrableProgram } from './row-programs.ts';
import type { ReadSelection } from './selected-reads.ts';
import type { KvReservations, ReservingSession, StatementFacts } from './reservations.ts';
import type { LargeValueReader } from './whole-rows.ts';
import type { RightsCheck } from './revocations.ts';

export interface KvRow {
  readonly key: Key;
  /** Must not be modified, by either side, once it has been passed on. */
  readonly value: Uint8Array;
}

export interface KvWrite {
  readonly key: Key;
  /** Null for a deletion. */
  readonly value: Uint8Array | null;
}

/** The value of a row, with the time at which it was written. */
export interface KvVersion {
  readonly value: Uint8Array;
  /** The commit timestamp. Undefined for a write of the reading transaction itself, which has none yet. */
  readonly ts: Timestamp | undefined;
}

/**
 * Identifies the table that a request accesses, and the schema version that the request was planned with. The leader
 * checks the version against the table's schema fence (TXN-3, TXN-4, TXN-7).
 */
export interface TableFence {
  readonly tableId: number;
  readonly version: number;
  /**
   * The ids of the columns whose large values a read needs. The rows keep their references to the others
   * (value-references.ts). Undefined means all columns.
   */
  readonly largeColumns?: readonly number[] | undefined;
  /**
   * True if a read of several keys leaves their values unfetched when they exceed `FETCHED_BYTES`. The caller then gets
   * them in pieces (whole-rows.ts).
   */
  readonly mayDeferValues?: boolean;
}

/** For `SessionTxn.dependOnColumns`, stands for every table that the transaction reads. No table has this id. */
export const ANY_TABLE = 0;

/** A new version of a table's schema. Version 0 means that the table is dropped. */
export interface NewFence extends TableFence {
  /**
   * True for a purely additive change, such as a new index. Reads made under the previous version stay valid and
   * complete.
   */
  readonly keepsReads: boolean;
  /** True if the change adds a column. Reads of whole rows then become invalid despite `keepsReads` (TXN-61). */
  readonly addsColumns?: boolean | undefined;
  /**
   * True if no session can be using the table, because its database is being created or dropped. The change then takes
   * no table lock and sends no cache invalidation. The fence check still catches a transaction that does use the table.
   */
  readonly isUnused?: boolean;
  /** Sends the cache invalidation despite `isUnused`, because a new name may hide a cached one in the search path. */
  readonly isAnnounced?: boolean;
  /**
   * Takes no table lock, so other transactions keep writing under the previous version until the commit. The caller
   * must keep in its read set all rows that the change depends on.
   */
  readonly skipsLock?: boolean;
  /**
   * Lets the table lock of an earlier change in this transaction serve for this one too. The snapshot then does not
   * advance, so the change must depend only on data that the lock protects.
   */
  readonly reusesLock?: boolean;
  /**
   * True if this transaction has just allocated the id. No other transaction can know it before the commit, so the
   * table counts as locked. After an earlier schema change, no lock is requested and the snapshot does not advance.
   */
  readonly isNew?: boolean;
}

export interface ScanOptions {
  readonly reverse?: boolean;
  /** Maximum number of rows that the caller needs. No batch is larger than this. */
  readonly limit?: number;
  /** The rows that the caller will probably need. The first batch is no larger, and later batches grow. */
  readonly expectedRows?: number | undefined;
  /** The rows and columns that the caller depends on (TXN-20). The scan still returns every row. */
  readonly filter?: ReadFilter | undefined;
  /** For a scan without a fence: the ids of the columns whose large values it needs. The default is all. */
  readonly largeColumns?: readonly number[] | undefined;
}

/**
 * Returns the rows of a scan in batches, in key order, overlaid with the transaction's own writes. Must be closed
 * unless it is read to the end.
 */
export interface KvCursor {
  /** True if the whole span has been returned, so that the caller need not ask again. */
  readonly isExhausted?: boolean;
  /**
   * Returns the next batch, which is never empty, or undefined at the end. Throws `schema_mismatch`, `unavailable` or
   * `cancelled`.
   */
  next(): MaybePromise<readonly KvRow[] | undefined>;
  /**
   * Returns the next rows in packed form, as many as are available at once, for large scans. Absent if the cursor's
   * source does not store packed rows. With `decodedOf`, a part may have decoded columns instead of rows, and the
   * caller must then read the rest of the cursor in the same way.
   */
  nextPacked?(decodedOf?: DecodedColumns): MaybePromise<readonly PackedPart[] | undefined>;
  close(): void;
}

export type LockWait = 'block' | 'nowait';

export interface LockOptions {
  /** For a table lock, lets `timeoutMs` count only the time for which a blocker has been idle (TXN-45). */
  readonly isIdleTimeout?: boolean;
  readonly strength: LockStrength;
  readonly wait: LockWait;
  /**
   * How long a `block` request waits before it fails with `lock_timeout`. 0 means no limit, but deadlocks are still
   * detected.
   */
  readonly timeoutMs: number;
  /**
   * True if these are unique keys that must be unused, so no contention is expected. Deferred statements on other
   * tables then need not run first.
   */
  readonly isClaim?: boolean;
  /** True if these are the unique keys of an upsert. Like a claim, the call may reveal a duplicate key. */
  readonly isUpsert?: boolean;
  /**
   * For a table lock: if rows that the transaction has read have changed, the snapshot stays where it is instead of the
   * call failing. The caller must keep in its read set all rows of the table that it depends on.
   */
  readonly mayKeepSnapshot?: boolean;
  /**
   * True if the statement locks the rows only because it writes them. On an uncontended table, the call may then return
   * the snapshot's values before the lock is granted (TXN-34).
   */
  readonly isImplicit?: boolean | undefined;
  /** True for a locking clause, such as FOR UPDATE. A lone statement may not have to wait for its lock (TXN-64). */
  readonly isClause?: boolean | undefined;
  /** True for a lock of the final step, whose holders never wait. Optimistic locks need not be confirmed before it. */
  readonly isFinal?: boolean;
  /** True if the caller may reject the rows. Their new locks are then spare until it keeps them (`KvSpareLocks`). */
  readonly isTentative?: boolean | undefined;
  /** Set if the caller has already read the rows at the snapshot. The returned values may then be missing. */
  readonly ignoresValues?: boolean | undefined;
  /** Switches the transaction to span locks now, without waiting until it has too many row locks. */
  readonly inSpans?: boolean | undefined;
  /** Returns the locks that the statement will request next, in order. Free ones may be taken in the same request. */
  readonly upcoming?: (() => Iterable<UpcomingLock>) | undefined;
}

export interface ConstraintLockOptions extends Pick<LockOptions, 'timeoutMs'> {
  /** `key share` to reference the keys. `update` to remove them, or to add them to a deferrable unique constraint. */
  readonly strength: 'key share' | 'update';
  /** True if the constraint is checked at the commit, so that no transaction has to wait before that. */
  readonly isDeferred: boolean;
}

/** A key, with the schema version that its table must have. */
export interface FencedKey {
  readonly key: Key;
  readonly table: TableFence;
}

/** The per-statement options of a transaction. */
export interface TxnStatement {
  /** Without these, a read reserves only if its whole transaction does. */
  readonly facts?: StatementFacts | undefined;
  readonly upcoming?: UpcomingStatements | undefined;
  /** True if the session calls `seal` before the statement replies. */
  readonly willSeal?: boolean;
  /** True if the client has already sent the COMMIT that ends the statement's block. */
  readonly precedesCommit?: boolean;
  /**
   * True for a lone statement: one that is a whole transaction, runs for the first time, and can be retried. The session
   * calls `confirmLocks` before it shows anything to the client, and before an effect that a retry would not undo.
   */
  readonly isLone?: boolean;
}

/** The statements that the client has sent after the running one, in the same transaction. */
export interface UpcomingStatements {
  /** Starts to fetch what they will read. */
  prefetch(): void;
  /** Predicts their locks and those of the running statement, in order. Undefined if no later one is known to lock. */
  locks(): MaybePromise<Iterable<UpcomingLock>> | undefined;
}

export interface UpcomingLock {
  /** The place of its statement after the running one. The default is 0, for the running one. */
  readonly distance?: number;
  readonly keys: readonly Key[];
  readonly table: TableFence;
  readonly strength: LockStrength;
}

/** Options of `KvTxn.lockSkipLocked`, which implements `SKIP LOCKED`. */
export interface SkipLockedOptions {
  readonly strength: LockStrength;
  /** Maximum number of rows to lock, or Infinity for no limit. */
  readonly limit: number;
  /**
   * Tests whether the row at `index` of the keys still qualifies with its newest value. A rejected row is not locked.
   * The function may be called more than once for a row. If it is undefined, a row that has changed since the snapshot
   * causes `snapshot_moved`.
   */
  readonly accepts: ((index: number, value: Uint8Array) => boolean) | undefined;
  /** If set, the skipped rows join the read set with this filter (TXN-23). */
  readonly skippedFilter?: ReadFilter | undefined;
}

export interface SkipLockedResult {
  /** Positions, in the request's keys, of the keys that were locked. */
  readonly taken: readonly number[];
  /** Positions of the keys that another transaction had locked. */
  readonly skipped: readonly number[];
  /** Number of keys examined before the limit was reached. */
  readonly tried: number;
}

export interface LockedRow {
  readonly key: Key;
  /**
   * The newest committed value, overlaid with the transaction's own writes. Undefined if there is no row, in which case
   * the absence is added to the read set.
   */
  readonly value: Uint8Array | undefined;
}

/** The locks that `releaseSpareLocks` may release, unless their rows have been written or locked again by then. */
export interface KvSpareLocks {
  /** The `lockCount` that a mark taken now would have. */
  readonly lockCount: number;
  /** How often spare locks have been released. */
  readonly releaseCount: number;
  /** Makes those locks of the keys spare that were requested since `lockCount` was `since`. */
  add(keys: readonly Key[], since: number): void;
  keep(keys: readonly Key[]): void;
}

/** A position in a transaction's writes, reads and locks that it can roll back to. */
export interface KvMark {
  readonly writeSeq: number;
  readonly readCount: number;
  readonly lockCount: number;
  /** The number of locks on partitioned tables, if there have been any. */
  readonly parentCount?: number | undefined;
  /** Whether `holdSnapshot` was in effect. */
  readonly holdsSnapshot?: boolean | undefined;
  /** The keys of `guardSnapshot`. */
  readonly guards?: readonly Key[] | undefined;
  /** The number of tables that `dependOnColumns` has recorded. */
  readonly wholeRowCount?: number | undefined;
}

/**
 * A set of keys that spills to disk, so it can be very large. It is closed when its transaction ends, if not before.
 */
export interface KvKeySet {
  has(k: Key): boolean;
  add(k: Key): void;
  close(): void;
}

/** The read-only subset of a transaction. */
export type KvReads = Pick<KvTxn, 'get' | 'getMany' | 'getVersions' | 'scan' | 'prefetcher'>;

/** Fetches rows from other nodes before the transaction reads them. */
export interface KvPrefetcher {
  /** How many reads the transaction has sent to ranges without a replica on this node. */
  readonly remoteReads: number;
  /** Whether `open` may be called, which needs the snapshot. */
  readonly isReady: boolean;
  open(ports: PrefetchPorts): KvPrefetch;
}

export interface PrefetchPorts {
  /** Accounts for memory that is held until the prefetch is closed. Returns false if there is no room. */
  tryCharge(bytes: number): boolean;
  /** Returns a promise if the caller is about to make more reads, which should travel with the earlier ones. */
  busyUntil(): Promise<void> | undefined;
}

/** Until it is closed, the transaction needs no round trip to repeat a read that was made through `reads`. */
export interface KvPrefetch {
  /**
   * Speculative reads. They may overlap, and then travel in one request for each node. They are not validated, may be
   * incomplete and may throw at any time, so their rows must serve only to choose further speculative reads.
   */
  readonly reads: KvReads;
  /** How many of those reads have had to wait for another node. */
  readonly remoteReads: number;
  /** True once the snapshot has moved, which makes the fetched rows useless. */
  readonly isStale: boolean;
  close(): void;
}

export interface BeginOptions {
  /** The session's `txn_max_bytes` setting, which limits the size of the transaction's writes. */
  readonly txnMaxBytes: number;
  /** True if the transaction will only read. A large read set may then be coarser, which is safe even if it writes. */
  readonly isQuery?: boolean;
  /** The id of the failed transaction that this one may repeat. It takes over that one's age, and defers no update. */
  readonly repeats?: string | undefined;
  /** Without it, no read takes a reservation. */
  readonly session?: ReservingSession | undefined;
  /**
   * Cancels the transaction's calls. The transaction stays usable afterwards, once `listenTo` has given it a new
   * signal.
   */
  readonly signal: AbortSignal;
  /** The lock group of the transaction's session, used for deadlock detection. The default is that of `signal`. */
  readonly group?: LockGroup | undefined;
  /**
   * Timestamp for a historical read. It must not be later than `KvClient.now`. The snapshot is protected from garbage
   * collection from the start of the transaction, and one that is already too old fails with `too_old`.
   *
   * The transaction takes no locks. It may write only if this is the `snapshotTs` of another transaction, and then
   * behaves as if it had begun together with that transaction.
   */
  readonly asOf?: Timestamp | undefined;
  /** For `getMany` without a fence: the ids of the columns whose large values it needs. The default is all. */
  readonly largeColumns?: readonly number[] | undefined;
  /**
   * If true, `lock` only reads the rows at the snapshot, and never waits for another transaction's lock or seal. The
   * commit validates those reads, so whichever of the two commits later gets a conflict.
   */
  readonly skipsRowLocks?: boolean | undefined;
  /** If true, the commit does not wait for seals (TXN-63). Their holders then get a conflict at their commits. */
  readonly passesSeals?: boolean | undefined;
  /** Asks for `KvTxn.presumptions`. The transaction must consist of one statement, and commit when that ends. */
  readonly mayPresume?: boolean | undefined;
  /** Tells whether a conflict would now lead to a retry or a replay. Only then may locks be optimistic (TXN-34). */
  readonly mayRunAgain?: (() => boolean) | undefined;
  /** Tells whether the client could now handle a statement's error and continue. */
  readonly hasSavepoints?: (() => boolean) | undefined;
  /** Tells whether this is a transaction block, whose commit may come much later than its statements. */
  readonly isInBlock?: (() => boolean) | undefined;
  /** Tells whether this is a block whose statements may be sealed (TXN-63). */
  readonly isSealing?: (() => boolean) | undefined;
  /** Returns how long the commit may wait for a table lock or a reservation. 0 means no limit. */
  readonly lockTimeoutMs?: (() => number) | undefined;
  /** Required if the transaction acts for a role whose privileges came from a cache (ACCESS-1). */
  readonly rights?: RightsCheck | undefined;
}

/** Pushes a transaction's scans down to the leaders of the scanned ranges. See `scan-programs.ts`. */
export interface LeaderReads {
  /**
   * Checks whether pushdown is possible and would spread the work: the transaction has written nothing, and several
   * nodes lead ranges in `span`.
   */
  maySpread(span: Span): boolean;
  /**
   * Runs `program` over the spans at the snapshot, ignoring the transaction's own writes. The spans must be in key
   * order, and are added to the read set in full.
   */
  scan(
    spans: readonly Span[],
    table: TableFence,
    program: Uint8Array,
    filter?: ReadFilter,
  ): MaybePromise<ScanPieces>;
}

export interface KvTxn {
  /** Undefined until the transaction's first read. */
  readonly snapshotTs: Timestamp | undefined;
  /**
   * Reads a key at the snapshot, overlaid with the transaction's own writes. The key is added to the read set whether
   * or not it has a value. `filter` has the same meaning as in `ScanOptions`.
   *
   * The first call that needs a snapshot takes it. The snapshot includes every commit published before the transaction
   * began.
   */
  get(
    k: Key,
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<Uint8Array | undefined>;
  /** Reads several keys like `get`, batched into few requests. The values are in the order of `keys`. */
  getMany(
    keys: readonly Key[],
    table: TableFence | undefined,
    filter?: ReadFilter,
  ): MaybePromise<readonly (Uint8Array | undefined)[]>;
  /**
   * Reads several keys like `getMany`, with their commit timestamps. Any write to such a key is a conflict, even if it
   * leaves the value unchanged.
   */
  getVersions(
    keys: readonly Key[],
    table: TableFence | undefined,
  ): MaybePromise<readonly (KvVersion | undefined)[]>;
  /**
   * Checks which keys have a row at the snapshot, overlaid with the transaction's own writes. For a row that exists,
   * only an existence check is added to the read set (TXN-18). A concurrent update of the row is then no conflict, but
   * a delete is.
   */
  haveRows(keys: readonly Key[], table: TableFence): MaybePromise<readonly boolean[]>;
  /**
   * Takes the constraint locks of unique keys, before a foreign key or a deferrable constraint is checked (TXN-18). It
   * may wait, advance the snapshot and throw like `lock`. Returns false if it has locked nothing, for example because
   * the transaction would have too many locks. The check is then protected only by its validation.
   */
  lockConstraintKeys(
    keys: readonly Key[],
    table: TableFence,
    options: ConstraintLockOptions,
  ): MaybePromise<boolean>;
  /**
   * Whether a statement must lock all its new keys and wait for them, because a savepoint or an exception handler could
   * catch a violation. It becomes false once the transaction has very many locks.
   */
  mayCatchErrors(): boolean;
  /** Undefined if every check must be made at once, as it must without `BeginOptions.mayPresume`. */
  readonly presumptions: Presumptions | undefined;
  /**
   * Announces keys that the caller is about to read. They are fetched in the round trip of its next read or lock. That adds
   * nothing to the read set, and leaves errors to the reads. `prefetcher` is for reads whose keys are not known yet.
   */
  prefetch(keys: () => readonly FencedKey[]): void;
  /**
   * Reads keys like `getMany`, but adds nothing to the read set, and leaves large values unfetched. So no result may depend
   * on the values.
   */
  peek(keys: readonly Key[], table: TableFence): MaybePromise<readonly (Uint8Array | undefined)[]>;
  /** Fetches the values that the rows of a read with `largeColumns` reference. */
  largeValues: LargeValueReader['largeValues'];
  /** Unless `isNeeded`, returns undefined while this node has had a replica of every range that it has read. */
  prefetcher(isNeeded?: boolean): KvPrefetcher | undefined;
  /** Returns false only if the transaction has neither put nor deleted the key. Adds nothing to the read set. */
  wrote(k: Key): boolean;
  /** Returns a test for whether a key has been put or deleted after this call. A put of the same value counts too. */
  trackWrites(): (k: Key) => boolean;
  /** Scans a span at the snapshot. Only the part of the span that was actually read is added to the read set. */
  scan(span: Span, table: TableFence | undefined, options?: ScanOptions): KvCursor;

  readonly atLeaders: LeaderReads;

  /**
   * Locks keys and reads their newest values. If a value is newer than the snapshot, all earlier reads are validated at
   * its timestamp and the snapshot advances to it (TXN-13).
   *
   * If that validation fails, the call throws `snapshot_moved` for a read made since the last `mark`, and `conflict`
   * for an older read. It can also throw `deadlock`, `lock_timeout` or `lock_not_available`.
   */
  lock(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: LockOptions,
  ): MaybePromise<LockedRow[]>;

  /**
   * Implements `SKIP LOCKED`: goes through the keys in order, locks those that no other transaction has locked, and
   * reads their newest values. It waits only for transactions whose commit is being decided.
   *
   * The snapshot advances past every change to a row that was not skipped, and the call can fail, as with `lock`. It
   * also throws `snapshot_moved` if a row has changed and `options.accepts` is undefined.
   */
  lockSkipLocked(
    keys: readonly Key[],
    table: TableFence | undefined,
    options: SkipLockedOptions,
  ): MaybePromise<SkipLockedResult>;

  readonly spareLocks: KvSpareLocks;

  /**
   * Takes the `share` table locks of the partitioned tables through which a statement writes or locks rows (RANGE-8).
   * It changes neither the snapshot nor the read set, and usually sends no request. It ignores all `options` except
   * the timeout.
   */
  shareParents(tableIds: readonly number[], options: LockOptions): MaybePromise<void>;

  /** Buffers a write. This transaction's reads see it immediately, and other transactions see it after the commit. */
  put(k: Key, value: Uint8Array, table: TableFence | undefined): MaybePromise<void>;
  delete(k: Key, table: TableFence | undefined): MaybePromise<void>;
  /** Buffers a batch of packed rows, all from one index, as if by `put`. */
  putPacked(part: PackedPart, table: TableFence): MaybePromise<void>;
  /** Creates a key set for a statement that has to remember its rows. */
  newKeySet(): KvKeySet;
  /**
   * Sets a table's schema version in every range that overlaps the table. It first waits for other schema changes and
   * for transactions that hold row locks in the table. Then it advances the snapshot past their commits and buffers the
   * fence writes.
   *
   * No other transaction can write to the table until this one ends. This transaction's own requests may use either
   * version from now on.
   */
  bumpFence(fence: NewFence, options: LockOptions): MaybePromise<void>;

  /**
   * Checks whether statements on this table's rows should be deferred to the commit, which pays off when its row locks
   * are heavily contended.
   */
  mayDefer(table: TableFence): boolean;
  /**
   * Tries to defer a statement, so that it runs at its row's leader as part of the commit (TXN-34). If this returns
   * true, the transaction commits only if the statement changes exactly one row. If it returns false, the caller must
   * run the statement now.
   */
  tryDefer(program: DeferrableProgram): boolean;

  /** Marks the start of a statement or savepoint. */
  mark(): KvMark;
  /**
   * Discards the writes made and releases the locks taken since `mark`. The read set and the snapshot are kept. The
   * reads since `mark` lose their filters, because an error may have come from a row that a filter excludes. It may be
   * called after any failed call.
   */
  rollbackTo(mark: KvMark): void;
  /**
   * Resolves once other transactions can take the locks released so far, or their leader is unreachable. Never rejects.
   */
  whenUnlocked(): MaybePromise<void>;
  /** The `readCount` that a mark taken now would have. */
  readonly readCount: number;
  /**
   * Removes the reads made since `mark` from the read set, optionally only those inside `within`. The caller guarantees
   * that no visible result depends on them.
   */
  forgetReads(mark: Pick<KvMark, 'readCount'>, within?: Span): void;
  /**
   * Restarts a statement whose results the client has not seen. Discards both the writes and the reads since `mark`,
   * and advances the snapshot to the present. Throws `conflict` if the reads before `mark` are no longer valid there.
   */
  restart(mark: KvMark): Promise<void>;

  /**
   * Commits, and resolves once the transaction is durable on a quorum and its timestamp is published. Throws
   * `conflict`, `too_large`, `ambiguous` (outcome unknown) or `unavailable` (certainly not committed).
   *
   * A transaction without writes and locks simply ends, because everything it read is already published.
   */
  commit(): MaybePromise<Timestamp>;
  /**
   * Aborts the transaction and releases its locks. It is idempotent, never throws, and may be called at any time, even
   * after a failure.
   */
  rollback(): void;
  /** Sets the signal that cancels later calls. An aborted signal cannot be reused, so it must be replaced. */
  listenTo(signal: AbortSignal): void;
}

/** State that has been set aside for the replay of a transaction. Exactly one of the methods must be called. */
export interface StateBeforeReplay {
  /** Keeps what the replay has done, and frees the old state. */
  keep(): void;
  /** Drops what the replay has done, and restores the old state. */
  undo(): void;
}

/** A time of day before which the snapshot has every acknowledged commit (TXN-52). */
export interface SnapshotTime {
  readonly ms: number;
  /** The commits up to this timestamp have no later clock readings. */
  readonly ts: Timestamp;
}

/** Exempts the sources of copies from validation (TXN-48). It is always safe to validate them anyway. */
export interface KvSources {
  /**
   * While this is on, a table's first use makes it a *past table*, whose reads take no reservations. Any use at another
   * time ends that.
   */
  readPast(isOn: boolean): void;
  /** Drops the reads of the past tables, except those in which the transaction has written or locked. */
  forgetPast(): void;
  /**
   * Drops the reads of all older tables, if the transaction has written and locked only the catalog and these new
   * relations. It must then commit or roll back without using a table again.
   */
  forgetAll(newIds: ReadonlySet<number>): void;
}

/** A transaction that belongs to a client session, which may fetch one query's rows across several statements. */
export interface SessionTxn extends KvTxn {
  /** Identifies the transaction in lock queues (see `LockParty`). */
  readonly txnId: string;
  readonly hasWrites: boolean;
  /** Takes the snapshot if there is none yet, and returns its timestamp. It can still advance. */
  takeSnapshot(): MaybePromise<Timestamp>;
  /**
   * Takes the snapshot if there is none yet, and keeps it from advancing, so that other transactions can share it
   * through `asOf`. A call that would have to advance it throws `conflict`, except that `lockTable` in `key share` mode
   * just takes the lock. A transaction begun with `asOf` behaves this way from the start.
   */
  pinSnapshot(): MaybePromise<Timestamp>;
  /**
   * Records that a result depends on the snapshot's timestamp (TXN-13). Advancing the snapshot then fails as if a read
   * had changed. A replay ends the hold, and so does a restart from an earlier mark. The commit is not affected.
   */
  holdSnapshot(): void;
  /**
   * Like `holdSnapshot`, but the snapshot can advance while these keys are unchanged. They replace any earlier keys.
   */
  guardSnapshot(keys: readonly Key[]): void;
  /**
   * Records that a result depends on which columns these tables have (TXN-61). A new column then invalidates the
   * transaction's reads of that table. A replay undoes the call, and so does a restart from an earlier mark.
   */
  dependOnColumns(tableIds: readonly number[]): void;
  /**
   * Checks a key like `haveRows`, and returns the row's value, which is not validated. The existence check stays in the
   * read set for the rest of the transaction: neither `forgetReads` nor `restart` removes it.
   */
  requireRow(key: Key, table: TableFence): MaybePromise<Uint8Array | undefined>;
  /** Returns whether the key's table has the given version at the snapshot. Adds nothing to the read set. */
  matchesFence(fenced: FencedKey): MaybePromise<boolean>;
  /** Attributes the following reads to `statement`, which a `ReadConflict` on one of them reports back. */
  beginStatement(statement: TxnStatement): void;
  /**
   * Commits like `KvTxn.commit`. If `mayReplay` is true, the transaction stays open and keeps its locks after an error
   * for which `isStaleSnapshot` is true. The caller must then call `beginReplay` or `rollback`.
   */
  commit(mayReplay?: boolean): MaybePromise<Timestamp>;
  /**
   * Sets aside all reads and writes, and advances the snapshot to the present (TXN-21). The transaction keeps its
   * locks, so an earlier mark's `lockCount` stays valid. Its other fields are valid again only after `undo`.
   */
  beginReplay(): Promise<StateBeforeReplay>;
  /**
   * Advances the snapshot to the present if all reads are still valid there (TXN-13). Otherwise returns the conflict.
   * `to` replaces the present. It must not be above this node's clock, or below the snapshot.
   */
  tryAdvance(to?: Timestamp): Promise<ReadConflict | undefined>;
  /**
   * Returns the first of the transaction's writes in the span, up to about `bytesMax`. Deferred statements run first.
   */
  ownWrites(span: Span, bytesMax: number): MaybePromise<readonly KvWrite[]>;
  /**
   * Waits until the optimistic locks are granted (TXN-34), so that an advisory lock is taken after them. Throws like
   * `lock`.
   */
  confirmLocks(): MaybePromise<void>;
  /**
   * Lets an advisory lock that needs no wait pass the optimistic locks. Returns false if they must be confirmed instead.
   */
  tryPassLocks(): boolean;
  /**
   * True if a lone statement has gone on without a lock for which any other statement would have waited (TXN-64). If that
   * lock is refused, the transaction aborts.
   */
  readonly hasSkippedWait: boolean;
  /**
   * Protects all that the transaction has done, so that no conflict can fail its commit (TXN-63). It does nothing
   * without writes, unless the commit `willWrite`. Throws like `lock`, and `snapshot_moved` if a restart of the running
   * statement may help.
   */
  seal(willWrite: boolean): MaybePromise<void>;
  /** Tells the transaction that COMMIT directly follows its last seal. From then on, it wins every cycle of waits. */
  noteCommit(): void;
  /** True once the transaction has sent a seal. */
  readonly hasSeals: boolean;
  /** Call this when a statement has ended and the transaction continues. */
  releaseSpareLocks(): MaybePromise<void>;
  /** Whether a statement would have waited, or seen a newer row, if its lock had not been optimistic (TXN-34). */
  readonly hasMissedLockWait: boolean;
  readonly reservations: KvReservations;
  /** Why the transaction has requested reservations, for `pg_stat_activity`. */
  readonly reservationReasons: readonly string[];
  /** Whether the cluster has several ranges. Requests that only save round trips are then worth their messages. */
  readonly hasSeveralRanges: boolean;
  /** True if the transaction may write, so that a needlessly wide read could abort it. */
  readonly needsExactReads: boolean;
  /** Returns a conflict if a selected read has changed since `ts`, and the snapshot is later than that (TXN-27). */
  findChangedRead(selection: ReadSelection, ts: Timestamp): Promise<ReadConflict | undefined>;
  /** The `lockCount` that a mark taken now would have. */
  readonly lockCount: number;
  /** Undefined if there is no snapshot yet, or a historical one. */
  readonly snapshotTime: SnapshotTime | undefined;
  /** True if `snapshotTime` precedes a wait or a move of the snapshot. `tryAdvance` then gives a later one. */
  readonly isTimeBehind: boolean;
  /** How often the transaction has waited for others before it could read or lock. */
  readonly waitCount: number;
  /** True while a deferred statement has not run. `view` runs them. */
  readonly hasDeferred: boolean;
  /** False if the transaction has read and written only the catalog. */
  readonly hasUsedTables: boolean;
  tableUses(): readonly TableUse[];
  /**
   * Returns a stable view for reading, which does not see the writes that the transaction makes after this call. It
   * must see those of deferred statements, so they run first (TXN-34). With `tables`, the view is valid only for
   * those, and the statements of other tables stay deferred.
   */
  view(tables?: readonly TableFence[]): MaybePromise<KvReads>;
  /** With `isBulk`, the rows stay packed and are stored as an extent even if the transaction is still small. */
  putPacked(part: PackedPart, table: TableFence | undefined, isBulk?: boolean): MaybePromise<void>;
  /**
   * Runs the work that takes locks which unrelated transactions need. The transaction must commit next. If the commit
   * has to wait for another transaction, it undoes the step's reads, writes and locks, waits, and runs the step again
   * (TXN-53). The step is also undone if it or the commit throws an error for which `isStaleSnapshot` is true.
   */
  runFinalStep(step: () => MaybePromise<void>): Promise<void>;
  /**
   * Returns whether a span outside the tables is empty at the snapshot. If so, the transaction must commit next. If the
   * span may have changed by then, the commit runs `otherwise` as its final step instead of failing, and tries again.
   */
  assumeEmpty(span: Span, otherwise: () => Promise<void>): Promise<boolean>;
  /** Call this just before `commit`, which then succeeds only if the pending read was not stale (READ-3). */
  assumeConfirmed(pending: PendingConfirmation): void;
  /** Adds a span to the read set without reading it. The transaction must have its snapshot. */
  dependOn(span: Span): void;
  readonly sources: KvSources;
  /**
   * Buffers packed rows like `putPacked`, in a transaction begun with `asOf`. The parts must be non-empty and in key
   * order.
   *
   * Keys that other transactions have written since the snapshot may be skipped, and the result is then false. The
   * transaction commits only if none of the remaining keys was written since. May throw `conflict`.
   */
  putUnchanged(parts: readonly PackedPart[], table: TableFence): Promise<boolean>;
  /**
   * Takes the table lock that `bumpFence` takes for a schema change. A transaction that changes rows implicitly holds
   * this lock in `share` mode. In `key share` mode, a snapshot that cannot advance stays where it is.
   */
  lockTable(tableId: number, options: LockOptions): Promise<void>;
  /**
   * Like `lockTable`, for a partitioned table and a strength that conflicts with `shareParents`. The returned function
   * tells whether the lock certainly excludes those writers. It may not, for example while a node is unreachable.
   */
  lockParent(tableId: number, options: LockOptions): Promise<() => Promise<boolean>>;
}
