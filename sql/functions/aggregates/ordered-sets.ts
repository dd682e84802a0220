/**
 * Ordered-set and hypothetical-set aggregates, which use WITHIN GROUP (ORDER BY ...). Their direct arguments are
 * evaluated once per group, not once per row.
 */
import { must } from '../../../base/assert.ts';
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
import { FLOAT8, INT8, INTERVAL } from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import type { ResultOf, ValueOf } from '../signature.ts';

/** An input row of a group. `keys` are its sort keys in comparable form, and `args` are its aggregated arguments. */
export interface SortedRow<V = Datum> {
  readonly keys: readonly Datum[];
  readonly args: readonly V[];
}

export interface SortedGroup<Direct = Datum> {
  readonly count: number;
  /** The direct arguments. For a hypothetical-set aggregate, they are the sort keys of the hypothetical row. */
  readonly direct: readonly Direct[];
  readonly compare: (a: readonly Datum[], b: readonly Datum[]) => number;
}

/** Consumes the rows of one group in sort order. `index` starts at 0. */
export interface SortedSteps<V = Datum, Result = Datum> {
  readonly visit: (row: SortedRow<V>, index: number) => void;
  readonly result: () => Result;
}

export type OrderedSetImpl<Direct = Datum, V = Datum, Result = Datum> = (
  group: SortedGroup<Direct>,
) => SortedSteps<V, Result>;

/** An overload of an ordered-set aggregate. `argTypes` lists the direct arguments first, then the aggregated ones. */
interface OrderedSetEntry {
  readonly name: string;
  readonly argTypes: readonly DeclaredType[];
  readonly directCount: number;
  readonly resultType: DeclaredType;
  readonly result: OrderedSetImpl;
}

interface Percentile<T> {
  /** Returns the indexes of the sorted rows that `value` needs. */
  readonly places: (fraction: number, count: number) => readonly number[];
  readonly value: (fraction: number, count: number, at: (place: number) => T) => T;
}

/** `percentile_disc`: the first value whose cumulative share of the rows reaches the fraction. */
const DISCRETE: Percentile<Value> = {
  places: (fraction, count) => [Math.max(1, Math.ceil(fraction * count)) - 1],
  value: (fraction, count, at) => at(DISCRETE.places(fraction, count)[0] ?? 0),
};

function between<T>(mix: (low: T, high: T, part: number) => T): Percentile<T> {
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

const BETWEEN_FLOATS = between<number>((low, high, part) => low + part * (high - low));

const BETWEEN_INTERVALS = between<Interval>((low, high, part) => {
  const distance = subtractIntervals(high, low);
  return addIntervals(multiplyInterval(distance, part), low);
});

function checkFraction(fraction: number | null): void {
  if (fraction === null || (fraction >= 0 && fraction <= 1)) return;
  const message = `percentile value ${formatFloat4(fraction, 0)} is not between 0 and 1`;
  throw new SqlError(SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE, message);
}

/** Collects only the values at the row indexes that the requested percentiles need. */
function picking<T>(
  { places, value }: Percentile<T>,
  count: number,
  fractions: readonly (number | null)[],
): Pick<SortedSteps<T>, 'visit'> & { readonly valueAt: (fraction: number | null) => T | null } {
  fractions.forEach(checkFraction);
  const found = new Map<number, T | undefined>();
  for (const each of fractions) {
    if (each !== null) for (const place of places(each, count)) found.set(place, undefined);
  }
  return {
    visit: ({ args }, index) => {
      if (found.has(index)) found.set(index, args[0]);
    },
    valueAt: (fraction) => {
      if (fraction === null || count === 0) return null;
      return value(fraction, count, (place) => must(found.get(place)));
    },
  };
}

function one<T>(percentile: Percentile<T>): OrderedSetImpl<number | null, T, T | null> {
  return ({ count, direct: [fraction = null] }) => {
    const { visit, valueAt } = picking(percentile, count, [fraction]);
    return { visit, result: () => valueAt(fraction) };
  };
}

function several<T extends Value>(
  percentile: Percentile<T>,
): OrderedSetImpl<ArrayValue<number | null> | null, T, ArrayValue | null> {
  return ({ count, direct: [given = null] }) => {
    const fractions = count === 0 ? null : given;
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
  ...continuous(FLOAT8, BETWEEN_FLOATS),
  ...continuous(INTERVAL, BETWEEN_INTERVALS),
  orderedSet('percentile_disc', [FLOAT8, 'anyelement'], 'anyelement', one(DISCRETE)),
  orderedSet('percentile_disc', [FLOATS, 'anyelement'], 'anyarray', several(DISCRETE)),
  orderedSet('mode', ['anyelement'], 'anyelement', mode),
];

function continuous<T extends Value>(
  type: SqlType<T>,
  percentile: Percentile<T>,
): OrderedSetEntry[] {
  return [
    orderedSet('percentile_cont', [FLOAT8, type], type, one(percentile)),
    orderedSet('percentile_cont', [FLOATS, type], must(arrayOf<Value>(type)), several(percentile)),
  ];
}

/** Declares an ordered-set aggregate. Its direct argument may be NULL. Rows with a NULL argument are skipped. */
function orderedSet<D extends DeclaredType, V extends DeclaredType, R extends DeclaredType>(
  name: string,
  argTypes: readonly [V] | readonly [D, V],
  resultType: R,
  result: OrderedSetImpl<ValueOf<D> | null, ValueOf<V>, ResultOf<R>>,
): OrderedSetEntry {
  return {
    name,
    argTypes,
    directCount: argTypes.length - 1,
    resultType,
    result: result as OrderedSetImpl,
  };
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
