/**
 * Exclusion constraints: rows are written first, and then the index is asked for others that are in conflict with them.
 * What it answers is in the read set, so of two transactions that add rows in conflict one fails, wherever the rows are.
 *
 * Entries are sorted by the columns of `=`, and then by where ranges or networks begin. If that is all there is to compare,
 * and any two rows are in conflict, then so are two neighbours; one of them is new, or what was between them is gone. So it
 * is enough to look at the entries around each that has been written. With other operators all entries are looked at that
 * the columns of `=`, and the next one, leave. Shapes have no order: for them the table is read.
 */
import { must } from '../../src/base/assert.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { prefixEnd, prefixSpan } from '../../src/base/span.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvRow, KvTxn, ScanOptions } from '../../src/kv/kv-client.ts';
import { indexedType } from '../catalog/index-classes.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import { resolveBinary } from '../functions/operators.ts';
import { compileKeyDecoder, encodeKeyPiece } from '../rowcodec/row-key.ts';
import type { KeyDecoder } from '../rowcodec/row-key.ts';
import { comparatorFor, isComparable } from '../types/compare.ts';
import type { Datum, Row } from '../types/datum.ts';
import { lowerBound, rangeOf, spanOf, upperBound } from '../types/ranges/range.ts';
import { categoryOf, keptAs } from '../types/sql-type.ts';
import type { SqlType } from '../types/sql-type.ts';
import { IndexCodec, codecOf } from './table-codec.ts';
import type { Breather } from './operator.ts';

/** The keys of two rows that the constraint does not allow together: the newer, if that is known, and the other. */
export type Conflict = readonly [Key, Key];

/** A row, as far as the constraint looks at it. */
interface Entry {
  readonly key: Key;
  readonly values: Row;
}

interface Term {
  readonly operator: string;
  readonly type: SqlType;
  readonly holds: (a: Datum, b: Datum) => boolean;
}

/** From so many rows on the entries between the first and the last are gone through, up to so many for each. */
const SWEPT_ROWS_MIN = 50;
const SWEPT_PER_ROW = 50;

const known = new WeakMap<IndexCodec, Exclusion>();

export function exclusionOf(index: IndexCodec): Exclusion {
  let exclusion = known.get(index);
  if (exclusion === undefined) known.set(index, (exclusion = new Exclusion(index)));
  return exclusion;
}

class Exclusion {
  readonly #index: IndexCodec;
  readonly #terms: readonly Term[];
  /** How many columns, from the first, have `=`. */
  readonly #equal: number;
  readonly #isOrdered: boolean;
  /** Neighbours tell. */
  readonly #isLinear: boolean;
  readonly #decode: KeyDecoder;

