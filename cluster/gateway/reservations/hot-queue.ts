/**
 * A transaction's part in the remedy for cycles (TXN-44, hot-rows.ts): it finds out whether a read must queue, and
 * reports the rows of a cycle that has aborted it.
 *
 * The queue hides the conflicts that justify it. So a transaction that has waited in it asks the leaders, beside its
 * commit, whether what it has read was changed during that wait. Nothing waits for the answer.
 *
 * A burst of blocks that scan each other's rows would have formed its cycles before the first one writes. So where such
 * a burst is possible, a leader refuses a scan that *overlaps* the reads of another block, and the scan queues first.
 */
import { must } from '../../../base/assert.ts';
import { crc32Text } from '../../../base/checksum.ts';
import type { HotRows } from '../../../base/contention/hot-rows.ts';
import { indexPrefixOf, tableIdOf, tablePrefix } from '../../../base/kv/keyspace.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { ReservationAdvice } from '../../../base/kv/read-advisor.ts';
import type { Key, Span } from '../../../base/span.ts';
import { spanCovers } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { commonKeyOf } from '../../protocol/reservations.ts';
import type { Footprint } from '../footprint.ts';
import { revalidate } from '../reads/revalidation.ts';
import type { SnapshotView, TxnContext } from '../txn.ts';
import type { ReadTracker, TrackedRead } from './read-tracker.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The most reads whose changes a transaction asks for. */
const PROBED_READS_MAX = threshold('hot-queue.PROBED_READS_MAX', 64, 1);
/** The overlap of two blocks makes no crowd. */
const CROWD_OVERLAPS_MIN = 2;
/** A block with more scans does not queue after an overlap, because those ahead of it would change their rows. */
const EXPOSED_SCANS_MAX = threshold('hot-queue.EXPOSED_SCANS_MAX', 1, 0);
const NO_KEYS: readonly Key[] = [];

export type QueueingTxn = TxnContext<
  'env' | 'hlc' | 'contention' | 'router' | 'readLeases' | 'shortcuts'
> & {
  readonly snapshot: Pick<SnapshotView, 'ts'>;
  readonly footprint: Pick<Footprint, 'reads'>;
};

export interface QueueEntry {
  readonly key: Key;
  readonly advice: ReservationAdvice;
}

export class HotQueue {
  /** True if the transaction has entered the queue because a table is crowded, or after an overlap. */
  isInCrowd = false;
  readonly #txn: QueueingTxn;
  readonly #tracker: ReadTracker;
  readonly #hot: HotRows;
  readonly #beganMs: number;
  #enteredAt: Timestamp | undefined;
  #queueId: number | undefined;
  #refused: { readonly read: TrackedRead; readonly advice: ReservationAdvice } | undefined;
  #hasWaited = false;
  /** True if it has entered a crowd at its first read. A conflict then shows that there is a writer outside the queue. */
  #isEarly = false;
  readonly #countedIds: number[] = [];
  /** False if it has waited, and has not asked whether that was necessary. */
  #isSampled = true;
  #wouldConflict: Promise<boolean> | undefined;

  constructor(txn: QueueingTxn, tracker: ReadTracker) {
    this.#txn = txn;
    this.#tracker = tracker;
    this.#hot = txn.services.contention.hotRows;
    this.#beganMs = txn.services.env.clock.monotonicMs();
  }

