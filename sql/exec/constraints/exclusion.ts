/**
 * Enforces exclusion constraints. Rows are written first, and then the index is searched for rows that conflict with
 * them. The search joins the read set, so if two concurrent transactions add conflicting rows, one of them aborts,
 * wherever the rows are stored. Its read filters (exclusion-reads.ts) keep other rows from causing an abort.
 *
 * Index entries are sorted by the `=` columns, and then by the lower bound of a range or network column. If the
 * constraint compares nothing else, a conflict between any two rows implies a conflict between two adjacent entries.
 * One of those two is new, or the entry between them has been removed. It is therefore enough to check the neighbors of
 * each written entry.
 *
 * With other operators, the check searches the interval keys. Without those, it reads all entries that the `=` columns
 * and the next column do not rule out. Geometric types have no order, so for them it scans the table.
 */
import { must } from '../../../base/assert.ts';
import type { Key, Span } from '../../../base/span.ts';
import { prefixEnd } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvReads, KvRow, ScanOptions } from '../../../base/kv/kv-txn.ts';
import { indexedType } from '../../catalog/tables/index-classes.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import { resolveBinary } from '../../functions/operators/operators.ts';
import { compileKeyDecoder, encodeKeyPiece } from '../../rowcodec/row-key.ts';
import type { KeyDecoder } from '../../rowcodec/row-key.ts';
import { comparatorFor, isComparable } from '../../types/compare.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { lowerBound, rangeOf, spanOf, upperBound } from '../../types/ranges/range.ts';
import { categoryOf } from '../../types/type-registry.ts';
import { isIdentical } from '../../types/identity.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { IndexCodec, codecOf } from '../tables/table-codec.ts';
import type { Yielder } from '../operator.ts';
import type { IntervalKeys } from '../indexes/interval-keys.ts';
import { endOfOrderedEntries, isIntervalKey } from '../indexes/interval-keys.ts';
import { extentOf, limitsOf } from '../../types/ranges/extents.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { Runahead } from '../runahead.ts';
import { constraintFence } from '../tables/needed-values.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { ExclusionEncoder } from './exclusion-reads.ts';
import { ExclusionReads, GuardedFilter, groupOf } from './exclusion-reads.ts';
import type { ReferentialPorts } from './referential-ports.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * The keys of two rows that together violate the constraint. The newer row comes first, if it is known which that is.
 */
export type Conflict = readonly [Key, Key];

/** The key of a row and its values in the columns of the constraint. */
interface Entry {
  readonly key: Key;
  readonly values: Row;
  /** The key at which the scan has found them. */
  readonly scannedKey: Key;
}

interface Term {
  readonly operator: string;
  readonly type: SqlType;
  readonly holds: (a: Datum, b: Datum) => boolean;
}

/**
 * When at least `SWEPT_ROWS_MIN` rows are checked, one index scan replaces the per-row lookups. The scan gives up after
 * `SWEPT_PER_ROW` entries per checked row.
 */
const SWEPT_ROWS_MIN = threshold('exclusion.SWEPT_ROWS_MIN', 50, 1);
const SWEPT_PER_ROW = threshold('exclusion.SWEPT_PER_ROW', 50, 1);
const SCANNED_ENTRIES_MAX = threshold('exclusion.SCANNED_ENTRIES_MAX', 64, 1);

const known = new WeakMap<IndexCodec, Exclusion>();

export function exclusionOf(index: IndexCodec): Exclusion {
  let exclusion = known.get(index);
  if (exclusion === undefined) known.set(index, (exclusion = new Exclusion(index)));
  return exclusion;
}

