/** Known and intended differences from PostgreSQL, which the fuzzer does not report. The manual lists each of them. */
import { FAILED, isInternal } from './answer.ts';

/** Matches the header of an answer: the parameter types, and the column names and types. */
const HEAD = /^(\$ .*\n)?.*/;

function typesIn(answer: string): string[] {
  return HEAD.exec(answer)?.[0].split('|') ?? [];
}

/** Returns a predicate that is true if two answers are equal after `without` has normalized both. */
const equalAfter =
  (without: (answer: string) => string) =>
  (ours: string, theirs: string): boolean =>
    without(ours) === without(theirs);

/** Errors of PostgreSQL 15 for input that has a meaning in 18. The story `small-functions` checks the results. */
const ACCEPTED_BY_18 = [
  /^ERROR 42601 trailing junk after numeric literal at or near "(0x[\da-f]+|\d+_\d+)"/i,
  /^ERROR 22P02 .* (smallint|integer|bigint|numeric): "\s*[+-]?(0[xob][\da-f_]+|[\d.]+_\d[\d._]*)\s*"/i,
  /^ERROR 22007 .*(interval: "\s*-?|: "\s*\+)infinity\s*"/i,
  /^ERROR 22008 cannot subtract infinite timestamps/,
  /^ERROR 0A000 (formatting field "(TZ|OF)"|"RN" not supported|unit "w\w*" not supported for type interval)/i,
  /^ERROR 42846 cannot cast type (bytea to \w*int|\w*int\w* to bytea)/,
  /^ERROR 42883 function ((min|max)\((bytea|record)|reverse\(bytea)\)/,
];

const INTENDED: Readonly<
  Record<string, (ours: string, theirs: string, statement: string) => boolean>
> = {
  'a table row has type record': (ours, theirs) =>
    ours === theirs.replace(HEAD, (head) => head.replace(/ \d{5,}:-1/g, ' 2249:-1')),
  'an XML plan has type text': equalAfter((answer) => answer.replace('PLAN 142:', 'PLAN 25:')),
  'a parameter that is cast to regclass has type text': equalAfter((answer) =>
    answer.replace(/^\$ 2205\n/, '$ 25\n'),
  ),
  'a parameter before IN has the type of the list': equalAfter((answer) =>
    answer.replace(/^\$ .*/, (types) => types.replaceAll(' 1043', ' 25')),
  ),
  'a jsonb null casts to NULL, as in PostgreSQL 18': (_ours, theirs) =>
    theirs.startsWith('ERROR 22023 cannot cast jsonb null'),
  'the age() of an infinite timestamp is infinite or undefined': (ours, theirs, statement) =>
    /\bage\(/.test(statement) &&
    (/\b(29|58)\d{4} years/.test(theirs) ||
      /infinity|^ERROR 22008 interval out of range/.test(ours)),
  'an interval times infinity is infinite': (ours, theirs, statement) =>
    theirs === 'ERROR 22008 interval out of range' &&
    statement.includes(' * ') &&
    /inf/i.test(statement + ours),
  'PostgreSQL 18 accepts the input': (_ours, theirs) =>
    ACCEPTED_BY_18.some((error) => error.test(theirs)),
  'a parameter has the type of its first use': (ours, theirs) =>
    !FAILED.test(ours) && theirs.startsWith('ERROR 42P08'),
  'case folding of a name with non-ASCII letters differs': equalAfter((answer) =>
    answer.replaceAll('StraßE', 'Straße'),
  ),
  'the version is 15.0': equalAfter((answer) => answer.replace(/\b1500\d\d\b/g, '150000')),
  'generate_series computes rows beyond the LIMIT': (ours, theirs) =>
    ours === 'ERROR 22008 timestamp out of range' &&
    /^(\$ .*\n)?generate_series .*SELECT 5$/s.test(theirs),
  'an error message differs in the schema prefix or the case of a name': equalAfter((answer) => {
    if (!FAILED.test(answer)) return answer;
    return answer
      .replace(/(function |(?:relation|table) ")\w+\./, '$1')
      .replace(/parameter "\w+"/, (name) => name.toLowerCase());
  }),
  'CREATE TABLE with two errors reports the other one first': (ours, theirs, statement) =>
    statement.startsWith('create table') &&
    /^ERROR (42701|42P07)/.test(ours) &&
    /^ERROR 42(601|703|704|P01|P16)/.test(theirs),
  'CASE and COALESCE keep a type modifier only if all branches have it': (
    ours,
    theirs,
    statement,
  ) => {
    const [given, right] = [typesIn(ours), typesIn(theirs)];
    const isLengthLost = (type: string, i: number): boolean =>
      type === right[i] || type === right[i]?.replace(/:\d+$/, ':-1');
    return (
      /\b(case|coalesce)\b/.test(statement) &&
      ours.replace(HEAD, '') === theirs.replace(HEAD, '') &&
      !FAILED.test(ours) &&
      given.length === right.length &&
      given.every(isLengthLost)
    );
  },
  'the V pattern of to_char does not wrap around on integer overflow': (ours, theirs, statement) =>
    /to_char\(.*'\w*V\d/.test(statement) && ours.includes('##') && !FAILED.test(theirs),
  'a FULL JOIN may have any condition': (ours, theirs) =>
    !FAILED.test(ours) && theirs.startsWith('ERROR 0A000 FULL JOIN is only supported with'),
  'incompatible types cause a regular error instead of XX000': (ours, theirs) =>
    ours.startsWith('ERROR 42') && theirs.startsWith('ERROR XX000 failed to find conversion'),
  'an UPDATE that shifts unique values succeeds where PostgreSQL reports a duplicate': (
    ours,
    theirs,
  ) =>
    /^(k 23:-1\|v 23:-1\n.*)?UPDATE [2-9]$/s.test(ours) && /^ERROR 23505 .*"a_v_key"/.test(theirs),
  'LIKE does not validate ESCAPE when an operand is NULL': (ours, theirs) =>
    !FAILED.test(ours) &&
    /(^|\|)NULL(\||$)|^SELECT 0$/m.test(ours) &&
    theirs === 'ERROR 22025 invalid escape string',
};

/** Returns the name of the intended difference that explains the two answers, or undefined if there is none. */
export function intendedDifference(
  ours: string,
  theirs: string,
  statement: string,
): string | undefined {
  if (isInternal(ours)) return undefined;
  return Object.entries(INTENDED).find(([, isIt]) => isIt(ours, theirs, statement))?.[0];
}
