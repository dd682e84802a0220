/**
 * Implements `ts_headline`, which returns one or more excerpts of a document that match a query, with the query's words
 * highlighted. A cover is a shortest run of tokens that satisfies the query.
 */
import { must } from '../../../base/assert.ts';
import type { Operand, Query } from '../../types/search/tsquery.ts';
import { operandsIn } from '../../types/search/tsquery.ts';
import { POSITION_MAX } from '../../types/search/tsvector.ts';
import type { Configuration } from './configurations.ts';
import { lexemeOf } from './configurations.ts';
import type { HeadlineOptions } from './headline-options.ts';
import { isMatch } from './matching.ts';
import { SearchSteps } from './search-steps.ts';
import type { Token, TokenKind } from './tokens.ts';
import { tokensOf } from './tokens.ts';

/** Compound token types. The parser emits their parts as separate tokens right after them. */
const COMPOUND_KINDS: readonly TokenKind[] = ['url', 'numhword', 'asciihword', 'hword'];
const NO_WORDS: ReadonlySet<TokenKind> = new Set([...COMPOUND_KINDS, 'blank', 'tag']);
// prettier-ignore
const NO_ENDS: ReadonlySet<TokenKind> = new Set([
  ...NO_WORDS,
  'sfloat', 'version', 'float', 'int', 'uint', 'protocol', 'entity',
]);

interface Piece extends Token {
  readonly position: number;
  /** The query operands that this token matches. */
  readonly operands: readonly Operand[];
}

/** A range of tokens, given by inclusive indexes into `pieces`. */
interface TokenRange {
  readonly first: number;
  readonly last: number;
}

class Excerpts {
  readonly pieces: Piece[] = [];
  readonly #query: Query | undefined;
  readonly #options: HeadlineOptions;
  readonly #steps = new SearchSteps('ts_headline');
  /** Prefix sums: the number of words (`#words`) and of query matches (`#hits`) before each token. */
  readonly #words = [0];
  readonly #hits = [0];

  constructor(
    configuration: Configuration,
    text: string,
    query: Query | undefined,
    options: HeadlineOptions,
  ) {
    this.#query = query;
    this.#options = options;
    const all = operandsIn(query);
    let position = 0;
    for (const token of tokensOf(text)) {
      const lexeme = lexemeOf(configuration, token);
      if (lexeme !== undefined) position = Math.min(position + 1, POSITION_MAX);
      const operands = all.filter(({ word, isPrefix }) => {
        return isPrefix ? lexeme?.startsWith(word) : lexeme === word;
      });
      this.#steps.take(all.length);
      this.pieces.push({ kind: token.kind, text: token.text, position, operands });
      // A word counts once for each query operand that it matches, and at least once.
      const count = NO_WORDS.has(token.kind) ? 0 : Math.max(1, operands.length);
      this.#words.push(must(this.#words.at(-1)) + count);
      this.#hits.push(must(this.#hits.at(-1)) + Math.min(1, operands.length));
    }
  }

