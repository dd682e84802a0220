/**
 * Conversion between strings and the character encodings of clients and files. Internally, all text is Unicode. All
 * incoming text is validated here. An invalid byte sequence or a NUL character fails with 22021. A character that the
 * target encoding lacks fails with 22P05.
 */
import { utf8Text } from '../../../base/bytes.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

export interface TextEncoding {
  /** PostgreSQL's name for the encoding. */
  readonly name: string;
  /**
   * Decodes the bytes from `start` to `end`. The error for an invalid sequence may quote bytes past `end`, up to
   * `limit`.
   */
  readonly decode: (bytes: Buffer, start?: number, end?: number, limit?: number) => string;
  readonly encode: (text: string) => Buffer;
}

const REPLACEMENT = '\ufffd';
/** Marks a byte that maps to no character. */
const NONE = '\0';

export const UTF8: TextEncoding = {
  name: 'UTF8',
  decode: decodeUtf8,
  encode: (text) => Buffer.from(text, 'utf8'),
};

/** SQL_ASCII performs no conversion. It behaves like UTF-8 here, because all incoming text is validated as UTF-8. */
const SQL_ASCII: TextEncoding = { ...UTF8, name: 'SQL_ASCII' };

/** Checks that the bytes are valid SQL_ASCII, which allows every byte except zero. */
export function checkSqlAscii(bytes: Buffer): void {
  if (bytes.includes(0)) throw invalidBytes(SQL_ASCII.name, [0]);
}

/** Maps each single-byte encoding to its label in the WHATWG Encoding Standard. */
const SINGLE_BYTE: ReadonlyMap<string, string> = new Map([
  ['LATIN1', 'iso-8859-1'],
  ['LATIN2', 'iso-8859-2'],
  ['LATIN3', 'iso-8859-3'],
  ['LATIN4', 'iso-8859-4'],
  ['LATIN5', 'iso-8859-9'],
  ['LATIN6', 'iso-8859-10'],
  ['LATIN7', 'iso-8859-13'],
  ['LATIN8', 'iso-8859-14'],
  ['LATIN9', 'iso-8859-15'],
  ['ISO_8859_5', 'iso-8859-5'],
  ['ISO_8859_6', 'iso-8859-6'],
  ['ISO_8859_7', 'iso-8859-7'],
  ['ISO_8859_8', 'iso-8859-8'],
  ['WIN866', 'ibm866'],
  ['WIN874', 'windows-874'],
  ['KOI8R', 'koi8-r'],
  ['KOI8U', 'koi8-u'],
  ...[0, 1, 2, 3, 4, 5, 6, 7, 8].map((n) => [`WIN125${n}`, `windows-125${n}`] as const),
]);
/** Encodings that PostgreSQL has and Quorate does not support. Only their names are recognized. */
const UNSUPPORTED_ENCODINGS = [
  'BIG5',
  'EUC_CN',
  'EUC_JIS_2004',
  'EUC_JP',
  'EUC_KR',
  'EUC_TW',
  'GB18030',
  'GBK',
  'JOHAB',
  'LATIN10',
  'MULE_INTERNAL',
  'SHIFT_JIS_2004',
  'SJIS',
  'UHC',
];
/** Alternative encoding names, in lower case and with only letters and digits. */
const ALIASES: ReadonlyMap<string, string> = new Map([
  ...[...SINGLE_BYTE].map(([name, label]) => [folded(label), name] as const),
  ['unicode', 'UTF8'] as const,
  ['koi8', 'KOI8R'] as const,
  ['win', 'WIN1251'] as const,
  ...['abc', 'tcvn', 'tcvn5712', 'vscii'].map((name) => [name, 'WIN1258'] as const),
  ['iso885916', 'LATIN10'] as const,
  ['shiftjis', 'SJIS'] as const,
  ['alt', 'WIN866'] as const,
]);
const NAMES = new Map(
  ['UTF8', 'SQL_ASCII', ...SINGLE_BYTE.keys(), ...UNSUPPORTED_ENCODINGS].map((name) => [
    folded(name),
    name,
  ]),
);

/** Returns PostgreSQL's canonical name for an encoding name or alias, or undefined if it is unknown. */
export function encodingName(text: string): string | undefined {
  const word = folded(text);
  return NAMES.get(word) ?? ALIASES.get(word);
}

const encodingCache = new Map<string, TextEncoding>([
  ['UTF8', UTF8],
  ['SQL_ASCII', SQL_ASCII],
]);

