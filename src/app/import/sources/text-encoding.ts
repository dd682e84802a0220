/**
 * Detects the encoding of a text file and decodes it. A byte order mark determines the encoding. Without one, the whole
 * file is scanned, because the first non-ASCII character may come late.
 */
import { isAscii, isUtf8 } from 'node:buffer';
import fs from 'node:fs';
import { ImportError } from '../import-error.ts';
import { findOddText } from './western-text.ts';

const CHUNK_BYTES = 256 * 1024;
/** Maximum number of continuation bytes in a UTF-8 character. */
const TAIL_BYTES = 3;
/** A word longer than this may be split across chunks when the text is checked for a wrong encoding. */
const WORD_CHARS_MAX = 200;
const WESTERN = 'windows-1252';
/** Matches the UTF-8 bytes of an accented Latin letter or of typographic punctuation. */
const UTF8_LETTER = /[\xc3-\xc5][\x80-\xbf]|\xe2\x80[\x80-\xbf]/;

const BYTE_ORDER_MARKS: readonly (readonly [encoding: string, bytes: readonly number[]])[] = [
  ['utf-8', [0xef, 0xbb, 0xbf]],
  ['utf-16le', [0xff, 0xfe]],
  ['utf-16be', [0xfe, 0xff]],
];

/**
 * Returns the name of the file's encoding. `chosen` is the value of `--encoding`, which may be any WHATWG encoding
 * label and overrides detection.
 */
export async function detectEncoding(file: string, chosen?: string): Promise<string> {
  if (chosen !== undefined) return nameOf(chosen);
  let beginning: Buffer | undefined;
  let tail = Buffer.alloc(0);
  const before = { lineCount: 0, hasUtf8: false };
  for await (const piece of readChunks(file)) {
    if (beginning === undefined) {
      beginning = piece;
      if (/^(?:\xff\xfe\0\0|\0\0\xfe\xff)/.test(piece.toString('latin1', 0, 4))) {
        throw new ImportError('the file is in UTF-32, which is not supported; save it as UTF-8');
      }
      const wide = markedEncoding(piece) ?? unmarkedUtf16(piece);
      if (wide !== undefined) return wide;
    }
    const bytes = Buffer.concat([tail, piece]);
    const whole = wholeCharacters(bytes);
    if (!isUtf8(bytes.subarray(0, whole))) return oneByteEncoding(file, bytes, before);
    tail = bytes.subarray(whole);
    before.lineCount += count(bytes.subarray(0, whole), 0x0a);
    before.hasUtf8 ||= !isAscii(piece);
  }
  return tail.length === 0 ? 'utf-8' : oneByteEncoding(file, tail, before);
}

/** Yields the decoded text in chunks, without a byte order mark. Throws on bytes that are invalid in the encoding. */
export async function* decodedText(file: string, encoding: string): AsyncIterable<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  try {
    for await (const piece of readChunks(file)) yield decoder.decode(piece, { stream: true });
    yield decoder.decode();
  } catch (error) {
    if ((error as { code?: string }).code !== 'ERR_ENCODING_INVALID_ENCODED_DATA') throw error;
    throw new ImportError(
      `the text is not valid ${encoding}; correct the line, or use --encoding to specify the file's encoding`,
      { line: await firstInvalidLine(file, encoding) },
    );
  }
}

async function firstInvalidLine(file: string, encoding: string): Promise<number> {
  const decoder = new TextDecoder(encoding);
  let line = 1;
  for await (const piece of readChunks(file)) {
    const text = decoder.decode(piece, { stream: true });
    const at = text.indexOf('\ufffd');
    line += lineEndsIn(at === -1 ? text : text.slice(0, at));
    if (at !== -1) break;
  }
  return line;
}

function readChunks(file: string): AsyncIterable<Buffer> {
  return fs.createReadStream(file, { highWaterMark: CHUNK_BYTES });
}