  /**
   * Picks the best single excerpt. It prefers one that contains a whole cover (a shortest run that satisfies the
   * query), then the most query words, then one that does not end in a short word or a non-word.
   */
  best(): TokenRange {
    let best = { stretch: this.#beginning(), score: -1 };
    for (const cover of this.#covers()) {
      const stretch = this.#around(cover);
      const whole = stretch.last >= cover.last ? this.pieces.length + 1 : 0;
      const score = 2 * (whole + this.#hitsIn(stretch)) + (this.#isBadEnd(stretch.last) ? 0 : 1);
      if (score > best.score) best = { stretch, score };
    }
    return best.stretch;
  }

  /**
   * Picks up to `maxfragments` non-overlapping fragments. It prefers those with the most query words, then the
   * shortest.
   */
  fragments(): TokenRange[] {
    const candidates = [...this.#covers()]
      .flatMap((cover) => this.#cut(cover))
      .sort((a, b) => this.#hitsIn(b) - this.#hitsIn(a) || this.#wordsIn(a) - this.#wordsIn(b));
    const chosen: TokenRange[] = [];
    for (const each of candidates) {
      if (chosen.length === this.#options.maxfragments) break;
      this.#steps.take(chosen.length);
      if (chosen.some(({ first, last }) => each.first <= last && each.last >= first)) continue;
      chosen.push(this.#extended(each, chosen));
    }
    return chosen.length === 0 ? [this.#beginning()] : chosen.sort((a, b) => a.first - b.first);
  }

  /** Yields, starting from each matching token, the shortest run of tokens that satisfies the query. */
  *#covers(): Iterable<TokenRange> {
    const query = this.#query;
    if (query === undefined) return;
    const { maxwords, maxfragments } = this.#options;
    const reach = Math.max(maxwords * 10, 100) * Math.max(1, maxfragments);
    const size = operandsIn(query).length;
    const hits = this.pieces.flatMap(({ operands }, i) => (operands.length > 0 ? [i] : []));
    for (const [from, first] of hits.entries()) {
      const seen = new Map<Operand, number[]>();
      for (let to = from; (hits[to] ?? Infinity) - first < reach; to++) {
        const last = must(hits[to]);
        const { operands, position } = must(this.pieces[last]);
        for (const each of operands) seen.set(each, [...(seen.get(each) ?? []), position]);
        this.#steps.take(size + to - from);
        if (!isMatch(query, (operand) => seen.get(operand) ?? [])) continue;
        yield { first, last };
        break;
      }
    }
  }

  #beginning(): TokenRange {
    return { first: 0, last: this.#reaching(0, this.pieces.length - 1, this.#options.minwords) };
  }

  /** Returns the token index at which a run starting at `first` has `words` words, but at most `last`. */
  #reaching(first: number, last: number, words: number): number {
    let end = Math.min(first, last);
    while (end < last && this.#wordsIn({ first, last: end }) < words) end++;
    this.#steps.take(end - first);
    return end;
  }

  /** Extends or shortens a cover to between `minwords` and `maxwords` words. */
  #around(cover: TokenRange): TokenRange {
    const { minwords, maxwords } = this.#options;
    let { first } = cover;
    let last = this.#reaching(first, cover.last, maxwords);
    const words = (): number => this.#wordsIn({ first, last });
    const continues = (end: number): boolean => {
      this.#steps.take(1);
      return words() < maxwords && (words() < minwords || this.#isBadEnd(end));
    };
    if (words() >= maxwords) {
      // Shorten the excerpt while it would end in a short word or a non-word. As in PostgreSQL, the first token tested
      // is the one after `last`.
      let [end, left] = [Math.min(last + 1, cover.last), words()];
      for (; left > minwords && this.#isBadEnd(end); last = --end) {
        left -= this.#wordsIn({ first: end, last: end });
      }
      return { first, last };
    }
    while (last < this.pieces.length - 1 && continues(last)) last++;
    if (words() < minwords) while (first > 0 && continues(first)) first--;
    return { first, last };
  }

  /** Splits a cover into fragments of about `maxwords` words at most. Each starts and ends with a query word. */
  #cut(cover: TokenRange): TokenRange[] {
    const parts: TokenRange[] = [];
    for (let { first } = cover; first <= cover.last; first++) {
      if (!this.#isHit(first)) continue;
      let last = Math.min(
        cover.last,
        this.#reaching(first, cover.last, this.#options.maxwords) + 1,
      );
      while (!this.#isHit(last)) last--;
      parts.push({ first, last });
      first = last;
    }
    return parts;
  }

  /** Extends a fragment on both sides up to `maxwords` words, without overlapping the fragments in `taken`. */
  #extended(core: TokenRange, taken: readonly TokenRange[]): TokenRange {
    const { maxwords } = this.#options;
    const isFree = (i: number): boolean => {
      this.#steps.take(taken.length + 1);
      return i in this.pieces && !taken.some(({ first, last }) => i >= first && i <= last);
    };
    let { first, last } = core;
    const withLeft = (maxwords + this.#wordsIn(core)) >> 1;
    while (this.#wordsIn({ first, last }) < withLeft && isFree(first - 1)) first--;
    while (this.#isBadEnd(first)) first++;
    while (this.#wordsIn({ first, last }) < maxwords && isFree(last + 1)) last++;
    while (this.#isBadEnd(last)) last--;
    return { first, last };
  }

  #wordsIn({ first, last }: TokenRange): number {
    return must(this.#words[last + 1]) - must(this.#words[first]);
  }

  #hitsIn({ first, last }: TokenRange): number {
    return must(this.#hits[last + 1]) - must(this.#hits[first]);
  }

  #isHit(i: number): boolean {
    return must(this.pieces[i]).operands.length > 0;
  }

  #isBadEnd(i: number): boolean {
    const { kind, text } = must(this.pieces[i]);
    const isShort = Buffer.byteLength(text) <= this.#options.shortword;
    return !this.#isHit(i) && (NO_ENDS.has(kind) || isShort);
  }
}

export function headlineOf(
  configuration: Configuration,
  text: string,
  query: Query | undefined,
  options: HeadlineOptions,
): string {
  const { highlightall, maxfragments, startsel, stopsel, fragmentdelimiter } = options;
  const excerpts = new Excerpts(configuration, text, query, options);
  const shown = ({ kind, text: own, operands }: Piece): string => {
    if (COMPOUND_KINDS.includes(kind)) return '';
    if (kind === 'tag' && !highlightall) return ' ';
    return operands.length > 0 ? startsel + own + stopsel : own;
  };
  const all = { first: 0, last: excerpts.pieces.length - 1 };
  const stretches =
    maxfragments > 0 ? excerpts.fragments() : [highlightall ? all : excerpts.best()];
  return stretches
    .map(({ first, last }, i) => {
      const isApart = first > (stretches[i - 1]?.last ?? first) + 1;
      const pieces = excerpts.pieces.slice(first, last + 1);
      return (isApart ? fragmentdelimiter : '') + pieces.map(shown).join('');
    })
    .join('');
}
