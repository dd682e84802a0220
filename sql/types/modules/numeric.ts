/** The `numeric` type. Its arithmetic and its text format are in decimal.ts. */
import type { ByteWriter } from '../../../base/bytes.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../binary-input.ts';
import {
  DECIMAL_INFINITY,
  DECIMAL_MINUS_INFINITY,
  DECIMAL_NAN,
  MAX_SCALE,
  applyNumericModifier,
  decimalToNumber,
  formatDecimal,
  makeDecimal,
  numericPrecision,
  numericScale,
  parseDecimal,
  pow10,
  rescale,
} from '../numeric/decimal.ts';
import type { Decimal } from '../numeric/decimal.ts';
import { NUMERIC, numericOf } from '../sql-type.ts';
import type { TypeModule } from './type-module.ts';

const MAX_NUMERIC_PRECISION = 1000;

const NUMERIC_NEGATIVE = 0x4000;
const NUMERIC_NAN = 0xc000;
const NUMERIC_INFINITY = 0xd000;
const NUMERIC_MINUS_INFINITY = 0xf000;
const GROUP = 10000n;

export function parseNumericModifier(modifiers: readonly number[]): number {
  const [precision, scale = 0] = modifiers;
  if (precision === undefined || modifiers.length > 2) {
    throw new SqlError('22023', 'invalid NUMERIC type modifier');
  }
  if (precision < 1 || precision > MAX_NUMERIC_PRECISION) {
    throw new SqlError(
      '22023',
      `NUMERIC precision ${precision} must be between 1 and ${MAX_NUMERIC_PRECISION}`,
    );
  }
  if (scale < -1000 || scale > 1000) {
    throw new SqlError('22023', `NUMERIC scale ${scale} must be between -1000 and 1000`);
  }
  return numericOf(precision, scale).modifier;
}

/**
 * Decodes a `numeric`. The header has the digit count, the weight of the first digit, the sign and the display scale.
 * The base-10,000 digits follow, two bytes each.
 */
function decodeNumeric(input: BinaryInput): Decimal {
  const count = input.u16();
  const weight = input.i16();
  const sign = input.u16();
  const scale = input.u16();
  if (sign >= NUMERIC_NAN) input.bytes(count * 2);
  if (sign === NUMERIC_NAN) return DECIMAL_NAN;
  if (sign === NUMERIC_INFINITY) return DECIMAL_INFINITY;
  if (sign === NUMERIC_MINUS_INFINITY) return DECIMAL_MINUS_INFINITY;
  if (sign !== 0 && sign !== NUMERIC_NEGATIVE) {
    throw new SqlError('22P03', 'invalid sign in external "numeric" value');
  }
  if (scale > MAX_SCALE) {
    throw new SqlError('22P03', 'invalid scale in external "numeric" value');
  }
  let digits = '';
  for (let i = 0; i < count; i++) {
    const group = input.u16();
    if (group >= 10000) {
      throw new SqlError('22P03', 'invalid digit in external "numeric" value');
    }
    digits += String(group).padStart(4, '0');
  }
  const exponent = (weight + 1 - count) * 4;
  const unscaled = BigInt(digits) * (sign === NUMERIC_NEGATIVE ? -1n : 1n);
  const exact =
    exponent >= 0 ? makeDecimal(unscaled * pow10(exponent), 0) : makeDecimal(unscaled, -exponent);
  if (exact.scale <= scale) return rescale(exact, scale);
  // Digits beyond the display scale are truncated, as in PostgreSQL.
  return makeDecimal(exact.unscaled / pow10(exact.scale - scale), scale);
}

function encodeNumeric(value: Decimal, writer: ByteWriter): void {
  if (value.kind !== 'finite') {
    const sign =
      value.kind === 'nan'
        ? NUMERIC_NAN
        : value.kind === 'infinity'
          ? NUMERIC_INFINITY
          : NUMERIC_MINUS_INFINITY;
    // The display scale field is 0x20 for infinities and 0 for NaN.
    writer.u32(0);
    writer.u32(((sign << 16) >>> 0) + (value.kind === 'nan' ? 0 : 0x20));
    return;
  }
  const isNegative = value.unscaled < 0n;
  const padding = (4 - (value.scale % 4)) % 4;
  let rest = (isNegative ? -value.unscaled : value.unscaled) * pow10(padding);
  const groups: number[] = [];
  const lowWeight = -(value.scale + padding) / 4;
  let skipped = 0;
  while (rest !== 0n) {
    const group = Number(rest % GROUP);
    rest /= GROUP;
    if (group === 0 && groups.length === 0) skipped++;
    else groups.push(group);
  }
  const weight = groups.length === 0 ? 0 : lowWeight + skipped + groups.length - 1;
  writer.u32(((groups.length << 16) | (weight & 0xffff)) >>> 0);
  writer.u32((((isNegative ? NUMERIC_NEGATIVE : 0) << 16) | value.scale) >>> 0);
  for (let i = groups.length - 1; i >= 0; i--) writer.u16(groups[i] ?? 0);
}

export const NUMERIC_TYPE: TypeModule<Decimal> = {
  type: NUMERIC,
  arrayOid: 1231,
  operatorClassOid: 3125,
  name: 'numeric',
  aliases: ['decimal', 'dec'],
  category: 'N',
  representation: 'numeric',
  order: 'natural',
  position: decimalToNumber,
  modifier: {
    parse: parseNumericModifier,
    format: (modifier) => `numeric(${numericPrecision(modifier)},${numericScale(modifier)})`,
    fit: applyNumericModifier,
  },
  read: (text) => parseDecimal(text),
  print: (value) => formatDecimal(value),
  receive: decodeNumeric,
  send: encodeNumeric,
};