function nameOf(chosen: string): string {
  try {
    return new TextDecoder(chosen).encoding;
  } catch {
    throw new ImportError(
      `unknown encoding "${chosen}"; use --encoding with a name such as utf-8, windows-1252 or utf-16le`,
    );
  }
}

function markedEncoding(beginning: Buffer): string | undefined {
  return BYTE_ORDER_MARKS.find(([, mark]) => mark.every((byte, i) => beginning[i] === byte))?.[0];
}

/** Detects UTF-16 without a byte order mark. In Latin-script text, nearly every second byte is zero. */
function unmarkedUtf16(beginning: Buffer): string | undefined {
  const sample = beginning.subarray(0, 1024);
  const zerosAt = (first: number): number =>
    sample.filter((byte, i) => i % 2 === first && byte === 0).length;
  const [even, odd] = [zerosAt(0), zerosAt(1)];
  const manyZeros = sample.length / 4;
  if (odd > manyZeros && even === 0) return 'utf-16le';
  return even > manyZeros && odd === 0 ? 'utf-16be' : undefined;
}

/** Returns the length of `bytes` without an incomplete UTF-8 character at the end. */
function wholeCharacters(bytes: Buffer): number {
  for (let back = 1; back <= Math.min(TAIL_BYTES, bytes.length); back++) {
    const byte = bytes[bytes.length - back] ?? 0;
    if (byte < 0x80) break;
    const length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2;
    if (byte >= 0xc0) return length > back ? bytes.length - back : bytes.length;
  }
  return bytes.length;
}

/**
 * Handles a file that is not valid UTF-8. Returns windows-1252 if all of the text looks like a Western European
 * language, and throws otherwise.
 */
async function oneByteEncoding(
  file: string,
  bytes: Buffer,
  before: { readonly lineCount: number; readonly hasUtf8: boolean },
): Promise<string> {
  if (before.hasUtf8 || UTF8_LETTER.test(bytes.toString('latin1'))) {
    const [asUtf8 = ''] = bytes.toString('utf8').split('\ufffd', 1);
    throw new ImportError(
      'only part of the file is valid UTF-8; save the file in one encoding, ' +
        'or use --encoding if the whole file has another encoding',
      { line: before.lineCount + asUtf8.split('\n').length },
    );
  }
  let line = 1;
  let rest = '';
  for await (const piece of decodedText(file, WESTERN)) {
    const text = rest + piece;
    // A word cut off at the end of this chunk is checked with the next chunk. The final chunk is always empty.
    const tail = piece === '' ? '' : text.slice(-WORD_CHARS_MAX);
    rest = /[^\s,;]*$/.exec(tail)?.[0] ?? '';
    checkWestern(text.slice(0, text.length - rest.length), line);
    line += lineEndsIn(text);
  }
  return WESTERN;
}

function checkWestern(text: string, firstLine: number): void {
  const at = findOddText(text);
  if (at === -1) return;
  const start = /[^\s,;]*$/.exec(text.slice(Math.max(0, at - WORD_CHARS_MAX), at))?.[0] ?? '';
  const end = /^[^\s,;]*/.exec(text.slice(at, at + WORD_CHARS_MAX))?.[0] ?? '';
  throw new ImportError(
    'the text is not UTF-8 and does not look Western European; specify its encoding, for example with --encoding ' +
      'windows-1250 (Central European), windows-1251 (Cyrillic), macintosh, or windows-1252 if this value looks correct',
    { line: firstLine + lineEndsIn(text.slice(0, at)), value: start + end },
  );
}

function lineEndsIn(text: string): number {
  return text.match(/\r\n?|\n/g)?.length ?? 0;
}

function count(bytes: Buffer, wanted: number): number {
  let found = 0;
  for (let i = bytes.indexOf(wanted); i !== -1; i = bytes.indexOf(wanted, i + 1)) found++;
  return found;
}
