/**
 * The tokenizer for date, time and interval input, and the table of date keywords. It classifies tokens only by their
 * form. datetime-reader.ts and interval-parse.ts decide what they mean.
 */

export interface DatetimeToken {
  /**
   * The form of the token:
   * - `number`: digits with an optional decimal point
   * - `date`: digits or month names with separators, or a zone name such as America/New_York
   * - `time`: digits with colons
   * - `word`: letters
   * - `signed word`: a sign followed by letters
   * - `offset`: a sign followed by digits and optional separators
   */
  readonly kind: 'number' | 'date' | 'time' | 'word' | 'signed word' | 'offset';
  /** The token's text in lower case. */
  readonly text: string;
}

const TOKENS_MAX = 25;
/** Only this many leading letters of a keyword are significant. */
const WORD_LENGTH = 10;

/**
 * Splits the input into tokens, or returns undefined if it cannot be a date or interval. `lengthMax` limits the total
 * length of the tokens.
 */
export function datetimeTokens(text: string, lengthMax: number): DatetimeToken[] | undefined {
  const scanner = new Scanner(text);
  const tokens: DatetimeToken[] = [];
  let length = 0;
  while (!scanner.isAtEnd()) {
    if (scanner.take(BLANKS) !== '') continue;
    const token = scanner.next();
    if (token === undefined) {
      if (scanner.take(PUNCTUATION) === '') return undefined;
      continue;
    }
    length += token.text.length + 1;
    if (tokens.length >= TOKENS_MAX || length > lengthMax) return undefined;
    tokens.push(token);
  }
  return tokens;
}

