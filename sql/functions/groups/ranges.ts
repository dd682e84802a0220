/** Operators, functions and aggregates of range and multirange types (section 9.20 of PostgreSQL's manual). */
import { SqlError } from '../../errors/sql-error.ts';
import { comparatorFor } from '../../types/compare.ts';
import type { ArrayValue, Datum, Value } from '../../types/datum.ts';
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
import { BOOL, TEXT, subtypeOf } from '../../types/sql-type.ts';
import { MULTIRANGES, catalogNameOf } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { AggregateSteps } from '../aggregates/aggregate-steps.ts';
import { entry, setEntry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import type { FunctionGroup } from './function-group.ts';
import type { InfixOperator } from '../operators/operator-entry.ts';
import { typedInfix } from '../operators/operator-entry.ts';
import type { ResultOf } from '../signature.ts';
import { variadic } from '../signature.ts';
import { aggregate, folding } from '../aggregates/aggregate-steps.ts';
import { COMPARISONS } from '../../types/comparisons.ts';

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

function testFor(
  test: OfTwo<boolean>,
): (left: SqlType, right: SqlType) => (a: ArrayValue, b: ArrayValue) => boolean {
  return (left, right) => {
    const order = new BoundOrder(left);
    return (a, b) => test(order, spansOf(left, a), spansOf(right, b));
  };
}

function containsValue(type: SqlType): (datum: ArrayValue, value: Value) => boolean {
  const order = new BoundOrder(type);
  return (datum, value) => {
    const point = { lower: lowerBound(value, true), upper: upperBound(value, true) };
    return contains(order, spansOf(type, datum), [point]);
  };
}

function combining(
  what: string,
  combine: OfTwo<Spans>,
): (type: SqlType) => (a: ArrayValue, b: ArrayValue) => ArrayValue {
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
    ...Array.from(COMPARISONS, ([symbol, holds]) =>
      typedInfix(symbol, [kind, kind, BOOL], (type) => {
        const compare = comparatorFor(type);
        return (a, b) => holds(compare(a, b));
      }),
    ),
    ...Object.entries(TESTS).flatMap(([symbol, test]) =>
      KINDS.map((right) => typedInfix(symbol, [kind, right, BOOL], testFor(test))),
    ),
    typedInfix('@>', [kind, 'anyelement', BOOL], containsValue),
    typedInfix('<@', ['anyelement', kind, BOOL], (_, type) => {
      const test = containsValue(type);
      return (value, datum) => test(datum, value);
    }),
    typedInfix(
      '+',
      types,
      combining('union', (order, a, b) => order.merged([...a, ...b])),
    ),
    typedInfix('-', types, combining('difference', difference)),
    typedInfix('*', types, intersecting),
  ];
}

function ofHull<R extends DeclaredType>(
  name: string,
  result: R,
  of: (hull: Span | undefined) => ResultOf<R>,
): FunctionEntry[] {
  return KINDS.map((kind) =>
    typedEntry(name, [kind], result, ([type]) => {
      return (datum) => of(hullOf(spansOf(type, datum)));
    }),
  );
}

function checkedFlags(flags: string | null): string {
  if (flags === null) {
    throw new SqlError('22000', 'range constructor flags argument must not be null');
  }
  if (/^[[(][\])]$/.test(flags)) return flags;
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
  const makeRange = (lower: Datum, upper: Datum, flags: string | null): ArrayValue => {
    const [open, close] = checkedFlags(flags);
    return rangeOf(order.span(lowerBound(lower, open === '['), upperBound(upper, close === ']')));
  };
  const makeMultirange = (ranges: readonly Datum[]): ArrayValue | null => {
    if (!ranges.includes(null)) return unionOf(order, ranges);
    if (ranges.length === 1) return null;
    throw new SqlError('22004', 'multirange values cannot contain null members');
  };
  const isStrict = false;
  return [
    entry(
      catalogNameOf(range),
      [bound, bound],
      range,
      (lower, upper) => makeRange(lower, upper, '[)'),
      { isStrict },
    ),
    entry(catalogNameOf(range), [bound, bound, TEXT], range, makeRange, { isStrict }),
    entry(catalogNameOf(multirange), [], multirange, () => makeMultirange([])),
    entry(catalogNameOf(multirange), [variadic(range)], multirange, makeMultirange, { isStrict }),
  ];
}

function unionOf(order: BoundOrder, ranges: readonly Datum[]): ArrayValue {
  return multirangeOf(order.merged(ranges.flatMap((range) => spanOf(range) ?? [])));
}

function rangeAggSteps(type: SqlType): AggregateSteps<ArrayValue[], ArrayValue, ArrayValue | null> {
  const order = new BoundOrder(type);
  return {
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
      const order = new BoundOrder(type);
      return (a, b) => rangeOf(hullOf(order.merged([a, b].flatMap((one) => spanOf(one) ?? []))));
    }),
    typedEntry('multirange', ['anyrange'], 'anymultirange', ([type]) => {
      return (range) => multirangeOf(spansOf(type, range));
    }),
  ],
  sets: [setEntry('unnest', ['anymultirange'], 'anyrange', (multirange) => multirange.elements)],
  aggregates: KINDS.flatMap((kind) => [
    aggregate('range_agg', [kind], 'anymultirange', ([type]) => rangeAggSteps(type)),
    aggregate('range_intersect_agg', [kind], kind, ([type]) => folding(intersecting(type))),
  ]),
};
