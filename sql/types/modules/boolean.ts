/** The `boolean` type. */
import { invalidTextRepresentation } from '../../errors/sql-error.ts';
import { BOOL } from '../sql-type.ts';
import { trimSpace } from '../text/characters.ts';
import type { TypeModule } from './type-module.ts';

/** Parses a boolean: 1, 0, or any unambiguous prefix of true, false, yes, no, on or off. */
function decodeBool(text: string): boolean {
  const word = trimSpace(text).toLowerCase();
  if (word !== '') {
    if (word === '1' || word === 'on' || 'true'.startsWith(word) || 'yes'.startsWith(word)) {
      return true;
    }
    if (word === '0' || word === 'of' || word === 'off') return false;
    if ('false'.startsWith(word) || 'no'.startsWith(word)) return false;
  }
  throw invalidTextRepresentation('boolean', text);
}

export const BOOL_TYPE: TypeModule<boolean> = {
  type: BOOL,
  arrayOid: 1000,
  operatorClassOid: 10003,
  name: 'bool',
  display: 'boolean',
  aliases: ['boolean'],
  category: 'B',
  isPreferred: true,
  length: 1,
  representation: 'bool',
  order: 'natural',
  read: decodeBool,
  print: (value) => (value ? 't' : 'f'),
  receive: (input) => input.u8() !== 0,
  send: (value, writer) => writer.u8(value ? 1 : 0),
};
