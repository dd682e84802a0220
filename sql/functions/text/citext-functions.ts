/**
 * Operators and functions of `citext`, the case-insensitive text type. As in PostgreSQL, a `text` operand is not
 * implicitly cast to `citext`. Comparing `citext` with `text` is therefore case-sensitive, but matching it against a
 * `text` pattern is not.
 */
import { listArray } from '../../types/arrays/array.ts';
import { lowerCase, upperCase } from '../../types/text/characters.ts';
import { comparatorFor } from '../../types/compare.ts';
import type { Datum } from '../../types/datum.ts';
import { BOOL, CITEXT, INT4, TEXT } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { BinaryImpl } from '../function-types.ts';
import { matchesLike } from './like.ts';
import { matchedGroups, regexOf, replaceByRegex, splitByRegex } from './regex-functions.ts';
import type { SetEntry } from '../set-functions.ts';
import { position, translate } from './text-functions.ts';
import { TEXT_ARRAY, firstGroups } from './text-lists.ts';

type Test = (a: string, b: string) => boolean;
interface Operator {
  readonly symbol: string;
  readonly types: readonly [SqlType, SqlType, SqlType];
  readonly implFor: () => BinaryImpl;
}

const compare = comparatorFor(CITEXT);
const COMPARISONS: readonly (readonly [string, Test])[] = [
  ['=', (a, b) => compare(a, b) === 0],
  ['<>', (a, b) => compare(a, b) !== 0],
  ['<', (a, b) => compare(a, b) < 0],
  ['<=', (a, b) => compare(a, b) <= 0],
  ['>', (a, b) => compare(a, b) > 0],
  ['>=', (a, b) => compare(a, b) >= 0],
];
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

function operator([symbol, test]: readonly [string, Test], right: SqlType): Operator {
  return { symbol, types: [CITEXT, right, BOOL], implFor: () => test as BinaryImpl };
}

export const CITEXT_OPERATORS: readonly Operator[] = [
  ...[...COMPARISONS, ...PATTERNS].map((each) => operator(each, CITEXT)),
  ...PATTERNS.map((each) => operator(each, TEXT)),
];

/** Adds the regular expression flag `i` (ignore case), unless the flag `c` is given. */
function flagsOf(flags: Datum | undefined): string {
  const given = (flags ?? '') as string;
  return given.includes('c') ? given : `${given}i`;
}

/** Escapes text so that a regular expression matches it literally. */
function escaped(text: string): string {
  return text.replace(/[^a-zA-Z_0-9]/gu, '\\$&');
}

type Rows = (value: string, pattern: string, flags: string) => Iterable<Datum>;

function rowsOf(name: string, resultType: SqlType, rows: Rows): readonly SetEntry[] {
  return WITH_FLAGS.map((argTypes) => ({
    name,
    argTypes,
    resultType,
    volatility: 'immutable',
    rows: ([value, pattern, flags]) => rows(value as string, pattern as string, flagsOf(flags)),
  }));
}

const WITH_FLAGS = [
  [CITEXT, CITEXT],
  [CITEXT, CITEXT, TEXT],
];

export const CITEXT_SETS: readonly SetEntry[] = [
  ...rowsOf('regexp_matches', TEXT_ARRAY, matchedGroups),
  ...rowsOf('regexp_split_to_table', TEXT, splitByRegex),
];

export const CITEXT_FUNCTIONS: readonly FunctionEntry[] = [
  ...WITH_FLAGS.flatMap((argTypes) => [
    entry('regexp_match', argTypes, TEXT_ARRAY, ([value, pattern, flags]) =>
      firstGroups(value as string, pattern as string, flagsOf(flags)),
    ),
    entry('regexp_split_to_array', argTypes, TEXT_ARRAY, ([value, pattern, flags]) =>
      listArray([...splitByRegex(value as string, pattern as string, flagsOf(flags))]),
    ),
    entry(
      'regexp_replace',
      [CITEXT, CITEXT, TEXT, ...argTypes.slice(2)],
      TEXT,
      ([value, pattern, by, flags]) =>
        replaceByRegex(value as string, pattern as string, by as string, flagsOf(flags)),
    ),
  ]),
  entry('replace', [CITEXT, CITEXT, CITEXT], TEXT, ([value, part, by]) =>
    replaceByRegex(value as string, escaped(part as string), by as string, 'gi'),
  ),
  entry('split_part', [CITEXT, CITEXT, INT4], TEXT, ([value, delimiter, field]) => {
    const parts = [...splitByRegex(value as string, escaped(delimiter as string), 'i')];
    return parts[(field as number) - 1] ?? null;
  }),
  entry('strpos', [CITEXT, CITEXT], INT4, ([value, part]) =>
    position(lowerCase(value as string), lowerCase(part as string)),
  ),
  entry('translate', [CITEXT, CITEXT, TEXT], TEXT, ([value, from, to]) => {
    const lower = translate(value as string, lowerCase(from as string), to as string);
    return translate(lower, upperCase(from as string), to as string);
  }),
];
