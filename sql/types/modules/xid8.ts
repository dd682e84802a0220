/**
 * The `xid8` type: an unsigned 64-bit transaction ID. A datum is a zero-padded string of 20 digits, so string order is
 * numeric order.
 */
import { SqlError, invalidTextRepresentation } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { trimSpace } from '../text/characters.ts';

const DIGITS = 20;

export function xid8Of(number: bigint): string {
  return number.toString().padStart(DIGITS, '0');
}

export function decodeXid8(text: string): string {
  const digits = trimSpace(text);
  if (!/^\d+$/.test(digits)) throw invalidTextRepresentation('xid8', text);
  const number = BigInt(digits);
  if (BigInt.asUintN(64, number) === number) return xid8Of(number);
  throw new SqlError(
    SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE,
    `value "${text}" is out of range for type xid8`,
  );
}
