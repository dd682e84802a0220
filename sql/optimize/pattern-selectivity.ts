/** Selectivity estimates for LIKE, ILIKE and regular expressions. */
import type { Scalar } from '../algebra/scalar.ts';
import { likePrefix, matchesLike } from '../functions/text/like.ts';
import type { Datum } from '../types/datum.ts';
import { TEXT } from '../types/sql-type.ts';
import type { Distribution } from './column-selectivity.ts';
import { averageFraction, fractionEqualTo } from './column-selectivity.ts';
import { expected } from './expected-values.ts';

const PATTERN_FRACTION = 0.05;
/** Each literal character keeps this fraction of the rows, down to a minimum, because texts are far from random. */
const PREFIX = { perCharacter: 0.3, min: 0.001 };
const SUBSTRING = { perCharacter: 0.35, min: PATTERN_FRACTION };
const PATTERN_LENGTH_MAX = 256;
/** This many common values count as a sample of the other values. */
const SAMPLE_MIN = 50;
/** An estimate that is in another class than 1, whatever the ratio between classes. */
const YES = 1e9;

/** Estimates the fraction of rows that match. `symbol` is one of `~~`, `~~*`, `~` and `~*`. */
export function fractionMatching(
  column: Distribution,
  symbol: string,
  pattern: Datum | undefined,
): number {
  if (pattern === null) return 0;
  if (typeof pattern !== 'string' || pattern.length > PATTERN_LENGTH_MAX) return PATTERN_FRACTION;
  const prefix = prefixOf(symbol, pattern);
  if (!symbol.startsWith('~~') || pattern.endsWith('\\'))
    return prefix === '' ? PATTERN_FRACTION : byLength(PREFIX, prefix);
  if (prefix === pattern)
    return symbol === '~~' ? fractionEqualTo(column, pattern, TEXT) : averageFraction(column);
  // The rest of an anchored pattern is left out, because an index scan reads all entries with the prefix.
  const guess =
    prefix === '' ? byLength(SUBSTRING, pattern.replaceAll(/[%_]/g, '')) : byLength(PREFIX, prefix);
  // With patterns, EXPLAIN could spell out the common values of hidden rows.
  const common = column.isReadable ? (column.statistics.common ?? []) : [];
  let others = 1 - column.statistics.nullFraction;
  let matching = 0;
  let matches = 0;
  for (const { text, fraction } of common) {
    others -= fraction;
    if (!matchesLike(text, pattern, symbol === '~~*')) continue;
    matching += fraction;
    matches++;
  }
  const isSampled = common.length >= SAMPLE_MIN && matches > 1;
  return matching + Math.max(0, others) * (isSampled ? matches / common.length : guess);
}

function byLength({ perCharacter, min }: typeof PREFIX, literal: string): number {
  return Math.max(min, perCharacter ** literal.length);
}

/** For a regular expression the result is approximate, because compiling it would take too long. */
function prefixOf(symbol: string, pattern: string): string {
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