  constructor(codec: IndexCodec) {
    const { table, index, columns } = codec;
    this.#index = codec;
    this.#terms = index.columns.map((column): Term => {
      const { operator } = must(column.exclusion);
      const type = indexedType(table, column);
      const { impl } = resolveBinary(operator, type, type);
      const holds = (a: Datum, b: Datum): boolean => impl(a, b, FOLD_CONTEXT) === true;
      return { operator, type, holds };
    });
    const [next, ...others] = this.#terms.filter(({ operator }) => operator !== '=');
    this.#equal = this.#terms.filter(({ operator }) => operator === '=').length;
    this.#isOrdered = index.isInverted !== true;
    const isInterval = next?.type.name === 'range' || (next && categoryOf(next.type) === 'I');
    const isLast = next?.operator === '&&' && isInterval === true && others.length === 0;
    this.#isLinear = this.#isOrdered && (next === undefined || isLast);
    this.#decode = compileKeyDecoder(columns, [...columns.keys()]);
  }

  /** The key of a row that is in the way of one that has not been written. */
  *obstacle(txn: KvTxn, row: Row): Steps<Key | undefined> {
    const values = this.#valuesOf(row);
    if (values === undefined) return undefined;
    if (!this.#isLinear) return (yield* this.#other(txn, values, undefined))?.key;
    const around = yield* this.#around(txn, values, 1);
    return around.find((entry) => this.#conflicts(values, entry.values))?.key;
  }

  /** Of rows that have been written; they may have been changed or deleted since. */
  *conflict(txn: KvTxn, rows: readonly Row[], breather: Breather): Steps<Conflict | undefined> {
    const all = rows.map((row) => this.#valuesOf(row)).filter((values) => values !== undefined);
    if (this.#isLinear && all.length >= SWEPT_ROWS_MIN) {
      const groups = all.map((values) => this.#prefixOf(values, this.#equal));
      const start = groups.reduce((least, group) => (group < least ? group : least));
      const last = groups.reduce((most, group) => (group > most ? group : most));
      const span = { start, end: prefixEnd(last) };
      const found = yield* this.#sweep(txn, span, all.length * SWEPT_PER_ROW, breather);
      if (found !== 'too many') return found;
    }
    for (const values of all) {
      const found = yield* this.#conflictAt(txn, values);
      if (found !== undefined) return found;
      yield* breather.after(SWEPT_PER_ROW);
    }
    return undefined;
  }

  /** Among all rows of the table. */
  *anyConflict(txn: KvTxn, breather: Breather): Steps<Conflict | undefined> {
    const whole = this.#spanOf([], 0);
    if (this.#isLinear) {
      const found = yield* this.#sweep(txn, whole, Infinity, breather);
      return found === 'too many' ? undefined : found && [found[1], found[0]];
    }
    const cursor = txn.scan(whole, codecOf(this.#index.table).fence);
    try {
      for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
        for (const { key, values } of this.#entriesOf(rows)) {
          const other = values.includes(null) ? undefined : yield* this.#other(txn, values, key);
          if (other !== undefined) return [key, other.key];
          yield* breather.after(SWEPT_PER_ROW);
        }
      }
      return undefined;
    } finally {
      cursor.close();
    }
  }

  *#conflictAt(txn: KvTxn, values: Row): Steps<Conflict | undefined> {
    const isOwn = (entry: Entry): boolean => this.#isSame(values, entry.values);
    if (this.#isLinear) {
      const pair = this.#firstPair(yield* this.#around(txn, values, 2));
      if (pair === undefined) return undefined;
      const [earlier, later] = pair;
      return isOwn(earlier) && !isOwn(later) ? [earlier.key, later.key] : [later.key, earlier.key];
    }
    const options = this.#isOrdered ? { limit: 1 } : {};
    const own = yield* this.#find(txn, this.#spanOf(values, values.length), options, isOwn);
    const other = own && (yield* this.#other(txn, values, own.key));
    return own && other && [own.key, other.key];
  }

  /** The entry before those of the values, and so many from there on. */
  *#around(txn: KvTxn, values: Row, count: number): Steps<Entry[]> {
    const group = this.#spanOf(values, this.#equal);
    const at = this.#prefixOf(values, values.length);
    const around: Entry[] = [];
    const back = { reverse: true, limit: 1 };
    yield* this.#find(txn, { start: group.start, end: at }, back, (one) => around.push(one) > 0);
    const all = around.length + count;
    const from = { start: at, end: group.end };
    yield* this.#find(txn, from, { limit: count }, (one) => around.push(one) === all);
    return around;
  }

  *#sweep(
    txn: KvTxn,
    span: Span,
    most: number,
    breather: Breather,
  ): Steps<Conflict | 'too many' | undefined> {
    const cursor = txn.scan(span, codecOf(this.#index.table).fence);
    try {
      let entries: Entry[] = [];
      let count = 0;
      for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
        entries = [...entries.slice(-1), ...this.#entriesOf(rows)];
        const [earlier, later] = this.#firstPair(entries) ?? [];
        if (earlier !== undefined && later !== undefined) return [later.key, earlier.key];
        count += rows.length;
        if (count > most) return 'too many';
        yield* breather.after(rows.length);
      }
      return undefined;
    } finally {
      cursor.close();
    }
  }

  #firstPair(entries: readonly Entry[]): readonly [Entry, Entry] | undefined {
    for (const [i, later] of entries.entries()) {
      const earlier = entries[i - 1];
      if (earlier && this.#conflicts(earlier.values, later.values)) return [earlier, later];
    }
    return undefined;
  }

  /** A row in conflict with the values, but not that of the key `own`. */
  *#other(txn: KvTxn, values: Row, own: Key | undefined): Steps<Entry | undefined> {
    const isWanted = (entry: Entry): boolean =>
      entry.key !== own && this.#conflicts(values, entry.values);
    for (const span of this.#candidates(values)) {
      const found = yield* this.#find(txn, span, {}, isWanted);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #candidates(values: Row): Span[] {
    const group = this.#spanOf(values, this.#equal);
    const next = this.#isOrdered ? this.#terms[this.#equal] : undefined;
    if (next?.operator === '<>') {
      const same = this.#spanOf(values, this.#equal + 1);
      return [
        { start: group.start, end: same.start },
        { start: same.end, end: group.end },
      ];
    }
    const isAscending = this.#index.columns[this.#equal]?.isDescending === false;
    if (next?.type.name !== 'range' || !isAscending) return [group];
    const span = spanOf(values[this.#equal] ?? null);
    if (span === undefined) return [];
    if (span.upper.value === null) return [group];
    // The last of all ranges that begin where this one ends, or before.
    const last = rangeOf({
      lower: lowerBound(span.upper.value, false),
      upper: upperBound(null, false),
    });
    const { end } = this.#spanOf(values.with(this.#equal, last), this.#equal + 1);
    return [{ start: group.start, end }];
  }

  #conflicts(a: Row, b: Row): boolean {
    return this.#terms.every(({ holds }, i) => {
      const [x = null, y = null] = [a[i], b[i]];
      return x !== null && y !== null && holds(x, y);
    });
  }

  #isSame(a: Row, b: Row): boolean {
    return this.#terms.every(({ type }, i) => {
      const [x = null, y = null] = [a[i], b[i]];
      return (
        x !== null &&
        y !== null &&
        comparatorFor(isComparable(type) ? type : keptAs(type))(x, y) === 0
      );
    });
  }

  /** Undefined: the row is in conflict with none. */
  #valuesOf(row: Row): Row | undefined {
    const values = this.#index.has(row) ? this.#index.values(row) : undefined;
    return values?.includes(null) === false ? values : undefined;
  }

  #prefixOf(values: Row, count: number): Key {
    const { prefix, columns } = this.#index;
    const pieces = columns.slice(0, count).map((of, i) => encodeKeyPiece(of, values[i] ?? null));
    return (prefix + pieces.join('')) as Key;
  }

  /** Where the rows are to be found that have so many of the values. */
  #spanOf(values: Row, count: number): Span {
    if (!this.#isOrdered) return codecOf(this.#index.table).span;
    return prefixSpan(this.#prefixOf(values, count));
  }

  *#find(
    txn: KvTxn,
    span: Span,
    options: ScanOptions,
    isWanted: (entry: Entry) => boolean,
  ): Steps<Entry | undefined> {
    if (span.start >= span.end) return undefined;
    const cursor = txn.scan(span, codecOf(this.#index.table).fence, options);
    try {
      for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
        const found = this.#entriesOf(rows).find(isWanted);
        if (found !== undefined) return found;
      }
      return undefined;
    } finally {
      cursor.close();
    }
  }

  #entriesOf(rows: readonly KvRow[]): Entry[] {
    const codec = codecOf(this.#index.table);
    return rows.map((row) => {
      if (!this.#isOrdered) {
        return { key: row.key, values: this.#valuesOf(codec.readRow(row)) ?? [null] };
      }
      const values: Datum[] = [];
      this.#decode(row.key, this.#index.prefix.length, values);
      return { key: codec.keyOfPieces(IndexCodec.primaryPieces(row)), values };
    });
  }
}
