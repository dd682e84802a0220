/**
 * The text format of arrays, such as `{1,2,NULL}` or `{{a,"b c"},{d,e}}`. Bounds are written first if they do not start
 * at 1: `[2:4]={1,2,3}`. The file also handles `int2vector` and `oidvector`, which are written as `1 2 3`.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import {
  EMPTY_ARRAY,
  MAX_DIMENSIONS,
  checkCount,
  countElements,
  listArray,
  tooManyDimensions,
} from './array.ts';
import type { ArrayValue, Datum } from '../datum.ts';
import { backslashEscaped, escaped } from '../text/escaping.ts';

type ReadElement = (text: string) => Datum;
type WriteElement = (datum: Datum) => string;

/**
 * Matches an element that needs no quotes: it has no ASCII whitespace, quote, backslash or brace, and is not the word
 * NULL.
 */
const PLAIN = /^(?!null$)[^ \t\n\r\v\f"\\{}]+$/i;
const BLANK = /[ \t\n\r\v\f]/;

export function encodeArray(array: ArrayValue, write: WriteElement, delimiter = ','): string {
  const { lengths, lowerBounds, elements } = array;
  if (lengths.length === 0) return '{}';
  let at = 0;
  const level = (depth: number): string => {
    if (depth === lengths.length) return quoted(elements[at++] ?? null, write, delimiter);
    const members = new Array<string>(lengths[depth] ?? 0);
    for (let i = 0; i < members.length; i++) members[i] = level(depth + 1);
    return `{${members.join(delimiter)}}`;
  };
  const content = level(0);
  if (lowerBounds.every((lower) => lower === 1)) return content;
  const bounds = lowerBounds.map((lower, i) => `[${lower}:${lower + (lengths[i] ?? 0) - 1}]`);
  return `${bounds.join('')}=${content}`;
}

/** Formats the elements of a one-dimensional array, without the enclosing braces. */
export function encodeElements(
  elements: readonly Datum[],
  write: WriteElement,
  delimiter: string,
): string {
  return elements.map((element) => quoted(element, write, delimiter)).join(delimiter);
}

function quoted(element: Datum, write: WriteElement, delimiter: string): string {
  if (element === null) return 'NULL';
  const text = write(element);
  return PLAIN.test(text) && !text.includes(delimiter)
    ? text
    : `"${escaped(text, /"+|\\+/g, backslashEscaped)}"`;
}

export function encodeVector(array: ArrayValue, write: WriteElement): string {
  return array.elements.map(write).join(' ');
}

export function decodeVector(text: string, read: ReadElement): ArrayValue {
  const elements = text.split(/\s+/).filter((part) => part !== '');
  return { lengths: [elements.length], lowerBounds: [0], elements: elements.map(read) };
}

export function decodeArray(text: string, read: ReadElement, delimiter = ','): ArrayValue {
  const bounds = readBounds(text);
  const { lengths, parts } = new ContentReader(text.slice(bounds.end), delimiter).read();
  if (bounds.lengths.length > 0 && bounds.lengths.join() !== lengths.join()) {
    throw malformed(text, 'Specified array dimensions do not match array contents.');
  }
  const lowerBounds = bounds.lengths.length > 0 ? bounds.lowerBounds : lengths.map(() => 1);
  if (countElements(lengths, lowerBounds) === 0) return EMPTY_ARRAY;
  const elements = parts.map((part) => (part === undefined ? null : read(part)));
  return lengths.length === 1 && lowerBounds[0] === 1
    ? listArray(elements)
    : { lengths, lowerBounds, elements };
}

function malformed(text: string, detail: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_TEXT_REPRESENTATION, `malformed array literal: "${text}"`, {
    detail,
  });
}

interface Bounds {
  readonly lengths: readonly number[];
  readonly lowerBounds: readonly number[];
  /** Offset of the opening brace. */
  readonly end: number;
}

/** Parses the optional bounds before the opening brace, such as `[2:4][3]=`. */
function readBounds(text: string): Bounds {
  const lengths: number[] = [];
  const lowerBounds: number[] = [];
  let at = 0;
  const take = (pattern: RegExp): string => {
    pattern.lastIndex = at;
    const found = pattern.exec(text)?.[0] ?? '';
    at += found.length;
    return found;
  };
  const skip = (): string => take(/[ \t\n\r\v\f]*/y);
  const number = (detail: string): number => {
    const digits = take(/[\d+-]*/y);
    if (digits === '') throw malformed(text, detail);
    return parseInt(digits, 10) | 0;
  };
  for (skip(); take(/\[/y) !== ''; skip()) {
    if (lengths.length >= MAX_DIMENSIONS) throw tooManyDimensions(lengths.length + 1);
    const first = number('"[" must introduce explicitly-specified array dimensions.');
    const isRange = take(/:/y) !== '';
    const upper = isRange ? number('Missing array dimension value.') : first;
    const lower = isRange ? first : 1;
    if (take(/\]/y) === '') throw malformed(text, 'Missing "]" after array dimensions.');
    if (upper < lower) {
      const message = 'upper bound cannot be less than lower bound';
      throw new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, message);
    }
    lengths.push(upper - lower + 1);
    lowerBounds.push(lower);
  }
  const hasBounds = lengths.length > 0;
  if (hasBounds && take(/=/y) === '') {
    throw malformed(text, 'Missing "=" after array dimensions.');
  }
  skip();
  if (text[at] !== '{') {
    const detail = hasBounds
      ? 'Array contents must start with "{".'
      : 'Array value must start with "{" or dimension information.';
    throw malformed(text, detail);
  }
  return { lengths, lowerBounds, end: at };
}

