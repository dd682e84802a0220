/**
 * Ordered-set and hypothetical-set aggregates, which use WITHIN GROUP (ORDER BY ...). Their direct arguments are
 * evaluated once per group, not once per row.
 */
import { must } from '../../../src/base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { mapArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum, Interval, Value } from '../../types/datum.ts';
import { formatFloat4 } from '../../types/numeric/float-format.ts';
import {
  addIntervals,
  multiplyInterval,
  subtractIntervals,
} from '../../types/intervals/interval.ts';
import { FLOAT8, INT8, INTERVAL, arrayOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { DeclaredType } from '../polymorphic-types.ts';

/** An input row of a group. `keys` are its sort keys in comparable form, and `args` are its aggregated arguments. */
export interface SortedRow {
  readonly keys: readonly Datum[];
  readonly args: readonly Datum[];
}

export interface SortedGroup {
  readonly count: number;
  /** The direct arguments. For a hypothetical-set aggregate, they are the sort keys of the hypothetical row. */
  readonly direct: readonly Datum[];
  readonly compare: (a: readonly Datum[], b: readonly Datum[]) => number;
}

/** Consumes the rows of one group in sort order. `index` starts at 0. */
export interface SortedSteps {
  readonly visit: (row: SortedRow, index: number) => void;
  readonly result: () => Datum;
}

export type OrderedSetImpl = (group: SortedGroup) => SortedSteps;

/** An overload of an ordered-set aggregate. `argTypes` lists the direct arguments first, then the aggregated ones. */
interface OrderedSetEntry {
  readonly name: string;
  readonly argTypes: readonly DeclaredType[];
  readonly directCount: number;
  readonly resultType: DeclaredType;
  readonly result: OrderedSetImpl;
}

interface Percentile {
  /** Returns the indexes of the sorted rows that `value` needs. */
  readonly places: (fraction: number, count: number) => readonly number[];
  readonly value: (fraction: number, count: number, at: (place: number) => Datum) => Datum;
}

/** `percentile_disc`: the first value whose cumulative share of the rows reaches the fraction. */
const DISCRETE: Percentile = {
  places: (fraction, count) => [Math.max(1, Math.ceil(fraction * count)) - 1],
  value: (fraction, count, at) => at(DISCRETE.places(fraction, count)[0] ?? 0),
};

function between(mix: (low: Datum, high: Datum, part: number) => Datum): Percentile {
  return {
    places: (fraction, count) => {
      const first = Math.floor(fraction * (count - 1));
      return [first, first + 1];
    },
    value: (fraction, count, at) => {
      const place = fraction * (count - 1);
      const first = Math.floor(place);
      return first === place ? at(first) : mix(at(first), at(first + 1), place - first);
    },
  };
}

const BETWEEN_FLOATS = between((low, high, part) => {
  return (low as number) + part * ((high as number) - (low as number));
});

const BETWEEN_INTERVALS = between((low, high, part) => {
  const distance = subtractIntervals(high as Interval, low as Interval);
  return addIntervals(multiplyInterval(distance, part), low as Interval);
});

function checkFraction(fraction: Datum): void {
  if (fraction === null || ((fraction as number) >= 0 && (fraction as number) <= 1)) return;
  const message = `percentile value ${formatFloat4(fraction as number, 0)} is not between 0 and 1`;
  throw new SqlError(SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE, message);
}

/** Collects only the values at the row indexes that the requested percentiles need. */
function picking(
  { places, value }: Percentile,
  count: number,
  fractions: readonly Datum[],
): Pick<SortedSteps, 'visit'> & { readonly valueAt: (fraction: Datum) => Datum } {
  fractions.forEach(checkFraction);
  const wanted = new Set(
    fractions.flatMap((each) => (each === null ? [] : places(each as number, count))),
  );
  const found = new Map<number, Datum>();
  return {
    visit: ({ args }, index) => {
      if (wanted.has(index)) found.set(index, args[0] ?? null);
    },
    valueAt: (fraction) => {
      if (fraction === null || count === 0) return null;
      return value(fraction as number, count, (place) => found.get(place) ?? null);
    },
  };
}

function one(percentile: Percentile): OrderedSetImpl {
  return ({ count, direct: [fraction = null] }) => {
    const { visit, valueAt } = picking(percentile, count, [fraction]);
    return { visit, result: () => valueAt(fraction) };
  };
}

function several(percentile: Percentile): OrderedSetImpl {
  return ({ count, direct: [given = null] }) => {
    const fractions = count === 0 ? null : (given as ArrayValue | null);
    const { visit, valueAt } = picking(percentile, count, fractions?.elements ?? []);
    return { visit, result: () => (fractions === null ? null : mapArray(fractions, valueAt)) };
  };
}

/** Returns the most frequent value. A tie goes to the value that sorts first. */
const mode: OrderedSetImpl = ({ compare }) => {
  let best: { row: SortedRow; count: number } | undefined;
  let run: { row: SortedRow; count: number } | undefined;
  return {
    visit: (row) => {
      if (run !== undefined && compare(run.row.keys, row.keys) === 0) run.count++;
      else run = { row, count: 1 };
      if (run.count > (best?.count ?? 0)) best = { ...run };
    },
    result: () => best?.row.args[0] ?? null,
  };
};

const FLOATS = must(arrayOf(FLOAT8));

export const ORDERED_SETS: readonly OrderedSetEntry[] = [
  ...[
    { type: FLOAT8, percentile: BETWEEN_FLOATS },
    { type: INTERVAL, percentile: BETWEEN_INTERVALS },
  ].flatMap(({ type, percentile }) => [
    entry('percentile_cont', [FLOAT8, type], type, one(percentile)),
    entry('percentile_cont', [FLOATS, type], must(arrayOf<Value>(type)), several(percentile)),
  ]),
  entry('percentile_disc', [FLOAT8, 'anyelement'], 'anyelement', one(DISCRETE)),
  entry('percentile_disc', [FLOATS, 'anyelement'], 'anyarray', several(DISCRETE)),
  entry('mode', ['anyelement'], 'anyelement', mode),
];

function entry(
  name: string,
  argTypes: readonly DeclaredType[],
  resultType: DeclaredType,
  result: OrderedSetImpl,
): OrderedSetEntry {
  return { name, argTypes, directCount: argTypes.length - 1, resultType, result };
}

/**
 * Hypothetical-set aggregates. Each computes the rank that a row made of the direct arguments would have in the group.
 */
export const HYPOTHETICAL_SETS: ReadonlyMap<
  string,
  { readonly resultType: SqlType; readonly result: OrderedSetImpl }
> = new Map([
  ['rank', { resultType: INT8, result: counting((_, { before }) => BigInt(before + 1)) }],
  ['dense_rank', { resultType: INT8, result: counting((_, { groups }) => BigInt(groups + 1)) }],
  [
    'percent_rank',
    {
      resultType: FLOAT8,
      result: counting((count, { before }) => (count === 0 ? 0 : before / count)),
    },
  ],
  [
    'cume_dist',
    { resultType: FLOAT8, result: counting((count, { upTo }) => (upTo + 1) / (count + 1)) },
  ],
]);

interface Counts {
  /** Number of rows that sort before the hypothetical row. `groups` counts the distinct ones among them. */
  before: number;
  groups: number;
  /** Number of rows that sort before or equal to the hypothetical row. */
  upTo: number;
}

function counting(result: (count: number, counts: Counts) => Datum): OrderedSetImpl {
  return ({ count, direct, compare }) => {
    const counts: Counts = { before: 0, groups: 0, upTo: 0 };
    let last: SortedRow | undefined;
    return {
      visit: (row) => {
        const order = compare(row.keys, direct);
        if (order <= 0) counts.upTo++;
        if (order < 0) {
          counts.before++;
          if (last === undefined || compare(last.keys, row.keys) !== 0) counts.groups++;
        }
        last = row;
      },
      result: () => result(count, counts),
    };
  };
}
