/**
 * The periods of temporal keys (WITHOUT OVERLAPS), and of the foreign keys that reference them (PERIOD).
 *
 * A referencing row is valid if the referenced rows with its other values together cover its period. The entries that
 * prove this join the read set. So does the search for referencing rows when a period shrinks. Of two concurrent
 * transactions that would leave a period uncovered, one therefore aborts.
 */
import { must } from '../../../base/assert.ts';
import { ROW_END } from '../../../base/kv/keyspace.ts';
import type { KvReads, ScanOptions } from '../../../base/kv/kv-txn.ts';
import type { Key, Span } from '../../../base/span.ts';
import { prefixEnd, prefixSpan } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { KeyColumn, KeyDecoder } from '../../rowcodec/row-key.ts';
import { compileKeyDecoder, encodeKeyPiece } from '../../rowcodec/row-key.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Span as Period } from '../../types/ranges/range.ts';
import { spansOf, BoundOrder, lowerBound, rangeOf, upperBound } from '../../types/ranges/range.ts';
import { difference, overlap } from '../../types/ranges/range-sets.ts';
import type { IndexCodec } from '../tables/table-codec.ts';
import { codecOf, ordinalOf } from '../tables/table-codec.ts';

/** An empty period overlaps nothing, so the key could have duplicates. */
export function requireNonEmptyPeriod({ table, index }: IndexCodec, row: Row): void {
  const ordinal = ordinalOf(table, must(index.columns.at(-1)).columnId);
  const { name, type } = must(table.columns[ordinal]);
  const value = row[ordinal] ?? null;
  if (value === null || spansOf(type, value).length > 0) return;
  const message = `empty WITHOUT OVERLAPS value found in column "${name}" in relation "${table.name}"`;
  throw new SqlError(SQLSTATE.CHECK_VIOLATION, message);
}

/** Searches the index of a temporal key. Each `key` is that of an entry, without the primary key of a row. */
export class PeriodIndex {
  readonly #index: IndexCodec;
  readonly #column: KeyColumn;
  readonly #order: BoundOrder;
  readonly #decode: KeyDecoder;

  constructor(index: IndexCodec) {
    const { columns } = index;
    this.#index = index;
    this.#column = must(columns.at(-1));
    this.#order = new BoundOrder(this.#column.type);
    this.#decode = compileKeyDecoder(
      columns,
      columns.map((column) => (column === this.#column ? 0 : -1)),
    );
  }

  /** As in PostgreSQL, no rows cover an empty period. */
  *covers(reads: Pick<KvReads, 'scan'>, key: Key): Steps<boolean> {
    return this.#periodsIn(key).length > 0 && (yield* this.gaps(reads, key)).length === 0;
  }

  /** Returns the parts of the key's period that no row with the key's other values covers. */
  *gaps(reads: Pick<KvReads, 'scan'>, key: Key): Steps<readonly Period[]> {
    const { fence } = codecOf(this.#index.table);
    let gaps = this.#periodsIn(key);
    for (const [span, options] of this.#searches(key)) {
      const cursor = reads.scan(span, fence, options);
      try {
        for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
          const found = this.#order.merged(rows.flatMap((row) => this.#periodsIn(row.key)));
          gaps = difference(this.#order, gaps, found);
          if (gaps.length === 0) return gaps;
          if (options.limit !== undefined) break;
        }
      } finally {
        cursor.close();
      }
    }
    return gaps;
  }

  overlaps(value: Datum, periods: readonly Period[]): boolean {
    return value !== null && overlap(this.#order, spansOf(this.#column.type, value), periods);
  }

  /** Ranges do not overlap, so only the last one that starts before the period can reach into it. Multiranges interleave. */
  #searches(key: Key): readonly (readonly [Span, ScanOptions])[] {
    const column = this.#column;
    const group = key.slice(
      0,
      -(encodeKeyPiece(column, this.#valueIn(key)) + ROW_END).length,
    ) as Key;
    const [period] = this.#periodsIn(key);
    if (column.type.name === 'multirange' || period === undefined) return [[prefixSpan(group), {}]];
    const afterAllFrom = (lower: Period['lower']): Key =>
      prefixEnd(
        (group + encodeKeyPiece(column, rangeOf({ lower, upper: upperBound(null, false) }))) as Key,
      );
    const start = afterAllFrom(period.lower);
    const { value: last } = period.upper;
    const end = last === null ? prefixEnd(group) : afterAllFrom(lowerBound(last, false));
    return [
      [
        { start: group, end: start },
        { reverse: true, limit: 1 },
      ],
      [{ start, end }, {}],
    ];
  }

  #periodsIn(key: Key): readonly Period[] {
    const value = this.#valueIn(key);
    return value === null ? [] : spansOf(this.#column.type, value);
  }

  #valueIn(key: Key): Datum {
    const values: Datum[] = [];
    this.#decode(key, this.#index.prefix.length, values);
    return values[0] ?? null;
  }
}
