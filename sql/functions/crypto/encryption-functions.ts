/** The symmetric encryption and ASCII armor functions of pgcrypto. Its public-key functions are not implemented. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/arrays/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { decodeUtf8 } from '../../types/text/encoding.ts';
import { BYTEA, TEXT, recordOf } from '../../types/sql-type.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { entry } from '../function-entry.ts';
import type { ScalarImpl } from '../function-types.ts';
import type { SetEntry } from '../set-functions.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { cryptoError } from './block-ciphers.ts';
import type { ArmorHeader } from './pgp-armor.ts';
import { armor, armorHeaders, dearmor } from './pgp-armor.ts';
import { decryptMessage, encryptMessage } from './pgp-messages.ts';
import { pgpOptions } from './pgp-options.ts';
import { NO_IV, rawCrypt } from './raw-encryption.ts';

function bytesOf(value: Datum | undefined): Buffer {
  return typeof value === 'string' ? Buffer.from(value, 'utf8') : Buffer.from(value as Uint8Array);
}

function passwordOf(text: Datum | undefined): Buffer {
  if (text === '') throw cryptoError('Illegal argument to function');
  return bytesOf(text);
}

const RAW = (['encrypt', 'decrypt'] as const).flatMap((way) => {
  const impl: ScalarImpl = (args) => {
    const [data, key, iv] = args as readonly [Uint8Array, Uint8Array, Uint8Array];
    const method = args.at(-1) as string;
    return rawCrypt(way, { data, key, method, iv: args.length === 4 ? iv : NO_IV });
  };
  return [
    entry(way, [BYTEA, BYTEA, TEXT], BYTEA, impl),
    entry(`${way}_iv`, [BYTEA, BYTEA, BYTEA, TEXT], BYTEA, impl),
  ];
});

const encrypt: ScalarImpl = ([data, password, options = ''], ctx) => {
  const plain = { data: bytesOf(data), isText: typeof data === 'string' };
  return encryptMessage(plain, passwordOf(password), pgpOptions(options as string), ctx);
};

function decrypt(wantsText: boolean): ScalarImpl {
  return ([message, password, given = ''], ctx) => {
    const options = pgpOptions(given as string);
    const how = wantsText ? options : { ...options, 'convert-crlf': 0 };
    const { data, isText } = decryptMessage(bytesOf(message), passwordOf(password), how, ctx);
    if (!wantsText) return data;
    if (!isText) throw cryptoError('Not text data');
    return decodeUtf8(data);
  };
}

/**
 * These functions may wait for key derivation. None is marked immutable, so that no password ends up in a cached plan.
 */
export const PGP_FUNCTIONS: readonly FunctionEntry[] = [[TEXT], [TEXT, TEXT]].flatMap((rest) => [
  entry('pgp_sym_encrypt', [TEXT, ...rest], BYTEA, encrypt, { volatility: 'volatile' }),
  entry('pgp_sym_encrypt_bytea', [BYTEA, ...rest], BYTEA, encrypt, { volatility: 'volatile' }),
  entry('pgp_sym_decrypt', [BYTEA, ...rest], TEXT, decrypt(true), { volatility: 'stable' }),
  entry('pgp_sym_decrypt_bytea', [BYTEA, ...rest], BYTEA, decrypt(false), { volatility: 'stable' }),
]);

function headersOf(keys: ArrayValue, values: ArrayValue): readonly ArmorHeader[] {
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

function headerPart(what: 'key' | 'value', text: Datum | undefined): string {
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
  entry('armor', [BYTEA], TEXT, ([data]) => armor(bytesOf(data), [])),
  entry('armor', [BYTEA, TEXT_ARRAY, TEXT_ARRAY], TEXT, ([data, keys, values]) =>
    armor(bytesOf(data), headersOf(keys as ArrayValue, values as ArrayValue)),
  ),
  entry('dearmor', [TEXT], BYTEA, ([text]) => dearmor(text as string)),
];

export const ARMOR_HEADERS: SetEntry = {
  name: 'pgp_armor_headers',
  argTypes: [TEXT],
  resultType: recordOf(['key:text', 'value:text'].map(columnOfText)),
  volatility: 'immutable',
  rows: ([text]) => armorHeaders(text as string).map((header) => listArray(header)),
};
