/**
 * The `hstore` extension type. A datum is a JSON string with the list of key-value pairs, sorted by key length and then
 * by key bytes.
 */
import { SqlError } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../binary-input.ts';
import type { ArrayValue, Datum } from '../datum.ts';
import { ENUM_ARRAY_OID_OFFSET, HSTORE_OID } from '../enumeration.ts';
import { parseJsonb } from '../json/jsonb-writer.ts';
import { withRecentResults } from '../recent-values.ts';
import type { SqlType } from '../sql-type.ts';
import { moduleType } from './type-module.ts';
import type { TypeModule } from './type-module.ts';
import { backslashEscaped, escaped } from '../text/escaping.ts';

export type Pair = readonly [key: string, value: string | null];

const parsedPairs = withRecentResults((text: string) => JSON.parse(text) as readonly Pair[]);

export function pairsOfHstore(datum: Datum | undefined): readonly Pair[] {
  return parsedPairs(datum as string);
}

/** Builds an `hstore` datum. If a key is duplicated, the first pair wins. */
export function hstoreOf(pairs: readonly Pair[]): string {
  const distinct = [...new Map(pairs.toReversed())];
  const keyed = distinct.map((pair) => ({ pair, bytes: Buffer.from(pair[0]) }));
  keyed.sort((a, b) => a.bytes.length - b.bytes.length || a.bytes.compare(b.bytes));
  return JSON.stringify(keyed.map(({ pair }) => pair));
}

export function pairOf(key: Datum | undefined, value: Datum | undefined): Pair {
  if (key === null) throw new SqlError('22004', 'null value not allowed for hstore key');
  return [key as string, (value ?? null) as string | null];
}

/** Builds an `hstore` from an array of alternating keys and values, or from an array with two columns. */
export function hstoreOfArray(datum: Datum | undefined): string {
  const { lengths, elements } = datum as ArrayValue;
  const refuse = (message: string): never => {
    throw new SqlError('2202E', message);
  };
  if (lengths.length > 2) refuse('wrong number of array subscripts');
  if (lengths.length === 2 && lengths[1] !== 2) refuse('array must have two columns');
  if (elements.length % 2 !== 0) refuse('array must have even number of elements');
  const length = elements.length / 2;
  return hstoreOf(Array.from({ length }, (_, i) => pairOf(elements[2 * i], elements[2 * i + 1])));
}

/** Formats an `hstore` as a JSON object. `show` formats each non-null value. */
export function hstoreAsJson(
  datum: Datum,
  show: (value: string) => string = JSON.stringify,
): string {
  const members = pairsOfHstore(datum).map(([key, value]) => {
    return `${JSON.stringify(key)}: ${value === null ? 'null' : show(value)}`;
  });
  return `{${members.join(', ')}}`;
}

class Reader {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  pairs(): Pair[] {
    const pairs: Pair[] = [];
    while (this.#peek() !== undefined) {
      const key = this.#word('=');
      this.#peek();
      this.#expect('=');
      this.#expect('>');
      const isBare = this.#peek() !== '"';
      const value = this.#word(',');
      pairs.push([key, isBare && value.toLowerCase() === 'null' ? null : value]);
      if (this.#peek() !== undefined) this.#expect(',');
    }
    return pairs;
  }

  /** Reads a key or value. An unquoted word ends at whitespace, or at `end` unless that is its first character. */
  #word(end: string): string {
    const first = this.#peek();
    if (first === undefined || (first === '=' && end === '=')) throw this.#error();
    const isQuoted = first === '"';
    if (isQuoted) this.#at++;
    const ends = isQuoted ? '"' : `${end}${BLANKS}`;
    let word = '';
    for (let char = this.#text[this.#at]; char !== undefined; char = this.#text[++this.#at]) {
      if (ends.includes(char) && (isQuoted || word !== '')) break;
      if (char === '\\' && ++this.#at === this.#text.length) throw this.#error();
      word += this.#text.charAt(this.#at);
    }
    if (isQuoted) this.#expect('"');
    return word;
  }

  /** Skips whitespace and returns the next character without consuming it. */
  #peek(): string | undefined {
    while (BLANKS.includes(this.#text[this.#at] ?? 'end')) this.#at++;
    return this.#text[this.#at];
  }

  #expect(char: string): void {
    if (this.#text[this.#at] !== char) throw this.#error();
    this.#at++;
  }

  #error(): SqlError {
    const char = this.#text[this.#at];
    if (char === undefined)
      return new SqlError('42601', 'syntax error in hstore: unexpected end of string');
    return new SqlError('42601', `syntax error in hstore, near "${char}" at position ${this.#at}`);
  }
}

const BLANKS = ' \t\n\r\f';

function quoted(text: string | null): string {
  return text === null ? 'NULL' : `"${escaped(text, /"+|\\+/g, backslashEscaped)}"`;
}

function receive(input: BinaryInput): string {
  const text = (): Datum => {
    const length = input.i32();
    return length < 0 ? null : input.text(length);
  };
  const pairs: Pair[] = [];
  for (let left = input.i32() >>> 0; left > 0; left--) pairs.push(pairOf(text(), text()));
  return hstoreOf(pairs);
}

export const HSTORE_TYPE: TypeModule<string> = {
  type: moduleType(HSTORE_OID),
  arrayOid: ENUM_ARRAY_OID_OFFSET + HSTORE_OID,
  name: 'hstore',
  category: 'U',
  representation: 'text',
  order: 'natural',
  read: (text) => hstoreOf(new Reader(text).pairs()),
  print: (datum) =>
    pairsOfHstore(datum)
      .map((pair) => pair.map(quoted).join('=>'))
      .join(', '),
  receive,
  send(datum, writer, encode) {
    const pairs = pairsOfHstore(datum);
    writer.u32(pairs.length);
    for (const text of pairs.flat()) {
      const bytes = text === null ? undefined : encode(text);
      writer.u32(bytes?.length ?? 0xffff_ffff);
      if (bytes !== undefined) writer.raw(bytes);
    }
  },
  casts: [
    { from: '_text', to: 'hstore', context: 'explicit', convert: hstoreOfArray },
    { from: 'hstore', to: 'json', context: 'explicit', convert: (datum) => hstoreAsJson(datum) },
    {
      from: 'hstore',
      to: 'jsonb',
      context: 'explicit',
      convert: (datum) => parseJsonb(hstoreAsJson(datum)),
    },
  ],
};

/** The `hstore` type in function signatures. For a column or a type name, the schema comes from the catalog instead. */
export const HSTORE: SqlType<string> = {
  ...HSTORE_TYPE.type,
  enumeration: { schema: 'public', name: 'hstore', labels: [] },
};
