/** The uncommitted writes of a `LocalTxn`. They have an undo log, so a savepoint mark is just a log length. */
import type { KvRow, KvWrite, NewFence, TableFence } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { Key, Span } from '../../base/span.ts';
import { spanContains } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { BTree } from './btree.ts';
import type { LocalStore } from './local-kv-store.ts';

export class LocalWrites {
  /** A null value is a deletion. */
  readonly rows = new BTree<string, Uint8Array | null>();
  readonly fences = new Map<number, NewFence>();
  /** The schema version with which writes were planned, by table id. */
  readonly planned = new Map<number, number>();
  readonly #kv: LocalStore;
  readonly #bytesMax: number;
  readonly #undo: (() => void)[] = [];
  #bytes = 0;

  constructor(kv: LocalStore, bytesMax: number) {
    this.#kv = kv;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#undo.length;
  }

  set(k: Key, value: Uint8Array | null, table: TableFence | undefined): void {
    const before = this.rows.get(k);
    this.#bytes += k.length + (value?.length ?? 0);
    if (this.#bytes > this.#bytesMax) {
      throw new KvError('too_large', 'the transaction is too large');
    }
    this.rows.set(k, value);
    const planned = table && this.planned.get(table.tableId);
    if (table !== undefined) this.planned.set(table.tableId, planned ?? table.version);
    this.#undo.push(() => {
      if (table !== undefined && planned === undefined) this.planned.delete(table.tableId);
      this.#bytes -= k.length + (value?.length ?? 0);
      if (before === undefined) this.rows.delete(k);
      else this.rows.set(k, before);
    });
  }

  setFence(fence: NewFence): void {
    const { tableId } = fence;
    const before = this.fences.get(tableId);
    this.fences.set(tableId, {
      ...fence,
      keepsReads: fence.keepsReads && before?.keepsReads !== false,
      addsColumns: fence.addsColumns === true || before?.addsColumns === true,
    });
    this.#undo.push(() => {
      if (before === undefined) this.fences.delete(tableId);
      else this.fences.set(tableId, before);
    });
  }

  undoTo(count: number): void {
    while (this.#undo.length > count) this.#undo.pop()?.();
  }

  copyForReading(): LocalWrites {
    const copy = new LocalWrites(this.#kv, this.#bytesMax);
    for (const [key, value] of this.rows.entries()) copy.rows.set(key, value);
    for (const [tableId, fence] of this.fences) copy.fences.set(tableId, fence);
    return copy;
  }

  keysIn(span: Span): Key[] {
    return [...this.rows.entries()]
      .map(([key]) => key as Key)
      .filter((key) => spanContains(span, key));
  }

  firstBatchIn(span: Span): readonly KvWrite[] {
    const writes: KvWrite[] = [];
    for (const [key, value] of this.rows.entries(span.start)) {
      if (key >= span.end || writes.length === this.#kv.batchRows) break;
      writes.push({ key: key as Key, value });
    }
    return writes;
  }

  newest(k: Key, ts: Timestamp): Uint8Array | undefined {
    const own = this.rows.get(k);
    if (own !== undefined) return own ?? undefined;
    return this.#kv.read(k, ts)?.value ?? undefined;
  }

  /** Returns the stored rows merged with this transaction's buffered writes. */
  merged(span: Span, ts: Timestamp, reverse: boolean, limit: number): KvRow[] {
    const own: (readonly [string, Uint8Array | null])[] = [];
    for (const entry of this.rows.entries(span.start)) {
      if (entry[0] >= span.end) break;
      own.push(entry);
    }
    if (reverse) own.reverse();
    const rows: KvRow[] = [];
    let at = 0;
    const isBefore = (a: string, b: string): boolean => (reverse ? a > b : a < b);
    const pushOwnBefore = (key: string | undefined): void => {
      for (; at < own.length; at++) {
        const entry = own[at];
        if (entry === undefined || (key !== undefined && !isBefore(entry[0], key))) return;
        if (entry[1] !== null && rows.length < limit)
          rows.push({ key: entry[0] as Key, value: entry[1] });
      }
    };
    this.#kv.visit(span, ts, reverse, (key, value) => {
      pushOwnBefore(key);
      if (rows.length >= limit) return false;
      if (!this.rows.has(key)) rows.push({ key, value });
      return rows.length < limit;
    });
    if (rows.length < limit) pushOwnBefore(undefined);
    return rows;
  }
}
