/**
 * Trigram extraction and similarity, compatible with pg_trgm. Each word is lowercased and padded with two leading
 * blanks and one trailing blank. Every three consecutive characters then form a trigram. A trigram is stored as a
 * 24-bit number: its three characters if all are ASCII, otherwise three bytes of their checksum.
 */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { lowerCase } from '../../types/text/characters.ts';
import { wordChecksum } from '../../types/search/tsquery-order.ts';
import { withRecentResults } from '../../types/recent-values.ts';
import { SearchSteps } from './search-steps.ts';
import type { SettingsContext } from '../eval-context.ts';

const WORDS = /[\p{Alphabetic}\p{Nd}]+/gu;
const NEXT_WORD = new RegExp(WORDS);

/**
 * Maximum length of an input that is split into trigrams all at once: a word, a pattern, or the text that
 * `word_similarity` searches.
 */
const LENGTH_MAX = 1 << 20;

/** Cost of adding one trigram to a set, in `SearchSteps` steps. */
const SET_STEPS = 10;

function checkLength(text: string): void {
  if (text.length <= LENGTH_MAX) return;
  const message = `a word or text of more than ${LENGTH_MAX} characters is too long for trigrams`;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}

function trigramsOfPadded(word: string): number[] {
  checkLength(word);
  const lower = lowerCase(word);
  const trigrams: number[] = [];
  for (let at = 0, first = -1, second = -1; at < lower.length;) {
    const third = lower.codePointAt(at) ?? 0;
    if (first >= 0) trigrams.push(trigramOf(first, second, third));
    first = second;
    second = third;
    at += third > 0xffff ? 2 : 1;
  }
  return trigrams;
}

function trigramOf(first: number, second: number, third: number): number {
  if ((first | second | third) < 0x80) return (first << 16) | (second << 8) | third;
  const sum = wordChecksum(Buffer.from(String.fromCodePoint(first, second, third)));
  return ((sum & 0xff) << 16) | (sum & 0xff00) | ((sum >> 16) & 0xff);
}

/** Passes the trigrams of each word to `visit`. `matchAll` would copy the expression for each text. */
function visitWords(text: string, visit: (trigrams: readonly number[]) => void): void {
  NEXT_WORD.lastIndex = 0;
  for (let found = NEXT_WORD.exec(text); found !== null; found = NEXT_WORD.exec(text)) {
    visit(trigramsOfPadded(`  ${found[0]} `));
  }
}

export function trigramsOf(text: string): Set<number> {
  const all = new Set<number>();
  visitWords(text, (word) => {
    for (const trigram of word) all.add(trigram);
  });
  return all;
}

/** Returns the trigrams that every text matching a LIKE or ILIKE pattern must contain. */
export function trigramsOfPattern(pattern: string): number[] {
  checkLength(pattern);
  const parts = pattern.replace(/\\([^])|[%_]/gu, (_, escaped?: string) => escaped ?? '\0');
  return Array.from(parts.matchAll(WORDS)).flatMap(({ 0: word, index }) => {
    const before = parts[index - 1] === '\0' ? '' : '  ';
    return trigramsOfPadded(before + word + (parts[index + word.length] === '\0' ? '' : ' '));
  });
}

/** Implements `show_trgm`. Like pg_trgm, it sorts the trigrams as signed bytes. */
export function showTrigrams(text: string): string[] {
  return [...trigramsOf(text)]
    .sort((a, b) => (a ^ 0x808080) - (b ^ 0x808080))
    .map((trigram) => {
      const chars = String.fromCharCode(trigram >> 16, (trigram >> 8) & 0xff, trigram & 0xff);
      return /^[a-z\d ]+$/i.test(chars) ? chars : `0x${trigram.toString(16).padStart(6, '0')}`;
    });
}

function shareOf(common: number, one: number, other: number): number {
  return common === 0 ? 0 : Math.fround(common / (one + other - common));
}

const recentTrigramsOf = withRecentResults<string, ReadonlySet<number>>(trigramsOf, 0);

function similarity(a: string, b: string): number {
  const [first, second] = [recentTrigramsOf(a), recentTrigramsOf(b)];
  const [one, other] = first.size < second.size ? [first, second] : [second, first];
  let common = 0;
  for (const trigram of one) if (other.has(trigram)) common++;
  return shareOf(common, one.size, other.size);
}

/**
 * Returns the greatest similarity between `sought` and any contiguous run of the trigrams of `text`. If `isStrict` is
 * set, the run must consist of whole words. The end of the run moves through the text, and its start advances whenever
 * that improves the score.
 */
function wordSimilarity(sought: string, text: string, isStrict: boolean): number {
  const wanted = recentTrigramsOf(sought);
  const steps = new SearchSteps('word_similarity');
  checkLength(text);
  const all: { trigram: number; isWanted: boolean; mayStart: boolean; mayEnd: boolean }[] = [];
  visitWords(text, (word) =>
    word.forEach((trigram, i) => {
      const isWanted = wanted.has(trigram);
      const mayEnd = isStrict ? i === word.length - 1 : isWanted;
      all.push({ trigram, isWanted, mayStart: !isStrict || i === 0, mayEnd });
    }),
  );
  let start = isStrict ? 0 : all.findIndex(({ isWanted }) => isWanted);
  let best = 0;
  for (const [end, { mayEnd }] of all.entries()) {
    if (!mayEnd) continue;
    steps.take((end - start + 1) * SET_STEPS);
    const seen = new Set<number>();
    let [common, share] = [0, 0];
    for (let from = end, first = start; from >= first; from--) {
      const { trigram, isWanted, mayStart } = must(all[from]);
      if (isWanted && !seen.has(trigram)) common++;
      seen.add(trigram);
      const here = shareOf(common, wanted.size, seen.size);
      if (mayStart && here >= share) [start, share] = [from, here];
    }
    best = Math.max(best, share);
  }
  return best;
}

export type SimilarityMeasure = keyof typeof SIMILARITY_MEASURES;

export const SIMILARITY_MEASURES = {
  similarity,
  word_similarity: (sought: string, text: string) => wordSimilarity(sought, text, false),
  strict_word_similarity: (sought: string, text: string) => wordSimilarity(sought, text, true),
};

export function thresholdSetting(name: SimilarityMeasure): string {
  return `pg_trgm.${name}_threshold`;
}

export function thresholdOf(name: SimilarityMeasure, ctx: SettingsContext): number {
  return Number(ctx.setting(thresholdSetting(name)));
}
