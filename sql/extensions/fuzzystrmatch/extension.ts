/** The extension fuzzystrmatch: edit distances and phonetic codes. */
import { must } from '../../../base/assert.ts';
import { SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { entry } from '../../functions/function-entry.ts';
import { TEXT_ARRAY } from '../../functions/text/text-lists.ts';
import { characterCount } from '../../types/text/characters.ts';
import { listArray } from '../../types/arrays/array.ts';
import { INT4, TEXT } from '../../types/sql-type.ts';
import type { Extension, ExtensionRoutines } from '../extension.ts';
import { daitchMokotoff } from './daitch-mokotoff.ts';
import { doubleMetaphone, metaphone } from './metaphone.ts';

/** PostgreSQL's limit for `levenshtein` and `metaphone`. */
const LENGTH_MAX = 255;
/** The limit for `dmetaphone` and `daitch_mokotoff`, which cannot yield. */
const NAME_MAX = 2000;
const SOUNDEX_GROUPS = ['BFPV', 'CGJKQSXZ', 'DT', 'L', 'MN', 'R'];

type Costs = readonly [insertion: number, deletion: number, substitution: number];
const UNIT_COSTS: Costs = [1, 1, 1];

/** A distance above `max` is returned as `max + 1`, unless `max` is negative. */
function levenshtein(
  source: string,
  target: string,
  [insertion, deletion, substitution]: Costs,
  max = -1,
): number {
  const [m, n] = [characterCount(source), characterCount(target)];
  if (m === 0 || n === 0) return (n * insertion + m * deletion) | 0;
  if (Math.max(m, n) > LENGTH_MAX)
    throw invalidParameterValue(
      `levenshtein argument exceeds maximum length of ${LENGTH_MAX} characters`,
    );
  const from = Array.from(source);
  const row = from.map((_, i) => (i + 1) * deletion);
  let [edge, cost] = [0, 0];
  for (const char of target) {
    let diagonal = edge;
    cost = edge += insertion;
    for (let i = 0; i < m; i++) {
      const above = must(row[i]);
      cost = Math.min(
        above + insertion,
        cost + deletion,
        diagonal + (from[i] === char ? 0 : substitution),
      );
      row[i] = cost;
      diagonal = above;
    }
  }
  return (max < 0 ? cost : Math.min(cost, max + 1)) | 0;
}

function limited(name: string): string {
  if (name.length <= NAME_MAX) return name;
  const message = `argument exceeds the maximum length of ${NAME_MAX} characters`;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}

/** Returns one character per byte, as PostgreSQL reads the text, with the ASCII letters in upper case. */
function bytesOf(text: string): string {
  return Buffer.from(text)
    .toString('latin1')
    .replaceAll(/[a-z]+/g, (run) => run.toUpperCase());
}

function wordOf(text: string): string {
  const start = text.search(/[a-z]/i);
  return start < 0 ? '' : bytesOf(text.slice(start, start + NAME_MAX));
}

function soundex(text: string): string {
  const word = wordOf(text);
  let [code, last] = ['', ''];
  for (let i = 0; i < word.length && code.length < 4; i++) {
    const char = word.charAt(i);
    const group = SOUNDEX_GROUPS.findIndex((letters) => letters.includes(char)) + 1;
    if (i === 0) code = char;
    else if (group > 0 && String(group) !== last) code += String(group);
    last = group > 0 ? String(group) : char;
  }
  // Only the start of a long text is read, which must then be enough.
  if (code !== '' && code.length < 4) limited(text);
  return code && code.padEnd(4, '0');
}

function checkedMetaphone(text: string, length: number): string {
  if (text === '') return '';
  const tooLong =
    Buffer.byteLength(text) > LENGTH_MAX ? 'argument' : length > LENGTH_MAX && 'output';
  if (tooLong)
    throw invalidParameterValue(`${tooLong} exceeds the maximum length of ${LENGTH_MAX} bytes`);
  if (length <= 0) throw new SqlError('2200F', 'output cannot be empty string');
  return metaphone(wordOf(text), length);
}

function routines(): ExtensionRoutines {
  const withCosts = [TEXT, TEXT, INT4, INT4, INT4] as const;
  const functions = [
    entry('levenshtein', [TEXT, TEXT], INT4, (a, b) => levenshtein(a, b, UNIT_COSTS)),
    entry('levenshtein', withCosts, INT4, (a, b, ...[i, d, s]) => levenshtein(a, b, [i, d, s])),
    entry('levenshtein_less_equal', [TEXT, TEXT, INT4], INT4, (a, b, max) =>
      levenshtein(a, b, UNIT_COSTS, max),
    ),
    entry('levenshtein_less_equal', [...withCosts, INT4], INT4, (a, b, ...[i, d, s, max]) =>
      levenshtein(a, b, [i, d, s], max),
    ),
    entry('soundex', [TEXT], TEXT, soundex),
    entry('text_soundex', [TEXT], TEXT, soundex),
    entry('difference', [TEXT, TEXT], INT4, (a, b) => {
      const [left, right] = [soundex(a), soundex(b)];
      return [0, 1, 2, 3].filter((i) => left[i] === right[i]).length;
    }),
    entry('metaphone', [TEXT, INT4], TEXT, checkedMetaphone),
    entry('dmetaphone', [TEXT], TEXT, (text) => doubleMetaphone(bytesOf(limited(text)), 4)),
    entry('dmetaphone_alt', [TEXT], TEXT, (text) =>
      doubleMetaphone(bytesOf(limited(text)), 4, true),
    ),
    entry('daitch_mokotoff', [TEXT], TEXT_ARRAY, (name) => {
      const codes = daitchMokotoff(limited(name));
      return codes.length === 0 ? null : listArray(codes);
    }),
  ];
  return { functions };
}

export const FUZZYSTRMATCH_EXTENSION: Extension = {
  name: 'fuzzystrmatch',
  version: '1.2',
  comment: 'determine similarities and distance between strings',
  isTrusted: true,
  routines,
};
