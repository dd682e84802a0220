/** Selectivity estimates for LIKE, ILIKE and regular expressions. */
import type { Scalar } from '../algebra/scalar.ts';
import { likePrefix, matchesLike } from '../functions/text/like.ts';
import type { Datum } from '../types/datum.ts';
import { TEXT } from '../types/sql-type.ts';
import type { Distribution } from './column-selectivity.ts';
import { averageFraction, fractionEqualTo } from './column-selectivity.ts';
import { expected } from './expected-values.ts';
import { fractionBelowValue, hasQuantiles } from './quantile-selectivity.ts';
import { QUANTILE_CHARS_MAX } from '../catalog/tables/statistics.ts';
import { threshold } from '../../base/thresholds.ts';

const PATTERN_FRACTION = 0.05;
/** Each literal character keeps this fraction of the rows, down to a minimum, because texts are far from random. */
const PREFIX = { perCharacter: 0.3, min: 0.001 };
const SUBSTRING = { perCharacter: 0.35, min: PATTERN_FRACTION };
const PATTERN_LENGTH_MAX = threshold('pattern-selectivity.PATTERN_LENGTH_MAX', 256, 2);
/** Without quantiles, this many common values count as a sample of the other values. */
const SAMPLE_MIN = threshold('pattern-selectivity.SAMPLE_MIN', 50, 1);
/** An estimate that is in another class than 1, whatever the ratio between classes. */
const YES = 1e9;

/** Estimates the fraction of rows that match. `symbol` is one of `~~`, `~~*`, `~`, `~*` and `^@`. */
export function fractionMatching(
  column: Distribution,
  symbol: string,
  pattern: Datum | undefined,
): number {
  if (pattern === null) return 0;
  if (typeof pattern !== 'string' || pattern.length > PATTERN_LENGTH_MAX.value)
    return PATTERN_FRACTION;
  const prefix = prefixOf(symbol, pattern);
  const isLike = symbol.startsWith('~~') && !pattern.endsWith('\\');
  const isFolded = symbol.endsWith('*') || column.type.name === 'citext';
  if (isLike && prefix === pattern)
    return isFolded ? averageFraction(column) : fractionEqualTo(column, pattern, TEXT);
  // The rest of an anchored pattern is left out, because an index scan reads all entries with the prefix.
  if (prefix !== '' && !isFolded && hasQuantiles(column)) return fractionWithPrefix(column, prefix);
  if (!isLike) return prefix === '' ? PATTERN_FRACTION : byLength(PREFIX, prefix);
  const guess =
    prefix === '' ? byLength(SUBSTRING, pattern.replaceAll(/[%_]/g, '')) : byLength(PREFIX, prefix);
  // With patterns, EXPLAIN could spell out the values of hidden rows.
  if (!column.isReadable) return (1 - column.statistics.nullFraction) * guess;
  return fractionInSample(column, (text) => matchesLike(text, pattern, isFolded), guess);
}

function fractionWithPrefix(column: Distribution, prefix: string): number {
  const byCodePoint = { ...column, type: TEXT };
  const from = fractionBelowValue(byCodePoint, prefix, false);
  const to = fractionBelowValue(byCodePoint, `${prefix}\u{10ffff}`, true);
  // Interpolation misses a frequent first word, which shows in the quantiles themselves.
  const { quantiles = [], common = [], nullFraction } = column.statistics;
  const others = common.reduce((left, { fraction }) => left - fraction, 1 - nullFraction);
  const sampled =
    quantiles.filter((text) => text.startsWith(prefix)).length / (quantiles.length + 1);
  return Math.max(to - from, (others * sampled) / 2, Math.min(PREFIX.min, averageFraction(column)));
}

function fractionInSample(
  { statistics }: Distribution,
  matches: (text: string) => boolean,
  guess: number,
): number {
  const { common = [], quantiles = [], nullFraction } = statistics;
  let others = 1 - nullFraction;
  let matching = 0;
  for (const { text, fraction } of common) {
    others -= fraction;
    if (matches(text)) matching += fraction;
  }
  const sample =
    quantiles.length > 0 || common.length < SAMPLE_MIN.value
      ? quantiles
      : common.map(({ text }) => text);
  const count = sample.filter(matches).length;
  // Truncated values hide matches, so only whole ones show that a pattern is rare.
  const whole = quantiles.filter(({ length }) => length < QUANTILE_CHARS_MAX).length;
  const part = count > 1 ? count / sample.length : Math.min(guess, (count + 1) / (2 * whole));
  return matching + Math.max(0, others) * part;
}

function byLength({ perCharacter, min }: typeof PREFIX, literal: string): number {
  return Math.max(min, perCharacter ** literal.length);
}

/** For a regular expression the result is approximate, because compiling it would take too long. */
function prefixOf(symbol: string, pattern: string): string {
  if (symbol === '^@') return pattern;
  if (symbol.startsWith('~~')) return likePrefix(pattern);
  return /^\^([^.*+?()[\]{}|\\$]*)/.exec(pattern)?.[1] ?? '';
}

/** Returns true if the pattern of a match is expected to begin with literal text, which an index can search for. */
export function expectsPrefix(symbol: string, source: Scalar): boolean {
  const answer = expected('prefix', 1, (valueOf) => {
    const pattern = valueOf(source);
    return typeof pattern === 'string' && prefixOf(symbol, pattern.slice(0, 2)) !== '' ? YES : 1;
  });
  return answer > 1;
}