  /**
   * Returns what to reserve before the read goes on. A transaction enters a second queue only if the first has
   * joined it before the read. That one has a lower id, so two queues cannot cross.
   * Where most transactions conflict, a read with a `trial` queues too, until one of its blocks has shown what it needs.
   */
  enter(read: TrackedRead, trial: ReservationAdvice | undefined): QueueEntry | undefined {
    const { tableId, advisor } = read;
    if (this.#queueId !== undefined || this.hasOverlap) return this.#enterAfterOverlap(read);
    const isUntried = trial !== undefined && this.#hot.mostlyConflicts(tableId);
    const queueId = this.#hot.queueOf(tableId) ?? (isUntried ? tableId : undefined);
    if (queueId === undefined) return undefined;
    const advice =
      isUntried &&
      read === this.#tracker.reads[0] &&
      advisor.mayHeat(tableId) &&
      advisor.mayHeat(queueId)
        ? { ...trial, mode: 'exclusive' as const }
        : this.#adviceFor(read, queueId);
    if (advice === undefined) return undefined;
    // If rows have become hot since the transaction read them, those ahead of it in the queue would change them.
    const isTooLate = this.#tracker.reads.some((earlier) => {
      const isExposed = earlier.reserved === 'exclusive' || earlier.scan !== undefined;
      return earlier !== read && isExposed && this.#adviceFor(earlier, queueId) !== undefined;
    });
    if (isTooLate) return undefined;
    this.isInCrowd = this.#hot.isCrowded(tableId);
    this.#isEarly = this.isInCrowd && this.#tracker.reads.length === 1;
    return this.#entryOf(queueId, advice);
  }

  #enterAfterOverlap(read: TrackedRead): QueueEntry | undefined {
    const queueId = this.#nextQueueOf(read);
    if (queueId === undefined) return undefined;
    this.isInCrowd = true;
    return this.#entryOf(queueId, must(this.#refused).advice);
  }

  #nextQueueOf(read: TrackedRead): number | undefined {
    if (this.#refused?.read !== read || read.spans.length > 0) return undefined;
    const queueId = this.#hot.queueOf(read.tableId) ?? read.tableId;
    const isLower = queueId < (this.#queueId ?? Infinity);
    return isLower && read.advisor.mayHeat(queueId) ? queueId : undefined;
  }

  #entryOf(queueId: number, advice: ReservationAdvice): QueueEntry {
    this.#queueId = queueId;
    this.#enteredAt ??= this.#txn.services.hlc.read();
    return { key: commonKeyOf(queueId), advice };
  }

  /** Returns whether a scan must be refused if it overlaps. A block's first read cannot close a cycle. */
  avoidsOverlap(read: TrackedRead, { mode, isNoWait }: ReservationAdvice): boolean {
    const { tableId, advisor, scan, spans } = read;
    if (this.#queueId !== undefined || this.hasOverlap || isNoWait) return false;
    if (scan === undefined || spans.length > 0 || isWholeIndex(scan.span)) return false;
    const { reads, lockedKeys } = this.#tracker;
    const isUntried = mode === 'trial' || reads.some(({ hasTrial }) => hasTrial);
    const isLikely =
      this.#txn.services.contention.isBurst || this.#hot.formerQueueOf(tableId) !== undefined;
    if (!isUntried && !(isLikely && this.#hot.wasIdleSince(tableId, this.#beganMs))) return false;
    if (read === reads[0] || lockedKeys.length > 0 || this.seemsReadOnly) return false;
    if (reads.filter((each) => each.spans.length > 0).length > EXPOSED_SCANS_MAX.value)
      return false;
    return !this.#hot.isCalm(tableId) && advisor.mayQueue(tableId) && advisor.mayHeat(tableId);
  }

  /** Whether the blocks that have made one of the same reads have never written. */
  get seemsReadOnly(): boolean {
    return this.#tracker.reads.some(({ advisor, tableId }) => advisor.isReadOnly(tableId));
  }

  /** Whether a leader has refused one of the transaction's scans. */
  get hasOverlap(): boolean {
    return this.#refused !== undefined;
  }

  noteOverlap(read: TrackedRead, advice: ReservationAdvice): void {
    this.#refused = { read, advice: { ...advice, mode: 'exclusive' } };
    this.#count(true);
    this.#hot.link(this.#tableIds());
  }

  #adviceFor(read: TrackedRead, queueId: number): ReservationAdvice | undefined {
    const isHot =
      (this.#hot.isCrowded(read.tableId) && !isReport(read)) || this.#hotKeysOf(read).length > 0;
    return isHot ? read.advisor.adviceForQueue(read.tableId, queueId) : undefined;
  }

  /** Returns whether the read can do without a reservation of its own, because all its rivals are in the queue. */
  protects(read: TrackedRead): boolean {
    const { tableId, advisor } = read;
    if (!this.isInCrowd || this.#nextQueueOf(read) !== undefined) return false;
    // A reservation of the scan would wait for the rows of the blocks behind it.
    if (this.hasOverlap && read.scan !== undefined && !this.#hot.isCalm(tableId)) return true;
    if (!this.#leadsCrowd(tableId) || !advisor.trustsQueue(tableId)) return false;
    return (read.isLeftToQueue = true);
  }

  #leadsCrowd(tableId: number): boolean {
    return this.#hot.isCrowded(tableId) && this.#hot.queueOf(tableId) === this.#queueId;
  }

  /** Returns whether no other writer is expected in the table, so that locks can be optimistic (TXN-34). */
  isAloneIn(tableId: number): boolean {
    return (
      this.#isEarly &&
      this.#leadsCrowd(tableId) &&
      this.#txn.services.contention.hasOnlyQueuedWriters(tableId)
    );
  }

  noteWait(): void {
    this.#hasWaited = true;
  }

  /** Reports a cycle before the transaction has aborted, because each block that begins meanwhile can form another. */
  noteConflict(key: Key | undefined): void {
    const tableId = key === undefined ? undefined : tableIdOf(key);
    if (tableId !== undefined && this.#isEarly && this.#leadsCrowd(tableId)) {
      this.#txn.services.contention.noteOutsider(tableId);
      for (const { isLeftToQueue, changedKey, advisor } of this.#tracker.reads)
        if (isLeftToQueue && changedKey === key) advisor.noteOutsider(tableId);
    }
    if (!this.#tracker.reads.some(({ wasReserved }) => wasReserved)) return;
    this.#count(true);
    this.#reportCycle();
  }

  /**
   * Called when a scan contains the transaction's own writes. Changing a row and then scanning its list is a lock
   * upgrade: two transactions that do so in one list deadlock, and no reservation can be dropped to end that.
   */
  noteOwnWritesIn(read: TrackedRead, span: Span): void {
    const { reads, lockedKeys } = this.#tracker;
    const { tableId } = read;
    const earlier = reads.filter((each) => each.tableId === tableId && each !== read);
    if (earlier.some(({ spans }) => spans.some((each) => spanCovers(each, span)))) return;
    const isUpgrade = earlier.some(
      ({ isPlain, keys }) => isPlain && lockedKeys.some((key) => keys.has(key)),
    );
    if (isUpgrade) this.#hot.proposeCrowd(this.#tableIds(), this.#queueId);
  }

  /** The question must precede the commit, whose own writes would count as changes. */
  beforeCommit(): void {
    const { reads } = this.#tracker;
    if (
      this.hasOverlap &&
      reads.some((read) => read.scan !== undefined && this.#writesTableOf(read))
    ) {
      this.#count(true);
      this.#hot.link(this.#tableIds());
      this.#hot.proposeCrowd(this.#tableIds(), undefined, CROWD_OVERLAPS_MIN);
    }
    if (!this.#hasWaited || this.#wouldConflict !== undefined) return;
    this.#isSampled = !reads.every(({ tableId }) => this.#hot.isCertain(tableId));
    if (!this.#isSampled) return;
    const { services, snapshot, footprint } = this.#txn;
    const from = must(this.#enteredAt);
    if (snapshot.ts === undefined || snapshot.ts <= from) return;
    const spans = footprint.reads
      .spans()
      .filter(({ start }) => this.#hot.queueOf(tableIdOf(start) ?? 0) !== undefined);
    // The answer may arrive after the transaction has ended.
    const { timeoutMs } = this.#txn.sendOptions();
    const asker = { services, sendOptions: () => ({ timeoutMs }), check: () => undefined };
    this.#wouldConflict = revalidate(
      asker,
      spans.slice(0, PROBED_READS_MAX.value),
      from,
      snapshot.ts,
      true,
    ).then(
      (change) => change !== undefined,
      (error: unknown) => {
        if (error instanceof KvError) return false;
        throw error;
      },
    );
  }

  /** Called for a transaction that has written or aborted. Those that only read take no part. */
  end(isAborted: boolean): void {
    const { reads } = this.#tracker;
    const durationMs = this.#txn.services.env.clock.monotonicMs() - this.#beganMs;
    const cyclicKeys = isAborted ? [] : this.#noteHotUse();
    if (!this.#isSampled && !isAborted) return;
    if (this.#wouldConflict === undefined || isAborted) {
      this.#count(isAborted || reads.some(({ hasQueued }) => hasQueued), durationMs);
      if (isAborted) this.#reportCycle();
      return;
    }
    const renewed = this.#byTable(cyclicKeys);
    void this.#wouldConflict.then((hasConflict) => {
      this.#count(hasConflict, durationMs);
      if (hasConflict) this.#hot.heat(renewed, 'prevented');
    });
  }

  #count(
    hasConflict: boolean,
    durationMs = this.#txn.services.env.clock.monotonicMs() - this.#beganMs,
  ): void {
    const counted = this.#countedIds;
    for (const { tableId } of this.#tracker.reads) {
      if (counted.includes(tableId)) continue;
      counted.push(tableId);
      this.#hot.noteEnd(tableId, hasConflict, durationMs);
    }
  }

  /**
   * Tells the sites that have read hot rows whether the transaction could have been in a cycle, and returns its hot keys
   * if so. That needs a write to a hot row and the use of another, or a hot scan of a table that it writes.
   */
  #noteHotUse(): readonly Key[] {
    const { reads, lockedKeys } = this.#tracker;
    const hotReads = reads.filter((read) => this.#hotKeysOf(read).length > 0);
    if (hotReads.length === 0) return [];
    const written = lockedKeys.filter((key) => this.#hot.isHot(must(tableIdOf(key)), key));
    const used = new Set(written.concat(hotReads.flatMap((read) => this.#hotKeysOf(read))));
    const isCyclic =
      (written.length > 0 && used.size > 1) ||
      hotReads.some(
        (read) => read.scan !== undefined && (read.isWritten || this.#writesTableOf(read)),
      );
    for (const { advisor, tableId } of hotReads) advisor.noteHotEnd(tableId, isCyclic);
    return isCyclic ? [...used] : [];
  }

  /** The rows of a cycle are those that changed in spite of a reservation, and those that the transaction wanted next. */
  #reportCycle(): void {
    const { reads, lockedKeys } = this.#tracker;
    const changed = reads.filter(({ changedKey }) => changedKey !== undefined);
    const keys = new Set(lockedKeys);
    for (const read of reads) {
      const { changedKey, hasQueued } = read;
      if (changedKey !== undefined) keys.add(changedKey);
      else if (!hasQueued) continue;
      if (read.scan !== undefined) keys.add(nameOf(read));
      else if (read.keys.size === 1) for (const key of read.keys) keys.add(key);
    }
    // If a transaction scans some rows and writes others, the reservations that it is about to learn will form cycles.
    const isCyclic = (read: TrackedRead): boolean =>
      read.wasReserved ||
      (read.scan !== undefined && !read.isWritten && !read.wasWritten && this.#writesTableOf(read));
    if (keys.size > 1 && changed.some(isCyclic)) this.#hot.heat(this.#byTable(keys), 'cycle');
  }

  #writesTableOf({ tableId }: TrackedRead): boolean {
    return this.#tracker.lockedKeys.some((key) => tableIdOf(key) === tableId);
  }

  #tableIds(): number[] {
    return [...this.#byTable([]).keys()];
  }

  /** Groups the keys by table, and adds the other tables that the transaction has read. */
  #byTable(keys: Iterable<Key>): Map<number, Key[]> {
    const { reads } = this.#tracker;
    const groups = new Map<number, Key[]>(reads.map(({ tableId }) => [tableId, []]));
    for (const key of keys) {
      const tableId = must(tableIdOf(key));
      groups.set(tableId, [...(groups.get(tableId) ?? []), key]);
    }
    for (const tableId of groups.keys())
      if (!must(reads[0]).advisor.mayHeat(tableId)) groups.delete(tableId);
    return groups;
  }

  #hotKeysOf(read: TrackedRead): readonly Key[] {
    if (this.#hot.queueOf(read.tableId) === undefined) return NO_KEYS;
    const keys = read.scan === undefined ? [...read.keys] : [nameOf(read), ...read.keys];
    return keys.filter((key) => this.#hot.isHot(read.tableId, key));
  }
}

/** A block that scans a whole index and writes elsewhere is no part of the crowd, and would hold it up for long. */
function isReport({ scan, advisor, tableId }: TrackedRead): boolean {
  if (scan === undefined || scan.filter?.rejectsRows === true) return false;
  return isWholeIndex(scan.span) && advisor.adviceFor(tableId)?.mode !== 'exclusive';
}

function isWholeIndex({ start, end }: Span): boolean {
  return start === indexPrefixOf(start) && !end.startsWith(start);
}

/** A scan is hot by its bounds and its filter, because its span can contain many rows that it does not use. */
function nameOf({ tableId, scan }: TrackedRead): Key {
  const { span, filter } = must(scan);
  const hash = crc32Text(span.start + span.end + (filter?.forReservation()?.id ?? ''));
  return `${tablePrefix(tableId)}scan ${hash}` as Key;
}
