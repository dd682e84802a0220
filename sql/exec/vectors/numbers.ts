/** A column whose values all have an exact representation as floats (exact-floats.ts). */
import { POWERS_OF_TEN } from '../../functions/aggregates/aggregate-steps.ts';
import type { NumberForm } from '../../functions/math/exact-floats.ts';
import { datumOf } from '../../functions/math/exact-floats.ts';
import type { Datum } from '../../types/datum.ts';

export interface ColumnNumbers {
  /** One number per row. Decimals are multiplied by ten to the power of `scale`. */
  readonly values: Int32Array | Float64Array;
  readonly form: NumberForm;
  /** The largest decimal scale of any value. */
  readonly scale: number;
  /** The decimal scale of each value, or undefined if all non-null values have the same. */
  readonly scales: Uint8Array | undefined;
  /** The largest absolute value. */
  readonly bound: number;
}

/**
 * Copies the numbers of a column into a vector, and may overwrite `numbers`. For decimals, `scales` has the scale of
 * each. Returns undefined if they cannot be brought to a common scale exactly.
 */
export function packNumbers(
  form: NumberForm,
  numbers: Float64Array,
  scales: Uint8Array,
): ColumnNumbers | undefined {
  const count = numbers.length;
  let [lowest, scale] = [Infinity, 0];
  for (let row = 0; form === 'decimal' && row < count; row++) {
    if (Number.isNaN(numbers[row])) continue;
    lowest = Math.min(lowest, scales[row] ?? 0);
    scale = Math.max(scale, scales[row] ?? 0);
  }
  const isMixed = lowest < scale;
  if (scale - lowest >= POWERS_OF_TEN.length) return undefined;
  let bound = 0;
  let isNarrow = true;
  for (let row = 0; row < count; row++) {
    let number = numbers[row] ?? NaN;
    if (isMixed) numbers[row] = number *= POWERS_OF_TEN[scale - (scales[row] ?? 0)] ?? NaN;
    if (Math.abs(number) > bound) bound = Math.abs(number);
    if ((number | 0) !== number || (number === 0 && 1 / number < 0)) isNarrow = false;
  }
  if (isMixed && bound > Number.MAX_SAFE_INTEGER) return undefined;
  const values = isNarrow ? new Int32Array(numbers) : numbers.slice();
  return { values, form, scale, scales: isMixed ? scales.slice(0, count) : undefined, bound };
}

/** Returns the datum of a row, with its own scale. */
export function numberAt({ values, form, scale, scales }: ColumnNumbers, row: number): Datum {
  if (scales === undefined) return datumOf(form, values[row] ?? NaN, scale);
  const own = scales[row] ?? scale;
  return datumOf(form, (values[row] ?? NaN) / (POWERS_OF_TEN[scale - own] ?? NaN), own);
}
