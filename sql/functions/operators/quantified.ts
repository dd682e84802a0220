/** Applies an operator to each element of an array, for ANY and ALL. */
import { spend } from '../../../base/work-budget.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { datumBytes } from '../../types/datum-size.ts';
import type { BinaryImpl, BinaryOperator } from '../function-types.ts';

/** The operator reads its left operand again for each element. */
const BYTES_PER_STEP = 128;

/** The array must not be NULL, nor the left operand of a strict operator. */
export function quantified(
  { impl, isStrict }: BinaryOperator,
  quantifier: 'any' | 'all',
): BinaryImpl {
  const deciding = quantifier === 'any';
  return (value, array, ctx) => {
    const steps = datumBytes(value) / BYTES_PER_STEP;
    let result: Datum = !deciding;
    for (const element of (array as ArrayValue).elements) {
      spend(steps);
      const holds = element === null && isStrict ? null : impl(value, element, ctx);
      if (holds === deciding) return deciding;
      if (holds === null) result = null;
    }
    return result;
  };
}
