/**
 * Tracks what becomes of a transaction's reads, and reports it to the advisors of their statements (`ReadAdvisor`). The
 * reads of one statement in one table form a `TrackedRead`. The transaction's own outcome goes to the records of the
 * tables.
 */
import type { ContentionTracker } from '../../../base/contention/contention-tracker.ts';
import type { Key, Span } from '../../../base/span.ts';
import { spanContains, spanCovers } from '../../../base/span.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { LockOptions, TableFence, TxnStatement } from '../../../base/kv/kv-txn.ts';
import type { ReadConflict } from '../../../base/kv/kv-errors.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import type { ReadAdvisor, ReservationMode } from '../../../base/kv/read-advisor.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';

/** Only the first reads of a transaction are tracked, and only the first keys and spans of each. */
const READS_MAX = 256;
const KEYS_MAX = 256;
const SPANS_MAX = 16;

export interface TrackedRead {
  readonly advisor: ReadAdvisor;
  readonly tableId: number;
  readonly keys: Set<Key>;
  readonly spans: (Span & { readonly filter: ReadFilter | undefined })[];
  /** True once the advisor has been told of the read. */
  isStarted: boolean;
  /** False if the statement itself has locked or written rows of the table. Its row locks already make others queue. */
  isPlain: boolean;
  isWritten: boolean;
  /** True if the transaction had already written in a span when it scanned it. */
  wasWritten: boolean;
  /** True if the transaction wrote one of `keys` in a later statement. */
  isKeyWritten: boolean;
  /** True if it has waited for a reservation of less than the whole table. */
  hasQueued: boolean;
  hasConflict: boolean;
  /** True if a lookup of one key has found no row. */
  hasMissed: boolean;
  /** True if the read was advised to reserve. `reserved` is set only if no earlier reservation covered it. */
  isAdvised: boolean;
  reserved: ReservationMode | undefined;
}

function isInAny(spans: readonly Span[], key: Key): boolean {
  for (const span of spans) if (spanContains(span, key)) return true;
  return false;
}

export class ReadTracker {
  readonly #reads: TrackedRead[] = [];
  readonly #contention: ContentionTracker;
  readonly #beganMs: number;
  /** Called when the transaction first writes to what a plain read has read. */
  readonly #onWritten: (read: TrackedRead) => void;
  /** True if a read had a conflict before it had learned to reserve. A replay may reserve it, but too late. */
  #isLearning = false;

  constructor(
    contention: ContentionTracker,
    beganMs: number,
    onWritten: (read: TrackedRead) => void,
  ) {
    this.#contention = contention;
    this.#beganMs = beganMs;
    this.#onWritten = onWritten;
  }

  /** Returns the record of a statement's reads in a table, or undefined if too many are tracked. */
  readOf(advisor: ReadAdvisor, tableId: number): TrackedRead | undefined {
    const known = this.#find(advisor, tableId);
    if (known !== undefined || this.#reads.length >= READS_MAX) return known;
    const read: TrackedRead = {
      advisor,
      tableId,
      keys: new Set(),
      spans: [],
      isStarted: false,
      isPlain: true,
      isWritten: false,
      wasWritten: false,
      isKeyWritten: false,
      hasQueued: false,
      hasConflict: false,
      hasMissed: false,
      isAdvised: false,
      reserved: undefined,
    };
    this.#reads.push(read);
    return read;
  }

  #find(advisor: ReadAdvisor | undefined, tableId: number | undefined): TrackedRead | undefined {
    for (let i = this.#reads.length - 1; i >= 0; i--) {
      const read = this.#reads[i] as TrackedRead;
      if (read.advisor === advisor && read.tableId === tableId) return read;
    }
    return undefined;
  }

  noteKeys(read: TrackedRead, keys: readonly Key[]): void {
    for (const key of keys.slice(0, KEYS_MAX - read.keys.size)) read.keys.add(key);
  }

  noteSpan({ spans }: TrackedRead, span: Span, filter: ReadFilter | undefined): void {
    const last = spans.at(-1);
    if (last?.end === span.start)
      spans[spans.length - 1] = { start: last.start, end: span.end, filter };
    else if (last?.start === span.end)
      spans[spans.length - 1] = { start: span.start, end: last.end, filter };
    else if (spans.length < SPANS_MAX) spans.push({ start: span.start, end: span.end, filter });
  }

