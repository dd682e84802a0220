/** Operators, functions and aggregates of range and multirange types (section 9.20 of PostgreSQL's manual). */
import { must } from '../../../src/base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { comparatorFor } from '../../types/compare.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { contains, difference, intersection, overlap } from '../../types/ranges/range-sets.ts';
import {
  BoundOrder,
  hullOf,
  lowerBound,
  multirangeOf,
  rangeOf,
  spanOf,
  spansOf,
  upperBound,
} from '../../types/ranges/range.ts';
import type { Span } from '../../types/ranges/range.ts';
import { BOOL, MULTIRANGES, TEXT, catalogNameOf, subtypeOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { AggregateSteps } from '../aggregates/aggregate-steps.ts';
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { BinaryImpl } from '../function-types.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import type { FunctionGroup, InfixOperator } from './function-group.ts';
import { folding } from './function-group.ts';

type Spans = readonly Span[];
type OfTwo<T> = (order: BoundOrder, a: Spans, b: Spans) => T;

const KINDS = ['anyrange', 'anymultirange'] as const;

/**
 * Builds a test of the relative position of two ranges or multiranges from their outer bounds. The test is false if
 * either operand is empty.
 */
function ofHulls(test: (order: BoundOrder, a: Span, b: Span) => boolean): OfTwo<boolean> {
  return (order, a, b) => {
    const [x, y] = [hullOf(a), hullOf(b)];
    return x !== undefined && y !== undefined && test(order, x, y);
  };
}

const TESTS: Readonly<Record<string, OfTwo<boolean>>> = {
  '@>': contains,
  '<@': (order, a, b) => contains(order, b, a),
  '&&': overlap,
  '<<': ofHulls((order, a, b) => order.compare(a.upper, b.lower) < 0),
  '>>': ofHulls((order, a, b) => order.compare(a.lower, b.upper) > 0),
  '&<': ofHulls((order, a, b) => order.compare(a.upper, b.upper) <= 0),
  '&>': ofHulls((order, a, b) => order.compare(a.lower, b.lower) >= 0),
  '-|-': ofHulls(
    (order, a, b) => order.touches(a.upper, b.lower) || order.touches(b.upper, a.lower),
  ),
};

const COMPARISONS: Readonly<Record<string, (order: number) => boolean>> = {
  '=': (order) => order === 0,
  '<>': (order) => order !== 0,
  '<': (order) => order < 0,
  '<=': (order) => order <= 0,
  '>': (order) => order > 0,
  '>=': (order) => order >= 0,
};

function testFor(test: OfTwo<boolean>): InfixOperator['implFor'] {
  return (left, right) => {
    const order = new BoundOrder(left);
    return (a, b) => test(order, spansOf(left, a), spansOf(right, b));
  };
}

function containsValue(type: SqlType): BinaryImpl {
  const order = new BoundOrder(type);
  return (datum, value) => {
    const point = { lower: lowerBound(value, true), upper: upperBound(value, true) };
    return contains(order, spansOf(type, datum), [point]);
  };
}

function combining(
  what: string,
  combine: OfTwo<Spans>,
): (type: SqlType) => (a: Datum, b: Datum) => Datum {
  return (type) => {
    const order = new BoundOrder(type);
    return (a, b) => {
      const spans = combine(order, spansOf(type, a), spansOf(type, b));
      if (type.name === 'multirange') return multirangeOf(spans);
      if (spans.length < 2) return rangeOf(spans[0]);
      throw new SqlError('22000', `result of range ${what} would not be contiguous`);
    };
  };
}

const intersecting = combining('intersection', intersection);

function operatorsOf(kind: (typeof KINDS)[number]): InfixOperator[] {
  const types = [kind, kind, kind] as const;
  return [
    ...Object.entries(COMPARISONS).map(([symbol, holds]): InfixOperator => {
      const implFor = (type: SqlType): BinaryImpl => {
        const compare = comparatorFor(type);
        return (a, b) => holds(compare(a, b));
      };
      return { symbol, types: [kind, kind, BOOL], implFor };
    }),
    ...Object.entries(TESTS).flatMap(([symbol, test]) =>
      KINDS.map((right): InfixOperator => {
        return { symbol, types: [kind, right, BOOL], implFor: testFor(test) };
      }),
    ),
    { symbol: '@>', types: [kind, 'anyelement', BOOL], implFor: containsValue },
    {
      symbol: '<@',
      types: ['anyelement', kind, BOOL],
      implFor(_, type) {
        const test = containsValue(type);
        return (value, datum, ctx) => test(datum, value, ctx);
      },
    },
    {
      symbol: '+',
      types,
      implFor: combining('union', (order, a, b) => order.merged([...a, ...b])),
    },
    { symbol: '-', types, implFor: combining('difference', difference) },
    { symbol: '*', types, implFor: intersecting },
  ];
}

function ofHull(
  name: string,
  result: DeclaredType,
  of: (hull: Span | undefined) => Datum,
): FunctionEntry[] {
  return KINDS.map((kind) =>
    typedEntry(name, [kind], result, ([type]) => {
      return ([datum = null]) => of(hullOf(spansOf(must(type), datum)));
    }),
  );
}

function checkedFlags(flags: Datum): string {
  if (flags === null) {
    throw new SqlError('22000', 'range constructor flags argument must not be null');
  }
  if (/^[[(][\])]$/.test(flags as string)) return flags as string;
  throw new SqlError('42601', 'invalid range bound flags', {
    hint: 'Valid values are "[]", "[)", "(]", and "()".',
  });
}

/**
 * Returns the constructor functions of a multirange type and its range type, such as `int4multirange` and `int4range`.
 */
export function constructorsOf(multirange: SqlType): FunctionEntry[] {
  const range = subtypeOf(multirange);
  const bound = subtypeOf(range);
  const order = new BoundOrder(range);
  const makeRange = ([lower = null, upper = null, flags = '[)']: readonly Datum[]): Datum => {
    const [open, close] = checkedFlags(flags);
    return rangeOf(order.span(lowerBound(lower, open === '['), upperBound(upper, close === ']')));
  };
  const makeMultirange = (ranges: readonly Datum[]): Datum => {
    if (!ranges.includes(null)) return unionOf(order, ranges);
    if (ranges.length === 1) return null;
    throw new SqlError('22004', 'multirange values cannot contain null members');
  };
  const isStrict = false;
  return [
    entry(catalogNameOf(range), [bound, bound], range, makeRange, { isStrict }),
    entry(catalogNameOf(range), [bound, bound, TEXT], range, makeRange, { isStrict }),
    entry(catalogNameOf(multirange), [], multirange, makeMultirange),
    entry(catalogNameOf(multirange), [], multirange, makeMultirange, {
      isStrict,
      variadicType: range,
    }),
  ];
}

function unionOf(order: BoundOrder, ranges: readonly Datum[]): Datum {
  return multirangeOf(order.merged(ranges.flatMap((range) => spanOf(range) ?? [])));
}

function rangeAggSteps(type: SqlType): AggregateSteps<unknown> {
  const order = new BoundOrder(type);
  const steps: AggregateSteps<Datum[]> = {
    init: () => [],
    step(values, value) {
      values.push(value);
      return values;
    },
    merge: (values, others) => values.concat(others),
    final(values) {
      if (values.length === 0) return null;
      return multirangeOf(order.merged(values.flatMap((value) => spansOf(type, value))));
    },
  };
  return steps as AggregateSteps<unknown>;
}

export const RANGE_GROUP: FunctionGroup = {
  operators: KINDS.flatMap(operatorsOf),
  functions: [
    ...MULTIRANGES.flatMap(constructorsOf),
    ...ofHull('lower', 'anyelement', (hull) => hull?.lower.value ?? null),
    ...ofHull('upper', 'anyelement', (hull) => hull?.upper.value ?? null),
    ...ofHull('isempty', BOOL, (hull) => hull === undefined),
    ...ofHull('lower_inc', BOOL, (hull) => hull?.lower.isInclusive === true),
    ...ofHull('upper_inc', BOOL, (hull) => hull?.upper.isInclusive === true),
    ...ofHull('lower_inf', BOOL, (hull) => hull?.lower.value === null),
    ...ofHull('upper_inf', BOOL, (hull) => hull?.upper.value === null),
    ...ofHull('range_merge', 'anyrange', rangeOf).slice(1),
    typedEntry('range_merge', ['anyrange', 'anyrange'], 'anyrange', ([type]) => {
      const order = new BoundOrder(must(type));
      return (ranges) => rangeOf(hullOf(order.merged(ranges.flatMap((one) => spanOf(one) ?? []))));
    }),
    typedEntry('multirange', ['anyrange'], 'anymultirange', ([type]) => {
      return ([range = null]) => multirangeOf(spansOf(must(type), range));
    }),
  ],
  sets: [
    {
      name: 'unnest',
      argTypes: ['anymultirange'],
      resultType: 'anyrange',
      volatility: 'immutable',
      rows: ([multirange]) => (multirange as ArrayValue).elements,
    },
  ],
  aggregates: KINDS.flatMap((kind) => [
    { name: 'range_agg', types: [kind, 'anymultirange'], stepsFor: rangeAggSteps },
    {
      name: 'range_intersect_agg',
      types: [kind, kind],
      stepsFor: (type) => folding(intersecting(type)),
    },
  ]),
};
