/**
 * The write-ahead log of a node: one append-only Raft log that all its ranges share, stored in preallocated segments
 * (segment.ts). An append is durable when its promise resolves. The appends of one event-loop iteration are written
 * together, and so are those that arrive during a flush (group commit, without a timer).
 *
 * Invariants:
 * - LOG-1: An append resolves only after its records and all earlier records are durable.
 * - LOG-2: After a failed write or sync, nothing more is acknowledged and nothing is retried.
 * - LOG-3: A segment is freed only when none of its live records is needed. A record is live until a later record
 *   supersedes it. If only a few records pin an old segment, they are copied forward first. Freeing waits for the
 *   running flush, because the records that it writes supersede older ones only once they are synced.
 *
 * Entries that are already in a checkpoint stay readable for lagging followers, as long as the log fits in
 * `segmentsMax` segments. Followers keep them too, because any of them may become the leader.
 *
 * The store keeps in memory the location of each entry (log-index.ts), each range's latest hard state, and the clock
 * ceiling. It does not cache entries: recovery (recovery.ts) passes them to Raft at startup, and older ones are read
 * back from disk.
 */
import { must } from '../../base/assert.ts';
import { DurationHistogram } from '../../base/duration-histogram.ts';
import { QuorateError } from '../../base/errors.ts';
import type { RangeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO } from '../../base/timestamp.ts';
import type { Disk } from '../../base/env/disk.ts';
import type { Clock, Logger, Scheduler } from '../../base/env/env.ts';
import { appended } from '../../base/short-list.ts';
import { LogIndex } from './log-index.ts';
import type { EntryPlace } from './log-index.ts';
import { readEntries } from './log-reader.ts';
import type { ReadEntry, ReadSpan } from './log-reader.ts';
import { RecordWriter } from './record.ts';
import type { HardStateRecord } from './record.ts';
import { recoverLog } from './recovery.ts';
import type { Checkpointed } from './recovery.ts';
import type { RecoveredRange } from './range-builder.ts';
import { SegmentPool } from './segment.ts';
import type { Segment } from './segment.ts';
import { threshold } from '../../base/thresholds.ts';

export interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly data: Uint8Array;
}

export interface LogAppend {
  readonly rangeId: RangeId;
  /** If set, the range's entries from this index on are discarded before `entries` are appended. */
  readonly truncateFrom: number | undefined;
  readonly entries: readonly LogEntry[];
  readonly hardState: HardStateRecord | undefined;
}

export interface LogBatch {
  readonly ranges: readonly LogAppend[];
  /** A new clock ceiling. After a restart, the clock starts from the highest ceiling in the log (CLOCK-1). */
  readonly clockCeiling?: Timestamp | undefined;
}

export interface LogOptions {
  readonly segmentBytes: number;
  /** Returns the current size limit for new segments. */
  readonly segmentBytesMax: () => number;
  /** If false, every append gets its own write and sync. */
  readonly isGroupCommit: boolean;
  /** Maximum number of one range's entries in one sync. A single larger append is not split. */
  readonly syncEntriesMax: number;
  /**
   * Number of segments kept for lagging followers. Beyond it, the oldest are freed, after copying forward the records
   * that pin them.
   */
  readonly segmentsMax: number;
}

export interface LogPorts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Scheduler;
  readonly log: Logger;
}

export interface LogStats {
  readonly syncs: number;
  /** Total time spent in durable writes. */
  readonly syncMs: number;
  readonly bytes: number;
  readonly entries: number;
  readonly batches: number;
}

export class LogError extends QuorateError<'log_failed' | 'log_closed'> {
  override readonly name = 'LogError';
}

const SEGMENTS_MAX = threshold('raft-log-store.SEGMENTS_MAX', 4, 1);

const DEFAULTS: Omit<LogOptions, 'segmentsMax'> = {
  segmentBytes: 64 << 20,
  segmentBytesMax: () => Infinity,
  isGroupCommit: true,
  syncEntriesMax: Number.POSITIVE_INFINITY,
};

