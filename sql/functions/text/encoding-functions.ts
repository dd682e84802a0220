/** Character encoding functions: conversion between text and bytes, and the lookup of encoding names. */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { characterCount } from '../../types/text/characters.ts';
import type { TextEncoding } from '../../types/text/encoding.ts';
import { checkSqlAscii, encodingName, textEncoding } from '../../types/text/encoding.ts';
import { BYTEA, INT4, NAME, TEXT } from '../../types/sql-type.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { entry } from '../function-entry.ts';
import type { Implementation, ParameterList, ResultOf } from '../signature.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { asBuffer } from '../../../base/bytes.ts';

/** Encoding names, indexed by their id in PostgreSQL. */
const ENCODINGS_BY_ID = (
  'SQL_ASCII EUC_JP EUC_CN EUC_KR EUC_TW EUC_JIS_2004 UTF8 MULE_INTERNAL LATIN1 LATIN2 LATIN3 LATIN4 LATIN5 ' +
  'LATIN6 LATIN7 LATIN8 LATIN9 LATIN10 WIN1256 WIN1258 WIN866 WIN874 KOI8R WIN1251 WIN1252 ISO_8859_5 ' +
  'ISO_8859_6 ISO_8859_7 ISO_8859_8 WIN1250 WIN1253 WIN1254 WIN1255 WIN1257 KOI8U SJIS BIG5 GBK UHC GB18030 ' +
  'JOHAB SHIFT_JIS_2004'
).split(' ');

function encodingOf(text: string, role: 'source ' | 'destination ' | ''): TextEncoding {
  const name = encodingName(text);
  if (name === undefined) {
    const message = `invalid ${role}encoding name "${text}"`;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }
  const encoding = textEncoding(name);
  if (encoding === undefined) throw notSupported(`encoding "${name}" is not supported`);
  return encoding;
}

function decoded(bytes: Buffer, encoding: TextEncoding): string {
  if (encoding.name === 'SQL_ASCII') checkSqlAscii(bytes);
  return encoding.decode(bytes);
}

function lengthIn(bytes: Buffer, encoding: TextEncoding): number {
  if (encoding.name !== 'SQL_ASCII') return characterCount(encoding.decode(bytes));
  checkSqlAscii(bytes);
  return bytes.length;
}

function encoded(text: string, encoding: string): Uint8Array {
  return encodingOf(encoding, 'destination ').encode(text);
}

/** Groups of encodings that convert directly into each other. All other conversions must be to or from UTF8. */
const CONVERTIBLE = [
  ['KOI8R', 'WIN1251', 'WIN866', 'ISO_8859_5'],
  ['LATIN2', 'WIN1250'],
];

function converted(bytes: Buffer, from: TextEncoding, to: TextEncoding): Uint8Array {
  const names = [from.name, to.name];
  if (from.name === 'SQL_ASCII') {
    checkSqlAscii(bytes);
    // The bytes are only validated, not converted.
    if (to !== from) to.decode(bytes);
    return bytes;
  }
  const text = from.decode(bytes);
  if (bytes.length === 0 || from === to || to.name === 'SQL_ASCII') return bytes;
  const isKnown = (group: readonly string[]): boolean =>
    names.every((name) => group.includes(name));
  if (names.includes('UTF8') || CONVERTIBLE.some(isKnown)) return to.encode(text);
  throw new SqlError(
    SQLSTATE.UNDEFINED_FUNCTION,
    `default conversion function for encoding "${from.name}" to "${to.name}" does not exist`,
  );
}

/** Defines a stable function. PostgreSQL does not mark conversions immutable, because users can define their own. */
function stable<const A extends ParameterList, R extends SqlType>(
  name: string,
  parameters: A,
  resultType: R,
  impl: Implementation<A, ResultOf<R>>,
): FunctionEntry {
  return entry(name, parameters, resultType, impl, { volatility: 'stable' });
}

export const ENCODING_FUNCTIONS: readonly FunctionEntry[] = [
  stable('convert_to', [TEXT, NAME], BYTEA, (text, name) => encoded(text, name)),
  stable('convert_from', [BYTEA, NAME], TEXT, (bytes, name) =>
    decoded(asBuffer(bytes), encodingOf(name, 'source ')),
  ),
  stable('convert', [BYTEA, NAME, NAME], BYTEA, (bytes, from, to) =>
    converted(asBuffer(bytes), encodingOf(from, 'source '), encodingOf(to, 'destination ')),
  ),
  stable('length', [BYTEA, NAME], INT4, (bytes, name) =>
    lengthIn(asBuffer(bytes), encodingOf(name, '')),
  ),
  stable('pg_client_encoding', [], NAME, (ctx) => ctx.setting('client_encoding') ?? 'UTF8'),
  stable('getdatabaseencoding', [], NAME, () => 'UTF8'),
  stable('pg_encoding_to_char', [INT4], NAME, (id) => ENCODINGS_BY_ID[id] ?? ''),
  stable('pg_char_to_encoding', [NAME], INT4, (name) =>
    ENCODINGS_BY_ID.indexOf(encodingName(name) ?? ''),
  ),
];
