/**
 * The MVCC store of a node: the versions and range-local state of all its ranges. It consists of two memtables in front
 * of an engine that holds the last checkpoint. After a crash, the memtables are rebuilt by replaying the Raft log.
 *
 *   apply --> [ active memtable ] --freeze--> [ frozen memtable ] --checkpoint--> [ engine ]
 *               newest versions                 kept until the                    a head for each key,
 *                                               next freeze                       history, local state
 *
 * The frozen memtable is kept after it is flushed. All versions above `windowFloor()` are thus in memory, and
 * validating a recent snapshot needs no disk access even just after a checkpoint.
 *
 * Reads and `apply` take no lock. Everything that writes to the engine (checkpoint, install, clear, collect) takes one
 * FIFO writer lock. A failed engine write is final: every later write rejects with the same error, and nothing is
 * retried. A `DamagedEntry` fails only the read that meets it, never a writer.
 *
 * Memory is bounded by two memtables of `tableBytesMax`, plus `headCacheBytes` and `pageBytes`. A memtable may grow by
 * another quarter before writers are blocked (`isFull`).
 *
 * The store does not decide when to checkpoint, knows nothing of locks or undecided writes, and does not validate
 * timestamps. See mvcc-key.ts for the layout, mvcc-checkpoint.ts and mvcc-install.ts for crash safety, and
 * mvcc-reader.ts for reads.
 */
import { assert } from '../../base/assert.ts';
import { threshold } from '../../base/thresholds.ts';
import { bulkSizes } from '../../base/bulk-sizes.ts';
import type { AttemptId, RangeId } from '../../base/ids.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, keyAfter } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { maxTimestamp, TS_ZERO } from '../../base/timestamp.ts';
import type { Scheduler } from '../../base/env/env.ts';
import { chunkSpan } from '../codec/write-chunk.ts';
import type { Engine, EngineWrite } from '../engine/engine.ts';
import { ignoreDamagedEntry } from '../engine/engine.ts';
import { readEntries } from '../engine/read-entries.ts';
import { BatchWriter, yieldToEventLoop } from './maintenance/batch-writer.ts';
import { CheckpointPacer } from './maintenance/checkpoint-pace.ts';
import { ExtentEngine } from './extents/extent-engine.ts';
import { GarbageLists } from './maintenance/garbage-list.ts';
import { Memtable } from './memtable/memtable.ts';
import { flushMemtable } from './maintenance/mvcc-checkpoint.ts';
import { collectStep } from './maintenance/mvcc-gc.ts';
import {
  clearEngineSpan,
  deleteEntries,
  localWrites,
  SpanInstallation,
} from './maintenance/mvcc-install.ts';
import {
  decodeTimestamp,
  encodeTimestamp,
  headSpan,
  HIGHEST_TS_KEY,
  LOCAL_SPAN,
  localFromEngine,
  stagedPrefix,
  stagedSpan,
  STORED_END,
} from './mvcc-key.ts';
import { purgeStep } from './maintenance/mvcc-purge.ts';
import { readStaged, stagedDeletions } from './staged-parts.ts';
import type {
  ApplyOptions,
  CollectCursor,
  CollectStep,
  CompactionEffort,
  Installation,
  LocalWrite,
  MvccOptions,
  MvccWrite,
  Thresholds,
  Unflushed,
  VersionStream,
} from './mvcc-types.ts';
import type { StartState } from './mvcc-reader.ts';
import { MvccReader } from './mvcc-reader.ts';
import type { Mvcc } from './mvcc.ts';
import type { VersionId } from './memtable/version-rows.ts';
import { ChainedVersionStream, MergedVersionStream } from './scan/version-stream.ts';
import { WriterLock } from './maintenance/writer-lock.ts';
import { applyStagedParts } from './memtable/staged-commit.ts';
import type { CommitTarget } from './memtable/staged-commit.ts';
import { engineBytesIn } from './maintenance/engine-size.ts';
import { LargeWrites } from './large/large-writes.ts';
import { rowKeyOf, rowSpanOf, withPieces } from './large/piece-keys.ts';

/** Writers wait while the active memtable is this many times its nominal size. */
const FULL_FACTOR = 1.25;
/** Followers stop taking entries at this size. It is higher, so that they rarely do while the leader is as slow. */
const OVERFULL_FACTOR = 1.5;

/** Batches are small because building one blocks the event loop, and syncing it delays the Raft log's syncs. */
const BATCH_BYTES_MAX = threshold('mvcc-store.BATCH_BYTES_MAX', 256 << 10, 500);
const BATCH_WRITES_MAX = threshold('mvcc-store.BATCH_WRITES_MAX', 500, 4);

