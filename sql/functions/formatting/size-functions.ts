/** Converts byte counts to and from human-readable sizes: `pg_size_pretty` and `pg_size_bytes`. */
import { SqlError } from '../../errors/sql-error.ts';
import {
  absDecimal,
  compareDecimals,
  decimalOfInteger,
  decimalToBigint,
  formatDecimal,
  multiplyDecimals,
  parseDecimal,
  truncateDecimal,
} from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { INT8, NUMERIC, TEXT } from '../../types/sql-type.ts';
import { checkInt8 } from '../math/arithmetic.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';

const UNITS = ['bytes', 'kB', 'MB', 'GB', 'TB', 'PB'];
/** A size is printed in the next larger unit once it reaches this number. */
const SHOWN_MAX = 10240;

/** Formats a byte count. It divides in half units, so that it rounds only once, at the end. */
function prettySize(bytes: bigint): string {
  if (bytes < SHOWN_MAX && bytes > -SHOWN_MAX) return `${bytes} bytes`;
  let halves = bytes / 512n;
  let unit = 1;
  const limit = BigInt(2 * SHOWN_MAX - 1);
  for (; (halves >= limit || halves <= -limit) && unit < UNITS.length - 1; unit++) halves /= 1024n;
  return `${(halves + (halves < 0n ? -1n : 1n)) / 2n} ${UNITS[unit] ?? ''}`;
}

function prettyDecimal(bytes: Decimal): string {
  const isSmall = compareDecimals(absDecimal(bytes), decimalOfInteger(SHOWN_MAX)) < 0;
  if (isSmall || bytes.kind !== 'finite') return `${formatDecimal(bytes)} bytes`;
  return prettySize(truncateDecimal(bytes, 0).unscaled);
}

function sizeInBytes(text: string): bigint {
  const match = /^\s*([+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)\s*(.*)$/is.exec(text.trimEnd());
  if (match === null) throw new SqlError('22023', `invalid size: "${text}"`);
  const [, number = '', unit = ''] = match;
  const index = UNITS.findIndex((each) => each.toLowerCase() === unit.toLowerCase());
  if (index < 0 && !/^b?$/i.test(unit)) {
    throw new SqlError('22023', `invalid size: "${text}"`, {
      detail: `Invalid size unit: "${unit}".`,
      hint: 'Valid units are "bytes", "kB", "MB", "GB", "TB", and "PB".',
    });
  }
  const factor = decimalOfInteger(1024 ** Math.max(0, index));
  return checkInt8(decimalToBigint(multiplyDecimals(parseDecimal(number), factor), 'bigint'));
}

export const SIZE_FUNCTIONS: readonly FunctionEntry[] = [
  entry('pg_size_pretty', [INT8], TEXT, (bytes) => prettySize(bytes)),
  entry('pg_size_pretty', [NUMERIC], TEXT, (bytes) => prettyDecimal(bytes)),
  entry('pg_size_bytes', [TEXT], INT8, (text) => sizeInBytes(text)),
];
