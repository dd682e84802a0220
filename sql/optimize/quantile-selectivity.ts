/**
 * Estimates ranges of strings, UUIDs and other values without a numeric position. Values are compared by their index
 * keys, which also allows interpolation between two quantiles.
 */
import { must } from '../../base/assert.ts';
import type { ColumnStatistics } from '../catalog/tables/statistics.ts';
import { pieceEncoderFor } from '../rowcodec/row-key.ts';
import type { Datum } from '../types/datum.ts';
import { activeCollation, orderName } from '../types/text/collation.ts';
import type { Distribution } from './column-selectivity.ts';
import { sampledValue } from './column-selectivity.ts';
import { threshold } from '../../base/thresholds.ts';

interface Scale {
  readonly encode: (value: Datum) => string;
  readonly quantiles: readonly string[];
  readonly common: readonly { readonly key: string; readonly fraction: number }[];
  /** The fraction of rows that the quantiles describe. */
  readonly others: number;
  /** The bytes at which adjacent quantiles begin to differ, in order. They serve as the digits of a number. */
  readonly digits: readonly string[];
}

const DIGITS_MAX = 8;
/** A column needs its own order, and that of code points for prefixes. */
const ORDERS_MAX = threshold('quantile-selectivity.ORDERS_MAX', 2, 1);
const scales = new WeakMap<ColumnStatistics, Map<string, Scale>>();

/** By bisection, the estimates in EXPLAIN could spell out the quantiles of hidden rows. */
export function hasQuantiles({ statistics, isReadable }: Distribution): boolean {
  return isReadable && statistics.quantiles !== undefined;
}

/** Estimates the fraction of rows below a value of the column's type. */
export function fractionBelowValue(
  column: Distribution,
  value: Datum,
  isInclusive: boolean,
): number {
  const scale = scaleOf(column);
  const at = scale.encode(value);
  let below = scale.others * partBelowKey(scale, at);
  for (const { key, fraction } of scale.common)
    if (isInclusive ? key <= at : key < at) below += fraction;
  return below;
}

function scaleOf({ statistics, type }: Distribution): Scale {
  const order = `${type.name} ${orderName(activeCollation(type))}`;
  const known = scales.get(statistics) ?? new Map<string, Scale>();
  const found = known.get(order);
  if (found !== undefined) return found;
  const encode = pieceEncoderFor({ type, isDescending: false, isNullsFirst: false });
  const keysOf = (text: string): string[] => {
    const value = sampledValue(type, text);
    return value === undefined ? [] : [encode(value)];
  };
  const quantiles = (statistics.quantiles ?? []).flatMap(keysOf).sort();
  const common = (statistics.common ?? []).flatMap(({ text, fraction }) =>
    keysOf(text).map((key) => ({ key, fraction })),
  );
  const others = common.reduce(
    (left, { fraction }) => left - fraction,
    1 - statistics.nullFraction,
  );
  const digits = quantiles.slice(1).flatMap((key, i) => {
    const before = must(quantiles[i]);
    const at = sharedLength(before, key);
    return key === before ? [] : [before.charAt(at), key.charAt(at)];
  });
  const scale = {
    encode,
    quantiles,
    common,
    others: Math.max(0, others),
    digits: [...new Set(digits)].sort(),
  };
  if (known.size >= ORDERS_MAX.value) known.clear();
  scales.set(statistics, known.set(order, scale));
  return scale;
}

function partBelowKey({ quantiles, digits }: Scale, key: string): number {
  const next = quantiles.findIndex((each) => each >= key);
  if (next <= 0) return next === 0 ? 0 : 1;
  const [low, high] = [must(quantiles[next - 1]), must(quantiles[next])];
  const start = sharedLength(low, high);
  const placeOf = (each: string): number => numberOf(each.slice(start, start + DIGITS_MAX), digits);
  const from = placeOf(low);
  const width = placeOf(high) - from;
  return (next - 1 + (width > 0 ? (placeOf(key) - from) / width : 0)) / (quantiles.length - 1);
}

/** Reads the bytes as a fraction. A byte that is not a digit ends it, which keeps the mapping monotonic. */
function numberOf(bytes: string, digits: readonly string[]): number {
  let number = 0;
  let unit = 1;
  for (const byte of bytes) {
    const rank = digits.findIndex((digit) => digit >= byte);
    unit /= digits.length;
    number += unit * (rank < 0 ? digits.length : rank);
    if (digits[rank] !== byte) break;
  }
  return number;
}

function sharedLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}
