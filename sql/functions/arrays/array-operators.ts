/** Array operators: comparison, containment, overlap and `||`. */
import { comparatorFor, groupKeyFor } from '../../types/compare.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { BOOL, elementOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { concatenate, withElement } from './array-concatenation.ts';
import type { InfixOperator } from '../operators/operator-entry.ts';
import { typedInfix } from '../operators/operator-entry.ts';
import { COMPARISONS } from '../../types/comparisons.ts';

type OfArray = (left: ArrayValue, right: ArrayValue) => boolean;

function comparison(symbol: string, isTrue: (order: number) => boolean): InfixOperator {
  return typedInfix(symbol, ['anyarray', 'anyarray', BOOL], (type) => {
    const compare = comparatorFor(type);
    return (left, right) => isTrue(compare(left, right));
  });
}

/** Defines an operator that compares the element sets of two arrays. A NULL element matches nothing. */
function containment(symbol: string, implFor: (element: SqlType) => OfArray): InfixOperator {
  return typedInfix(symbol, ['anyarray', 'anyarray', BOOL], (type) => implFor(elementOf(type)));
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

export const ARRAY_OPERATORS: readonly InfixOperator[] = [
  ...Array.from(COMPARISONS, ([symbol, holds]) => comparison(symbol, holds)),
  containment('@>', (element) => hasElements(element, 'every')),
  containment('<@', (element) => {
    const contains = hasElements(element, 'every');
    return (part, whole) => contains(whole, part);
  }),
  containment('&&', (element) => hasElements(element, 'some')),
  typedInfix(
    '||',
    ['anycompatiblearray', 'anycompatible', 'anycompatiblearray'],
    () => (array, element) => withElement(array, element, 'last'),
    { isStrict: false },
  ),
  typedInfix(
    '||',
    ['anycompatible', 'anycompatiblearray', 'anycompatiblearray'],
    () => (element, array) => withElement(array, element, 'first'),
    { isStrict: false },
  ),
  typedInfix(
    '||',
    ['anycompatiblearray', 'anycompatiblearray', 'anycompatiblearray'],
    () => (left, right) => concatenate(left, right),
    { isStrict: false },
  ),
];
