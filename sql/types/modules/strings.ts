/** The character string types, the single-byte type `"char"`, and the type `unknown` of untyped literals. */
import { SqlError } from '../../errors/sql-error.ts';
import { CITEXT_OID, ENUM_ARRAY_OID_OFFSET } from '../enumeration.ts';
import { BPCHAR, CHAR, CITEXT, NAME, TEXT, UNKNOWN, VARCHAR } from '../sql-type.ts';
import { characterCount, offsetOfCharacter, padCharacters } from '../text/characters.ts';
import { decodeSingleByte, encodeSingleByte } from '../text/single-byte.ts';
import { STRING_FORMATS, onlyNumber } from './type-module.ts';
import type { Modifier, TypeModule } from './type-module.ts';

const MAX_CHARACTER_LENGTH = 10485760;
/** Maximum length of a `name` in bytes, which is PostgreSQL's NAMEDATALEN - 1. */
export const NAME_BYTES = 63;

/** Truncates a name to `bytes` bytes of UTF-8, at a character boundary. */
export function truncateName(text: string, bytes = NAME_BYTES): string {
  if (text.length * 3 <= bytes || Buffer.byteLength(text, 'utf8') <= bytes) return text;
  let end = Math.min(text.length, bytes);
  while (Buffer.byteLength(text.slice(0, end), 'utf8') > bytes) end--;
  if ((text.charCodeAt(end - 1) & 0xfc00) === 0xd800) end--;
  return text.slice(0, end);
}

/**
 * The modifier of `varchar(n)` or `character(n)`. An explicit cast truncates a string that is too long. Input and
 * assignment reject it, unless the excess is all spaces.
 */
function lengthModifier(name: 'varchar' | 'char', display: string): Modifier<string> {
  return {
    parse(numbers) {
      const length = onlyNumber(numbers);
      if (length >= 1 && length <= MAX_CHARACTER_LENGTH) return length + 4;
      const limit = length < 1 ? 'must be at least 1' : `cannot exceed ${MAX_CHARACTER_LENGTH}`;
      throw new SqlError('22023', `length for type ${name} ${limit}`);
    },
    format: (modifier) => `${display}(${modifier - 4})`,
    fit(text, modifier, isExplicit) {
      const limit = modifier - 4;
      if (limit < 0) return text;
      if (text.length <= limit || characterCount(text) <= limit) {
        return name === 'char' ? padCharacters(text, limit) : text;
      }
      const end = offsetOfCharacter(text, limit);
      if (isExplicit || /^ *$/.test(text.slice(end))) return text.slice(0, end);
      throw new SqlError('22001', `value too long for type ${display}(${limit})`);
    },
  };
}

const STRING = { ...STRING_FORMATS, category: 'S', isPlainString: true } as const;

export const STRING_TYPES: readonly TypeModule<string>[] = [
  {
    ...STRING,
    type: TEXT,
    arrayOid: 1009,
    operatorClassOid: 3126,
    name: 'text',
    isPreferred: true,
  },
  {
    ...STRING,
    type: VARCHAR,
    arrayOid: 1015,
    name: 'varchar',
    display: 'character varying',
    aliases: ['character varying', 'char varying', 'national character varying'],
    modifier: lengthModifier('varchar', 'character varying'),
  },
  {
    ...STRING,
    type: BPCHAR,
    arrayOid: 1014,
    operatorClassOid: 10004,
    name: 'bpchar',
    display: 'character',
    aliases: ['character', 'nchar', 'national character'],
    representation: 'bpchar',
    modifier: { ...lengthModifier('char', 'character'), unmodifiedName: 'bpchar' },
  },
  {
    ...STRING,
    type: CITEXT,
    arrayOid: ENUM_ARRAY_OID_OFFSET + CITEXT_OID,
    name: 'citext',
    representation: 'citext',
  },
  {
    ...STRING,
    type: NAME,
    arrayOid: 1003,
    operatorClassOid: 10028,
    name: 'name',
    length: NAME_BYTES + 1,
    alignment: 'c',
    read: (text) => truncateName(text),
    receive: (input) => truncateName(input.text()),
  },
  { ...STRING, type: UNKNOWN, name: 'unknown', category: 'X', length: -2 },
];

export const SINGLE_BYTE_TYPE: TypeModule<number> = {
  type: CHAR,
  arrayOid: 1002,
  operatorClassOid: 10007,
  name: 'char',
  display: '"char"',
  category: 'Z',
  length: 1,
  representation: 'int4',
  order: 'natural',
  read: decodeSingleByte,
  print: encodeSingleByte,
  receive: (input) => input.u8(),
  send: (byte, writer) => writer.u8(byte),
};
