/** Texts taken apart at delimiters, as arrays: string_to_array, regexp_match and regexp_split_to_array, parse_ident. */
import { SqlError } from '../errors/sql-error.ts';
import { MAX_ELEMENTS, listArray } from '../types/array.ts';
import type { Datum } from '../types/datum.ts';
import { BOOL, TEXT, arrayOf } from '../types/sql-type.ts';
import type { SqlType } from '../types/sql-type.ts';
import { entry } from './function-entry.ts';
import type { FunctionEntry } from './function-entry.ts';
import { matchedGroups, splitByRegex, withoutGlobal } from './regex-functions.ts';
import { requireHeap } from '../errors/out-of-memory.ts';

/** A substring and its slot in a growing array. */
const REGEX_PART_BYTES = 64;

export const TEXT_ARRAY = arrayOf(TEXT) as SqlType;

/**
 * The parts of a text; without a delimiter each character is one. Parts that are like the third argument are NULL.
 * Undefined if the text is. No more than `countMax` are looked for.
 */
function partsOf(
  [value, delimiter, nullText]: readonly Datum[],
  countMax: number,
): Datum[] | undefined {
  if (typeof value !== 'string') return undefined;
  if (value === '') return [];
  const text = delimiter as string | null;
  const parts = text === '' ? [value] : value.split(text ?? /(?:)/u, countMax);
  return parts.map((part) => (part === nullText ? null : part));
}

/** The same parts, one at a time. */
export function* eachPartOf([value, delimiter, nullText]: readonly Datum[]): Iterable<Datum> {
  if (typeof value !== 'string' || value === '') return;
  const parts = typeof delimiter === 'string' ? eachBetween(value, delimiter) : value;
  for (const part of parts) yield part === nullText ? null : part;
}

function* eachBetween(value: string, delimiter: string): Iterable<string> {
  for (let from = 0; ;) {
    const to = delimiter === '' ? -1 : value.indexOf(delimiter, from);
    yield value.slice(from, to < 0 ? undefined : to);
    if (to < 0) return;
    from = to + delimiter.length;
  }
}

const WITH_FLAGS = [
  [TEXT, TEXT],
  [TEXT, TEXT, TEXT],
];

const IDENTIFIER = /"((?:[^"]|"")*)"|[a-z_\u0080-\uffff][\w$\u0080-\uffff]*/iy;
const BLANKS = /[ \t\n\r\f]*/y;

/** `a."B c"` in parts, folded as SQL folds them. */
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

const PARSE_IDENT = [[TEXT], [TEXT, BOOL]].map((argTypes) =>
  entry('parse_ident', argTypes, TEXT_ARRAY, ([text, isStrict = true]) =>
    listArray(identifiersIn(text as string, isStrict === true)),
  ),
);

/** Of the first match; null: there is none. */
export function firstGroups(value: string, pattern: string, flags: string): Datum {
  const hint = 'Use the regexp_matches function instead.';
  const [match = null] = matchedGroups(value, pattern, withoutGlobal('regexp_match', flags, hint));
  return match;
}

const LISTS = WITH_FLAGS.flatMap((argTypes) => [
  entry(
    'string_to_array',
    argTypes,
    TEXT_ARRAY,
    (args) => {
      const parts = partsOf(args, MAX_ELEMENTS + 1);
      return parts === undefined ? null : listArray(parts);
    },
    { isStrict: false },
  ),
  entry('regexp_match', argTypes, TEXT_ARRAY, ([value, pattern, flags = '']) =>
    firstGroups(value as string, pattern as string, flags as string),
  ),
  entry('regexp_split_to_array', argTypes, TEXT_ARRAY, ([value, pattern, flags = '']) => {
    const checked = withoutGlobal('regexp_split_to_array', flags as string);
    const parts = splitByRegex(value as string, pattern as string, checked);
    return listArray(
      Array.from(parts, (part) => {
        requireHeap(REGEX_PART_BYTES);
        return part;
      }),
    );
  }),
]);

export const TEXT_LIST_FUNCTIONS: readonly FunctionEntry[] = [...LISTS, ...PARSE_IDENT];