/** Returns the encoding for a name from `encodingName`, or undefined if the encoding is not supported. */
export function textEncoding(name: string): TextEncoding | undefined {
  const label = SINGLE_BYTE.get(name);
  let encoding = encodingCache.get(name);
  if (encoding !== undefined || label === undefined) return encoding;
  encoding = singleByteEncoding(name, upperHalf(name, label));
  encodingCache.set(name, encoding);
  return encoding;
}

export function decodeUtf8(bytes: Buffer, start = 0, end = bytes.length, limit = end): string {
  const text = utf8Text(bytes, start, end);
  if (!text.includes(REPLACEMENT) && !text.includes('\0')) return text;
  const invalid = firstInvalid(bytes.subarray(start, limit), text);
  if (invalid === undefined) return text;
  throw invalidBytes('UTF8', invalid);
}

function folded(name: string): string {
  return name.toLowerCase().replaceAll(/[^a-z0-9]/g, '');
}

/** Returns the characters for the bytes 128 to 255. */
function upperHalf(name: string, label: string): string {
  const bytes = Uint8Array.from({ length: 128 }, (_, i) => i + 128);
  const latin1 = Buffer.from(bytes).latin1Slice();
  if (name === 'LATIN1') return latin1;
  const text = new TextDecoder(label).decode(bytes);
  // ISO encodings map the bytes 128 to 159 to control characters. Windows code pages leave some bytes unassigned.
  if (label.startsWith('iso'))
    return latin1.slice(0, 32) + text.slice(32).replaceAll(REPLACEMENT, NONE);
  return text.replaceAll(/[\x80-\x9f\ue000-\uf8ff\ufffd]/g, NONE);
}

function singleByteEncoding(name: string, upper: string): TextEncoding {
  const bytes = new Map(Array.from(upper, (c, i) => [c, i + 128]));
  bytes.delete(NONE);
  return {
    name,
    decode: (raw, start = 0, end = raw.length) => {
      const text = raw.latin1Slice(start, end);
      if (text.includes('\0')) throw invalidBytes(name, [0]);
      return text.replaceAll(/[\x80-\xff]/g, (c) => {
        const character = upper[c.charCodeAt(0) - 128] ?? NONE;
        if (character === NONE) throw noEquivalent([c.charCodeAt(0)], name, 'UTF8');
        return character;
      });
    },
    encode: (text) => {
      const out = Buffer.allocUnsafe(text.length);
      let length = 0;
      for (const c of text) {
        const code = c.charCodeAt(0);
        const byte = code < 128 ? code : bytes.get(c);
        if (byte === undefined) throw noEquivalent(Buffer.from(c), 'UTF8', name);
        out[length++] = byte;
      }
      return out.subarray(0, length);
    },
  };
}

function invalidBytes(encoding: string, bytes: Iterable<number>): SqlError {
  return new SqlError(
    SQLSTATE.CHARACTER_NOT_IN_REPERTOIRE,
    `invalid byte sequence for encoding "${encoding}": ${formatBytes(bytes)}`,
  );
}

function noEquivalent(bytes: Iterable<number>, from: string, to: string): SqlError {
  return new SqlError(
    SQLSTATE.UNTRANSLATABLE_CHARACTER,
    `character with byte sequence ${formatBytes(bytes)} in encoding "${from}" ` +
      `has no equivalent in encoding "${to}"`,
  );
}

/** Formats bytes as PostgreSQL does in error messages: `0xc3 0x28`. */
function formatBytes(bytes: Iterable<number>): string {
  return Array.from(bytes, (byte) => `0x${byte.toString(16).padStart(2, '0')}`).join(' ');
}

/**
 * Returns the first invalid byte sequence, located through the replacement characters and NULs in the decoded `text`.
 */
function firstInvalid(bytes: Buffer, text: string): Uint8Array | undefined {
  let offset = 0;
  let from = 0;
  for (const match of text.matchAll(/[\ufffd\0]/g)) {
    offset += Buffer.byteLength(text.slice(from, match.index));
    from = match.index;
    const matches =
      bytes[offset] === 0xef && bytes[offset + 1] === 0xbf && bytes[offset + 2] === 0xbd;
    if (matches) continue;
    return bytes.subarray(offset, offset + sequenceLength(bytes[offset] ?? 0));
  }
  return undefined;
}

/** Returns the length of the UTF-8 sequence with this lead byte, or 1 if the byte cannot start a multibyte sequence. */
function sequenceLength(lead: number): number {
  if (lead >= 0xc0 && lead < 0xe0) return 2;
  if (lead >= 0xe0 && lead < 0xf0) return 3;
  return lead >= 0xf0 && lead < 0xf8 ? 4 : 1;
}
