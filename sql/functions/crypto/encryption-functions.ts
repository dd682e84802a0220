/** The symmetric encryption and ASCII armor functions of pgcrypto. Its public-key functions are not implemented. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/arrays/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { decodeUtf8 } from '../../types/text/encoding.ts';
import { BYTEA, TEXT, recordOf } from '../../types/sql-type.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import { entry, setEntry } from '../function-entry.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { cryptoError } from './block-ciphers.ts';
import type { ArmorHeader } from './pgp-armor.ts';
import { armor, armorHeaders, dearmor } from './pgp-armor.ts';
import type { PgpContext } from './pgp-messages.ts';
import { decryptMessage, encryptMessage } from './pgp-messages.ts';
import { pgpOptions } from './pgp-options.ts';
import { NO_IV, rawCrypt } from './raw-encryption.ts';
import { optional } from '../signature.ts';

function bytesOf(value: string | Uint8Array): Buffer {
  return typeof value === 'string' ? Buffer.from(value, 'utf8') : Buffer.from(value);
}

function passwordOf(text: string): Buffer {
  if (text === '') throw cryptoError('Illegal argument to function');
  return bytesOf(text);
}

const RAW = (['encrypt', 'decrypt'] as const).flatMap((way) => [
  entry(way, [BYTEA, BYTEA, TEXT], BYTEA, (data, key, method) =>
    rawCrypt(way, { data, key, method, iv: NO_IV }),
  ),
  entry(`${way}_iv`, [BYTEA, BYTEA, BYTEA, TEXT], BYTEA, (data, key, iv, method) =>
    rawCrypt(way, { data, key, method, iv }),
  ),
]);

function encrypt(
  data: string | Uint8Array,
  password: string,
  options: string | undefined,
  ctx: PgpContext,
): Uint8Array {
  const plain = { data: bytesOf(data), isText: typeof data === 'string' };
  return encryptMessage(plain, passwordOf(password), pgpOptions(options ?? ''), ctx);
}

function decryptText(
  message: Uint8Array,
  password: string,
  given: string | undefined,
  ctx: PgpContext,
): string {
  const options = pgpOptions(given ?? '');
  const { data, isText } = decryptMessage(bytesOf(message), passwordOf(password), options, ctx);
  if (!isText) throw cryptoError('Not text data');
  return decodeUtf8(data);
}

function decryptBytes(
  message: Uint8Array,
  password: string,
  given: string | undefined,
  ctx: PgpContext,
): Uint8Array {
  const options = { ...pgpOptions(given ?? ''), 'convert-crlf': 0 };
  return decryptMessage(bytesOf(message), passwordOf(password), options, ctx).data;
}

/**
 * These functions may wait for key derivation. None is marked immutable, so that no password ends up in a cached plan.
 */
export const PGP_FUNCTIONS: readonly FunctionEntry[] = [
  entry('pgp_sym_encrypt', [TEXT, TEXT, optional(TEXT)], BYTEA, encrypt, {
    volatility: 'volatile',
  }),
  entry('pgp_sym_encrypt_bytea', [BYTEA, TEXT, optional(TEXT)], BYTEA, encrypt, {
    volatility: 'volatile',
  }),
  entry('pgp_sym_decrypt', [BYTEA, TEXT, optional(TEXT)], TEXT, decryptText, {
    volatility: 'stable',
  }),
  entry('pgp_sym_decrypt_bytea', [BYTEA, TEXT, optional(TEXT)], BYTEA, decryptBytes, {
    volatility: 'stable',
  }),
];

function headersOf(
  keys: ArrayValue<string | null>,
  values: ArrayValue<string | null>,
): readonly ArmorHeader[] {
  if (keys.lengths.length > 1 || values.lengths.length !== keys.lengths.length) {
    throw new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, 'wrong number of array subscripts');
  }
  if (keys.elements.length !== values.elements.length) {
    throw new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, 'mismatched array dimensions');
  }
  return keys.elements.map((key, i) => [
    headerPart('key', key),
    headerPart('value', values.elements[i]),
  ]);
}

function headerPart(what: 'key' | 'value', text: string | null | undefined): string {
  if (typeof text !== 'string') {
    const message = `null value not allowed for header ${what}`;
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
  }
  let wrong: string | undefined;
  if (Buffer.byteLength(text) > text.length) wrong = 'non-ASCII characters';
  else if (what === 'key' && text.includes(': ')) wrong = '": "';
  else if (text.includes('\n')) wrong = 'newlines';
  if (wrong === undefined) return text;
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `header ${what} must not contain ${wrong}`);
}

export const ENCRYPTION_FUNCTIONS: readonly FunctionEntry[] = [
  ...RAW,
  ...PGP_FUNCTIONS,
  entry('armor', [BYTEA], TEXT, (data) => armor(bytesOf(data), [])),
  entry('armor', [BYTEA, TEXT_ARRAY, TEXT_ARRAY], TEXT, (data, keys, values) =>
    armor(bytesOf(data), headersOf(keys, values)),
  ),
  entry('dearmor', [TEXT], BYTEA, (text) => dearmor(text)),
];

export const ARMOR_HEADERS: SetEntry = setEntry(
  'pgp_armor_headers',
  [TEXT],
  recordOf(['key:text', 'value:text'].map(columnOfText)),
  (text) => armorHeaders(text).map((header) => listArray(header)),
);
