/**
 * Tracks what becomes of a transaction's reads, and reports it to the advisors of their statements (`ReadAdvisor`). The
 * reads of one statement in one table form a `TrackedRead`.
 */
import type { Key, Span } from '../../../base/span.ts';
import { spanContains } from '../../../base/span.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { LockOptions, TableFence, TxnStatement } from '../../../base/kv/kv-txn.ts';
import type { ReadConflict } from '../../../base/kv/kv-errors.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import type { ReadAdvisor, ReservationMode } from '../../../base/kv/read-advisor.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Only the first reads of a transaction are tracked, and only the first keys and spans of each. */
const READS_MAX = threshold('read-tracker.READS_MAX', 256, 1);
const KEYS_MAX = threshold('read-tracker.KEYS_MAX', 256, 1);
const SPANS_MAX = threshold('read-tracker.SPANS_MAX', 16, 1);
const LOCKED_KEYS_MAX = threshold('read-tracker.LOCKED_KEYS_MAX', 16, 1);

export interface TrackedRead {
  readonly advisor: ReadAdvisor;
  readonly tableId: number;
  readonly keys: Set<Key>;
  readonly spans: Span[];
  /** What its first scan has asked for. */
  scan: { readonly span: Span; readonly filter: ReadFilter | undefined } | undefined;
  /** False if the statement itself has locked or written rows of the table. Its row locks already make others queue. */
  isPlain: boolean;
  isWritten: boolean;
  /** True if the transaction had already written in a span when it scanned it. */
  wasWritten: boolean;
  /** True if it has waited for a reservation of its rows. */
  hasQueued: boolean;
  /** The key at which it has had a conflict, and whether that was in spite of a reservation. */
  changedKey: Key | undefined;
  wasReserved: boolean;
  /** True if it has relied on the queue of a crowded table instead. */
  isLeftToQueue: boolean;
  /** True if a lookup of one key has found no row. */
  hasMissed: boolean;
  /** True if the read was advised to reserve. `reserved` is set only if no earlier reservation covered it. */
  isAdvised: boolean;
  reserved: ReservationMode | undefined;
  hasTrial: boolean;
}

function isInAny(spans: readonly Span[], key: Key): boolean {
  for (const span of spans) if (spanContains(span, key)) return true;
  return false;
}

export class ReadTracker {
  readonly #reads: TrackedRead[] = [];
  /** The first keys that the transaction has locked in order to write them. */
  readonly lockedKeys: Key[] = [];

  get reads(): readonly TrackedRead[] {
    return this.#reads;
  }

  /** Returns the record of a statement's reads in a table, or undefined if too many are tracked. */
  readOf(advisor: ReadAdvisor, tableId: number): TrackedRead | undefined {
    const known = this.#find(advisor, tableId);
    if (known !== undefined || this.#reads.length >= READS_MAX.value) return known;
    const read: TrackedRead = {
      advisor,
      tableId,
      keys: new Set(),
      spans: [],
      scan: undefined,
      isPlain: true,
      isWritten: false,
      wasWritten: false,
      hasQueued: false,
      changedKey: undefined,
      wasReserved: false,
      isLeftToQueue: false,
      hasMissed: false,
      isAdvised: false,
      hasTrial: false,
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
    for (const key of keys.slice(0, KEYS_MAX.value - read.keys.size)) read.keys.add(key);
  }

  noteSpan({ spans }: TrackedRead, span: Span): void {
    const last = spans.at(-1);
    if (last?.end === span.start) spans[spans.length - 1] = { start: last.start, end: span.end };
    else if (last?.start === span.end)
      spans[spans.length - 1] = { start: span.start, end: last.end };
    else if (spans.length < SPANS_MAX.value) spans.push(span);
  }

  /** Records that a scanned span contains the transaction's own writes. Two such scans of one list must not overlap. */
  noteOwnWritesIn(read: TrackedRead): void {
    read.wasWritten = true;
    if (read.hasQueued) read.advisor.noteWrite(read.tableId);
  }

  /** Records that the statement of `advisor` is about to write the key, or to lock it for that purpose. */
  noteWrite(advisor: ReadAdvisor | undefined, tableId: number, key: Key): void {
    for (const read of this.#reads) {
      if (read.tableId !== tableId) continue;
      if (read.advisor === advisor) read.isPlain = false;
      if (read.isWritten) continue;
      read.isWritten = read.keys.has(key) || isInAny(read.spans, key);
      if (read.isWritten && read.isPlain) read.advisor.noteWrite(tableId);
    }
  }

  noteLock(
    advisor: ReadAdvisor | undefined,
    table: TableFence | undefined,
    keys: readonly Key[],
    { strength }: LockOptions,
  ): void {
    if (table === undefined || !excludes(strength, 'share')) return;
    for (const key of keys) {
      this.noteWrite(advisor, table.tableId, key);
      if (this.lockedKeys.length < LOCKED_KEYS_MAX.value) this.lockedKeys.push(key);
    }
  }

  noteConflict({ key, statement }: ReadConflict): void {
    const { advisor } = (statement ?? {}) as TxnStatement;
    const read = key === undefined ? undefined : this.#find(advisor, tableIdOf(key));
    if (read === undefined || read.changedKey !== undefined) return;
    read.changedKey = key;
    read.wasReserved =
      read.isAdvised || (read.hasTrial && this.#reads.some(({ hasQueued }) => hasQueued));
    read.advisor.noteConflict(
      read.tableId,
      read.isWritten || read.wasWritten ? 'writer' : 'reader',
    );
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
  }
}
