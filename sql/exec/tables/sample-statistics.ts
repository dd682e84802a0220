/**
 * Estimates column statistics from a sample of a table's rows: null fraction, distinct values, most common values,
 * histogram and correlation. The sample must be in primary key order.
 */
import { must } from '../../../base/assert.ts';
import type { ColumnStatistics, CommonValue } from '../../catalog/tables/statistics.ts';
import { positionOf } from '../../catalog/tables/statistics.ts';
import { comparatorFor, groupKeyFor, isComparable } from '../../types/compare.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import type { RowKey } from '../row-keys.ts';
import { rowKeyFor } from '../row-keys.ts';
import { datumBytes } from '../../types/datum-size.ts';
import type { Work } from '../../../base/work.ts';
import { mergeSort } from '../../../base/collections/merge-sort.ts';
import { threshold } from '../../../base/thresholds.ts';

const BUCKETS = 32;
/** The most sample values that are used to compute a correlation. */
const CORRELATED_MAX = threshold('sample-statistics.CORRELATED_MAX', 2048, 2);
const SORTED_BYTES_MAX = threshold('sample-statistics.SORTED_BYTES_MAX', 1024, 16);

/** As in PostgreSQL, wide values are not sorted, which could take long. */
function isWide(value: Datum): boolean {
  return datumBytes(value) > SORTED_BYTES_MAX.value;
}

export function* describeColumn(
  type: SqlType,
  sample: readonly Datum[],
  rows: number,
): Work<ColumnStatistics> {
  const values = sample.filter((value) => value !== null);
  const nullFraction = 1 - values.length / sample.length;
  if (!isComparable(type)) return { nullFraction, distinct: Math.max(1, values.length) };
  const keyOf = groupKeyFor(type);
  const met = new Map<unknown, ValueCount>();
  for (const value of values) {
    const key = keyOf(value);
    const known = met.get(key);
    if (known === undefined) met.set(key, { value, count: 1 });
    else known.count++;
    yield 0;
  }
  const once = [...met.values()].filter(({ count }) => count === 1).length;
  const present = rows * (1 - nullFraction);
  const distinct = distinctOf({ present, sampled: values.length, found: met.size, once });
  const most = yield* commonOf([...met.values()], type, { rows, sampled: sample.length, distinct });
  const isCommon = new Set(most.map(({ value }) => keyOf(value)));
  const positions = values.flatMap((value) => {
    const position = positionOf(value, type);
    return position === undefined || isCommon.has(keyOf(value)) ? [] : position;
  });
  return {
    nullFraction,
    distinct,
    common:
      most.length === 0 ? undefined : most.map((each) => toCommonValue(each, type, sample.length)),
    bounds: positions.length === 0 ? undefined : boundsOf(positions),
    correlation: values.length < 2 ? undefined : yield* correlationOf(values, type),
  };
}

/** Estimates the number of distinct value combinations of several columns. */
export function* distinctRows(
  types: readonly SqlType[],
  sample: readonly Row[],
  rows: number,
): Work<number> {
  const keyOf = rowKeyFor(types);
  const met = new Map<RowKey, number>();
  for (const row of sample) {
    const key = keyOf(row);
    met.set(key, (met.get(key) ?? 0) + 1);
    yield 0;
  }
  const once = [...met.values()].filter((count) => count === 1).length;
  return distinctOf({ present: rows, sampled: sample.length, found: met.size, once });
}

/** Computes Spearman's rank correlation between the physical order of the values and their sort order. */
function* correlationOf(all: readonly Datum[], type: SqlType): Work<number> {
  const step = Math.ceil(all.length / CORRELATED_MAX.value);
  const values = all.filter((value, i) => i % step === 0 && !isWide(value));
  if (values.length < 2) return 0;
  const compare = comparatorFor(type);
  const places = [...values.keys()];
  yield* mergeSort(places, (a, b) => compare(values[a] ?? null, values[b] ?? null));
  const squares = places.reduce((sum, place, rank) => sum + (place - rank) ** 2, 0);
  return 1 - (6 * squares) / (values.length ** 3 - values.length);
}

interface ValueCount {
  readonly value: Datum;
  count: number;
}

/** Limits on the list of most common values: their number, and the total length of their text. */
const COMMON_MAX = threshold('sample-statistics.COMMON_MAX', 100, 1);
const COMMON_CHARS_MAX = threshold('sample-statistics.COMMON_CHARS_MAX', 4000, 4);

/**
 * Chooses the most common values as PostgreSQL does. If the sample is the whole table, or probably contains every
 * distinct value, all values seen at least twice are kept. Otherwise only those that are significantly more frequent
 * than the rest are kept.
 */
function* commonOf(
  met: readonly ValueCount[],
  type: SqlType,
  { rows, sampled, distinct }: Readonly<Record<'rows' | 'sampled' | 'distinct', number>>,
): Work<readonly ValueCount[]> {
  // Values of the `reg*` types print as object names, which are not available here.
  if ((type.element ?? type).name === 'reg') return [];
  const compare = comparatorFor(type);
  const most = met.filter(({ count, value }) => count > 1 && !isWide(value));
  yield* mergeSort(most, (a, b) => b.count - a.count || compare(a.value, b.value));
  most.splice(COMMON_MAX.value);
  let chars = 0;
  const fitting = most.findIndex(({ value }) => {
    chars += encodeText(type, value, DEFAULT_FORMAT).length;
    return chars > COMMON_CHARS_MAX.value;
  });
  if (fitting >= 0) most.length = fitting;
  if (sampled === rows || most.length === met.length) return most;
  const present = met.reduce((sum, { count }) => sum + count, 0);
  let others = present - most.reduce((sum, { count }) => sum + count, 0);
  while (most.length > 0) {
    const { count } = must(most.at(-1));
    others += count;
    const average = others / Math.max(1, distinct - most.length + 1);
    const expected = (rows * count) / sampled;
    const spread = sampled * expected * (rows - expected) * (rows - sampled);
    const deviation = Math.sqrt(spread / (rows * rows * (rows - 1)));
    if (count > average + 2 * deviation + 0.5) break;
    most.length--;
  }
  return most;
}

function toCommonValue({ value, count }: ValueCount, type: SqlType, sampled: number): CommonValue {
  return { text: encodeText(type, value, DEFAULT_FORMAT), fraction: count / sampled };
}

/**
 * Estimates the number of distinct values with the Haas-Stokes estimator. The more values occur only once in the
 * sample, the more are assumed to be missing from it.
 */
function distinctOf(
  seen: Readonly<Record<'present' | 'sampled' | 'found' | 'once', number>>,
): number {
  const { present, sampled, found, once } = seen;
  if (once === 0 || sampled >= present) return Math.max(1, found);
  const estimate = (sampled * found) / (sampled - once + (once * sampled) / present);
  return Math.round(Math.min(present, Math.max(found, estimate)));
}

export function boundsOf(positions: readonly number[]): readonly number[] {
  const sorted = Float64Array.from(positions).sort();
  return Array.from({ length: BUCKETS + 1 }, (_, i) => {
    return sorted[Math.round((i * (sorted.length - 1)) / BUCKETS)] ?? 0;
  });
}
