/** Array operators: comparison, containment, overlap and `||`. */
import { comparatorFor, groupKeyFor } from '../../types/compare.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { BOOL, elementOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { concatenate, withElement } from './array-concatenation.ts';
import type { BinaryImpl } from '../function-types.ts';
import type { DeclaredType } from '../polymorphic-types.ts';

interface ArrayOperator {
  readonly symbol: string;
  readonly types: readonly [DeclaredType, DeclaredType, DeclaredType];
  readonly implFor: (left: SqlType, right: SqlType) => BinaryImpl;
  /** Set to false if the operator is also called with NULL operands. */
  readonly isStrict?: false;
}

type OfArray = (left: ArrayValue, right: ArrayValue) => boolean;

function comparison(symbol: string, isTrue: (order: number) => boolean): ArrayOperator {
  const implFor = (type: SqlType): BinaryImpl => {
    const compare = comparatorFor(type);
    return (left, right) => isTrue(compare(left, right));
  };
  return { symbol, types: ['anyarray', 'anyarray', BOOL], implFor };
}

/** Defines an operator that compares the element sets of two arrays. A NULL element matches nothing. */
function containment(symbol: string, implFor: (element: SqlType) => OfArray): ArrayOperator {
  return {
    symbol,
    types: ['anyarray', 'anyarray', BOOL],
    implFor: (type) => implFor(elementOf(type)) as BinaryImpl,
  };
}

/** Returns a test of whether every, or some, element of the second array occurs in the first. */
function hasElements(element: SqlType, quantifier: 'every' | 'some'): OfArray {
  const keyOf = groupKeyFor(element);
  const isPresent = (datum: Datum): datum is NonNullable<Datum> => datum !== null;
  return (whole, part) => {
    const keys = new Set(whole.elements.filter(isPresent).map(keyOf));
    return part.elements[quantifier]((datum) => datum !== null && keys.has(keyOf(datum)));
  };
}

export const ARRAY_OPERATORS: readonly ArrayOperator[] = [
  comparison('=', (order) => order === 0),
  comparison('<>', (order) => order !== 0),
  comparison('<', (order) => order < 0),
  comparison('<=', (order) => order <= 0),
  comparison('>', (order) => order > 0),
  comparison('>=', (order) => order >= 0),
  containment('@>', (element) => hasElements(element, 'every')),
  containment('<@', (element) => {
    const contains = hasElements(element, 'every');
    return (part, whole) => contains(whole, part);
  }),
  containment('&&', (element) => hasElements(element, 'some')),
  {
    symbol: '||',
    types: ['anycompatiblearray', 'anycompatible', 'anycompatiblearray'],
    implFor: () => (array, element) => withElement(array as ArrayValue | null, element, 'last'),
    isStrict: false,
  },
  {
    symbol: '||',
    types: ['anycompatible', 'anycompatiblearray', 'anycompatiblearray'],
    implFor: () => (element, array) => withElement(array as ArrayValue | null, element, 'first'),
    isStrict: false,
  },
  {
    symbol: '||',
    types: ['anycompatiblearray', 'anycompatiblearray', 'anycompatiblearray'],
    implFor: () => (left, right) => concatenate(left as ArrayValue, right as ArrayValue),
    isStrict: false,
  },
];