/** The kind of the last token read, which determines what may follow. */
type Last = 'nothing' | 'open' | 'element' | 'close' | 'delimiter' | 'delimiter of arrays';

/**
 * Parses the braces and elements of an array literal. All elements must have the same nesting depth as the first one.
 */
class ContentReader {
  readonly #text: string;
  /** A comma or a semicolon, depending on the element type. */
  readonly #delimiter: string;
  #at = 0;
  #last: Last = 'nothing';
  /** Number of members read so far in each open array, outermost first. */
  readonly #open: number[] = [];
  /** Length of the closed arrays at each depth. All arrays at one depth must have the same length. */
  readonly #lengths: number[] = [];
  #depth: number | undefined;
  readonly #parts: (string | undefined)[] = [];

  constructor(text: string, delimiter: string) {
    this.#delimiter = delimiter;
    this.#text = text;
  }

  read(): { readonly lengths: readonly number[]; readonly parts: readonly (string | undefined)[] } {
    do this.#next();
    while (this.#open.length > 0);
    for (; this.#at < this.#text.length; this.#at++) {
      if (!BLANK.test(this.#char())) throw this.#error('Junk after closing right brace.');
    }
    return { lengths: this.#parts.length === 0 ? [] : this.#lengths, parts: this.#parts };
  }

  #next(): void {
    const char = this.#char();
    if (char === '{') this.#begin();
    else if (char === '}') this.#end();
    else if (char === this.#delimiter) this.#delimit();
    else if (BLANK.test(char)) this.#at++;
    else this.#element(char);
  }

  #begin(): void {
    if (this.#last === 'element' || this.#last === 'close' || this.#last === 'delimiter') {
      throw this.#unexpected('{');
    }
    if (this.#open.length >= MAX_DIMENSIONS) throw tooManyDimensions(this.#open.length + 1);
    if (this.#open.length === this.#depth) throw this.#ragged();
    this.#open.push(0);
    this.#pass('open');
  }

  #end(): void {
    const isEmpty = this.#last === 'open' && this.#open.length === 1;
    if (this.#last !== 'element' && this.#last !== 'close' && !isEmpty) throw this.#unexpected('}');
    const length = this.#open.pop() ?? 0;
    const depth = this.#open.length;
    if ((this.#lengths[depth] ?? length) !== length) throw this.#ragged();
    this.#lengths[depth] = length;
    this.#countMember();
    this.#pass('close');
  }

  #delimit(): void {
    if (this.#last !== 'element' && this.#last !== 'close') throw this.#unexpected(this.#delimiter);
    this.#pass(this.#last === 'close' ? 'delimiter of arrays' : 'delimiter');
  }

  #element(first: string): void {
    if (this.#last !== 'open' && this.#last !== 'delimiter') {
      throw first === '\\' ? this.#unexpected(first) : this.#error('Unexpected array element.');
    }
    this.#depth ??= this.#open.length;
    if (this.#open.length !== this.#depth) throw this.#ragged();
    checkCount(this.#parts.length + 1);
    this.#parts.push(first === '"' ? this.#quoted() : this.#bare());
    this.#countMember();
    this.#last = 'element';
  }

  #quoted(): string {
    this.#at++;
    const { text } = this.#readUntil(/["\\]/g);
    this.#char();
    this.#at++;
    return text;
  }

  /** Reads an unquoted element, and returns undefined for NULL. Trailing whitespace is dropped unless it is escaped. */
  #bare(): string | undefined {
    const { text, escaped } = this.#readUntil(this.#delimiter === ',' ? /["\\{},]/g : /["\\{};]/g);
    if (this.#text[this.#at] === '"') throw this.#error('Unexpected array element.');
    let end = text.length;
    while (end > escaped && BLANK.test(text.charAt(end - 1))) end--;
    const element = text.slice(0, end);
    return escaped === 0 && /^null$/i.test(element) ? undefined : element;
  }

  /**
   * Reads up to the next unescaped match of `stop` and removes the backslashes. `escaped` is the length of the result
   * up to and including its last escaped character.
   */
  #readUntil(stop: RegExp): { readonly text: string; readonly escaped: number } {
    let text = '';
    let escaped = 0;
    for (;;) {
      stop.lastIndex = this.#at;
      const end = stop.exec(this.#text)?.index ?? this.#text.length;
      text += this.#text.slice(this.#at, end);
      this.#at = end;
      if (this.#text[end] !== '\\') return { text, escaped };
      this.#at++;
      text += this.#char();
      this.#at++;
      escaped = text.length;
    }
  }

  #char(): string {
    const char = this.#text[this.#at];
    if (char === undefined) throw this.#error('Unexpected end of input.');
    return char;
  }

  #countMember(): void {
    const depth = this.#open.length - 1;
    if (depth >= 0) this.#open[depth] = (this.#open[depth] ?? 0) + 1;
  }

  #pass(last: Last): void {
    this.#at++;
    this.#last = last;
  }

  #ragged(): SqlError {
    return this.#error('Multidimensional arrays must have sub-arrays with matching dimensions.');
  }

  #unexpected(char: string): SqlError {
    return this.#error(`Unexpected "${char}" character.`);
  }

  #error(detail: string): SqlError {
    return malformed(this.#text, detail);
  }
}
