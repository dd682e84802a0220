/**
 * The Unicode Collation Algorithm over frozen tables. A sort key is a binary string with the weights of one level after
 * another. Indexes store these keys, so they must never change: collator.test.ts pins a digest of them.
 */
import { spend } from '../../../base/work-budget.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { LocaleRules } from './locale-rules.ts';
import { Segments } from './segments.ts';
import type { Element } from './segments.ts';
import { LEVEL_END, fixedBytes, levelBytes } from './weight-bytes.ts';
import { COMMON, decompose } from './weight-tables.ts';

/** Only this many UTF-16 code units of a string are collated, which bounds the time and memory of a comparison. */
export const COLLATED_LENGTH_MAX = 65_536;
/** The level 4 weight of the characters that are not shifted. It is above all others. */
const UNSHIFTED = 10_000_000;
/** Exceeds every tertiary weight, so that case can take precedence over it. */
const CASE_FACTOR = 10_000;
/** Further characters can complete a contraction, which shortens the primary weights by less than this. */
const CONTRACTED_BYTES_MAX = 32;

export class Collator {
  readonly #rules: LocaleRules;
  readonly #segments: Segments;

  constructor(rules: LocaleRules) {
    this.#rules = rules;
    this.#segments = new Segments(rules);
  }

  /**
   * Agrees with the order of the sort keys, but builds them only for strings with the same letters. Throws 54000 if the
   * order depends on the part of a string that is not collated.
   */
  readonly compare = (a: string, b: string): number => {
    if (a === b) return 0;
    const order = this.#comparePrimaries(a, b);
    if (order !== 0) return order;
    const [x, y] = [this.sortKey(a), this.sortKey(b)];
    return x < y ? -1 : Number(x > y);
  };

  #comparePrimaries(wholeA: string, wholeB: string): number {
    const a = limited(wholeA);
    const b = limited(wholeB);
    const segments = this.#segments;
    const shortest = Math.min(a.length, b.length);
    let i = 0;
    while (i < shortest && a.charCodeAt(i) === b.charCodeAt(i)) i++;
    while (i > 0 && !(segments.isBoundary(a, i) && segments.isBoundary(b, i))) i--;
    // `x` and `y` are the weights of the current segments, and `m` and `n` the positions in them.
    for (let j = i, x = '', y = '', m = 0, n = 0; ; m++, n++) {
      for (; m === x.length && i < a.length; m = 0) {
        const segment = segments.at(a, i);
        i += segment.length;
        x = segment.primary;
      }
      for (; n === y.length && j < b.length; n = 0) {
        const segment = segments.at(b, j);
        j += segment.length;
        y = segment.primary;
      }
      const isAtEnd = m === x.length || n === y.length;
      const order = isAtEnd ? x.length - m - (y.length - n) : x.charCodeAt(m) - y.charCodeAt(n);
      if (order === 0 && !isAtEnd) continue;
      if ((i === a.length && i < wholeA.length) || (j === b.length && j < wholeB.length))
        throw tooLongToCollate();
      return order;
    }
  }

  /** Returns the primary weights, which strings have in common if they are equal at any strength. */
  primariesOf(text: string): string {
    spend(text.length);
    let primaries = '';
    for (let at = 0; at < text.length;) {
      const segment = this.#segments.at(text, at);
      at += segment.length;
      primaries += segment.primary;
    }
    return primaries;
  }

  /** Returns the ends, in ascending order, of the substrings at `start` that have the given primary weights. */
  endsOfPrimaries(text: string, start: number, primaries: string): number[] {
    const ends = primaries === '' ? [start] : [];
    // `from` is the start of the current segment, and `matched` the length of the weights before it.
    for (let from = start, end = start, matched = 0; end < text.length;) {
      spend(1);
      end += (text.codePointAt(end) ?? 0) > 0xffff ? 2 : 1;
      const { primary } = this.#segments.at(text.slice(from, end), 0);
      const fits = primaries.startsWith(primary, matched);
      const excess = matched + primary.length - primaries.length;
      if (fits && excess === 0) ends.push(end);
      if (this.#segments.isBoundary(text, end)) {
        if (!fits) break;
        from = end;
        matched += primary.length;
      } else if (excess > CONTRACTED_BYTES_MAX) break;
    }
    return ends;
  }

  sortKey(whole: string): string {
    const text = limited(whole);
    spend(text.length);
    const elements: Element[] = [];
    let key = '';
    let isAfterShifted = false;
    for (let at = 0; at < text.length;) {
      const segment = this.#segments.at(text, at);
      at += segment.length;
      key += segment.primary;
      for (const element of segment.elements) {
        if (element.primary !== '' || element.shifted !== 0) isAfterShifted = element.shifted !== 0;
        else if (isAfterShifted || element.tertiary === 0) continue;
        elements.push(element);
      }
    }
    key += this.#laterLevels(elements);
    if (this.#rules.strength < 5) return key;
    return (
      key +
      LEVEL_END +
      decompose(text)
        .map((char) => fixedBytes(char.codePointAt(0) ?? 0, 3))
        .join('')
    );
  }

  #laterLevels(elements: readonly Element[]): string {
    const { strength, hasBackwardAccents, hasCaseLevel, caseFirst } = this.#rules;
    const lowerCase = caseFirst === 'upper' ? 2 : 0;
    const caseFactor = hasCaseLevel || caseFirst === 'false' ? 0 : CASE_FACTOR;
    const hasFourth = strength >= 4 && this.#rules.shifted !== undefined;
    const accents: number[] = [];
    const cases: number[] = [];
    const variants: number[] = [];
    const fourth: number[] = [];
    for (const { primary, secondary, tertiary, letterCase, shifted } of elements) {
      const caseWeight = Math.abs(lowerCase - letterCase);
      if (secondary !== 0) accents.push(secondary);
      if (hasCaseLevel && (strength === 1 ? primary !== '' : secondary !== 0))
        cases.push(caseWeight);
      if (tertiary !== 0) variants.push(caseWeight * caseFactor + tertiary);
      if (hasFourth) fourth.push(shifted === 0 ? UNSHIFTED : shifted);
    }
    let key =
      strength >= 2 ? levelBytes(hasBackwardAccents ? accents.reverse() : accents, COMMON) : '';
    if (hasCaseLevel) key += levelBytes(cases, lowerCase);
    if (strength >= 3) key += levelBytes(variants, lowerCase * caseFactor + COMMON);
    return hasFourth ? key + levelBytes(fourth, UNSHIFTED) : key;
  }
}

export function tooLongToCollate(): SqlError {
  const message = `a locale cannot compare more than ${COLLATED_LENGTH_MAX} characters of a string`;
  return new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message, {
    hint: 'Use COLLATE "C", or compare a shorter part of the strings.',
  });
}

function limited(text: string): string {
  return text.length > COLLATED_LENGTH_MAX ? text.slice(0, COLLATED_LENGTH_MAX) : text;
}
