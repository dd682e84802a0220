/**
 * Functions that split text into arrays: `string_to_array`, `regexp_match`, `regexp_split_to_array` and `parse_ident`.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { MAX_ELEMENTS, listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { BOOL, TEXT } from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { matchedGroups, splitByRegex, withoutGlobal } from './regex-functions.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { must } from '../../../base/assert.ts';
import { optional } from '../signature.ts';
import { findText, splitText } from '../../types/text/find-text.ts';

/** Estimated memory for one substring and its slot in a growing array. */
const REGEX_PART_BYTES = 64;

export const TEXT_ARRAY = must(arrayOf(TEXT));

/**
 * Splits a text into at most `countMax` parts. A NULL delimiter splits it into characters. Parts equal to `nullText`
 * become NULL. Returns undefined if the text is NULL.
 */
function partsOf(
  value: string | null,
  delimiter: string | null,
  nullText: string | null | undefined,
  countMax: number,
): Datum[] | undefined {
  if (typeof value !== 'string') return undefined;
  if (value === '') return [];
  let parts = [value];
  if (delimiter === null) parts = value.split(/(?:)/u, countMax);
  else if (delimiter !== '') parts = splitText(value, delimiter, countMax);
  return parts.map((part) => (part === nullText ? null : part));
}

/** Lazily splits a text at a delimiter, by the rules of `string_to_array`. */
export function* eachPartOf(
  value: string | null,
  delimiter: string | null,
  nullText: string | null | undefined,
): Iterable<string | null> {
  if (typeof value !== 'string' || value === '') return;
  const parts = typeof delimiter === 'string' ? eachBetween(value, delimiter) : value;
  for (const part of parts) yield part === nullText ? null : part;
}

function* eachBetween(value: string, delimiter: string): Iterable<string> {
  for (let from = 0; ;) {
    const to = delimiter === '' ? -1 : findText(value, delimiter, from);
    yield value.slice(from, to < 0 ? undefined : to);
    if (to < 0) return;
    from = to + delimiter.length;
  }
}

const IDENTIFIER = /"((?:[^"]|"")*)"|[a-z_\u0080-\uffff][\w$\u0080-\uffff]*/iy;
const BLANKS = /[ \t\n\r\f]*/y;

/** Splits a qualified name such as `a."B c"` into identifiers. Unquoted ones are folded to lowercase. */
function identifiersIn(text: string, isStrict: boolean): readonly string[] {
  const invalid = (detail?: string): SqlError =>
    new SqlError('22023', `string is not a valid identifier: "${text}"`, { detail });
  let at = 0;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const found = pattern.exec(text);
    at += found?.[0].length ?? 0;
    return found;
  };
  const parts: string[] = [];
  do {
    take(BLANKS);
    const found = take(IDENTIFIER);
    if (found === null) {
      if (text[at] === '"') throw invalid('String has unclosed double quotes.');
      if (text[at] === '.') throw invalid('No valid identifier before ".".');
      throw invalid(parts.length > 0 ? 'No valid identifier after ".".' : undefined);
    }
    const [written, quoted] = found;
    if (quoted === '') throw invalid('Quoted identifier must not be empty.');
    const folded = written.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
    parts.push(quoted === undefined ? folded : quoted.replaceAll('""', '"'));
    take(BLANKS);
  } while (text[at] === '.' && ++at > 0);
  if (isStrict && at < text.length) throw invalid();
  return parts;
}

const PARSE_IDENT = entry(
  'parse_ident',
  [TEXT, optional(BOOL)],
  TEXT_ARRAY,
  (text, isStrict = true) => listArray(identifiersIn(text, isStrict)),
);

/** Implements `regexp_match`. Returns the capture groups of the first match, or null if there is no match. */
export function firstGroups(value: string, pattern: string, flags: string): ArrayValue | null {
  const hint = 'Use the regexp_matches function instead.';
  const [match = null] = matchedGroups(value, pattern, withoutGlobal('regexp_match', flags, hint));
  return match;
}

const LISTS = [
  entry(
    'string_to_array',
    [TEXT, TEXT, optional(TEXT)],
    TEXT_ARRAY,
    (value, delimiter, nullText) => {
      const parts = partsOf(value, delimiter, nullText, MAX_ELEMENTS + 1);
      return parts === undefined ? null : listArray(parts);
    },
    { isStrict: false },
  ),
  entry('regexp_match', [TEXT, TEXT, optional(TEXT)], TEXT_ARRAY, (value, pattern, flags = '') =>
    firstGroups(value, pattern, flags),
  ),
  entry(
    'regexp_split_to_array',
    [TEXT, TEXT, optional(TEXT)],
    TEXT_ARRAY,
    (value, pattern, flags = '') => {
      const checked = withoutGlobal('regexp_split_to_array', flags);
      const parts = splitByRegex(value, pattern, checked);
      return listArray(
        Array.from(parts, (part) => {
          requireHeap(REGEX_PART_BYTES);
          return part;
        }),
      );
    },
  ),
];

export const TEXT_LIST_FUNCTIONS: readonly FunctionEntry[] = [...LISTS, PARSE_IDENT];
