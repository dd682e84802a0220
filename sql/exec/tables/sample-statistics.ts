/**
 * Estimates column statistics from a sample of a table's rows: null fraction, distinct values, most common values,
 * histogram and correlation. The sample must be in primary key order.
 */
import { must } from '../../../base/assert.ts';
import type { ColumnStatistics, CommonValue } from '../../catalog/tables/statistics.ts';
import { positionOf } from '../../catalog/tables/statistics.ts';
import { COLLATED_LENGTH_MAX } from '../../types/collation/collator.ts';
import { comparatorFor, groupKeyFor, isComparable } from '../../types/compare.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import { FLOAT8, type SqlType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import { datumBytes } from '../../types/datum-size.ts';
import type { Work } from '../../../base/work.ts';
import { mergeSort } from '../../../base/collections/merge-sort.ts';
import { stepsDone } from '../../../base/work-budget.ts';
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
  const { numbers, firsts } = yield* numbered(values, type);
  const met = firsts.map((value): ValueCount => ({ value, count: 0 }));
  for (let i = 0; i < numbers.length; i++) (met[numbers[i] ?? 0] as ValueCount).count++;
  const once = met.reduce((sum, { count }) => sum + Number(count === 1), 0);
  const present = rows * (1 - nullFraction);
  const distinct = distinctOf({ present, sampled: values.length, found: met.length, once });
  const most = yield* commonOf(met, type, { rows, sampled: sample.length, distinct });
  const positions = positionsOf(met, new Set(most), type, values.length);
  return {
    nullFraction,
    distinct,
    common:
      most.length === 0 ? undefined : most.map((each) => toCommonValue(each, type, sample.length)),
    bounds: positions.length === 0 ? undefined : boundsOf(positions),
    correlation: values.length < 2 ? undefined : yield* correlationOf(values, type),
  };
}

interface Numbered {
  /** For each value, a number that only equal values share. NULL equals NULL. */
  readonly numbers: Int32Array;
  /** The first value with each number. */
  readonly firsts: readonly Datum[];
}

function* numbered(values: readonly Datum[], type: SqlType): Work<Numbered> {
  const keyOf = groupKeyFor(type);
  const known = new Map<unknown, number>();
  const numbers = new Int32Array(values.length);
  const firsts: Datum[] = [];
  let steps = stepsDone();
  for (let i = 0; i < values.length; i++) {
    const value = values[i] ?? null;
    // A value that a locale may refuse to group counts as distinct.
    const isLong = datumBytes(value) > COLLATED_LENGTH_MAX;
    const key = value === null ? null : isLong ? {} : keyOf(value);
    let number = known.get(key);
    if (number === undefined) known.set(key, (number = firsts.push(value) - 1));
    numbers[i] = number;
    // The caller checks the time only after counted work, so other chances to yield would be wasted.
    if (stepsDone() === steps) continue;
    yield 0;
    steps = stepsDone();
  }
  return { numbers, firsts };
}

/** Returns the position of each of the `sampled` values that has one and is not common. */
function positionsOf(
  met: readonly ValueCount[],
  common: ReadonlySet<ValueCount>,
  type: SqlType,
  sampled: number,
): Float64Array {
  const positions = new Float64Array(sampled);
  let length = 0;
  for (const each of met) {
    const position = positionOf(each.value, type);
    if (position === undefined || common.has(each)) continue;
    for (let i = 0; i < each.count; i++) positions[length++] = position;
  }
  return positions.subarray(0, length);
}

/** Estimates the number of distinct value combinations of several columns. */
export function* distinctRows(
  types: readonly SqlType[],
  sample: readonly Row[],
  rows: number,
): Work<number> {
  // Each row gets a code whose digits, in a mixed radix, are the numbers of its values.
  const codes = new Float64Array(sample.length);
  let range = 1;
  for (const [column, type] of types.entries()) {
    const values = sample.map((row) => row[column] ?? null);
    const { numbers, firsts } = yield* numbered(values, type);
    if (range * firsts.length > Number.MAX_SAFE_INTEGER) {
      const dense = yield* numbered([...codes], FLOAT8);
      codes.set(dense.numbers);
      range = dense.firsts.length;
    }
    for (let i = 0; i < codes.length; i++) codes[i] = (codes[i] ?? 0) + (numbers[i] ?? 0) * range;
    range *= firsts.length;
  }
  codes.sort();
  let found = 0;
  let once = 0;
  for (let from = 0, to = 0; from < codes.length; from = to, found++) {
    while (to < codes.length && codes[to] === codes[from]) to++;
    if (to - from === 1) once++;
  }
  return distinctOf({ present: rows, sampled: sample.length, found, once });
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
  const repeated = met.filter(({ count, value }) => count > 1 && !isWide(value));
  // Only the values that can be among the first are sorted.
  const counts = new Int32Array(repeated.map(({ count }) => count)).sort();
  const least = counts.at(-COMMON_MAX.value) ?? 0;
  const most = repeated.filter(({ count }) => count >= least);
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

export function boundsOf(positions: ArrayLike<number>): readonly number[] {
  const sorted = new Float64Array(positions).sort();
  return Array.from({ length: BUCKETS + 1 }, (_, i) => {
    return sorted[Math.round((i * (sorted.length - 1)) / BUCKETS)] ?? 0;
  });
}
