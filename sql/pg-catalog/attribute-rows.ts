/**
 * Computes the rows of `pg_attribute` as they are read, for a catalog with too many columns to cache them. The keys of
 * all its indexes begin with `attrelid`, so a span needs only the rows of the relations within it.
 */
import { must } from '../../base/assert.ts';
import type { KvCursor, KvRow, ScanOptions } from '../../base/kv/kv-txn.ts';
import type { Key, Span } from '../../base/span.ts';
import { keyAfter } from '../../base/span.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';
import type { TableRows } from './sorted-rows.ts';
import type { SystemTableRows } from './system-table-rows.ts';

export class AttributeRows implements TableRows {
  readonly #schema: SchemaSnapshot;
  readonly #builder: SystemTableRows;
  /** Ascending. */
  readonly #oids: readonly number[];
  /** The sorted entries of the last object, because an index scan reads its rows next. */
  #last: { readonly id: number; readonly rows: readonly KvRow[] } | undefined;

  constructor(schema: SchemaSnapshot, builder: SystemTableRows) {
    this.#schema = schema;
    this.#builder = builder;
    this.#oids = schema.classOids();
  }

  get(key: Key): Uint8Array | undefined {
    const known = this.#last?.rows.find((row) => row.key === key);
    return (known ?? this.#rowsOf(this.#groupOf(key), { start: key, end: keyAfter(key) })[0])
      ?.value;
  }

  getMany(keys: readonly Key[]): (Uint8Array | undefined)[] {
    return keys.map((key) => this.get(key));
  }

  scan(span: Span, { reverse = false, limit = Infinity }: ScanOptions = {}): KvCursor {
    let [first, last] = [this.#groupOf(span.start), this.#groupOf(span.end)];
    let rest: KvRow[] = [];
    return {
      next: () => {
        while (rest.length === 0 && first <= last)
          rest = reverse ? this.#rowsOf(last--, span).reverse() : this.#rowsOf(first++, span);
        return rest.length === 0 ? undefined : rest.splice(0, limit);
      },
      close: () => {
        last = -1;
        rest = [];
      },
    };
  }

  /** A group consists of the entries of one relation in one index. Groups are numbered in key order. */
  #prefixOf(group: number): Key {
    const { length } = this.#oids;
    return this.#builder.keyPrefix(Math.floor(group / length), must(this.#oids[group % length]));
  }

  /** Returns the last group that starts at or before `key`, or else the first group. */
  #groupOf(key: Key): number {
    let [low, high] = [0, this.#oids.length * this.#builder.indexCount - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#prefixOf(middle) <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  #rowsOf(group: number, { start, end }: Span): KvRow[] {
    const prefix = this.#prefixOf(group);
    if (prefix >= end) return [];
    const oid = must(this.#oids[group % this.#oids.length]);
    const relation = this.#schema.relation(oid);
    const id = relation?.kind === 'index' ? relation.table.id : oid;
    if (this.#last?.id !== id) {
      const rows = this.#builder.ofObject(this.#schema, id);
      this.#last = { id, rows: rows.sort((a, b) => (a.key < b.key ? -1 : 1)) };
    }
    return this.#last.rows.filter(({ key }) => key >= start && key < end && key.startsWith(prefix));
  }
}
