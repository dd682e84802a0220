/**
 * The format of `tsvector`, used both in memory and on disk. Lexemes are sorted by their bytes. Each entry has the
 * word's length and its number of places (two bytes each), the word in UTF-8, and the sorted places. A place is two
 * bytes: a weight in the top two bits (0 for D to 3 for A) and a position in the rest.
 */
import { ByteWriter, utf8Text } from '../../../base/bytes.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum } from '../datum.ts';
import { WORD_BYTES_MAX, WordReader, isSpace, quotedWord } from './word-reader.ts';
import { spend } from '../../../base/work-budget.ts';

interface Lexeme {
  readonly word: string;
  readonly places: readonly number[];
}

export const POSITION_MAX = 16_383;
export const PLACES_MAX = 256;
export const WEIGHT_LETTERS = 'DCBA';
const BYTES_MAX = 1_048_575;
const HEAD = 4;

export function placeOf(position: number, weight = 0): number {
  return (weight << 14) | Math.min(position, POSITION_MAX);
}

export function positionOf(place: number): number {
  return place & POSITION_MAX;
}

export function weightOf(place: number): number {
  return place >> 14;
}

/**
 * Sorts a lexeme's weighted positions, keeping only the highest weight for each position and at most `PLACES_MAX`
 * positions.
 */
function inOrder(places: readonly number[]): readonly number[] {
  if (places.length < 2) return places;
  return places
    .toSorted((a, b) => positionOf(a) - positionOf(b) || b - a)
    .filter((place, i, all) => i === 0 || positionOf(place) !== positionOf(all[i - 1] ?? 0))
    .slice(0, PLACES_MAX);
}

/** Builds a `tsvector` from lexemes in any order, merging those with the same word. */
export class VectorBuilder {
  readonly #places = new Map<string, number[]>();
  #length = 0;

