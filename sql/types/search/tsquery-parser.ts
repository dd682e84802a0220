/**
 * The `tsquery` parser. When a word is dropped (a stop word, for example), phrase distances are adjusted to keep its
 * position.
 */
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum } from '../datum.ts';
import type { Query } from './tsquery.ts';
import {
  QUERY_DEPTH_MAX,
  checkedDistance,
  joined,
  negated,
  operandOf,
  phraseOf,
  tooDeep,
} from './tsquery.ts';
import { WEIGHT_LETTERS } from './tsvector.ts';
import { WORD_BYTES_MAX, WordReader } from './word-reader.ts';
import { ProcessCache } from '../../../base/cache/process-cache.ts';

/** Converts a parsed operand to a query, or returns undefined to drop it. */
type OperandMaker = (word: string, weights: number, isPrefix: boolean) => Query | undefined;

/**
 * A query with the number of positions that dropped words occupied before and after it. If the query is undefined, both
 * fields have the total.
 */
interface QueryWithGaps {
  readonly query: Query | undefined;
  readonly before: number;
  readonly behind: number;
}

const MARKS = /:([a-d*]*)/iy;
const ARROW = /<(-|\d+)>(?!$)/y;

class Parser {
  readonly #reader: WordReader;
  readonly #make: OperandMaker;

  constructor(reader: WordReader, make: OperandMaker) {
    this.#reader = reader;
    this.#make = make;
  }

  alternatives(depth: number): QueryWithGaps {
    return this.#junction('or', '|', () => this.#junction('and', '&', () => this.#phrase(depth)));
  }

  #junction(kind: 'and' | 'or', symbol: string, read: () => QueryWithGaps): QueryWithGaps {
    const parts = [read()];
    while (this.#reader.next() === symbol) {
      this.#reader.at++;
      parts.push(read());
    }
    const left = parts.filter(({ query }) => query !== undefined);
    if (left.length === 0) return parts.reduce((a, b) => (a.before > b.before ? a : b));
    const [only] = left;
    if (only !== undefined && left.length === 1) return only;
    const queries = left.map(({ query }) => query);
    return { query: joined(kind, queries), before: 0, behind: 0 };
  }

  #phrase(depth: number): QueryWithGaps {
    const operands: Query[] = [];
    const distances: number[] = [];
    let [before, gap] = [0, 0];
    for (;;) {
      const part = this.#single(depth);
      gap += part.before;
      if (part.query !== undefined) {
        if (operands.length === 0) before = gap;
        else distances.push(checkedDistance(gap));
        operands.push(part.query);
        gap = part.behind;
      }
      this.#reader.next();
      const [, distance] = this.#reader.take(ARROW) ?? [];
      if (distance === undefined) break;
      gap += distance === '-' ? 1 : checkedDistance(Number(distance));
    }
    if (operands.length === 0) return { query: undefined, before: gap, behind: gap };
    return { query: phraseOf(operands, distances), before, behind: gap };
  }

  #single(depth: number): QueryWithGaps {
    const reader = this.#reader;
    const char = reader.next();
    if (depth > QUERY_DEPTH_MAX) throw tooDeep();
    if (char === '') throw reader.error('no operand in tsquery');
    if (':&|)<'.includes(char)) throw reader.error();
    if (char === '!') {
      reader.at++;
      const inner = this.#single(depth + 1);
      return { ...inner, query: inner.query && negated(inner.query) };
    }
    if (char === '(') {
      reader.at++;
      const inner = this.alternatives(depth + 1);
      if (reader.next() !== ')') throw reader.error();
      reader.at++;
      return inner;
    }
    const word = reader.word(':!&|()<');
    const marks = reader.take(MARKS)?.[1]?.toUpperCase() ?? '';
    const bits = Array.from(WEIGHT_LETTERS, (letter, i) => (marks.includes(letter) ? 1 << i : 0));
    const weights = bits.reduce((all, bit) => all | bit);
    return { query: this.#make(word, weights, marks.includes('*')), before: 0, behind: 0 };
  }
}

export function parseQuery(text: string, make?: OperandMaker): Query | undefined {
  const reader = new WordReader(text, 'tsquery');
  if (reader.next() === '') return undefined;
  const asItIs: OperandMaker = (word, weights, isPrefix) => {
    if (Buffer.byteLength(word) <= WORD_BYTES_MAX) return operandOf(word, weights, isPrefix);
    throw new SqlError('54000', `word is too long in tsquery: "${text}"`);
  };
  const { query } = new Parser(reader, make ?? asItIs).alternatives(0);
  if (reader.next() !== '') throw reader.error();
  return query;
}

/**
 * Maximum total text length in the cache of parsed queries. The cache exists because a scan evaluates the same query
 * for every row.
 */
const queryCache = new ProcessCache<Query>();
const CHARACTER_BYTES = 20;

/** Returns the tree of a `tsquery` datum, or undefined for the empty query. */
export function queryOf(datum: Datum | undefined): Query | undefined {
  const text = datum as string;
  const known = queryCache.get(text);
  if (known !== undefined) return known;
  const query = parseQuery(text);
  if (query === undefined) return undefined;
  queryCache.set(text, query, text.length * CHARACTER_BYTES);
  return query;
}