  /**
   * Records that a scanned span contains the transaction's own writes. Changing a row and then scanning a list that
   * contains it is a lock upgrade: two transactions that do so in one list wait for each other. If the table's readers
   * often queue, that would soon happen, so the first read of the table learns to reserve all of it.
   */
  noteOwnWritesIn(read: TrackedRead, span: Span): void {
    read.wasWritten = true;
    const { tableId } = read;
    if (!this.#contention.hasQueues(tableId)) return;
    const earlier = this.#reads.filter((each) => each.tableId === tableId && each !== read);
    if (earlier.some(({ spans }) => spans.some((each) => spanCovers(each, span)))) return;
    if (earlier.some(({ isKeyWritten }) => isKeyWritten))
      earlier[0]?.advisor.noteConflict(tableId, 'order');
  }

  /** Records that the statement of `advisor` is about to write the key, or to lock it for that purpose. */
  noteWrite(advisor: ReadAdvisor | undefined, tableId: number, key: Key): void {
    for (const read of this.#reads) {
      if (read.tableId !== tableId) continue;
      if (read.advisor === advisor) read.isPlain = false;
      read.isKeyWritten ||= read.isPlain && read.keys.has(key);
      if (read.isWritten) continue;
      read.isWritten = read.keys.has(key) || isInAny(read.spans, key);
      if (!read.isWritten || !read.isPlain) continue;
      read.advisor.noteWrite(tableId);
      this.#onWritten(read);
    }
  }

  noteLock(
    advisor: ReadAdvisor | undefined,
    table: TableFence | undefined,
    keys: readonly Key[],
    { strength }: LockOptions,
  ): void {
    if (table === undefined || !excludes(strength, 'share')) return;
    for (const key of keys) this.noteWrite(advisor, table.tableId, key);
  }

  noteConflict({ key, statement }: ReadConflict): void {
    const { advisor } = (statement ?? {}) as TxnStatement;
    const read = key === undefined ? undefined : this.#find(advisor, tableIdOf(key));
    if (read === undefined || read.hasConflict) return;
    read.hasConflict = true;
    this.#isLearning ||= !this.#counts(read);
    const { tableId } = read;
    read.advisor.noteConflict(tableId, read.isWritten || read.wasWritten ? 'writer' : 'reader');
    const reserved = this.#reads.filter((each) => each.tableId === tableId && each.reserved);
    if (read.reserved === undefined || reserved.length < 2) return;
    if (!reserved.some((each) => each.reserved === 'exclusive')) return;
    for (const each of reserved) each.advisor.noteConflict(tableId, 'order');
  }

  /** A transaction that has had a conflict reports only its writes, because it may not have reached the others. */
  noteEnd(hasWrites: boolean, isAborted: boolean): void {
    for (const { advisor, tableId, isWritten, wasWritten, hasMissed, isPlain } of this.#reads) {
      if (hasMissed && (isWritten || !isAborted))
        advisor.noteMissEnd(tableId, isWritten && isPlain);
      if (isWritten || wasWritten) advisor.noteEnd(tableId, 'written');
      else if (isAborted) advisor.noteEnd(tableId, undefined);
      else advisor.noteEnd(tableId, hasWrites ? 'unwritten' : 'read only');
    }
    if (isAborted ? this.#isLearning : !hasWrites) return;
    const counted = this.#reads.filter((read) => this.#counts(read));
    if (counted.length === 0) return;
    for (const tableId of new Set(counted.map((read) => read.tableId))) {
      this.#contention.noteWriterEnd(tableId, isAborted, this.#beganMs);
      const hasQueued = counted.some((read) => read.tableId === tableId && read.hasQueued);
      this.#contention.noteQueueing(tableId, hasQueued);
    }
  }

  /** Returns whether the outcome of the read says something about the benefit of its table's reservations. */
  #counts({ isAdvised, tableId }: TrackedRead): boolean {
    return isAdvised || this.#contention.isSuspended(tableId);
  }
}
