/**
 * Operators and functions of `citext`, the case-insensitive text type. As in PostgreSQL, a `text` operand is not
 * implicitly cast to `citext`. Comparing `citext` with `text` is therefore case-sensitive, but matching it against a
 * `text` pattern is not.
 */
import { listArray } from '../../types/arrays/array.ts';
import { lowerCase, upperCase } from '../../types/text/characters.ts';
import { comparatorFor } from '../../types/compare.ts';
import { BOOL, CITEXT, INT4, TEXT } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { entry, setEntry } from '../function-entry.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import { matchesLike } from './like.ts';
import { matchedGroups, regexOf, replaceByRegex, splitByRegex } from './regex-functions.ts';
import { position, translate } from './text-functions.ts';
import { TEXT_ARRAY, firstGroups } from './text-lists.ts';
import type { InfixOperator } from '../operators/operator-entry.ts';
import { infix } from '../operators/operator-entry.ts';
import { optional } from '../signature.ts';
import { COMPARISONS } from '../../types/comparisons.ts';

type Test = (a: string, b: string) => boolean;

const compare = comparatorFor(CITEXT);
const isLike: Test = (value, pattern) => matchesLike(value, pattern, true);
const isMatch: Test = (value, pattern) => regexOf(pattern, 'i').test(value);
const PATTERNS: readonly (readonly [string, Test])[] = [
  ...(['~~', '~~*'] as const).map((symbol) => [symbol, isLike] as const),
  ...(['!~~', '!~~*'] as const).map(
    (symbol) => [symbol, (a: string, b: string) => !isLike(a, b)] as const,
  ),
  ...(['~', '~*'] as const).map((symbol) => [symbol, isMatch] as const),
  ...(['!~', '!~*'] as const).map(
    (symbol) => [symbol, (a: string, b: string) => !isMatch(a, b)] as const,
  ),
];

function operator([symbol, test]: readonly [string, Test], right: SqlType<string>): InfixOperator {
  return infix(symbol, [CITEXT, right, BOOL], test);
}

export const CITEXT_OPERATORS: readonly InfixOperator[] = [
  ...Array.from(COMPARISONS, ([symbol, holds]) =>
    operator([symbol, (a, b) => holds(compare(a, b))], CITEXT),
  ),
  ...PATTERNS.map((each) => operator(each, CITEXT)),
  ...PATTERNS.map((each) => operator(each, TEXT)),
];

/** Adds the regular expression flag `i` (ignore case), unless the flag `c` is given. */
function flagsOf(flags = ''): string {
  return flags.includes('c') ? flags : `${flags}i`;
}

/** Escapes text so that a regular expression matches it literally. */
function escaped(text: string): string {
  return text.replace(/[^a-zA-Z_0-9]/gu, '\\$&');
}

const WITH_FLAGS = [CITEXT, CITEXT, optional(TEXT)] as const;

export const CITEXT_SETS: readonly SetEntry[] = [
  setEntry('regexp_matches', WITH_FLAGS, TEXT_ARRAY, (value, pattern, flags) =>
    matchedGroups(value, pattern, flagsOf(flags)),
  ),
  setEntry('regexp_split_to_table', WITH_FLAGS, TEXT, (value, pattern, flags) =>
    splitByRegex(value, pattern, flagsOf(flags)),
  ),
];

export const CITEXT_FUNCTIONS: readonly FunctionEntry[] = [
  entry('regexp_match', WITH_FLAGS, TEXT_ARRAY, (value, pattern, flags) =>
    firstGroups(value, pattern, flagsOf(flags)),
  ),
  entry('regexp_split_to_array', WITH_FLAGS, TEXT_ARRAY, (value, pattern, flags) =>
    listArray([...splitByRegex(value, pattern, flagsOf(flags))]),
  ),
  entry(
    'regexp_replace',
    [CITEXT, CITEXT, TEXT, optional(TEXT)],
    TEXT,
    (value, pattern, by, flags) => replaceByRegex(value, pattern, by, flagsOf(flags)),
  ),
  entry('replace', [CITEXT, CITEXT, CITEXT], TEXT, (value, part, by) =>
    replaceByRegex(value, escaped(part), by, 'gi'),
  ),
  entry('split_part', [CITEXT, CITEXT, INT4], TEXT, (value, delimiter, field) => {
    const parts = [...splitByRegex(value, escaped(delimiter), 'i')];
    return parts[field - 1] ?? null;
  }),
  entry('strpos', [CITEXT, CITEXT], INT4, (value, part) =>
    position(lowerCase(value), lowerCase(part)),
  ),
  entry('translate', [CITEXT, CITEXT, TEXT], TEXT, (value, from, to) => {
    const lower = translate(value, lowerCase(from), to);
    return translate(lower, upperCase(from), to);
  }),
];
