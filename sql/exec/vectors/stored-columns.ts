/**
 * Decodes one column of packed rows from their stored bytes (row-value.ts) into numbers, wide decimals or texts, without
 * creating a datum for each row. This is cheaper than reading the column row by row, so it pays even for rows that are
 * read once.
 *
 * Each function returns undefined if a value does not suit the vector or is malformed. The rows are then read by the
 * general decoder, which reports any error.
 */
import type { PackedRows } from '../../../base/packed-rows.ts';
import { copyWords, viewOf } from '../../../base/words.ts';
import { integerToDate } from '../../types/modules/datetimes.ts';
import type { ValueColumn } from '../../rowcodec/row-value.ts';
import { ColumnFinder } from '../../rowcodec/row-value.ts';
import { DECIMAL_FLAG } from '../../rowcodec/row-value-write.ts';
import type { NumberForm } from '../../functions/math/exact-floats.ts';
import type { WideDecimals } from '../../functions/math/wide-decimals.ts';
import { LIMBS_MAX, LIMB_BYTES, NULL_SCALE } from '../../functions/math/wide-decimals.ts';
import type { ColumnNumbers } from './numbers.ts';
import { packNumbers } from './numbers.ts';
import type { ColumnTexts } from './texts.ts';
import { MEAN_TEXT_BYTES_MAX, TEXT_BYTES_MAX, newStarts } from './texts.ts';

const [NULL, ONE_BYTE, TWO_BYTES, FOUR_BYTES, EIGHT_BYTES, SHORT, LONG] = [0, 1, 2, 3, 4, 5, 6];

/** Working space for one page. Decoding is synchronous, so all scans share it. */
let scratch = scratchFor(0);

function scratchFor(count: number): {
  readonly numbers: Float64Array;
  readonly scales: Uint8Array;
  readonly from: Int32Array;
  readonly to: Int32Array;
} {
  const [from, to] = [new Int32Array(count), new Int32Array(count)];
  return { numbers: new Float64Array(count), scales: new Uint8Array(count), from, to };
}

function reserve(count: number): typeof scratch {
  if (scratch.numbers.length < count) scratch = scratchFor(count);
  return scratch;
}

export function storedNumbers(
  rows: PackedRows,
  column: ValueColumn,
  form: NumberForm,
): ColumnNumbers | undefined {
  const { count } = rows;
  const { numbers, scales } = reserve(count);
  const finder = new ColumnFinder(rows, column);
  const view = viewOf(rows.values);
  const isDate = column.type.name === 'date';
  for (let row = 0; row < count; row++) {
    const kind = finder.find(row);
    if (kind === NULL) {
      numbers[row] = NaN;
      continue;
    }
    const at = finder.start;
    let number = NaN;
    if (form === 'decimal') {
      if (kind !== SHORT) return undefined;
      number = unscaledAt(view, at + 1, finder.end);
      if (Number.isNaN(number) || view.getUint8(at + 2) !== 0) return undefined;
      scales[row] = view.getUint8(at + 3);
    } else if (form === 'float') {
      if (kind === FOUR_BYTES) number = view.getFloat32(at);
      else if (kind === EIGHT_BYTES) number = view.getFloat64(at);
    } else if (kind === ONE_BYTE) number = view.getInt8(at);
    else if (kind === TWO_BYTES) number = view.getInt16(at);
    else if (kind === FOUR_BYTES) number = view.getInt32(at);
    else if (kind === EIGHT_BYTES) {
      number = view.getInt32(at) * 2 ** 32 + view.getUint32(at + 4);
      if (!Number.isSafeInteger(number)) return undefined;
    }
    if (Number.isNaN(number)) return undefined;
    numbers[row] = isDate ? integerToDate(number) : number;
  }
  return packNumbers(form, numbers.subarray(0, count), scales);
}

/** Reads a stored decimal: a flag, a scale of two bytes and the magnitude. Returns NaN unless a float is exact. */
function unscaledAt(view: DataView, from: number, to: number): number {
  if (to - from < 4) return NaN;
  let magnitude = 0;
  for (let at = from + 3; at < to; at++) magnitude = magnitude * 256 + view.getUint8(at);
  if (magnitude > Number.MAX_SAFE_INTEGER) return NaN;
  const flag = view.getUint8(from);
  if (flag === DECIMAL_FLAG.positive) return magnitude;
  return flag === DECIMAL_FLAG.negative ? 0 - magnitude : NaN;
}

export function storedDecimals(rows: PackedRows, column: ValueColumn): WideDecimals | undefined {
  const { count, values } = rows;
  const { from, to } = reserve(count);
  const finder = new ColumnFinder(rows, column);
  const scales = new Uint8Array(count);
  let longest = 0;
  for (let row = 0; row < count; row++) {
    const kind = finder.find(row);
    if (kind === NULL) {
      scales[row] = NULL_SCALE;
      from[row] = to[row] = 0;
      continue;
    }
    // The magnitude follows the length, the flag and the scale.
    const start = finder.start + 4;
    if (kind !== SHORT || finder.end <= start) return undefined;
    const flag = values[start - 3];
    const scale = values.readUInt16BE(start - 2);
    if (scale >= NULL_SCALE || (flag !== DECIMAL_FLAG.positive && flag !== DECIMAL_FLAG.negative))
      return undefined;
    scales[row] = scale;
    from[row] = start;
    to[row] = finder.end;
    longest = Math.max(longest, finder.end - start);
  }
  const width = Math.ceil(longest / LIMB_BYTES);
  if (width > LIMBS_MAX) return undefined;
  const limbs = new Int32Array(count * width);
  for (let row = 0; row < count; row++) {
    const start = from[row] ?? 0;
    for (let end = to[row] ?? 0, i = row * width; end > start; end -= LIMB_BYTES, i++) {
      let limb = 0;
      for (let at = Math.max(start, end - LIMB_BYTES); at < end; at++)
        limb = (limb << 8) | (values[at] ?? 0);
      limbs[i] = values[start - 3] === DECIMAL_FLAG.negative ? 0 - limb : limb;
    }
  }
  return { limbs, width, scales };
}

export function storedTexts(rows: PackedRows, column: ValueColumn): ColumnTexts | undefined {
  const { count } = rows;
  const { from, to } = reserve(count);
  const finder = new ColumnFinder(rows, column);
  let nulls: Uint8Array | undefined;
  let total = 0;
  for (let row = 0; row < count; row++) {
    const kind = finder.find(row);
    if (kind === NULL) {
      (nulls ??= new Uint8Array(count))[row] = 1;
      from[row] = to[row] = 0;
      continue;
    }
    if (kind !== SHORT && kind !== LONG) return undefined;
    const start = finder.start + (kind === SHORT ? 1 : 4);
    if (finder.end - start > TEXT_BYTES_MAX.value) return undefined;
    from[row] = start;
    to[row] = finder.end;
    total += finder.end - start;
  }
  if (total > count * MEAN_TEXT_BYTES_MAX.value) return undefined;
  const bytes = Buffer.allocUnsafeSlow(total);
  const starts = newStarts(count, total);
  const [source, target] = [viewOf(rows.values), viewOf(bytes)];
  for (let row = 0, at = 0; row < count; row++) {
    at = copyWords(source, from[row] ?? 0, to[row] ?? 0, target, at);
    starts[row + 1] = at;
  }
  return { bytes, starts, nulls };
}
