/** Indexes sealed work, so that it can be compared with that of another transaction (seal-conflicts.ts). */
import type { NewFence } from '../../../base/kv/kv-txn.ts';
import type { FilteredRead } from '../../../base/kv/read-filter.ts';
import { appended } from '../../../base/short-list.ts';
import { type Key, isExistenceCheck, isPoint, pointSpan } from '../../../base/span.ts';
import type { Increment, SealedWork, WrittenSpan } from '../../protocol/seals.ts';

/** A written value. It is null for a deletion, and undefined if it is not known. */
export type IntentValue = Uint8Array | null | undefined;

export class SealSet {
  /** The reads of single keys, including existence checks and the rows of increments. */
  readonly points = new Map<Key, FilteredRead[]>();
  scans: FilteredRead[] = [];
  /** Every value that a key has had in the transaction, because ROLLBACK TO can bring an earlier one back. */
  readonly intents = new Map<Key, IntentValue[]>();
  spans: readonly WrittenSpan[] = [];
  increments: Map<Key, Increment> | undefined;
  fenceWrites: NewFence[] = [];
  /** How the transaction depends on the schema of each table. */
  readonly tables = new Map<number, 'columns' | 'whole rows' | 'version'>();
  /** The keys of `points` and of `intents`. */
  readKeys: Key[] = [];
  writtenKeys: Key[] = [];
  #isSorted = true;

  constructor(work?: SealedWork) {
    if (work !== undefined) this.add(work);
  }

  get hasIntents(): boolean {
    return this.intents.size + this.spans.length + this.fenceWrites.length > 0;
  }

  add(work: SealedWork): void {
    const { tables } = this;
    for (let i = 0; i < work.reads.length; i++) this.addRead(work.reads[i] as FilteredRead);
    for (const id of work.fences) if (!tables.has(id)) tables.set(id, 'columns');
    for (const id of work.wholeRows) if (tables.get(id) !== 'version') tables.set(id, 'whole rows');
    for (const { tableId } of work.planned) tables.set(tableId, 'version');
    const { writes } = work;
    for (let i = 0; i < writes.length; i++) {
      const { key, value } = writes[i] as (typeof writes)[number];
      this.#addIntent(key, value);
    }
    for (const key of work.keys) this.#addIntent(key, undefined);
    for (const increment of work.increments) {
      (this.increments ??= new Map()).set(increment.key, increment);
      this.#addIntent(increment.key, increment.after);
      this.addRead(pointSpan(increment.key));
    }
    if (work.spans.length > 0) this.spans = work.spans;
    for (const fence of work.fenceWrites) this.fenceWrites = appended(this.fenceWrites, fence);
  }

  addRead(read: FilteredRead): void {
    if (!isPoint(read) && !isExistenceCheck(read)) {
      this.scans = appended(this.scans, read);
      return;
    }
    const earlier = this.points.get(read.start);
    this.points.set(read.start, appended(earlier ?? [], read));
    if (earlier === undefined) this.readKeys = appended(this.readKeys, read.start);
  }

  #addIntent(key: Key, value: IntentValue): void {
    const earlier = this.intents.get(key);
    this.intents.set(key, appended(earlier ?? [], value));
    if (earlier !== undefined) return;
    this.#isSorted &&= key > (this.writtenKeys.at(-1) ?? '');
    this.writtenKeys = appended(this.writtenKeys, key);
  }

  /** Returns whether `test` accepts a written key from `start` on and below `end`. */
  someKeyIn(start: Key, end: Key, test: (key: Key) => boolean): boolean {
    const keys = this.writtenKeys;
    if (!this.#isSorted) keys.sort();
    this.#isSorted = true;
    let low = 0;
    for (let high = keys.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((keys[middle] as Key) < start) low = middle + 1;
      else high = middle;
    }
    for (let key = keys[low]; key !== undefined && key < end; key = keys[++low])
      if (test(key)) return true;
    return false;
  }
}
