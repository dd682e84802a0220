/**
 * Decodes the backslash escapes of E'' strings (section 4.1.2.2 of PostgreSQL's manual). Octal and hexadecimal escapes
 * are UTF-8 bytes. `\u` and `\U` are code points, and two consecutive surrogates form one character.
 */
import { errorPosition, SqlError, syntaxErrorNear } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { UnicodeProblem } from './unicode-escapes.ts';

const UNICODE_MESSAGES = {
  escape: 'invalid Unicode escape',
  value: 'invalid Unicode escape value',
  pair: 'invalid Unicode surrogate pair',
};

const CODE_POINT = /^\\(?:u([0-9A-Fa-f]{4})|U([0-9A-Fa-f]{8}))/u;

const SIMPLE: ReadonlyMap<string, number> = new Map([
  ['b', 8],
  ['f', 12],
  ['n', 10],
  ['r', 13],
  ['t', 9],
]);

/** Returns the decoded string, or an error if an escape is malformed. `from` is the offset of `raw` in `text`. */
export function decodeEscapes(raw: string, text: string, from: number): string | SqlError {
  if (!raw.includes('\\')) return raw;
  const bytes: Buffer[] = [];
  const byte = (value: number): number => bytes.push(Buffer.of(value));
  for (let i = 0; i < raw.length;) {
    if (raw.charAt(i) !== '\\') {
      const next = raw.indexOf('\\', i);
      const end = next < 0 ? raw.length : next;
      bytes.push(Buffer.from(raw.slice(i, end), 'utf8'));
      i = end;
      continue;
    }
    const rest = raw.slice(i + 1, i + 10);
    const octal = /^[0-7]{1,3}/u.exec(rest);
    const hex = /^x([0-9A-Fa-f]{1,2})/u.exec(rest);
    if (octal !== null) byte(parseInt(octal[0], 8) & 255);
    else if (hex !== null) byte(parseInt(hex[1] ?? '', 16));
    else if (rest.startsWith('u') || rest.startsWith('U')) {
      const found = unicodeEscape(raw, i);
      if ('kind' in found) return invalidUnicode(raw, found, text, from);
      bytes.push(Buffer.from(String.fromCodePoint(found.codePoint), 'utf8'));
      i += found.length;
      continue;
    } else {
      const character = String.fromCodePoint(rest.codePointAt(0) ?? 92);
      const simple = SIMPLE.get(character);
      bytes.push(Buffer.from(simple === undefined ? character : String.fromCharCode(simple)));
      i += 1 + character.length;
      continue;
    }
    i += 1 + (octal ?? hex ?? [''])[0].length;
  }
  return toText(Buffer.concat(bytes));
}

interface UnicodeFault extends Pick<UnicodeProblem, 'kind'> {
  /** Offset of the problem in the raw string. */
  readonly at: number;
}

function unicodeEscape(
  raw: string,
  at: number,
): { readonly codePoint: number; readonly length: number } | UnicodeFault {
  const first = CODE_POINT.exec(raw.slice(at, at + 10));
  if (first === null) return { kind: 'escape', at };
  const codePoint = parseInt(first[1] ?? first[2] ?? '', 16);
  const length = first[0].length;
  if (codePoint === 0 || codePoint > 0x10ffff) return { kind: 'value', at };
  if (codePoint < 0xd800 || codePoint > 0xdfff) return { codePoint, length };
  if (codePoint > 0xdbff) return { kind: 'pair', at };
  const second = CODE_POINT.exec(raw.slice(at + length, at + length + 10));
  const low = parseInt(second?.[1] ?? second?.[2] ?? '0', 16);
  if (second === null || low < 0xdc00 || low > 0xdfff) return { kind: 'pair', at: at + length };
  return {
    codePoint: (codePoint - 0xd800) * 0x400 + (low - 0xdc00) + 0x10000,
    length: length + second[0].length,
  };
}

/** Builds the error for an invalid escape in a U&'' string. */
export function unicodeError({ kind }: UnicodeProblem, position: number): SqlError {
  const hint = 'Unicode escapes must be \\XXXX or \\+XXXXXX.';
  const extra = kind === 'escape' ? { position, hint } : { position };
  return new SqlError(SQLSTATE.SYNTAX_ERROR, UNICODE_MESSAGES[kind], extra);
}

/** Builds the error for an invalid Unicode escape in an E'' string. */
function invalidUnicode(raw: string, fault: UnicodeFault, text: string, from: number): SqlError {
  const position = errorPosition(text, from + fault.at);
  const message = UNICODE_MESSAGES[fault.kind];
  if (fault.kind === 'escape') {
    return new SqlError(SQLSTATE.INVALID_ESCAPE_SEQUENCE, message, {
      position,
      hint: 'Unicode escapes must be \\uXXXX or \\UXXXXXXXX.',
    });
  }
  const rest = raw.slice(fault.at);
  const near = CODE_POINT.exec(rest)?.[0] ?? Array.from(rest)[0] ?? "'";
  return syntaxErrorNear(message, near, position);
}

/** Decodes the bytes. Returns an error if the escapes produced invalid UTF-8 or a zero byte. */
function toText(bytes: Buffer): string | SqlError {
  const zero = bytes.indexOf(0);
  const decoded = bytes.toString('utf8');
  const bad = zero >= 0 ? zero : bytes.equals(Buffer.from(decoded, 'utf8')) ? -1 : firstBad(bytes);
  if (bad < 0) return decoded;
  const value = (bytes[bad] ?? 0).toString(16).padStart(2, '0');
  return new SqlError(
    SQLSTATE.CHARACTER_NOT_IN_REPERTOIRE,
    `invalid byte sequence for encoding "UTF8": 0x${value}`,
  );
}

/** Finds the first invalid byte by comparing the input with its UTF-8 round trip. */
function firstBad(bytes: Buffer): number {
  const again = Buffer.from(bytes.toString('utf8'), 'utf8');
  let at = 0;
  while (at < bytes.length && bytes[at] === again[at]) at++;
  return at;
}