const MVCC_DEFAULTS = {
  tableBytesMax: 48 << 20,
  headCacheBytes: 32 << 20,
  pageBytes: 128 << 20,
  copiesPages: true,
  spreadMs: 0,
  nextFill: () => 1,
};

/**
 * Options for a batch that the Raft log or a peer will depend on. Its loss is detected at the next start (ENGINE-6).
 */
const RELIED_ON = { sync: true, isReliedOn: true };

export class MvccStore extends MvccReader implements Mvcc {
  readonly #lock = new WriterLock();
  readonly #lists: GarbageLists;
  readonly #largeWrites: LargeWrites;
  /** True once the frozen memtable and its range-local state are completely in the engine. */
  #isFrozenFlushed = true;
  /** True if the engine's write buffer may hold heads, which its size estimates miss. */
  #hasBufferedHeads = true;
  #freezeCount = 0;
  #isCheckpointing = false;
  /** True if the store is about to close, so that checkpoints run without pauses. */
  #isPacingDisabled = false;
  /** The size at which the active memtable needs a checkpoint. */
  #targetBytes: number;
  /** True once `onCheckpointNeeded` has been called for the active memtable. */
  #isCheckpointRequested = false;
  #damageHandler: ((span: Span) => boolean) | undefined;
  #waiters: { resolve: () => void; reject: (error: unknown) => void; isWakeable: boolean }[] = [];

  /** Opens the store. The engine must already be open, and the store takes ownership of it. */
  static async open(
    scheduler: Scheduler,
    below: Engine,
    given: Partial<MvccOptions> = {},
  ): Promise<MvccStore> {
    const options = {
      ...MVCC_DEFAULTS,
      batchBytesMax: BATCH_BYTES_MAX.value,
      batchWritesMax: BATCH_WRITES_MAX.value,
      pageRows: bulkSizes.pageRows.value,
      blockBytes: bulkSizes.blockBytes.value,
      extentBytesMin: bulkSizes.extentBytesMin.value,
      ...given,
    };
    const engine = new ExtentEngine(below, options);
    await engine.open();
    const highest = engine.getSync(HIGHEST_TS_KEY);
    const { start, end } = headSpan({ start: KEY_MIN, end: STORED_END });
    const cursor = engine.iterate(start, end, { limit: 1 });
    const first = await cursor.nextBatch(1).catch(ignoreDamagedEntry);
    await cursor.close();
    return new MvccStore(scheduler, engine, {
      options,
      highestTs: highest === undefined ? TS_ZERO : decodeTimestamp(highest),
      isEngineEmpty: first?.length === 0,
      lists: await GarbageLists.open(engine),
      largeWrites: await LargeWrites.open(engine),
    });
  }

  private constructor(
    scheduler: Scheduler,
    engine: ExtentEngine,
    start: StartState & { readonly lists: GarbageLists; readonly largeWrites: LargeWrites },
  ) {
    super(scheduler, engine, start);
    this.#lists = start.lists;
    this.#largeWrites = start.largeWrites;
    this.#targetBytes = this.options.tableBytesMax * this.options.nextFill();
  }

  freezeCount(): number {
    return this.#freezeCount;
  }

  apply(
    given: readonly MvccWrite[],
    ts: Timestamp,
    attemptId: AttemptId,
    options?: ApplyOptions,
  ): void {
    const id = { ts, attemptId };
    const isHistorical = options?.isHistorical === true;
    let writes = given;
    if (options?.rowBytesMax !== undefined || this.#largeWrites.mayExist) {
      const { pieces, rows } = this.#largeWrites.split(given, ts, options?.rowBytesMax, this);
      if (pieces.length > 0) writes = [...rows, ...pieces];
    }
    for (const { key, value } of writes) this.active.put(key, value, id, isHistorical);
    // Out-of-order writes are schema fences that a split copies to the start of the new range. A fence is not a row, so
    // drop the page that covers it instead of patching the fence in.
    if (isHistorical)
      for (const { key } of writes) this.pages.removeSpan({ start: key, end: keyAfter(key) });
    else this.pages.note(writes, ts);
    this.deadSpans.noteWrites(writes, ts);
    this.latestTs = maxTimestamp(this.latestTs, ts);
    this.#maybeRequestCheckpoint();
  }

  get mayHaveLargeValues(): boolean {
    return this.#largeWrites.mayExist;
  }

