/**
 * The serialized form of an exclusion constraint's read filter (TXN-20), and its evaluation at a leader. The filter has
 * the values of the checked rows, and matches whatever would violate the constraint together with one of them. The
 * layout is:
 *
 *   `EXCLUSION`, fragment format, the `ExclusionShape` as JSON, the row filter or nothing, the guards, the groups
 *
 * An index entry is judged by its key alone, so the leader evaluates no expression and no predicate for it. The columns
 * with `=` are compared as a key prefix, which works for every type. A row of the table is judged by the operands that
 * the row filter (filter-codec.ts) computes.
 */
import type { ByteReader } from '../../../base/bytes.ts';
import { ByteWriter } from '../../../base/bytes.ts';
import type { FilterBudget, RowMatcher } from '../../../base/kv/read-filter.ts';
import type { Key } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import { lastSpentSteps, spend, withinBudget } from '../../../base/work-budget.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import { jsonReviver } from '../../compile/scalar-codec.ts';
import type { ExclusionSearch } from '../../exec/constraints/exclusion-reads.ts';
import { readRow, writeRow } from '../../exec/spill/datum-codec.ts';
import { resolveBinary } from '../../functions/operators/operators.ts';
import type { KeyColumn, KeyDecoder } from '../../rowcodec/row-key.ts';
import { compileKeyDecoder } from '../../rowcodec/row-key.ts';
import { rowBytes } from '../../types/datum-size.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { userRangeType } from '../../types/user-types.ts';
import { FRAGMENT_FORMAT } from '../fragments/fragment-codec.ts';
import { checkedBytes } from './filter-work.ts';

/** No other filter begins with this byte. A release that does not know it validates the whole span. */
export const EXCLUSION = 0xfe;
const EXCLUSION_FILTER_BYTES_MAX = threshold(
  'exclusion-codec.EXCLUSION_FILTER_BYTES_MAX',
  128 << 10,
  64,
);
/** The bytes of two operands that cost one step to compare. An operator that is not linear charges the rest itself. */
const COMPARED_BYTES_PER_STEP = 128;

/** A type that the leader can rebuild without the catalog. With `userRange`, `type` is the type of the bounds. */
export interface PortableType {
  readonly type: SqlType;
  readonly userRange?: 'range' | 'multirange';
}

export interface ExclusionShape {
  /** The columns of an entry's key that follow its group, up to the last one that is compared. */
  readonly keyColumns: readonly (Omit<KeyColumn, 'type'> & PortableType)[];
  /** `slot` is a position in `keyColumns`, or among the operands of the row filter. */
  readonly terms: readonly (PortableType & { readonly symbol: string; readonly slot: number })[];
}

/** The part of a filter that is the same for all checks of one constraint. */
export interface ExclusionTemplate {
  readonly shape: string;
  /** For each term of the shape, the position of its column in the index. */
  readonly places: readonly number[];
  readonly rowFilter?: Uint8Array;
}

const out = new ByteWriter(1024);

/** Returns undefined if the filter is too large. */
export function encodeExclusion(
  { shape, places, rowFilter }: ExclusionTemplate,
  { groups, guards }: ExclusionSearch,
): Uint8Array | undefined {
  const bytesMax = EXCLUSION_FILTER_BYTES_MAX.value;
  out.reset();
  out.u8(EXCLUSION);
  out.u8(FRAGMENT_FORMAT);
  out.text(shape);
  out.value(rowFilter);
  out.varint(guards.length);
  for (const key of guards) out.key(key);
  for (const [prefix, rows] of groups) {
    out.key(prefix);
    out.varint(rows.length);
    for (const row of rows) {
      const operands = places.map((place) => row[place] ?? null);
      // Sizes in memory exceed encoded sizes. This check only avoids encoding a huge value.
      if (rowBytes(operands) > 16 * bytesMax) return undefined;
      writeRow(out, operands);
      if (out.length > bytesMax) return undefined;
    }
  }
  return out.copy();
}

/** Decodes a row filter. Its matcher matches a row only if `accepts` returns true for the row's operands. */
type RowFilterDecoder = (
  bytes: Uint8Array,
  accepts: (operands: Row) => boolean,
) => RowMatcher | undefined;

interface CompiledShape {
  readonly decodeKey: KeyDecoder;
  readonly terms: readonly {
    readonly slot: number;
    readonly holds: (a: Datum, b: Datum) => boolean;
  }[];
}

/** `reader` is positioned after the two formats. The caller has charged `budget` for the bytes. */
export function decodeExclusion(
  reader: ByteReader,
  budget: FilterBudget,
  decodeRowFilter: RowFilterDecoder,
): RowMatcher | undefined {
  const { decodeKey, terms } = compileShape(reader.text());
  const rowFilter = reader.value();
  const guards = new Set(Array.from({ length: reader.count() }, () => reader.key()));
  const groups = new Map<string, readonly Row[]>();
  while (reader.remaining > 0) {
    const prefix = reader.key();
    groups.set(
      prefix,
      Array.from({ length: reader.count() }, () => readRow(reader)),
    );
  }
  const conflictsWithAny = (operands: Row, rows: readonly Row[]): boolean =>
    rows.some((row) =>
      terms.every(({ slot, holds }, i) => holds(row[i] ?? null, operands[slot] ?? null)),
    );
  if (rowFilter !== undefined) {
    const rows = [...groups.values()].flat();
    return decodeRowFilter(rowFilter, (operands) => conflictsWithAny(operands, rows));
  }
  const prefixLengths = new Set(groups.keys().map(({ length }) => length));
  const conflictsAt = (key: Key): boolean => {
    spend(1 + prefixLengths.size + key.length / COMPARED_BYTES_PER_STEP);
    for (const length of prefixLengths) {
      const rows = groups.get(key.slice(0, length));
      if (rows === undefined) continue;
      const operands: Datum[] = [];
      decodeKey(key, length, operands);
      return conflictsWithAny(operands, rows);
    }
    return false;
  };
  return {
    rowKeyOf: (key) => key,
    matches: (key) => {
      if (guards.has(key)) return true;
      if (budget.stepsLeft <= 0) return undefined;
      try {
        return withinBudget(conflictsAt, key, undefined, budget.stepsLeft);
      } finally {
        budget.stepsLeft -= lastSpentSteps();
      }
    },
    // The check uses only the key of an entry.
    hasSameColumns: () => true,
  };
}

function compileShape(text: string): CompiledShape {
  const { keyColumns, terms } = JSON.parse(text, jsonReviver) as ExclusionShape;
  const columns = keyColumns.map((column) => ({ ...column, type: typeOf(column) }));
  return {
    decodeKey: compileKeyDecoder(columns, [...columns.keys()]),
    terms: terms.map((term) => {
      const type = typeOf(term);
      const { impl } = resolveBinary(term.symbol, type, type);
      const holds = (a: Datum, b: Datum): boolean => {
        spend(1 + (checkedBytes(a) + checkedBytes(b)) / COMPARED_BYTES_PER_STEP);
        return a !== null && b !== null && impl(a, b, FOLD_CONTEXT) === true;
      };
      return { slot: term.slot, holds };
    }),
  };
}

/** The operators of a user-defined range depend only on the type of its bounds, so any names and OIDs will do. */
const USER_RANGE = {
  range: { oid: 1, name: 'range' },
  multirange: { oid: 2, name: 'multirange', arrayOid: 3 },
} as const;

function typeOf({ type, userRange }: PortableType): SqlType {
  if (userRange === undefined) return type;
  return userRangeType({ ...USER_RANGE, subtype: type }, '', USER_RANGE[userRange].oid);
}