  add(word: string, places: readonly number[]): void {
    let known = this.#places.get(word);
    if (known === undefined) {
      this.#places.set(word, (known = []));
      checkSize((this.#length += word.length));
    }
    for (const place of places) if (place !== known.at(-1)) known.push(place);
  }

  finish(): Uint8Array {
    const entries = Array.from(this.#places, ([word, places]) => {
      const isAscii = Buffer.byteLength(word) === word.length;
      return { bytes: isAscii ? word : Buffer.from(word).latin1Slice(), places: inOrder(places) };
    }).sort((a, b) => (a.bytes < b.bytes ? -1 : 1));
    const writer = new ByteWriter();
    let size = 0;
    for (const { bytes, places } of entries) {
      writer.u16(bytes.length);
      writer.u16(places.length);
      writer.latin1(bytes);
      for (const place of places) writer.u16(place);
      size = sizeWith(size, bytes.length, places.length);
    }
    checkSize(size);
    return writer.copy();
  }
}

/**
 * Adds one lexeme to `size` as PostgreSQL would store it. The size limit and the sort order both depend on that size.
 */
function sizeWith(size: number, wordBytes: number, places: number): number {
  const behind = size + wordBytes;
  return places === 0 ? behind : behind + (behind % 2) + 2 + places * 2;
}

function checkSize(size: number): void {
  if (size <= BYTES_MAX) return;
  const message = `string is too long for tsvector (${size} bytes, max ${BYTES_MAX} bytes)`;
  throw new SqlError('54000', message);
}

export function checkedWord(word: string): string {
  const bytes = Buffer.byteLength(word);
  if (bytes <= WORD_BYTES_MAX) return word;
  throw new SqlError('54000', `word is too long (${bytes} bytes, max ${WORD_BYTES_MAX} bytes)`);
}

export function vectorOf(lexemes: Iterable<Lexeme>): Uint8Array {
  const builder = new VectorBuilder();
  for (const { word, places } of lexemes) builder.add(word, places);
  return builder.finish();
}

function u16(bytes: Uint8Array, at: number): number {
  return ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
}

function endOfEntry(bytes: Uint8Array, at: number): number {
  return at + HEAD + u16(bytes, at) + 2 * u16(bytes, at + 2);
}

function placesAt(bytes: Uint8Array, at: number): number[] {
  const places: number[] = [];
  const end = endOfEntry(bytes, at);
  for (let i = at + HEAD + u16(bytes, at); i < end; i += 2) places.push(u16(bytes, i));
  return places;
}

export function lexemesOf(vector: Datum): Lexeme[] {
  const { buffer, byteOffset, length } = vector as Uint8Array;
  const bytes = Buffer.from(buffer, byteOffset, length);
  const lexemes: Lexeme[] = [];
  for (let at = 0; at < length; at = endOfEntry(bytes, at)) {
    const word = utf8Text(bytes, at + HEAD, at + HEAD + u16(bytes, at));
    lexemes.push({ word, places: placesAt(bytes, at) });
  }
  return lexemes;
}

interface FoundLexeme {
  /** Byte offset of the lexeme in its vector, which also identifies and orders it. */
  readonly at: number;
  readonly places: readonly number[];
}

const SEARCHED_BYTES_PER_STEP = 64;

/** Finds the lexeme that equals `word`, or with `isPrefix` all lexemes that start with it. */
export function findLexemes(vector: Datum, word: Uint8Array, isPrefix: boolean): FoundLexeme[] {
  const bytes = vector as Uint8Array;
  const found: FoundLexeme[] = [];
  let at = 0;
  for (; at < bytes.length; at = endOfEntry(bytes, at)) {
    const length = u16(bytes, at);
    let order = 0;
    for (let i = 0; order === 0 && i < word.length; i++) {
      order = i < length ? (bytes[at + HEAD + i] ?? 0) - (word[i] ?? 0) : -1;
    }
    if (order < 0) continue;
    if (order > 0 || (!isPrefix && length > word.length)) break;
    found.push({ at, places: placesAt(bytes, at) });
  }
  spend(at / SEARCHED_BYTES_PER_STEP + found.length);
  return found;
}

const PLACE = /(\d+)([a-d*]?)/iy;

export function parseVector(text: string): Uint8Array {
  const reader = new WordReader(text, 'tsvector');
  const builder = new VectorBuilder();
  while (reader.next() !== '') {
    const word = checkedWord(reader.word(':'));
    const places: number[] = [];
    for (let before = ':'; reader.char === before; before = ',') {
      reader.at++;
      const [, digits, letter = ''] = reader.take(PLACE) ?? [];
      if (digits === undefined) throw reader.error();
      if (Number(digits) === 0) throw reader.error('wrong position info in tsvector');
      const weight = WEIGHT_LETTERS.indexOf(letter.toUpperCase().replace('*', 'A'));
      places.push(placeOf(Number(digits), weight));
    }
    if (places.length > 0 && reader.char !== '' && !isSpace(reader.char)) throw reader.error();
    builder.add(word, places);
  }
  return builder.finish();
}

export function formatVector(vector: Datum): string {
  const shown = (place: number): string =>
    `${positionOf(place)}${weightOf(place) === 0 ? '' : WEIGHT_LETTERS.charAt(weightOf(place))}`;
  return lexemesOf(vector)
    .map(({ word, places }) => {
      return quotedWord(word) + (places.length === 0 ? '' : `:${places.map(shown).join()}`);
    })
    .join(' ');
}

/** Returns a sort key in PostgreSQL's order: by size first, then lexeme by lexeme. */
export function vectorSortKey(vector: Datum): Uint8Array {
  const lexemes = lexemesOf(vector);
  const size = lexemes.reduce((sum, { word, places }) => {
    return sizeWith(sum, Buffer.byteLength(word), places.length);
  }, 0);
  const writer = new ByteWriter();
  writer.u32(size + lexemes.length * HEAD);
  writer.u32(lexemes.length);
  for (const { word, places } of lexemes) {
    writer.u8(places.length === 0 ? 1 : 0);
    writer.utf8(`${word}\0`);
    writer.u16(PLACES_MAX - places.length);
    for (const place of places) writer.u16(0xffff - ((positionOf(place) << 2) | weightOf(place)));
  }
  return writer.copy();
}
