/** The text format of ranges, such as `[1,5)`, `("a b",]` and `empty`, and of multiranges, such as `{[1,2),[4,5)}`. */
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum } from '../datum.ts';
import type { SqlType } from '../sql-type.ts';
import { BoundOrder, lowerBound, multirangeOf, rangeOf, spansOf, upperBound } from './range.ts';
import type { Bound, Span } from './range.ts';
import { doubled, escaped } from '../text/escaping.ts';

export function encodeRange(type: SqlType, datum: Datum, write: (bound: Datum) => string): string {
  const shown = ({ value }: Bound): string => {
    if (value === null) return '';
    const text = write(value);
    return /^$|["\\()[\], \t-\r]/.test(text) ? `"${escaped(text, /"+|\\+/g, doubled)}"` : text;
  };
  const texts = spansOf(type, datum).map(({ lower, upper }) => {
    const [open, close] = [lower.isInclusive ? '[' : '(', upper.isInclusive ? ']' : ')'];
    return `${open}${shown(lower)},${shown(upper)}${close}`;
  });
  return type.name === 'multirange' ? `{${texts.join()}}` : (texts[0] ?? 'empty');
}

export function decodeRange(type: SqlType, text: string, read: (text: string) => Datum): Datum {
  const order = new BoundOrder(type);
  const valueOf = (bound: string | null): Datum => (bound === null ? null : read(bound));
  const spanOf = (given: RangeLiteral | undefined): Span | undefined =>
    given &&
    order.span(
      lowerBound(valueOf(given.lower), given.open === '['),
      upperBound(valueOf(given.upper), given.close === ']'),
    );
  const reader = new Reader(type.name, text);
  if (type.name === 'range') return rangeOf(spanOf(reader.wholeRange()));
  return multirangeOf(order.merged(reader.wholeMultirange().flatMap((each) => spanOf(each) ?? [])));
}

interface RangeLiteral {
  readonly open: string;
  readonly lower: string | null;
  readonly upper: string | null;
  readonly close: string;
}

const BLANKS = /[ \t-\r]*/y;

class Reader {
  readonly #what: string;
  readonly #text: string;
  #at = 0;

  constructor(what: string, text: string) {
    this.#what = what;
    this.#text = text;
  }

  wholeRange(): RangeLiteral | undefined {
    const range = this.#range('Missing left parenthesis or bracket.');
    if (this.#peek() === undefined) return range;
    const last = range === undefined ? '"empty" key word' : 'right parenthesis or bracket';
    throw this.#malformed(`Junk after ${last}.`);
  }

  wholeMultirange(): (RangeLiteral | undefined)[] {
    const ranges: (RangeLiteral | undefined)[] = [];
    this.#peek();
    if (this.#next() !== '{') throw this.#malformed('Missing left brace.');
    for (let mark = this.#peek() === '}' ? this.#next() : ','; mark !== '}'; mark = this.#next()) {
      if (mark !== ',') throw this.#malformed('Expected comma or end of multirange.');
      if (this.#peek() === undefined) this.#next();
      ranges.push(this.#range('Expected range start.'));
      this.#peek();
    }
    if (this.#peek() !== undefined) throw this.#malformed('Junk after closing right brace.');
    return ranges;
  }

  /** Parses one range, and returns undefined for `empty`. */
  #range(withoutStart: string): RangeLiteral | undefined {
    const open = this.#peek();
    if (this.#text.slice(this.#at, this.#at + 5).toLowerCase() === 'empty') {
      this.#at += 5;
      return undefined;
    }
    if (open !== '[' && open !== '(') throw this.#malformed(withoutStart);
    this.#at++;
    const lower = this.#bound();
    if (this.#next() !== ',') throw this.#malformed('Missing comma after lower bound.');
    const upper = this.#bound();
    const close = this.#next();
    if (close === ',') throw this.#malformed('Too many commas.');
    return { open, lower, upper, close };
  }

  #bound(): string | null {
    const isAtEnd = (): boolean => [',', ')', ']'].includes(this.#text.charAt(this.#at));
    if (isAtEnd()) return null;
    let bound = '';
    for (let isQuoted = false; isQuoted || !isAtEnd();) {
      const char = this.#next();
      const isDoubled = char === '"' && isQuoted && this.#text[this.#at] === '"';
      if (char === '\\' || isDoubled) bound += this.#next();
      else if (char === '"') isQuoted = !isQuoted;
      else bound += char;
    }
    return bound;
  }

  /** Skips whitespace and returns the next character without consuming it. */
  #peek(): string | undefined {
    BLANKS.lastIndex = this.#at;
    BLANKS.test(this.#text);
    this.#at = BLANKS.lastIndex;
    return this.#text[this.#at];
  }

  #next(): string {
    if (this.#at >= this.#text.length) throw this.#malformed('Unexpected end of input.');
    return this.#text.charAt(this.#at++);
  }

  #malformed(detail: string): SqlError {
    return new SqlError('22P02', `malformed ${this.#what} literal: "${this.#text}"`, { detail });
  }
}