  applyStaged(
    names: readonly Key[],
    ts: Timestamp,
    attemptId: AttemptId,
    rowBytesMax?: number,
  ): Promise<void> {
    const target: CommitTarget = {
      store: this,
      largeWrites: this.#largeWrites,
      rowBytesMax,
      apply: (writes) => this.apply(writes, ts, attemptId, { rowBytesMax }),
      scheduler: this.scheduler,
      active: () => this.active,
      whenNoBacklog: () => this.#whenSpaceIsFreed(),
      tryAddPart: (part, id, from) => this.#tryAddPart(part, id, from),
    };
    return applyStagedParts(target, names, { ts, attemptId });
  }

  #tryAddPart(part: Buffer, id: VersionId, from?: Key): boolean {
    if (!this.active.tryAddPart(part, id, from)) return false;
    const span = chunkSpan(part);
    this.pages.removeSpan(span);
    this.deadSpans.noteSpan(span, id.ts);
    this.latestTs = maxTimestamp(this.latestTs, id.ts);
    this.#maybeRequestCheckpoint();
    return true;
  }

  isFull(): boolean {
    return this.active.bytes >= this.options.tableBytesMax * FULL_FACTOR;
  }

  hasCheckpointBacklog(): boolean {
    return this.active.bytes >= this.options.tableBytesMax;
  }

  isOverfull(): boolean {
    return this.active.bytes >= this.options.tableBytesMax * OVERFULL_FACTOR;
  }

  whenNotFull(): Promise<void> {
    return this.isFull() ? this.#whenSpaceIsFreed(true) : Promise.resolve();
  }

  /** Ends the waits of `whenNotFull` early. */
  wakeWaiters(): void {
    for (const { resolve, isWakeable } of this.#waiters) if (isWakeable) resolve();
    this.#waiters = this.#waiters.filter(({ isWakeable }) => !isWakeable);
  }

  #whenSpaceIsFreed(isWakeable = false): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject, isWakeable });
    });
  }

  memoryBytes(): number {
    return this.active.bytes + (this.frozen?.bytes ?? 0);
  }

  stage(name: Key, bytes: Uint8Array): void {
    this.active.stage(name, bytes);
    this.#maybeRequestCheckpoint();
  }

  staged(name: Key): Buffer | undefined {
    for (const table of this.tables()) {
      const bytes = table.staged.get(name);
      if (bytes !== undefined) return bytes;
      if (table.unstaged.has(name)) return undefined;
    }
    return readStaged(this.engine, name);
  }

  unstage(name: Key): void {
    this.active.unstage(name);
  }

  needsCheckpoint(): boolean {
    return !this.#isCheckpointing && this.#hasReachedTargetSize();
  }

  async checkpoint(
    collectLocal: () => readonly LocalWrite[],
    thresholdOf: (key: Key) => Timestamp = () => TS_ZERO,
    isUrgent: () => boolean = () => false,
  ): Promise<void> {
    assert(!this.#isCheckpointing, 'another checkpoint is already running');
    this.#isCheckpointing = true;
    try {
      await this.#exclusive(async () => {
        const table = this.#freeze();
        const local = collectLocal();
        const highestTs = this.latestTs;
        const out = this.#newWriter();
        const options = {
          isEngineEmpty: this.isEngineEmpty,
          pace: this.#paceOf(table, isUrgent),
          thresholdOf: (key: Key) => thresholdOf(rowKeyOf(key)),
        };
        await flushMemtable(this.engine, table, out, options);
        if (table.size > 0) this.isEngineEmpty = false;
        const unstaged = [...table.unstaged].flatMap((name) => stagedDeletions(this.engine, name));
        await this.engine.batch([...this.#localBatch(local, highestTs), ...unstaged], RELIED_ON);
        this.#isFrozenFlushed = true;
        this.#hasBufferedHeads ||= table.size > 0;
        await this.#renewDeadSpans();
      });
    } finally {
      this.#isCheckpointing = false;
    }
    if (this.#hasReachedTargetSize()) this.#requestCheckpoint();
  }

  disableCheckpointPacing(): void {
    this.#isPacingDisabled = true;
  }

  async readLocal(): Promise<readonly { readonly key: Key; readonly value: Buffer }[]> {
    const entries = await readEntries(this.engine.iterate(LOCAL_SPAN.start, LOCAL_SPAN.end));
    return entries.map(([key, value]) => ({ key: localFromEngine(key), value }));
  }

  writeLocal(writes: readonly LocalWrite[]): Promise<void> {
    return this.#exclusive(() => this.engine.batch(localWrites(writes), RELIED_ON));
  }

  versions(span: Span, afterTs?: Timestamp): VersionStream {
    // RANGE-9: the pieces are read last, so they are at least as new as their rows.
    return new ChainedVersionStream(
      withPieces(span).map(
        (each) => new MergedVersionStream(this.tables(), this.engine, each, afterTs ?? -1),
      ),
    );
  }

  async install(range: RangeId, span: Span, mark: readonly LocalWrite[]): Promise<Installation> {
    await Promise.all([this.clear(span, mark, []), this.clearStaged(range)]);
    this.isEngineEmpty = false;
    return new SpanInstallation(
      {
        engine: this.engine,
        exclusive: (step) => this.#exclusive(step).finally(() => (this.#hasBufferedHeads = true)),
        newWriter: () => this.#newWriter(),
        raiseFloor: (ts) => {
          this.installedTs = maxTimestamp(this.installedTs, ts);
          this.latestTs = maxTimestamp(this.latestTs, ts);
        },
        noteKey: (key) => this.#largeWrites.note(key),
        dropCaches: () => withPieces(span).forEach((each) => this.#dropCaches(each)),
        localBatch: (local) => this.#localBatch(local, this.latestTs),
      },
      span,
    );
  }

  clear(span: Span, before: readonly LocalWrite[], after: readonly LocalWrite[]): Promise<void> {
    return this.#exclusive(async () => {
      if (before.length > 0) await this.engine.batch(localWrites(before), { sync: true });
      for (const each of withPieces(span)) {
        this.active.removeSpan(each);
        this.frozen?.removeSpan(each);
        this.#dropCaches(each);
        await clearEngineSpan(this.engine, () => this.#newWriter(), each);
        this.#dropCaches(each);
      }
      if (after.length > 0) await this.engine.batch(localWrites(after), RELIED_ON);
      this.#wakeWaiters();
    });
  }

  collect(ofRows: Thresholds, from?: CollectCursor): Promise<CollectStep> {
    const thresholds: Thresholds = {
      get highest() {
        return ofRows.highest;
      },
      of: (key) => ofRows.of(rowKeyOf(key)),
    };
    const isInMemory = (key: Key): boolean => {
      if (this.active.newest(key) !== undefined) return true;
      // A tombstone in the frozen memtable already hides that memtable's older versions, and is dropped together with
      // them.
      const frozen = this.frozen?.newest(key);
      return frozen !== undefined && (frozen.value !== undefined || frozen.isHistorical);
    };
    return this.#exclusive(async () => {
      const target = { engine: this.engine, lists: this.#lists, out: this.#newWriter() };
      const step = collectStep(target, { thresholds, isInMemory }, from);
      // If an entry is damaged, the garbage list is kept for a pass after the repair.
      return (await step.catch(ignoreDamagedEntry)) ?? { deletedCount: 0 };
    });
  }

  hasGarbageDue(threshold: Timestamp): boolean {
    return this.#lists.hasDue(threshold);
  }

  unflushed(): Unflushed {
    const frozenBytes = this.#isFrozenFlushed ? 0 : (this.frozen?.storedBytes ?? 0);
    const { size, storedBytes, deletions } = this.active;
    return { hasVersions: size > 0, bytes: storedBytes + frozenBytes, deletions };
  }

  async purge(span: Span, isAllowed: () => boolean): Promise<boolean> {
    for (const each of withPieces(span)) if (!(await this.#purge(each, isAllowed))) return false;
    return true;
  }

  async #purge({ start, end }: Span, isAllowed: () => boolean): Promise<boolean> {
    const step = async (span: Span): Promise<Key | undefined | false> => {
      if (!isAllowed()) return false;
      this.pages.removeSpan(span);
      try {
        return await purgeStep(this.engine, this.#newWriter(), span);
      } catch (error) {
        ignoreDamagedEntry(error);
        return false;
      }
    };
    let next: Key | undefined | false = start;
    while (typeof next === 'string') {
      const span: Span = { start: next, end };
      next = await this.#exclusive(() => step(span));
    }
    return next === undefined;
  }

  async flushEngine(): Promise<void> {
    this.#hasBufferedHeads = false;
    await this.engine.loose.compact?.(KEY_MAX, KEY_MAX);
  }

  async compact(
    effort: CompactionEffort,
    isStopped: () => boolean,
    thoroughIn: readonly Span[] = [],
  ): Promise<void> {
    await this.#exclusive(() => this.engine.finishDrops());
    for (const number of this.engine.mostlyHidden()) {
      if (isStopped()) return;
      await this.#exclusive(() => this.engine.dropHiddenRows(number).catch(ignoreDamagedEntry));
    }
    await this.engine.debt.pay(effort, isStopped, thoroughIn.flatMap(withPieces));
  }

  clearStaged(range: RangeId): Promise<void> {
    return this.#exclusive(async () => {
      for (const table of this.tables()) table.forgetStaged(stagedPrefix(range));
      await deleteEntries(this.engine, this.#newWriter(), [stagedSpan(range)]);
      this.#wakeWaiters();
    });
  }

  setDamageHandler(scheduleRepair: (span: Span) => boolean): void {
    this.#damageHandler = scheduleRepair;
  }

  /**
   * Called by the engine for an entry that fails its checksum. Returns true if the entry holds versions and the handler
   * registered with `setDamageHandler` will repair them.
   */
  canRepair(engineKey: string): boolean {
    const span = this.engine.spanOf(engineKey);
    return span !== undefined && this.#damageHandler?.(rowSpanOf(span)) === true;
  }

  async sizeOf(span: Span): Promise<number> {
    let bytes = 0;
    for (const each of this.#storedSpansOf(span)) {
      bytes += this.#unflushedBytesIn(each);
      if (!this.isEngineEmpty) bytes += await engineBytesIn(this.engine, each);
    }
    return bytes;
  }

  async headBytes(span: Span, precision: 'rough' | 'precise'): Promise<number> {
    if (precision === 'precise' && this.#hasBufferedHeads) await this.flushEngine();
    let bytes = 0;
    for (const each of this.#storedSpansOf(span)) {
      const { start, end } = headSpan(each);
      bytes += this.#unflushedBytesIn(each) + (await this.engine.approximateSize(start, end));
    }
    return bytes;
  }

  #storedSpansOf(span: Span): readonly Span[] {
    return this.#largeWrites.mayExist ? withPieces(span) : [span];
  }

  #unflushedBytesIn(span: Span): number {
    const frozen = this.#isFrozenFlushed ? 0 : (this.frozen?.bytesIn(span) ?? 0);
    return this.active.bytesIn(span) + frozen;
  }

  #dropCaches(span: Span): void {
    this.pages.removeSpan(span);
    this.deadSpans.removeSpan(span);
  }

  /** The next freeze drops the frozen memtable, so the dead spans must stop depending on its versions. */
  async #renewDeadSpans(): Promise<void> {
    let from: Key | undefined = KEY_MIN;
    while ((from = this.deadSpans.renew(from, this.active.floorTs)) !== undefined)
      await yieldToEventLoop(this.scheduler);
  }

  #freeze(): Memtable {
    const table = this.active;
    this.frozen = table;
    this.#freezeCount++;
    this.deadSpans.noteFreeze();
    this.#isFrozenFlushed = false;
    this.active = new Memtable(this.latestTs);
    this.#targetBytes = this.options.tableBytesMax * this.options.nextFill();
    this.#isCheckpointRequested = false;
    this.#wakeWaiters();
    return table;
  }

  #paceOf(table: Memtable, isUrgent: () => boolean): CheckpointPacer {
    const { tableBytesMax, spreadMs } = this.options;
    const share = Math.min(1, table.bytes / tableBytesMax);
    return new CheckpointPacer(this.scheduler, spreadMs * share, () =>
      this.#isPacingDisabled || this.#lock.hasWaiters || isUrgent()
        ? 0
        : tableBytesMax - this.active.bytes,
    );
  }

  #localBatch(local: readonly LocalWrite[], highestTs: Timestamp): EngineWrite[] {
    const writes = localWrites(local);
    writes.push({ key: HIGHEST_TS_KEY, value: encodeTimestamp(highestTs) });
    return writes;
  }

  #newWriter(): BatchWriter {
    const target = { engine: this.engine, heads: this.heads, lists: this.#lists };
    return new BatchWriter(target, this.scheduler, this.options, () => this.hasCheckpointBacklog());
  }

  async #exclusive<T>(step: () => Promise<T>): Promise<T> {
    try {
      return await this.#lock.run(step);
    } catch (error) {
      const waiters = this.#waiters;
      this.#waiters = [];
      for (const { reject } of waiters) reject(error);
      throw error;
    }
  }

  #maybeRequestCheckpoint(): void {
    if (this.#isCheckpointRequested || !this.#hasReachedTargetSize()) return;
    if (!this.#isCheckpointing) this.#requestCheckpoint();
  }

  #hasReachedTargetSize(): boolean {
    return this.active.bytes >= this.#targetBytes;
  }

  #requestCheckpoint(): void {
    this.#isCheckpointRequested = true;
    this.options.onCheckpointNeeded?.();
  }

  #wakeWaiters(): void {
    if (this.isFull()) return;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const { resolve } of waiters) resolve();
  }
}
