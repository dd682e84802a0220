/**
 * Modifies the array in a variable, in place if possible. Each change stores a new array object, because other code
 * caches information by the identity of a value.
 */
import { must } from '../../base/assert.ts';
import { noteBytes, noteSteps } from '../../base/work-budget.ts';
import { LARGE_BYTES } from '../compile/large-values.ts';
import { requireHeap } from '../errors/out-of-memory.ts';
import { concatenate, withElement } from '../functions/arrays/array-concatenation.ts';
import { offsetOf, withElementAt } from '../functions/arrays/subscripts.ts';
import { checkCount, listArray } from '../types/arrays/array.ts';
import { datumBytes } from '../types/datum-size.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { Activation } from './activation.ts';

const INDEX_END = 2 ** 31 - 1;

export function appendElement(activation: Activation, slot: number, element: Datum): void {
  const array = activation.values[slot] as ArrayValue | null;
  if (canExtend(array, 1)) extend(activation, slot, array, [element]);
  else replace(activation, slot, withElement(array, element, 'last'));
}

export function appendArray(activation: Activation, slot: number, tail: ArrayValue | null): void {
  if (tail === null) return;
  const array = activation.values[slot] as ArrayValue | null;
  // A copy that at least doubles the array keeps the total time linear.
  const isShort = tail.lengths.length <= 1 && tail.elements.length < (array?.elements.length ?? 0);
  if (isShort && canExtend(array, tail.elements.length)) {
    extend(activation, slot, array, tail.elements);
    return;
  }
  const bytes = datumBytes(array) + datumBytes(tail);
  noteBytes(bytes);
  if (bytes >= LARGE_BYTES.value) requireHeap(2 * bytes);
  replace(activation, slot, concatenate(array, tail));
}

export function setElement(
  activation: Activation,
  slot: number,
  indexes: readonly number[],
  element: Datum,
): void {
  const array = activation.values[slot] as ArrayValue | null;
  if (array === null || !trySet(activation, slot, array, indexes, element))
    replace(activation, slot, withElementAt(array, indexes, element));
}

function trySet(
  activation: Activation,
  slot: number,
  array: ArrayValue,
  indexes: readonly number[],
  element: Datum,
): boolean {
  const { lengths, lowerBounds, elements } = array;
  const offset = offsetOf(array, indexes);
  if (offset !== undefined) {
    const own = activation.ownElements(slot, elements, offset);
    activation.countElement(element, own[offset]);
    own[offset] = element;
    activation.values[slot] = { lengths, lowerBounds, elements: own };
    return true;
  }
  const gap = must(indexes[0]) - (lowerBounds[0] ?? 1) - elements.length;
  if (indexes.length > 1 || gap < 0 || gap > elements.length || !canExtend(array, gap + 1))
    return false;
  extend(
    activation,
    slot,
    array,
    gap === 0 ? [element] : [...new Array<Datum>(gap).fill(null), element],
  );
  return true;
}

function canExtend(array: ArrayValue | null, count: number): array is ArrayValue {
  return (
    array?.lengths.length === 1 &&
    (array.lowerBounds[0] ?? 1) + array.elements.length + count <= INDEX_END
  );
}

function extend(
  activation: Activation,
  slot: number,
  { elements, lowerBounds }: ArrayValue,
  added: readonly Datum[],
): void {
  checkCount(elements.length + added.length);
  noteSteps(added.length);
  for (const element of added) activation.countElement(element, undefined);
  const own = activation.ownElements(slot, elements, elements.length);
  for (const element of added) own.push(element);
  activation.values[slot] = listArray(own, lowerBounds[0]);
}

function replace(activation: Activation, slot: number, array: ArrayValue | null): void {
  activation.store(slot, must(activation.types[slot]), array);
}