/**
 * Maximum number of bytes copied forward to free one segment. The copy shares a flush with other appends and delays
 * them.
 */
const COPY_BYTES_MAX = threshold('raft-log-store.COPY_BYTES_MAX', 1 << 20, 200);

/** Records to copy forward out of an old segment. Each is written only if it is still live at the time of the flush. */
interface CopyForward {
  readonly hardStates: readonly RangeId[];
  /** Entries grouped by range, in ascending index order within each range. */
  readonly entries: readonly EntryCopy[];
}

interface EntryCopy {
  readonly rangeId: RangeId;
  readonly entry: LogEntry;
  readonly place: EntryPlace;
}

interface Move {
  readonly copy: EntryCopy;
  readonly segment: Segment;
  readonly offset: number;
}

const NOTHING: CopyForward = { hardStates: [], entries: [] };
/**
 * Identifies a seal: a batch that is written only so that the previous batch is no longer the last (see `sealIfIdle`).
 */
const SEAL: CopyForward = { hardStates: [], entries: [] };

interface Queued {
  readonly batch: LogBatch;
  readonly refresh: CopyForward;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Buffers records. It yields the size of a record that does not fit, and then expects a new segment. */
type Buffering = Generator<number, void>;

interface RangeLog {
  hardState: HardStateRecord | undefined;
  /** Number of the segment that holds the record of `hardState`. */
  hardStateIn: number;
  /** Index of the first entry that is still needed. Earlier entries are kept only for lagging followers. */
  needed: number;
  /** Entries below this index can no longer be read, because their segments were freed. */
  first: number;
  readonly index: LogIndex;
}

export interface OpenedLog {
  readonly store: RaftLogStore;
  readonly ranges: Map<RangeId, RecoveredRange>;
  readonly clockCeiling: Timestamp;
}

export class RaftLogStore {
  readonly #options: LogOptions;
  readonly #log: Logger;
  readonly #clock: LogPorts['clock'];
  readonly #scheduler: Scheduler;
  readonly #segments: SegmentPool;
  readonly #ranges = new Map<RangeId, RangeLog>();
  readonly #writer = new RecordWriter();
  /** The segment that the running flush writes to. */
  #segment: Segment | undefined;
  /**
   * Entry copies that are buffered but not durable yet. The index is updated only after the write, so that reads never
   * go to unwritten bytes.
   */
  #moves: Move[] = [];
  #ceiling: Timestamp = TS_ZERO;
  #ceilingIn = 0;
  #queue: Queued[] = [];
  #isFlushing = false;
  #isCleaning = false;
  /** True while `trim` runs. No segments are then kept for lagging followers. */
  #isTrimming = false;
  /** A segment with too many live entries to copy forward. A later checkpoint will release it. */
  #uncleanable: Segment | undefined;
  /** True if segments should be checked for freeing when the running flush ends. */
  #isFreeDue = false;
  #syncBatch: number;
  /** True if nothing has been written since the last seal, or since the log was opened. */
  #isSealed = true;
  /** Number of batches written as of the last call of `sealIfIdle`. */
  #batchesBefore = 0;
  #failure: unknown;
  #idleWaiters: (() => void)[] = [];
  readonly syncTimes = new DurationHistogram();
  #stats = { syncs: 0, syncMs: 0, bytes: 0, entries: 0, batches: 0 };

