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

function decodeXid8(text: string): string {
  const digits = trimSpace(text);
  if (!/^\d+$/.test(digits)) throw invalidTextRepresentation('xid8', text);
  const number = BigInt(digits);
  if (BigInt.asUintN(64, number) === number) return xid8Of(number);
  throw new SqlError(
    SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE,
    `value "${text}" is out of range for type xid8`,
  );
}

export const XID8_TYPE: TypeModule<string> = {
  type: XID8,
  arrayOid: 271,
  name: 'xid8',
  // Other opaque types cannot be named as the type of a column.
  aliases: ['xid8'],
  category: 'U',
  length: 8,
  representation: 'text',
  order: 'natural',
  read: decodeXid8,
  print: (datum) => BigInt(datum).toString(),
  receive: (input) => xid8Of(BigInt.asUintN(64, input.i64())),
  send: (datum, writer) => sendInt8(BigInt(datum), writer),
};
