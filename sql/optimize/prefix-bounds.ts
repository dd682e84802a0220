/**
 * Derives index bounds from a pattern's literal prefix. For example, `column LIKE 'abc%'` and `column ~ '^abc'` give
 * `column >= 'abc' AND column < 'abd'`.
 */
import { mentionsNondeterministic } from '../algebra/collated.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { callOf } from '../binder/calls/call-of.ts';
import { likePrefix } from '../functions/text/like.ts';
import { regexOf } from '../functions/text/regex-functions.ts';
import { lowerBound, rangeOf, upperBound } from '../types/ranges/range.ts';
import type { SqlType } from '../types/sql-type.ts';
import { TEXT } from '../types/sql-type.ts';
import { expectsPrefix } from './pattern-selectivity.ts';
import { resolveBinary } from '../functions/operators/operators.ts';
import { threshold } from '../../base/thresholds.ts';

export interface PatternMatch {
  readonly symbol: '~~' | '~' | '^@';
  readonly subject: Scalar;
  readonly pattern: Scalar;
  readonly escape?: string;
}

/** Recognizes a case-sensitive match, written as an operator or as a function. */
export function patternMatchOf(condition: Scalar): PatternMatch | undefined {
  if (condition.kind === 'binary') {
    const { symbol, isCollated } = condition.operator;
    if (isCollated === true || (symbol !== '~~' && symbol !== '~' && symbol !== '^@'))
      return undefined;
    return { symbol, subject: condition.left, pattern: condition.right };
  }
  if (condition.kind !== 'call' || (condition.fn.routine ?? condition.body) !== undefined)
    return undefined;
  const { name } = condition.fn;
  const [subject, pattern, escape] = condition.args;
  if (subject === undefined || pattern === undefined || mentionsNondeterministic(condition))
    return undefined;
  if (name === 'starts_with') return { symbol: '^@', subject, pattern };
  const unit = name === 'like_escape' && escape?.kind === 'constant' ? escape.value : undefined;
  return typeof unit === 'string' && unit.length <= 1
    ? { symbol: '~~', subject, pattern, escape: unit }
    : undefined;
}

/**
 * Restates `LIKE` or `ILIKE` with `ESCAPE` as an operator, for estimates and for searches that are rechecked. Returns
 * any other condition unchanged.
 */
export function withoutEscapeClause(condition: Scalar): Scalar {
  if (condition.kind !== 'call' || (condition.fn.routine ?? condition.body) !== undefined)
    return condition;
  const { name, isCollated } = condition.fn;
  const [left, pattern, escape] = condition.args;
  if (!/^i?like_escape$/.test(name) || isCollated === true) return condition;
  if (left === undefined || pattern?.type.name !== 'text' || escape === undefined) return condition;
  const right = callOf('with backslashes', TEXT, [pattern, escape], ([text, unit]) =>
    withBackslashes(text as string, unit as string),
  );
  const operator = resolveBinary(name === 'like_escape' ? '~~' : '~~*', TEXT, TEXT);
  return { kind: 'binary', type: condition.type, operator, left, right };
}

/** A longer pattern is treated as if it could match anything. */
const ESCAPED_LENGTH_MAX = threshold('prefix-bounds.ESCAPED_LENGTH_MAX', 4096, 2);

function withBackslashes(pattern: string, escape: string): string {
  // ILIKE also folds the case of the escape character.
  if (pattern.length > ESCAPED_LENGTH_MAX.value || !/^\P{Cased}?$/u.test(escape)) return '%';
  let result = '';
  let isEscaped = false;
  for (const char of pattern) {
    const isEscape: boolean = !isEscaped && char === escape;
    if (!isEscape) result += isEscaped || char === '\\' ? `\\${char}` : char;
    isEscaped = isEscape;
  }
  return isEscaped ? '%' : result;
}

/** Returns the text with which all matches of the pattern begin. */
export function prefixOf({ symbol, escape }: PatternMatch, pattern: string): string {
  if (symbol === '~~') return likePrefix(pattern, escape);
  return symbol === '~' ? regexOf(pattern).prefix : pattern;
}

/** This type has no OID, because its values are only used as index bounds. */
const TEXT_RANGE: SqlType = { name: 'range', oid: 0, modifier: -1, subtype: TEXT };

/**
 * Returns an expression for a range that contains all matches, whatever the pattern is at run time. Returns undefined if
 * the pattern is expected to have no prefix.
 */
export function rangeOfMatches(match: PatternMatch): Scalar | undefined {
  const { symbol, pattern, escape = 'default' } = match;
  if (symbol !== '^@' && !expectsPrefix(symbol, pattern)) return undefined;
  return callOf(`matches of ${symbol} ${escape}`, TEXT_RANGE, [pattern], ([text]) => {
    const prefix = prefixOf(match, text as string);
    return rangeOf({
      lower: lowerBound(prefix, true),
      upper: upperBound(nextText(prefix) ?? null, false),
    });
  });
}

const LAST_CODE_POINT = 0x10ffff;

/**
 * Returns a nearby text, in code point order, that is greater than every text starting with `prefix`. Returns
 * undefined if there is none.
 */
export function nextText(prefix: string): string | undefined {
  const points = Array.from(prefix, (char) => char.codePointAt(0) ?? 0);
  const last = points.pop();
  if (last === undefined) return undefined;
  const head = String.fromCodePoint(...points);
  if (last === LAST_CODE_POINT) return nextText(head);
  // Skip the surrogate range, which contains no valid characters.
  const next = String.fromCodePoint(last === 0xd7ff ? 0xe000 : last + 1);
  // The key of a `character(n)` would drop a trailing space.
  return head + (next === ' ' ? '!' : next);
}
