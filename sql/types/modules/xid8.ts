/**
 * The `xid8` type: an unsigned 64-bit transaction ID. A datum is a zero-padded string of 20 digits, so string order is
 * numeric order.
 */
import { SqlError, invalidTextRepresentation } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { trimSpace } from '../text/characters.ts';
import { XID8 } from '../sql-type.ts';
import { sendInt8 } from './type-module.ts';
import type { TypeModule } from './type-module.ts';

const DIGITS = 20;

export function xid8Of(number: bigint): string {
  return number.toString().padStart(DIGITS, '0');
}

/** Parses an `xid` or `xid8`. As in C's `strtoul`, it may be hexadecimal, and a negative number wraps around. */
export function parseUnsigned(text: string, typeName: string, bits: number): bigint {
  const [, sign, digits] = /^([+-]?)(0x[\da-f]+|\d+)$/i.exec(trimSpace(text)) ?? [];
  if (digits === undefined) throw invalidTextRepresentation(typeName, text);
  const number = Number(digits) > 2 ** bits ? -1n : BigInt(digits);
  if (BigInt.asUintN(bits, number) === number)
    return BigInt.asUintN(bits, sign === '-' ? -number : number);
  throw new SqlError(
    SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE,
    `value "${text}" is out of range for type ${typeName}`,
  );
}

export const XID8_TYPE: TypeModule<string> = {
  type: XID8,
  arrayOid: 271,
  name: 'xid8',
  // An opaque type needs an alias to be named as the type of a column.
  aliases: ['xid8'],
  category: 'U',
  length: 8,
  representation: 'text',
  order: 'natural',
  read: (text) => xid8Of(parseUnsigned(text, 'xid8', 64)),
  print: (datum) => BigInt(datum).toString(),
  receive: (input) => xid8Of(BigInt.asUintN(64, input.i64())),
  send: (datum, writer) => sendInt8(BigInt(datum), writer),
};