  /**
   * Recovers and opens the log. `checkpointed` gives, for each range, the last entry that its checkpoint covers.
   * Rejects with `LogCorruption` or `DiskError`.
   */
  static async open(
    disk: Disk,
    options: Partial<LogOptions>,
    ports: LogPorts,
    checkpointed?: Checkpointed,
  ): Promise<OpenedLog> {
    const full = { ...DEFAULTS, segmentsMax: SEGMENTS_MAX.value, ...options };
    const recovered = await recoverLog(disk, checkpointed);
    const segmentBytes = (): number => Math.min(full.segmentBytes, full.segmentBytesMax());
    const segments = await SegmentPool.open(disk, segmentBytes, recovered.segments);
    const store = new RaftLogStore(full, segments, ports, recovered.syncBatch + 1);
    store.#ceiling = recovered.clockCeiling;
    store.#ceilingIn = recovered.ceilingIn;
    store.#writer.count = recovered.lastCount;
    for (const [range, { hardState, hardStateIn }] of recovered.ranges) {
      const index = recovered.indexes.get(range) ?? new LogIndex();
      const needed = (checkpointed?.get(range) ?? 0) + 1;
      store.#ranges.set(range, { hardState, hardStateIn, needed, first: 0, index });
    }
    return { store, ranges: recovered.ranges, clockCeiling: recovered.clockCeiling };
  }

  private constructor(
    options: LogOptions,
    segments: SegmentPool,
    ports: LogPorts,
    syncBatch: number,
  ) {
    this.#options = options;
    this.#segments = segments;
    this.#clock = ports.clock;
    this.#scheduler = ports.scheduler;
    this.#log = ports.log;
    this.#syncBatch = syncBatch;
  }

  /** Queues the batch and resolves when it is durable. The caller must not modify the batch until then. */
  append(batch: LogBatch): Promise<void> {
    return this.#enqueue(batch, NOTHING);
  }

  #enqueue(batch: LogBatch, refresh: CopyForward): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failed());
    return new Promise((resolve, reject) => {
      this.#queue = appended(this.#queue, { batch, refresh, resolve, reject });
      if (this.#isFlushing) return;
      this.#isFlushing = true;
      // A write may block the event loop, so the iteration's messages and responses leave first.
      this.#scheduler.deferLast(this.#startFlush);
    });
  }

  /** Allows the range's entries below `firstNeeded` to be dropped when the log needs the space. */
  compact(rangeId: RangeId, firstNeeded: number): void {
    const range = this.#ranges.get(rangeId);
    if (range === undefined || firstNeeded <= range.needed) return;
    range.needed = firstNeeded;
    this.#uncleanable = undefined;
    this.#maybeFree();
  }

  /** Returns the index of the range's first readable entry, or undefined if there is none. */
  firstIndex(rangeId: RangeId): number | undefined {
    const range = this.#ranges.get(rangeId);
    const first = range?.index.firstIndex;
    return range === undefined || first === undefined ? undefined : Math.max(first, range.first);
  }

  /**
   * Reads consecutive entries in `[from, to)`, up to about `bytesMax` of data but at least one. Returns an empty array
   * if the log no longer has entry `from`. The caller must request only durable entries.
   */
  async read(rangeId: RangeId, span: ReadSpan): Promise<ReadEntry[]> {
    const range = this.#ranges.get(rangeId);
    if (range === undefined || span.from < range.first) return [];
    return readEntries(rangeId, range.index, span);
  }

  /** Releases all records of a range that no longer has a replica on this node. */
  removeRange(rangeId: RangeId): void {
    this.#ranges.delete(rangeId);
    this.#uncleanable = undefined;
    this.#maybeFree();
  }

