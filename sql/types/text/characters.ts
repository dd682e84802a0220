/**
 * String helpers shared by input, output, casts and the row codec: lengths in characters (code points), case
 * conversion, padding and code point order.
 */
import { noteBytes } from '../../../base/work-budget.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Longer strings are first searched for surrogates with a regular expression, which is many times faster than a loop.
 */
const SHORT_LENGTH = threshold('characters.SHORT_LENGTH', 256, 1);
const SURROGATE = /[\ud800-\udfff]/;
const PIECE_LENGTH = threshold('characters.PIECE_LENGTH', 1 << 14, 1);

/**
 * Applies `change` to consecutive pieces of a string, without splitting a character. This keeps temporary data small
 * for long strings.
 */
export function mapPieces<T>(text: string, change: (piece: string) => T): T[] {
  const pieces: T[] = [];
  for (let from = 0; from < text.length;) {
    const last = from + PIECE_LENGTH.value - 1;
    const to = last + ((text.codePointAt(last) ?? 0) > 0xffff ? 2 : 1);
    pieces.push(change(text.slice(from, to)));
    from = to;
  }
  return pieces;
}

/** Returns the number of code points. */
export function characterCount(text: string): number {
  if (text.length > SHORT_LENGTH.value && !SURROGATE.test(text)) return text.length;
  let count = text.length;
  for (let i = 0; i < text.length; i++) {
    if ((text.charCodeAt(i) & 0xfc00) === 0xdc00) count--;
  }
  return count;
}

/**
 * Converts case so that each character maps to exactly one character. A character that would expand, such as ß, is left
 * unchanged. The exception is İ, which becomes `i`.
 */
function convertCase(value: string, change: (text: string) => string): string {
  noteBytes(value.length);
  const whole = change(value);
  // JavaScript lowercases a sigma at the end of a word to a special form, so strings with a sigma take the slow path.
  if (whole.length === value.length && !value.includes('Σ')) return whole;
  if (value.length > PIECE_LENGTH.value + 1)
    return mapPieces(value, (piece) => convertCase(piece, change)).join('');
  return Array.from(value, (unit) => {
    const changed = change(unit);
    if (unit === 'İ') return changed.slice(0, 1);
    return characterCount(changed) === 1 ? changed : unit;
  }).join('');
}

export function upperCase(text: string): string {
  return convertCase(text, (part) => part.toUpperCase());
}

/** Converts to lower case. `citext` values are compared in this form. */
export function lowerCase(text: string): string {
  return convertCase(text, (part) => part.toLowerCase());
}

/**
 * Returns the UTF-16 offset of the character at a 0-based index, or the string's length if the index is past the end.
 */
export function offsetOfCharacter(text: string, index: number): number {
  if (index > SHORT_LENGTH.value && !SURROGATE.test(text.slice(0, index)))
    return Math.min(index, text.length);
  let offset = 0;
  for (let rest = index; rest > 0 && offset < text.length; rest--) {
    offset += (text.charCodeAt(offset) & 0xfc00) === 0xd800 && offset + 1 < text.length ? 2 : 1;
  }
  return offset;
}

/** Trims whitespace as C's `isspace` defines it, which covers fewer characters than JavaScript's `trim`. */
export function trimSpace(text: string): string {
  let start = 0;
  let end = text.length;
  while (start < end && isSpace(text.charCodeAt(start))) start++;
  while (end > start && isSpace(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}

function isSpace(code: number): boolean {
  return code === 32 || (code >= 9 && code <= 13);
}

/** Pads with spaces to `length` characters, which is how `character(n)` values are represented. */
export function padCharacters(text: string, length: number): string {
  if (text.length >= length * 2) return text;
  const missing = length - characterCount(text);
  return missing > 0 ? text + blanks(missing) : text;
}

const BLANKS = Array.from({ length: 256 }, (_, count) => ' '.repeat(count));

export function blanks(count: number): string {
  return BLANKS[count] ?? ' '.repeat(count);
}

/**
 * Compares strings in code point order. UTF-16 order differs only when a surrogate is compared with a code unit from
 * U+E000 up.
 */
export function compareText(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  const shortPrefix = SHORT_PREFIX.value;
  // There is no `===` check first. Most pairs differ early, and the loop finds that faster if a string is a V8 slice or
  // concatenation.
  for (let i = 0; i < length; i++) {
    const x = a.charCodeAt(i);
    const y = b.charCodeAt(i);
    if (x === y) {
      if (i === shortPrefix) i = endOfEqualBlocks(a, b, i + 1) - 1;
      continue;
    }
    if (x >= 0xd800 && y >= 0xd800) {
      const xIsSurrogate = x < 0xe000;
      if (xIsSurrogate !== y < 0xe000) return xIsSurrogate ? 1 : -1;
    }
    return x - y;
  }
  return a.length - b.length;
}

/** A float holds three UTF-16 units exactly. */
const ABBREVIATED_UNITS = 3;

/** Packs the `depth`-th group of units into a number that sorts as in `compareText`. */
export function abbreviateText(text: string, depth: number): number {
  let number = 0;
  for (let at = depth * ABBREVIATED_UNITS, end = at + ABBREVIATED_UNITS; at < end; at++) {
    const unit = at < text.length ? text.charCodeAt(at) : 0;
    number = number * 0x20000 + ((unit & 0xf800) === 0xd800 ? unit + 0x10000 : unit);
  }
  return number;
}

export function isSameText(a: string, b: string): boolean {
  if (a.length === b.length) noteBytes(a.length);
  return a === b;
}

const SHORT_PREFIX = threshold('characters.SHORT_PREFIX', 256, 1);
const BLOCK_UNITS = threshold('characters.BLOCK_UNITS', 4096, 1);

/** Skips a long common prefix with V8's own comparison, which is much faster than a loop. */
function endOfEqualBlocks(a: string, b: string, from: number): number {
  const units = BLOCK_UNITS.value;
  let at = from;
  while (at < a.length && a.slice(at, at + units) === b.slice(at, at + units)) at += units;
  noteBytes(Math.min(at + units, a.length));
  return at;
}
