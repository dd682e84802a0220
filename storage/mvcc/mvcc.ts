/**
 * The interface of a node's multi-version store (MVCC), which holds the versions and range-local state of all its
 * ranges. It is separate from `MvccStore` so that replicas and tests can depend on the interface alone.
 *
 * Callers must follow these rules, which the store does not check:
 * - The versions of a key are applied in timestamp order, unless `isHistorical` is set.
 * - After a key was read at `ts`, no version at or below `ts` is applied to it (RANGE-1).
 * - Nothing is read before the Raft log has been replayed.
 * - Nothing is read below a GC threshold that garbage collection has used.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { AttemptId, RangeId } from '../../base/ids.ts';
import type { DecodedColumns } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type {
  ApplyOptions,
  ChangePage,
  ChangeQuery,
  CollectCursor,
  CollectStep,
  CompactionEffort,
  Installation,
  LocalWrite,
  MvccScanOptions,
  MvccScanResult,
  MvccWrite,
  PackedScanResult,
  PageBatch,
  Thresholds,
  Unflushed,
  VersionInfo,
  VersionStream,
} from './mvcc-types.ts';

export interface Mvcc {
  // Reads.
  /** Returns the value of the newest version at or below `ts`, or undefined if there is none or it is a tombstone. */
  get(key: Key, ts: Timestamp): MaybePromise<Uint8Array | undefined>;
  /** Like `get`, for each of the keys. */
  getMany(keys: readonly Key[], ts: Timestamp): MaybePromise<(Uint8Array | undefined)[]>;
  /**
   * Returns the newest version at or below `ts` with its timestamp and attempt id. A tombstone is returned with an
   * undefined `value`.
   */
  versionAt(key: Key, ts: Timestamp): MaybePromise<VersionInfo | undefined>;
  /**
   * Returns the newest version of the key, which may be a tombstone. Like the result of `versionAt`, it may be a view
   * that decodes its fields on demand. Do not spread it, and do not keep it, because it keeps its memtable alive.
   */
  newest(key: Key): VersionInfo | undefined;
  /** Like `newest`. A version at or below `seenTs` may come from a cached page, and then has the timestamp zero. */
  newestValue(key: Key, seenTs: Timestamp | undefined): Omit<VersionInfo, 'attemptId'> | undefined;
  /**
   * Returns one bounded batch of the rows visible at `ts`, in key order. It completes synchronously if the data is in
   * memory.
   */
  scan(span: Span, ts: Timestamp, options?: MvccScanOptions): MaybePromise<MvccScanResult>;

  /**
   * Returns the rows visible at `ts` as whole row pages, up to about `limitBytes`. Large scans use this to avoid an
   * object for each row.
   */
  scanPacked(
    span: Span,
    ts: Timestamp,
    limitBytes: number,
    decodedOf?: DecodedColumns,
  ): MaybePromise<PackedScanResult>;
  /** Like `scanPacked`, but neither reads nor fills the caches. For background work. */
  readPages(span: Span, ts: Timestamp): MaybePromise<PageBatch>;
  /** True while so many long reads wait for the engine that clients should begin no more. */
  readonly hasReadBacklog: boolean;

  // Validation (TXN-7).
  /**
   * Returns whether the span has a version above `afterTs`. It completes synchronously if `afterTs >= windowFloor()`.
   */
  hasNewer(span: Span, afterTs: Timestamp): MaybePromise<boolean>;
  /** Like `hasNewer` for many spans, if the disk must be read. It may miss versions that are applied after the call. */
  hasNewerInAny(spans: readonly Span[], afterTs: Timestamp): MaybePromise<boolean>;
  /**
   * Returns whether the memtables have a version above `afterTs` in the span. Callers use it to recheck after an
   * asynchronous `hasNewer`.
   */
  newerInMemory(span: Span, afterTs: Timestamp): boolean;
  /** Returns the first key of the span that has a version above `afterTs` in the memtables. */
  firstNewerInMemory(span: Span, afterTs: Timestamp): Key | undefined;
  /**
   * Returns how many times a memtable has been frozen. A version stays in memory until the second freeze after it was
   * applied.
   */
  freezeCount(): number;
  /** Returns a timestamp above which every version of every range on this node is in the memtables. */
  windowFloor(): Timestamp;
  /** Returns the highest timestamp of any version ever applied or installed on this node. */
  highestTs(): Timestamp;

  /** False if the store has had no large value since it was opened. */
  readonly mayHaveLargeValues: boolean;

  // Change feeds.

  /**
   * Returns whether the span has a version above `afterTs`, or undefined if the memtables alone cannot tell. In that
   * case `changes` has to scan the engine.
   */
  hasChangesInMemory(span: Span, afterTs: Timestamp): boolean | undefined;

  /**
   * Returns the first page of a query's changes. Its values may be views into the memtables. Its rows only reference
   * their large values.
   */
  changes(query: ChangeQuery): Promise<ChangePage>;

  // Writes.
  /**
   * Adds one commit's writes to the active memtable, copying the values. Applying the same version again has no effect.
   */
  apply(
    writes: readonly MvccWrite[],
    ts: Timestamp,
    attemptId: AttemptId,
    options?: ApplyOptions,
  ): void;
  /**
   * Applies a large commit from its staged parts, one at a time, yielding and waiting for memtable space in between. No
   * key may be in two parts.
   *
   * A checkpoint may occur between two parts. The parts stay staged, and the caller's range-local state in that
   * checkpoint must cause the whole commit to be applied again after a restart.
   */
  applyStaged(
    names: readonly Key[],
    ts: Timestamp,
    attemptId: AttemptId,
    rowBytesMax?: number,
  ): Promise<void>;
  /**
   * Returns whether the active memtable has exceeded its hard limit. Writers that are able to wait should await
   * `whenNotFull` (backpressure).
   */
  isFull(): boolean;
  whenNotFull(): Promise<void>;
  /** Returns whether the active memtable has reached its nominal size, at which bulk writers should wait. */
  hasCheckpointBacklog(): boolean;
  /** Returns whether the active memtable is well above its hard limit, because writes that cannot wait keep coming. */
  isOverfull(): boolean;
  /** Returns the estimated heap size of the memtables. */
  memoryBytes(): number;

  // Staged parts of large transactions. A part is a named byte string, which the next checkpoint moves to the engine.
  /** Stores a part. Like a version, it becomes durable with the next checkpoint. `name` comes from `stagedKey`. */
  stage(name: Key, bytes: Uint8Array): void;
  staged(name: Key): Buffer | undefined;
  /** Removes a part. The last batch of the next checkpoint deletes it from the engine. */
  unstage(name: Key): void;
  /**
   * Deletes all staged parts of a range from memory and engine, without waiting for a checkpoint. The replica must be
   * marked as having no data, as `install` does.
   */
  clearStaged(range: RangeId): Promise<void>;

  // Checkpoints and range-local state.
  /** Returns whether the active memtable has reached its target size and no checkpoint is running. */
  needsCheckpoint(): boolean;
  /**
   * Writes a checkpoint, and resolves when it is durable. Only one may run at a time, and a rejection is final for this
   * store.
   *
   * As soon as it has the writer lock, it freezes the active memtable and calls `collectLocal` in one synchronous step.
   * It then writes the versions, and finally the range-local state in one synced batch.
   *
   * `thresholdOf` returns a key's GC threshold, which must remain valid even if this node crashes. Versions that are
   * visible only below it are not written. While `isUrgent` returns true, the checkpoint is not rate-limited.
   */
  checkpoint(
    collectLocal: () => readonly LocalWrite[],
    thresholdOf?: (key: Key) => Timestamp,
    isUrgent?: () => boolean,
  ): Promise<void>;
  /** Turns off the rate limit of checkpoints, in preparation for shutdown. */
  disableCheckpointPacing(): void;
  /** Reads all range-local state from the engine, in key order. It is called once, at startup. */
  readLocal(): Promise<readonly { readonly key: Key; readonly value: Buffer }[]>;
  /** Writes range-local state in one synced batch, outside a checkpoint. This is used for bootstrap and for markers. */
  writeLocal(writes: readonly LocalWrite[]): Promise<void>;

  // Operations on whole spans. They include the large values of the span's rows (piece-keys.ts).

  /**
   * Streams the versions of the span that have been applied, including tombstones. With `afterTs`, only versions above
   * it are returned. Versions that are applied later may also appear. The stream pins the memtables and an engine
   * snapshot until it is closed, so callers must limit how many are open.
   */
  versions(span: Span, afterTs?: Timestamp): VersionStream;
  /**
   * Starts replacing a range's data with a Raft snapshot. It durably writes `mark`, and then deletes the span's
   * versions and the range's staged parts. A replica whose marker is found after a restart counts as having no data.
   *
   * From this call until the `onDone` of `finish`, the caller must not apply to or read from the span, and
   * `collectLocal` must not touch the marker.
   */
  install(range: RangeId, span: Span, mark: readonly LocalWrite[]): Promise<Installation>;
  /**
   * Deletes all versions in a span. It durably writes `before` first and `after` last. As with `install`, the caller
   * must not apply to or read from the span meanwhile.
   */
  clear(span: Span, before: readonly LocalWrite[], after: readonly LocalWrite[]): Promise<void>;
  /**
   * Runs one bounded step of garbage collection. It deletes versions that no read at or above their key's GC threshold
   * can see. `thresholds` is queried under the writer lock, and must return only thresholds that are in a durable
   * checkpoint.
   */
  collect(thresholds: Thresholds, from?: CollectCursor): Promise<CollectStep>;
  /** Returns whether `collect` may find something to delete at this GC threshold. */
  hasGarbageDue(threshold: Timestamp): boolean;
  unflushed(): Unflushed;
  /**
   * Removes the engine's versions of a span that cannot be read, now or after a restart. `isAllowed` is called before
   * each step, under the writer lock. Returns false if it refused, or if an entry is damaged.
   */
  purge(span: Span, isAllowed: () => boolean): Promise<boolean>;
  /**
   * Flushes the engine's write buffer to files. Call it before deletions whose space `compact` should free, because the
   * engine cannot drop an entry that shares a file with its deletion.
   */
  flushEngine(): Promise<void>;
  /** Frees the disk space of deleted and replaced entries. Within `thoroughIn`, it compacts regardless of the cost. */
  compact(
    effort: CompactionEffort,
    isStopped: () => boolean,
    thoroughIn?: readonly Span[],
  ): Promise<void>;
  /**
   * Registers the handler for versions that fail their checksum. If it returns true, it will repair them, and the read
   * throws `DamagedEntry` instead of stopping the node.
   */
  setDamageHandler(scheduleRepair: (span: Span) => boolean): void;
  /**
   * Lets short reads load row pages. `boundsOf` returns the span around a key that such pages may cover, or undefined
   * if the key must not be cached.
   */
  setPageBounds(boundsOf: (key: Key) => Span | undefined): void;
  /** Returns the approximate size of all versions in the span, in bytes. */
  sizeOf(span: Span): Promise<number>;
  /**
   * Returns the approximate stored size of the newest versions in the span, including tombstones. A `rough` answer may
   * miss the engine's write buffer. For a `precise` one, that buffer is flushed if a checkpoint has written to it.
   */
  headBytes(span: Span, precision: 'rough' | 'precise'): Promise<number>;
}
