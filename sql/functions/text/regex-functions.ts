/** Regular expression functions. Positions are 1-based and count characters. */
import { SqlError } from '../../errors/sql-error.ts';
import type { Match } from '../../regex/regex.ts';
import { Regex } from '../../regex/regex.ts';
import { similarToRegex } from '../../regex/similar.ts';
import { characterCount, offsetOfCharacter } from '../../types/text/characters.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { BOOL, INT4, TEXT } from '../../types/sql-type.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { PatternCache } from './pattern-cache.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { takeAutomatonWeight } from '../../regex/automaton.ts';
import { optional } from '../signature.ts';

const regexCache = new PatternCache<Regex>();

export function regexOf(pattern: string, flags = ''): Regex {
  const key = `${flags}\0${pattern}`;
  // Cached automata grow as they match, so charge that growth to the cache.
  regexCache.addWeight(takeAutomatonWeight());
  return regexCache.get(key) ?? regexCache.add(key, () => new Regex(pattern, flags));
}

/** The optional `start` and `n` arguments, which select a match. */
interface MatchSelector {
  /** Position of the first character to search, starting at 1. */
  readonly start: number;
  /** Which match to use, starting at 1. Zero means all matches. */
  readonly nth: number;
}

function checked(name: string, value: number, least: number): number {
  if (value < least) throw invalidParameter(name, value);
  return value;
}

function invalidParameter(name: string, value: number): SqlError {
  return new SqlError('22023', `invalid value for parameter "${name}": ${value}`);
}

/** Rejects the `g` flag, which only functions that return or replace several matches accept. */
export function withoutGlobal(name: string, flags: string, hint?: string): string {
  if (!flags.includes('g')) return flags;
  const message = `${name}() does not support the "global" option`;
  throw new SqlError('22023', message, hint === undefined ? {} : { hint });
}

function* matchesFrom(value: string, regex: Regex, start: number): Iterable<Match> {
  const from = offsetOfCharacter(value, start - 1);
  if (start - 1 <= characterCount(value)) yield* regex.matches(value, from);
}

function nthMatch(value: string, regex: Regex, { start, nth }: MatchSelector): Match | undefined {
  let left = nth;
  for (const match of matchesFrom(value, regex, start)) {
    if (--left === 0) return match;
  }
  return undefined;
}

/** Estimated memory overhead of each piece appended to a string, until V8 flattens the rope. */
const ROPE_BYTES = 96;

function replace(value: string, regex: Regex, replacement: string, choice: MatchSelector): string {
  const { start, nth } = choice;
  const parts = replacement.split(/(\\[1-9&\\])/);
  let out = '';
  let done = 0;
  let number = 0;
  for (const match of matchesFrom(value, regex, start)) {
    if (nth > 0 && ++number < nth) continue;
    const [[from, to]] = match;
    out += value.slice(done, from);
    for (const part of parts) out += expand(value, match, part);
    requireHeap(parts.length * ROPE_BYTES);
    done = to;
    if (nth > 0) break;
  }
  return out + value.slice(done);
}

/**
 * Expands one piece of a replacement string. A backslash followed by 1 to 9 stands for that capture group, and one
 * followed by `&` for the whole match.
 */
function expand(value: string, match: Match, part: string): string {
  if (part.length !== 2 || !part.startsWith('\\')) return part;
  if (part === '\\\\') return '\\';
  if (!/[1-9&]/.test(part)) return part;
  const span = match[part === '\\&' ? 0 : Number(part[1])];
  return span === undefined ? '' : value.slice(...span);
}

/**
 * Removes `g` from the flags of `regexp_replace`. Flags that start with a digit were probably meant as the `start`
 * argument, so they get an error with a hint.
 */
function replaceFlags(flags: string): string {
  if (/^\d/.test(flags)) {
    throw new SqlError('22023', `invalid regular expression option: "${flags[0] ?? ''}"`, {
      hint:
        'If you meant to use regexp_replace() with a start parameter, cast the fourth argument ' +
        'to integer explicitly.',
    });
  }
  return flags.replaceAll('g', '');
}

/** Replaces the first match, or all matches if the flags include `g`. */
export function replaceByRegex(
  value: string,
  pattern: string,
  replacement: string,
  flags: string,
): string {
  const regex = regexOf(pattern, replaceFlags(flags));
  return replace(value, regex, replacement, { start: 1, nth: flags.includes('g') ? 0 : 1 });
}

/** Returns the text of the first capture group, or of the whole match if the pattern has no groups. */
function substring(value: string, pattern: string): string | null {
  const regex = regexOf(pattern);
  const match = regex.exec(value);
  const span = match?.[regex.groupCount > 0 ? 1 : 0];
  return span === undefined ? null : value.slice(...span);
}

/** Maps group 1 to the whole match if the pattern has no capture groups. */
function groupIndex(regex: Regex, group: number): number {
  return regex.groupCount === 0 && group === 1 ? 0 : group;
}