class Exclusion {
  readonly #index: IndexCodec;
  readonly #terms: readonly Term[];
  /** The number of leading index columns that are compared with `=`. */
  readonly #equalityColumnCount: number;
  readonly #isOrdered: boolean;
  /** Whether comparing adjacent index entries is enough to find a conflict. */
  readonly #neighborsSuffice: boolean;
  readonly #decode: KeyDecoder;
  /** The interval keys that are grouped by the `=` columns. */
  readonly #intervals: IntervalKeys | undefined;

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
    this.#equalityColumnCount = this.#terms.filter(({ operator }) => operator === '=').length;
    this.#isOrdered = index.isInverted !== true;
    const isInterval = next?.type.name === 'range' || (next && categoryOf(next.type) === 'I');
    const isLast = next?.operator === '&&' && isInterval === true && others.length === 0;
    this.#neighborsSuffice = this.#isOrdered && (next === undefined || isLast);
    this.#decode = compileKeyDecoder(columns, [...columns.keys()]);
    this.#intervals = codec.intervals.find(
      ({ section }) => section.group.length === this.#equalityColumnCount,
    );
  }

  /** Returns the key of a stored row that conflicts with `row`, which has not been written yet. */
  *findConflictingKey(txn: KvReads, row: Row, encoder?: ExclusionEncoder): Steps<Key | undefined> {
    const values = this.#valuesOf(row);
    if (values === undefined) return undefined;
    const reads = new ExclusionReads(txn, this.#index, encoder);
    if (!this.#neighborsSuffice)
      return (yield* this.#findConflictingRow(
        reads,
        values,
        undefined,
        this.#filterOf(reads, [values]),
      ))?.key;
    const around = yield* this.#neighbors(reads, values, 1);
    return around.find((entry) => this.#conflicts(values, entry.values))?.key;
  }

  /**
   * Looks for a conflict that involves one of `rows`. They have been written, and may have been updated or deleted
   * since.
   */
  *conflict(
    ports: ReferentialPorts,
    rows: readonly Row[],
    yielder: Yielder,
  ): Steps<Conflict | undefined> {
    const { txn } = ports;
    const all = rows.map((row) => this.#valuesOf(row)).filter((values) => values !== undefined);
    const reads = new ExclusionReads(txn, this.#index, ports.tables.exclusionFilter);
    if (!this.#isOrdered && !(yield* this.#mayConflictInTable(reads, all, yielder)))
      return undefined;
    if (this.#neighborsSuffice && all.length >= SWEPT_ROWS_MIN.value) {
      const groups = all.map((values) => this.#prefixOf(values, this.#equalityColumnCount));
      const start = groups.reduce((least, group) => (group < least ? group : least));
      const last = groups.reduce((most, group) => (group > most ? group : most));
      const span = { start, end: this.#endOf(last) };
      // The scan does not know which rows are new, so the lookups below name the two rows of a conflict.
      const found = yield* this.#sweep(
        txn,
        span,
        all.length * SWEPT_PER_ROW.value,
        yielder,
        this.#filterOf(reads, all),
      );
      if (found === undefined) return undefined;
    }
    const runahead = new Runahead<Row>(txn, ports, (values, { prefetch }) =>
      this.#conflictAt(new ExclusionReads(prefetch.reads, this.#index), values),
    );
    try {
      for (const [at, values] of all.entries()) {
        const found = yield* runahead.during(this.#conflictAt(reads, values), all, at);
        if (found !== undefined) return found;
        yield* yielder.after(SWEPT_PER_ROW.value);
      }
      return undefined;
    } finally {
      runahead.close();
    }
  }

  /** Looks for a conflict between any two rows of the table. */
  *anyConflict(txn: KvReads, yielder: Yielder): Steps<Conflict | undefined> {
    const whole = this.#spanOf([], 0);
    if (this.#neighborsSuffice) {
      const found = yield* this.#sweep(txn, whole, Infinity, yielder);
      return found === 'too many' ? undefined : found && [found[1], found[0]];
    }
    const reads = new ExclusionReads(txn, this.#index);
    const cursor = txn.scan(whole, codecOf(this.#index.table).fence);
    try {
      for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
        for (const { key, values } of this.#entriesOf(rows)) {
          const other = values.includes(null)
            ? undefined
            : yield* this.#findConflictingRow(reads, values, key, undefined);
          if (other !== undefined) return [key, other.key];
          yield* yielder.after(SWEPT_PER_ROW.value);
        }
      }
      return undefined;
    } finally {
      cursor.close();
    }
  }

  /** Returns the filter for a scan of the ordered entries, or of the table if there are none. */
  #filterOf(reads: ExclusionReads, all: readonly Row[]): ReadFilter | undefined {
    if (!this.#isOrdered) return reads.filter('rows', new Map([['', all]]));
    return reads.filter(
      'entries',
      Map.groupBy(all, (values) => this.#prefixOf(values, this.#equalityColumnCount)),
    );
  }

  /** Compares all checked rows with the table in one scan. Returns false if none of them has a conflict. */
  *#mayConflictInTable(
    reads: ExclusionReads,
    all: readonly Row[],
    yielder: Yielder,
  ): Steps<boolean> {
    if (all.length === 0) return false;
    const { table } = this.#index;
    const options = { filter: this.#filterOf(reads, all) };
    const cursor = reads.txn.scan(codecOf(table).span, constraintFence(table), options);
    // The first row with the checked values counts as the checked row itself.
    const hasOwnRow = new Set<Row>();
    try {
      for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
        for (const entry of this.#entriesOf(rows)) {
          for (const values of all) {
            if (!this.#conflicts(values, entry.values)) continue;
            if (hasOwnRow.has(values) || !this.#isSame(values, entry.values)) return true;
            hasOwnRow.add(values);
          }
          yield* yielder.after(all.length);
        }
      }
      return false;
    } finally {
      cursor.close();
    }
  }

  *#conflictAt(reads: ExclusionReads, values: Row): Steps<Conflict | undefined> {
    const isOwn = (entry: Entry): boolean => this.#isSame(values, entry.values);
    if (this.#neighborsSuffice) {
      const pair = this.#firstPair(yield* this.#neighbors(reads, values, 2));
      if (pair === undefined) return undefined;
      const [earlier, later] = pair;
      return isOwn(earlier) && !isOwn(later) ? [earlier.key, later.key] : [later.key, earlier.key];
    }
    const filter = this.#filterOf(reads, [values]);
    const options = this.#isOrdered ? { limit: 1, filter } : { filter };
    const own = yield* this.#find(reads.txn, this.#spanOf(values, values.length), options, isOwn);
    const other = own && (yield* this.#findConflictingRow(reads, values, own.key, filter));
    return own && other && [own.key, other.key];
  }

  /** Returns the index entry just before the position of `values`, and up to `count` entries from that position on. */
  *#neighbors(reads: ExclusionReads, values: Row, count: number): Steps<Entry[]> {
    const group = this.#spanOf(values, this.#equalityColumnCount);
    const at = this.#prefixOf(values, values.length);
    const plain = this.#filterOf(reads, [values]);
    const guarded = plain && new GuardedFilter(group, plain);
    // The guards are on the side of the ranges that begin earlier.
    const isDescending = this.#index.columns[this.#equalityColumnCount]?.isDescending === true;
    const before: Entry[] = [];
    const back = { reverse: true, limit: 1, filter: isDescending ? plain : guarded };
    yield* this.#find(
      reads.txn,
      { start: group.start, end: at },
      back,
      (one) => before.push(one) > 0,
    );
    const after: Entry[] = [];
    const forward = { limit: count, filter: isDescending ? guarded : plain };
    yield* this.#find(
      reads.txn,
      { start: at, end: group.end },
      forward,
      (one) => after.push(one) === count,
    );
    guarded?.close(
      reads,
      values,
      (isDescending ? after : before).map(({ scannedKey }) => scannedKey),
    );
    return [...before, ...after];
  }

  *#sweep(
    txn: KvReads,
    span: Span,
    most: number,
    yielder: Yielder,
    filter?: ReadFilter,
  ): Steps<Conflict | 'too many' | undefined> {
    const cursor = txn.scan(span, codecOf(this.#index.table).fence, { filter });
    try {
      let entries: Entry[] = [];
      let count = 0;
      for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
        entries = [...entries.slice(-1), ...this.#entriesOf(rows)];
        const [earlier, later] = this.#firstPair(entries) ?? [];
        if (earlier !== undefined && later !== undefined) return [later.key, earlier.key];
        count += rows.length;
        if (count > most) return 'too many';
        yield* yielder.after(rows.length);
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

  /** Finds a row that conflicts with `values`, ignoring the row whose key is `own`. */
  *#findConflictingRow(
    reads: ExclusionReads,
    values: Row,
    own: Key | undefined,
    filter: ReadFilter | undefined,
  ): Steps<Entry | undefined> {
    const { txn } = reads;
    const isWanted = (entry: Entry): boolean =>
      entry.key !== own && this.#conflicts(values, entry.values);
    const spans = this.#candidates(values);
    if (this.#intervals !== undefined && isRewriteOn('interval search')) {
      // A search takes a request for each length class, which does not pay for a few entries.
      let count = 0;
      const isLast = (entry: Entry): boolean =>
        ++count === SCANNED_ENTRIES_MAX.value || isWanted(entry);
      const last = yield* this.#findIn(
        txn,
        spans,
        { limit: SCANNED_ENTRIES_MAX.value, filter },
        isLast,
      );
      if (last === undefined || isWanted(last)) return last;
      const prefix = this.#index.prefix + this.#intervals.groupOf(values);
      const options = { filter: reads.filter('interval keys', groupOf(prefix, values)) };
      return yield* this.#findIn(
        txn,
        this.#touching(this.#intervals, prefix, values),
        options,
        isWanted,
      );
    }
    return yield* this.#findIn(txn, spans, { filter }, isWanted);
  }

  /** Returns the spans of the ranges that may overlap or adjoin the one in `values`. */
  #touching(intervals: IntervalKeys, prefix: string, values: Row): Span[] {
    const { type, place } = intervals.section;
    const limits = limitsOf('&&', extentOf(type, values[place] ?? null));
    return intervals.spansIn(prefix, limits);
  }

  *#findIn(
    txn: KvReads,
    spans: readonly Span[],
    options: ScanOptions,
    isWanted: (entry: Entry) => boolean,
  ): Steps<Entry | undefined> {
    for (const span of spans) {
      const found = yield* this.#find(txn, span, options, isWanted);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #candidates(values: Row): Span[] {
    const group = this.#spanOf(values, this.#equalityColumnCount);
    const next = this.#isOrdered ? this.#terms[this.#equalityColumnCount] : undefined;
    if (next?.operator === '<>') {
      const same = this.#spanOf(values, this.#equalityColumnCount + 1);
      return [
        { start: group.start, end: same.start },
        { start: same.end, end: group.end },
      ];
    }
    const isAscending = this.#index.columns[this.#equalityColumnCount]?.isDescending === false;
    if (next?.type.name !== 'range' || !isAscending) return [group];
    const span = spanOf(values[this.#equalityColumnCount] ?? null);
    if (span === undefined) return [];
    if (span.upper.value === null) return [group];
    // Bounds the scan by the greatest possible range that starts at or before the upper bound of the given range.
    const last = rangeOf({
      lower: lowerBound(span.upper.value, false),
      upper: upperBound(null, false),
    });
    const { end } = this.#spanOf(
      values.with(this.#equalityColumnCount, last),
      this.#equalityColumnCount + 1,
    );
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
        (isComparable(type) ? comparatorFor(type)(x, y) === 0 : isIdentical(x, y))
      );
    });
  }

  /**
   * Returns the row's values in the constraint columns, or undefined if the row cannot conflict: it has a NULL there,
   * or the partial index excludes it.
   */
  #valuesOf(row: Row): Row | undefined {
    const values = this.#index.has(row) ? this.#index.values(row) : undefined;
    return values?.includes(null) === false ? values : undefined;
  }

  #prefixOf(values: Row, count: number): Key {
    const { prefix, columns } = this.#index;
    const pieces = columns.slice(0, count).map((of, i) => encodeKeyPiece(of, values[i] ?? null));
    return (prefix + pieces.join('')) as Key;
  }

  /**
   * Returns the index span whose entries match the first `count` values. For an unordered index it is the whole table.
   */
  #spanOf(values: Row, count: number): Span {
    if (!this.#isOrdered) return codecOf(this.#index.table).span;
    const start = this.#prefixOf(values, count);
    return { start, end: this.#endOf(start) };
  }

  #endOf(start: Key): Key {
    const { prefix, index } = this.#index;
    return start === prefix ? endOfOrderedEntries(prefix, index) : prefixEnd(start);
  }

  *#find(
    txn: KvReads,
    span: Span,
    options: ScanOptions,
    isWanted: (entry: Entry) => boolean,
  ): Steps<Entry | undefined> {
    if (span.start >= span.end) return undefined;
    const cursor = txn.scan(span, constraintFence(this.#index.table), options);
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
        return {
          key: row.key,
          values: this.#valuesOf(codec.readRow(row)) ?? [null],
          scannedKey: row.key,
        };
      }
      const values: Datum[] = [];
      const { length } = this.#index.prefix;
      if (isIntervalKey(row.key, length)) must(this.#intervals).decode(row.key, length, values);
      else this.#decode(row.key, length, values);
      return { key: codec.keyOfPieces(IndexCodec.primaryPieces(row)), values, scannedKey: row.key };
    });
  }
}
