/** The `xid` type: an unsigned 32-bit transaction id or row version. A datum is the number in decimal. */
import { XID } from '../sql-type.ts';
import type { TypeModule } from './type-module.ts';
import { parseUnsigned } from './xid8.ts';

export const XID_TYPE: TypeModule<string> = {
  type: XID,
  arrayOid: 1011,
  name: 'xid',
  aliases: ['xid'],
  category: 'U',
  length: 4,
  representation: 'text',
  order: 'natural',
  read: (text) => String(parseUnsigned(text, 'xid', 32)),
  print: (datum) => datum,
  receive: (input) => String(input.i32() >>> 0),
  send: (datum, writer) => writer.u32(Number(datum)),
  casts: [
    { from: 'xid8', to: 'xid', context: 'explicit', convert: (id) => xidOfXid8(id as string) },
  ],
};

export function xidOfXid8(datum: string): string {
  return String(BigInt.asUintN(32, BigInt(datum)));
}