const BLANKS = /[ \t-\r]+/y;
/** Punctuation that only separates tokens. The signs `+` and `-` are excluded. */
const PUNCTUATION = /[!-*,./:-@[-`{-~]/y;
const DIGITS = /\d+/y;
const CLOCK = /:[\d:.]*/y;
const SEPARATED_DATE = {
  '-': { digits: /-\d+/y, third: /-[\d-]*/y, mixed: /-[\da-z-]*/iy },
  '/': { digits: /\/\d+/y, third: /\/[\d/]*/y, mixed: /\/[\da-z/]*/iy },
  '.': { digits: /\.\d+/y, third: /\.[\d.]*/y, mixed: /\.[\da-z.]*/iy },
} as const;
const FRACTION = /\.\d*/y;
const LETTERS = /[a-z]+/iy;
const REST_OF_DATE = /[-/.][-+/_.:\da-z]*/iy;
const REST_OF_ZONE = /[+\d][-+/_.:\da-z]*/iy;
const SIGN = /[+-]/y;
const REST_OF_OFFSET = /\d[\d:.-]*/y;

class Scanner {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  isAtEnd(): boolean {
    return this.#at >= this.#text.length;
  }

  /** Consumes and returns the match of `pattern` at the current position, or '' if it does not match. */
  take(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0] ?? '';
    this.#at += found.length;
    return found;
  }

  next(): DatetimeToken | undefined {
    const start = this.#at;
    const kind = this.#kind();
    if (kind === undefined) {
      this.#at = start;
      return undefined;
    }
    const text = this.#text.slice(start, this.#at).toLowerCase();
    const isSigned = kind === 'offset' || kind === 'signed word';
    return { kind, text: isSigned ? text.replace(/[ \t-\r]+/, '') : text };
  }

  /** Advances past the next token and returns its kind. */
  #kind(): DatetimeToken['kind'] | undefined {
    if (this.take(DIGITS) !== '') return this.#afterDigits();
    if (this.take(FRACTION) !== '') return 'number';
    const word = this.take(LETTERS);
    if (word !== '') {
      if (this.take(REST_OF_DATE) !== '') return 'date';
      // `GMT+8` and `EST5EDT` are zone names, but `j2451187` is a keyword followed by a number.
      if (DATETIME_WORDS.has(wordKey(word.toLowerCase()))) return 'word';
      return this.take(REST_OF_ZONE) === '' ? 'word' : 'date';
    }
    if (this.take(SIGN) === '') return undefined;
    this.take(BLANKS);
    if (this.take(REST_OF_OFFSET) !== '') return 'offset';
    return this.take(LETTERS) === '' ? undefined : 'signed word';
  }

  #afterDigits(): DatetimeToken['kind'] {
    if (this.take(CLOCK) !== '') return 'time';
    const separator = this.#text[this.#at];
    if (separator !== '-' && separator !== '/' && separator !== '.') return 'number';
    const { digits, third, mixed } = SEPARATED_DATE[separator];
    if (this.take(digits) === '') {
      this.take(mixed);
      return 'date';
    }
    if (this.take(third) !== '') return 'date';
    return separator === '.' ? 'number' : 'date';
  }
}

export type DatetimeWord =
  | { readonly kind: 'month' | 'weekday'; readonly value: number }
  | { readonly kind: 'moment'; readonly value: Moment }
  | { readonly kind: 'half'; readonly value: 'am' | 'pm' }
  | { readonly kind: 'era'; readonly value: 'ad' | 'bc' }
  /** A label names the field of the next number. */
  | { readonly kind: 'label'; readonly value: DateLabel }
  | { readonly kind: 'filler' | 'summer time' | 'time follows' | 'refused' };

export type Moment =
  | 'now'
  | 'today'
  | 'tomorrow'
  | 'yesterday'
  | 'epoch'
  | 'allballs'
  | 'infinity'
  | '-infinity';

export type DateLabel = 'year' | 'month' | 'day' | 'hour' | 'minute' | 'second' | 'julian';

/** Truncates a lower-case word to the key used in keyword lookups. */
export function wordKey(lower: string): string {
  return lower.slice(0, WORD_LENGTH);
}

const MONTHS =
  'january february march april may june july august september october november december';
const WEEKDAYS = 'sunday monday tuesday wednesday thursday friday saturday';

export const DATETIME_WORDS: ReadonlyMap<string, DatetimeWord> = new Map<string, DatetimeWord>([
  ...MONTHS.split(' ').flatMap((name, i) =>
    [name, name.slice(0, 3)].map((word): [string, DatetimeWord] => [
      word,
      { kind: 'month', value: i + 1 },
    ]),
  ),
  ['sept', { kind: 'month', value: 9 }],
  ...WEEKDAYS.split(' ').flatMap((name, i) =>
    [name, name.slice(0, 3)].map((word): [string, DatetimeWord] => [
      word,
      { kind: 'weekday', value: i },
    ]),
  ),
  ...['tues', 'weds', 'thur', 'thurs'].map((word): [string, DatetimeWord] => [
    word,
    { kind: 'weekday', value: word === 'tues' ? 2 : word === 'weds' ? 3 : 4 },
  ]),
  ...(['now', 'today', 'tomorrow', 'yesterday', 'epoch', 'allballs', '-infinity'] as const).map(
    (word): [string, DatetimeWord] => [word, { kind: 'moment', value: word }],
  ),
  ['+infinity', { kind: 'moment', value: 'infinity' }],
  ['infinity', { kind: 'moment', value: 'infinity' }],
  ['am', { kind: 'half', value: 'am' }],
  ['pm', { kind: 'half', value: 'pm' }],
  ['ad', { kind: 'era', value: 'ad' }],
  ['bc', { kind: 'era', value: 'bc' }],
  ['y', { kind: 'label', value: 'year' }],
  ['m', { kind: 'label', value: 'month' }],
  ['d', { kind: 'label', value: 'day' }],
  ['h', { kind: 'label', value: 'hour' }],
  ['mm', { kind: 'label', value: 'minute' }],
  ['s', { kind: 'label', value: 'second' }],
  ['j', { kind: 'label', value: 'julian' }],
  ['jd', { kind: 'label', value: 'julian' }],
  ['julian', { kind: 'label', value: 'julian' }],
  ['at', { kind: 'filler' }],
  ['on', { kind: 'filler' }],
  ['dst', { kind: 'summer time' }],
  ['t', { kind: 'time follows' }],
  ['dow', { kind: 'refused' }],
  ['doy', { kind: 'refused' }],
  ['isodow', { kind: 'refused' }],
  ['isoyear', { kind: 'refused' }],
]);