/**
 * Yields an array of the capture groups of the first match, or of every match with the `g` flag. A pattern without
 * groups yields the whole match.
 */
export function* matchedGroups(
  value: string,
  pattern: string,
  flags: string,
): Iterable<ArrayValue> {
  const regex = regexOf(pattern, flags.replaceAll('g', ''));
  for (const match of regex.matches(value)) {
    const groups = regex.groupCount === 0 ? match : match.slice(1);
    yield listArray(groups.map((span) => (span === undefined ? null : value.slice(...span))));
    if (!flags.includes('g')) return;
  }
}

/**
 * Yields the text between matches. An empty match is ignored at either end of the string and directly after another
 * match.
 */
export function* splitByRegex(value: string, pattern: string, flags: string): Iterable<string> {
  const regex = regexOf(pattern, withoutGlobal('regexp_split_to_table', flags));
  let done = 0;
  for (const [[from, to]] of regex.matches(value)) {
    if (from === to && (from === done || from === value.length)) continue;
    yield value.slice(done, from);
    done = to;
  }
  yield value.slice(done);
}

/** Validates the arguments `start` and `n`. */
function matchSelectorOf(nthMin: number, start = 1, nth = 1): MatchSelector {
  return { start: checked('start', start, 1), nth: checked('n', nth, nthMin) };
}

const INT4_OPTION = optional(INT4);
const FLAGS = optional(TEXT);

export const REGEX_FUNCTIONS: readonly FunctionEntry[] = [
  entry('substring', [TEXT, TEXT], TEXT, substring),
  // Older dumps use `similar_escape` for SIMILAR TO. A NULL escape argument selects the default escape character.
  entry(
    'similar_escape',
    [TEXT, TEXT],
    TEXT,
    (pattern, escape) =>
      typeof pattern === 'string' ? similarToRegex(pattern, escape ?? undefined) : null,
    { isStrict: false },
  ),
  entry('similar_to_escape', [TEXT, optional(TEXT)], TEXT, similarToRegex),
  entry('substring', [TEXT, TEXT, TEXT], TEXT, (value, pattern, escape) =>
    substring(value, similarToRegex(pattern, escape)),
  ),
  entry('regexp_like', [TEXT, TEXT, FLAGS], BOOL, (value, pattern, flags = '') =>
    regexOf(pattern, withoutGlobal('regexp_like', flags)).test(value),
  ),
  entry(
    'regexp_count',
    [TEXT, TEXT, INT4_OPTION, FLAGS],
    INT4,
    (value, pattern, from = 1, flags = '') => {
      const start = checked('start', from, 1);
      const regex = regexOf(pattern, withoutGlobal('regexp_count', flags));
      const matches = matchesFrom(value, regex, start)[Symbol.iterator]();
      let count = 0;
      while (matches.next().done !== true) count++;
      return count;
    },
  ),
  entry(
    'regexp_substr',
    [TEXT, TEXT, INT4_OPTION, INT4_OPTION, FLAGS, INT4_OPTION],
    TEXT,
    (value, pattern, start, nth, flags = '', subexpr = 0) => {
      const choice = matchSelectorOf(1, start, nth);
      const group = checked('subexpr', subexpr, 0);
      const regex = regexOf(pattern, withoutGlobal('regexp_substr', flags));
      const span = nthMatch(value, regex, choice)?.[groupIndex(regex, group)];
      return span === undefined ? null : value.slice(...span);
    },
  ),
  entry(
    'regexp_instr',
    [TEXT, TEXT, INT4_OPTION, INT4_OPTION, INT4_OPTION, FLAGS, INT4_OPTION],
    INT4,
    (value, pattern, start, nth, end = 0, flags = '', subexpr = 0) => {
      const choice = matchSelectorOf(1, start, nth);
      if (end !== 0 && end !== 1) throw invalidParameter('endoption', end);
      const group = checked('subexpr', subexpr, 0);
      const regex = regexOf(pattern, withoutGlobal('regexp_instr', flags));
      const span = nthMatch(value, regex, choice)?.[groupIndex(regex, group)];
      return span === undefined ? 0 : characterCount(value.slice(0, span[end === 1 ? 1 : 0])) + 1;
    },
  ),
  entry('regexp_replace', [TEXT, TEXT, TEXT, FLAGS], TEXT, (value, pattern, by, flags = '') =>
    replaceByRegex(value, pattern, by, flags),
  ),
  entry(
    'regexp_replace',
    [TEXT, TEXT, TEXT, INT4, INT4_OPTION, FLAGS],
    TEXT,
    (value, pattern, by, start, nth, flags = '') => {
      const choice = matchSelectorOf(0, start, nth);
      return replace(value, regexOf(pattern, flags.replaceAll('g', '')), by, choice);
    },
  ),
];