  /**
   * Frees disk space by removing the spare files and every segment that is not needed. Lagging followers will then need
   * a snapshot.
   */
  async trim(): Promise<void> {
    if (this.#failure !== undefined) return;
    this.#isTrimming = true;
    try {
      // Bound the loop, so that segments written meanwhile are left for the next call.
      for (let left = this.#segments.count; left > 0; left--) {
        this.#maybeFree();
        // An empty append waits for the running flush, after which segments are freed.
        await this.append({ ranges: [] });
        const oldest = this.#segments.oldest();
        if (oldest === undefined || oldest === this.#uncleanable || this.#isCleaning) break;
        await this.#tryClean(oldest);
      }
    } finally {
      this.#isTrimming = false;
    }
    await this.#segments.removeSpares();
  }

  /** Resolves when nothing is queued or being flushed. */
  async whenIdle(): Promise<void> {
    while (this.#isFlushing || this.#queue.length > 0) {
      await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
    }
  }

  /**
   * Appends a seal batch if nothing was written since the previous call. It should be called periodically, and rejects
   * if the log fails.
   *
   * Recovery cannot distinguish a damaged last batch from a torn write, and truncates it. Sealing ensures that an
   * acknowledged batch does not stay last for long, so that damage to it is detected.
   */
  async sealIfIdle(): Promise<void> {
    const { batches } = this.#stats;
    const isIdle = batches === this.#batchesBefore;
    this.#batchesBefore = batches;
    if (isIdle && !this.#isSealed && this.#failure === undefined) await this.#seal();
  }

  async close(): Promise<void> {
    await this.whenIdle();
    if (!this.#isSealed && this.#failure === undefined) await this.#seal();
    this.#failure ??= new LogError('log_closed', 'the log is closed');
    await this.#segments.close();
  }

  /** Whether callers should combine the writes of different ranges into one append. */
  get isGroupCommit(): boolean {
    return this.#options.isGroupCommit;
  }

  /** A number that identifies the durable write in progress, or undefined if there is none. */
  get pendingWrite(): number | undefined {
    return this.#isFlushing ? this.#stats.syncs : undefined;
  }

  stats(): LogStats {
    return this.#stats;
  }

  segmentCount(): number {
    return this.#segments.count;
  }

  /* ---------- flushing ---------- */

  readonly #startFlush = (): void => void this.#flushAll();

  async #flushAll(): Promise<void> {
    while (this.#queue.length > 0 && this.#failure === undefined) {
      const taken = this.#queue;
      const count = this.#countForOneSync();
      this.#queue = count < taken.length ? taken.splice(count) : [];
      try {
        if (await this.#flush(taken)) this.#isSealed = taken.every(isSeal);
      } catch (error) {
        this.#failure = error;
        this.#log.error(
          { error: String(error) },
          'log: a write to the Raft log failed; no further writes are possible',
        );
        for (const { reject } of [...taken, ...this.#queue]) reject(this.#failed());
        this.#queue = [];
        break;
      }
      if (this.#isFreeDue) this.#freeSegments();
      for (let i = 0; i < taken.length; i++) {
        const { resolve } = taken[i] as Queued;
        resolve();
      }
    }
    this.#isFlushing = false;
    if (this.#idleWaiters.length > 0) for (const wake of this.#idleWaiters.splice(0)) wake();
  }

  /** Returns how many queued appends may share the next sync. */
  #countForOneSync(): number {
    const { isGroupCommit, syncEntriesMax } = this.#options;
    if (!isGroupCommit) return 1;
    if (syncEntriesMax === Number.POSITIVE_INFINITY) return this.#queue.length;
    const counts = new Map<RangeId, number>();
    let taken = 0;
    for (const { batch } of this.#queue) {
      for (const { rangeId, entries } of batch.ranges) {
        const count = (counts.get(rangeId) ?? 0) + entries.length;
        if (count > syncEntriesMax && taken > 0) return taken;
        counts.set(rangeId, count);
      }
      taken++;
    }
    return taken;
  }

  #failed(): LogError {
    const why = this.#failure instanceof Error ? `: ${this.#failure.message}` : '';
    return new LogError('log_failed', `the Raft log cannot be written${why}`, {}, this.#failure);
  }

  /**
   * Appends a seal. A batch needs at least one record, so it raises the clock ceiling by one tick, which is harmless.
   */
  #seal(): Promise<void> {
    return this.#enqueue({ ranges: [], clockCeiling: (this.#ceiling + 1) as Timestamp }, SEAL);
  }

  /**
   * Writes the queued appends with one durable write, plus one for each segment boundary. Returns false if there was
   * nothing to write.
   */
  async #flush(taken: readonly Queued[]): Promise<boolean> {
    // Empty appends only wait for earlier ones, which are durable by now. They must not use up a batch number, because
    // recovery expects no gaps.
    if (!taken.some(this.#hasRecords)) return false;
    this.#writer.beginBatch(this.#syncBatch);
    this.#segment = this.#segments.current ?? (await this.#segments.next(this.#writer.position, 0));
    this.#writer.beginSegment(this.#segment.number);
    for (const bytes of this.#buffer(taken)) await this.#nextSegment(bytes);
    // The records to copy forward may have become obsolete in the meantime, leaving the batch empty.
    if (this.#writer.count === 0) {
      this.#writer.dropBatch();
      return false;
    }
    this.#syncBatch++;
    await this.#writeDurably();
    this.#stats.batches++;
    this.#segments.prepareNext();
    this.#maybeClean();
    return true;
  }

  readonly #hasRecords = ({ batch, refresh }: Queued): boolean => {
    if (refresh !== NOTHING && this.#hasLiveRecords(refresh)) return true;
    if ((batch.clockCeiling ?? 0) > this.#ceiling) return true;
    return batch.ranges.some(isChange);
  };

  #hasLiveRecords({ hardStates, entries }: CopyForward): boolean {
    if (hardStates.some((id) => this.#ranges.get(id)?.hardState !== undefined)) return true;
    return entries.some((copy) => this.#isLive(copy));
  }

  *#buffer(taken: readonly Queued[]): Buffering {
    for (let i = 0; i < taken.length; i++) {
      const { batch, refresh } = taken[i] as Queued;
      const { ranges, clockCeiling = TS_ZERO } = batch;
      if (refresh !== NOTHING) yield* this.#bufferCopies(refresh);
      if (clockCeiling > this.#ceiling) yield* this.#bufferCeiling(clockCeiling);
      for (let j = 0; j < ranges.length; j++) {
        const { rangeId, hardState, truncateFrom, entries } = ranges[j] as LogAppend;
        const range = this.#rangeOf(rangeId);
        if (hardState !== undefined) yield* this.#bufferHardState(rangeId, range, hardState);
        if (truncateFrom !== undefined) yield* this.#bufferTruncation(rangeId, range, truncateFrom);
        for (
          let count = 0;
          (count = this.#bufferEntries(rangeId, range, entries, count)) < entries.length;
        )
          yield this.#writer.entryBytes(must(entries[count]));
      }
    }
  }

  *#bufferCeiling(ceiling: Timestamp): Buffering {
    if (!this.#fitsInSegment(this.#writer.smallBytes)) yield this.#writer.smallBytes;
    this.#ceiling = ceiling;
    this.#ceilingIn = must(this.#segment).number;
    this.#writer.ceiling(ceiling);
  }

  *#bufferHardState(id: RangeId, range: RangeLog, hardState: HardStateRecord): Buffering {
    if (!this.#fitsInSegment(this.#writer.smallBytes)) yield this.#writer.smallBytes;
    range.hardState = hardState;
    range.hardStateIn = must(this.#segment).number;
    this.#writer.hardState(id, hardState);
  }

  *#bufferTruncation(id: RangeId, range: RangeLog, from: number): Buffering {
    if (!this.#fitsInSegment(this.#writer.smallBytes)) yield this.#writer.smallBytes;
    this.#writer.truncate(id, from);
    range.index.truncate(from);
  }

  /** Buffers the entries after the first `count`, until the segment is full. Returns how many are buffered then. */
  #bufferEntries(
    id: RangeId,
    range: RangeLog,
    entries: readonly LogEntry[],
    count: number,
  ): number {
    const segment = must(this.#segment);
    for (let i = count; i < entries.length; i++) {
      const entry = entries[i] as LogEntry;
      const offset = segment.position + this.#writer.length;
      if (offset + this.#writer.entryBytes(entry) > segment.sizeBytes) return i;
      range.index.append(entry.index, segment, offset);
      this.#writer.entry(id, entry);
      this.#stats.entries++;
    }
    return entries.length;
  }

  *#bufferCopies({ hardStates, entries }: CopyForward): Buffering {
    for (const id of hardStates) {
      const range = this.#ranges.get(id);
      if (range?.hardState === undefined) continue;
      yield* this.#bufferHardState(id, range, range.hardState);
    }
    for (const copy of entries) {
      const { rangeId, entry } = copy;
      const bytes = this.#writer.entryBytes(entry);
      if (!this.#fitsInSegment(bytes)) yield bytes;
      if (!this.#isLive(copy)) continue;
      this.#moves.push({ copy, segment: must(this.#segment), offset: this.#offset() });
      this.#writer.copy(rangeId, entry);
    }
  }

  #isLive({ rangeId, entry, place }: EntryCopy): boolean {
    const range = this.#ranges.get(rangeId);
    if (range === undefined || entry.index < range.needed) return false;
    const now = range.index.find(entry.index);
    return now?.segment === place.segment && now.offset === place.offset;
  }

  /** Returns the segment offset of the next record. */
  #offset(): number {
    return must(this.#segment).position + this.#writer.length;
  }

  #fitsInSegment(bytes: number): boolean {
    const { position, sizeBytes } = must(this.#segment);
    return position + this.#writer.length + bytes <= sizeBytes;
  }

  async #nextSegment(bytes: number): Promise<void> {
    await this.#writeDurably('end');
    this.#segment = await this.#segments.next(this.#writer.position, bytes);
    this.#writer.beginSegment(this.#segment.number);
  }

  /** Durably writes the buffered records to the current segment. With `'end'`, it also marks the end of the segment. */
  #writeDurably(after?: 'end'): Promise<void> {
    const segment = must(this.#segment);
    const bytes = this.#writer.take();
    if (bytes.length === 0 && after === undefined) return Promise.resolve();
    const onWritten = this.#onWritten.bind(this, this.#clock.monotonicMs(), bytes.length);
    return (after === 'end' ? segment.end(bytes) : segment.append(bytes)).then(onWritten);
  }

  #onWritten(beganMs: number, bytes: number): void {
    const tookMs = this.#clock.monotonicMs() - beganMs;
    this.syncTimes.add(tookMs);
    this.#stats.syncMs += tookMs;
    this.#stats.syncs++;
    this.#stats.bytes += bytes;
    if (this.#moves.length > 0) this.#indexCopies();
  }

  #indexCopies(): void {
    const moves = this.#moves;
    this.#moves = [];
    for (const { copy, segment: to, offset } of moves) {
      if (!this.#isLive(copy)) continue;
      this.#ranges.get(copy.rangeId)?.index.move(copy.entry.index, to, offset);
    }
  }

  #rangeOf(rangeId: RangeId): RangeLog {
    let range = this.#ranges.get(rangeId);
    if (range === undefined) {
      const index = new LogIndex();
      range = { hardState: undefined, hardStateIn: 0, needed: 0, first: 0, index };
      this.#ranges.set(rangeId, range);
    }
    return range;
  }

  /* ---------- freeing ---------- */

  #maybeFree(): void {
    this.#isFreeDue = true;
    if (!this.#isFlushing && this.#failure === undefined) this.#freeSegments();
  }

  /**
   * Frees the oldest segments, stopping at one that is needed or that can be kept for lagging followers. It must not
   * run during a flush.
   */
  #freeSegments(): void {
    this.#isFreeDue = false;
    for (;;) {
      const oldest = this.#segments.oldest();
      if (oldest === undefined || this.#isNeeded(oldest)) return;
      const hasRoom = !this.#isTrimming && this.#segments.count <= this.#options.segmentsMax;
      if (hasRoom && this.#isReadable(oldest)) return;
      for (const range of this.#ranges.values()) dropEntriesThrough(range, oldest);
      this.#segments.freeOldest();
    }
  }

  #isNeeded(segment: Segment): boolean {
    if (this.#ceilingIn === segment.number) return true;
    for (const { hardState, hardStateIn, index, needed } of this.#ranges.values()) {
      if (hardState !== undefined && hardStateIn === segment.number) return true;
      if (index.hasEntriesIn(segment, needed)) return true;
    }
    return false;
  }

  #isReadable(segment: Segment): boolean {
    return [...this.#ranges.values()].some(({ index, first }) =>
      index.hasEntriesIn(segment, first),
    );
  }

  /**
   * Starts cleaning the oldest segment if the log is too long. An idle range's hard state, a few entries or the clock
   * ceiling can pin a whole segment, so cleaning copies them forward.
   */
  #maybeClean(): void {
    if (this.#isCleaning || this.#segments.count <= this.#options.segmentsMax) return;
    const oldest = must(this.#segments.oldest());
    if (oldest === this.#uncleanable) return;
    this.#isCleaning = true;
    this.#scheduler.defer(() => void this.#tryClean(oldest));
  }

  async #tryClean(oldest: Segment): Promise<void> {
    this.#isCleaning = true;
    try {
      await this.#clean(oldest);
      this.#isCleaning = false;
    } catch (error) {
      // Either the log has failed, which is already reported, or an entry is damaged, which the next start reports.
      this.#log.error(
        { error: String(error) },
        'log: could not reclaim the oldest Raft log segment',
      );
    }
  }

  async #clean(oldest: Segment): Promise<void> {
    const entries = await this.#entriesToCopy(oldest);
    if (entries === undefined) {
      this.#uncleanable = oldest;
      return;
    }
    const hardStates: RangeId[] = [];
    for (const [rangeId, { hardState, hardStateIn }] of this.#ranges) {
      if (hardState !== undefined && hardStateIn === oldest.number) hardStates.push(rangeId);
    }
    // A ceiling is written only if it is higher than the current one, so add one tick, which is harmless.
    const isCeilingHere = this.#ceilingIn === oldest.number;
    const clockCeiling = isCeilingHere ? ((this.#ceiling + 1) as Timestamp) : undefined;
    await this.#enqueue(
      { ranges: [], ...(clockCeiling === undefined ? {} : { clockCeiling }) },
      { hardStates, entries },
    );
    this.#maybeFree();
  }

  /**
   * Reads the needed entries of a segment for copying forward. Returns undefined if they are too large to be worth
   * copying.
   */
  async #entriesToCopy(segment: Segment): Promise<EntryCopy[] | undefined> {
    const bytesMax = Math.min(segment.sizeBytes / 8, COPY_BYTES_MAX.value);
    const copies: EntryCopy[] = [];
    let bytes = 0;
    for (const [rangeId, { index, needed }] of this.#ranges) {
      for (const { from, to } of index.spansIn(segment, needed)) {
        bytes += (to - from) * this.#writer.smallBytes;
        if (bytes > bytesMax) return undefined;
        for (const entry of await readEntries(rangeId, index, { from, to, bytesMax })) {
          const place = index.find(entry.index);
          if (place?.segment !== segment) continue;
          copies.push({ rangeId, entry, place });
          bytes += entry.data.length;
        }
        if (bytes > bytesMax) return undefined;
      }
    }
    return copies;
  }
}

/** Drops from a range's index the entries in a segment that is being freed, and all entries before them. */
function dropEntriesThrough(range: RangeLog, segment: Segment): void {
  for (const { to } of range.index.spansIn(segment, range.first)) {
    range.first = Math.max(range.first, to);
  }
  range.index.compact(range.first);
}

function isChange({ entries, hardState, truncateFrom }: LogAppend): boolean {
  return entries.length > 0 || hardState !== undefined || truncateFrom !== undefined;
}

function isSeal({ refresh }: Queued): boolean {
  return refresh === SEAL;
}
