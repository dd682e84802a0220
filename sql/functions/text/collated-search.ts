/**
 * LIKE and substring searches in a nondeterministic collation, as in PostgreSQL 18. A match is any run of whole
 * characters that the collation considers equal. The time can be quadratic, and is charged to the work budget.
 */
import { spend } from '../../../base/work-budget.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { withRecentResults } from '../../types/recent-values.ts';
import { characterCount } from '../../types/text/characters.ts';
import type { Collation, EndFinder } from '../../types/text/collation.ts';
import { endFinderFor, localeComparator } from '../../types/text/collation.ts';
import { foldedPiecesOf, trailingEscape } from './like.ts';
import { checkField } from './text-functions.ts';

/** Estimated memory for one substring or offset in an array. */
const PART_BYTES = 48;

function nextCharacter(text: string, at: number): number {
  return at + ((text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1);
}

const anyCharacter: EndFinder = (text, start) => [nextCharacter(text, start)];

/** Splits a pattern at `%`, and each piece into `_` and runs of literal characters. */
function findersOf(collation: Collation, pattern: string, escape: string): EndFinder[][] {
  return foldedPiecesOf(pattern, false, escape).map((piece) => {
    const finders: EndFinder[] = [];
    let literal = '';
    for (const unit of piece) {
      if (unit === null) return [...finders, trailingEscape];
      if (unit !== undefined) literal += unit;
      else {
        if (literal !== '') finders.push(endFinderFor(collation, literal));
        finders.push(anyCharacter);
        literal = '';
      }
    }
    return literal === '' ? finders : [...finders, endFinderFor(collation, literal)];
  });
}

function endsOfPiece(text: string, piece: readonly EndFinder[], start: number): readonly number[] {
  let ends = [start];
  for (const find of piece) {
    const [only] = ends;
    if (only === undefined) break;
    spend(ends.length);
    const after = (at: number): number[] => (at < text.length ? find(text, at) : []);
    ends = ends.length === 1 ? after(only) : [...new Set(ends.flatMap(after))];
  }
  return ends;
}

/** A `%` follows every piece but the last, so only the earliest end of such a piece matters. */
function matchesPieces(text: string, pieces: readonly (readonly EndFinder[])[]): boolean {
  let from = 0;
  for (const [i, piece] of pieces.entries()) {
    const isLast = i === pieces.length - 1;
    if (isLast && i > 0 && piece.length === 0) return true;
    const lastStart = i === 0 ? 0 : text.length;
    let earliest = Infinity;
    for (let at = from; at <= lastStart && at < earliest; at = nextCharacter(text, at)) {
      for (const end of endsOfPiece(text, piece, at))
        if (!isLast || end === text.length) earliest = Math.min(earliest, end);
    }
    if (earliest === Infinity) return false;
    from = earliest;
  }
  return true;
}

export function likeInCollation(
  collation: Collation,
): (text: string, pattern: string, escape: string) => boolean {
  const usual = withRecentResults((pattern: string) => findersOf(collation, pattern, '\\'), 0);
  return (text, pattern, escape) =>
    matchesPieces(text, escape === '\\' ? usual(pattern) : findersOf(collation, pattern, escape));
}

/** Yields the text before, between and after the occurrences of `delimiter`. Each occurrence is as long as possible. */
function* split(collation: Collation, text: string, delimiter: string): Iterable<string> {
  const find = endFinderFor(collation, delimiter);
  let from = 0;
  for (let at = 0; at < text.length && delimiter !== '';) {
    const end = find(text, at).at(-1) ?? at;
    if (end === at) at = nextCharacter(text, at);
    else {
      requireHeap(PART_BYTES);
      yield text.slice(from, at);
      from = at = end;
    }
  }
  yield text.slice(from);
}

type Search = (collation: Collation, args: Row) => Datum;

const position: Search = (collation, args) => {
  const [text, part] = args as [string, string];
  if (part === '') return 1;
  const [before = ''] = split(collation, text, part);
  return before.length === text.length ? 0 : characterCount(before) + 1;
};

const replace: Search = (collation, args) => {
  const [text, part, by] = args as [string, string, string];
  const parts = [...split(collation, text, part)];
  requireHeap(parts.length * by.length);
  return parts.join(by);
};

const splitPart: Search = (collation, args) => {
  const [text, delimiter, field] = args as [string, string, number];
  checkField(field);
  return [...split(collation, text, delimiter)].at(field > 0 ? field - 1 : field) ?? '';
};

const toArray: Search = (collation, args) => {
  const [text = null, delimiter = null, nullText = null] = args as readonly (string | null)[];
  if (text === null) return null;
  const compare = localeComparator(collation);
  const parts = delimiter === null || text === '' ? text : split(collation, text, delimiter);
  return listArray(
    Array.from(parts, (part) => (nullText !== null && compare(part, nullText) === 0 ? null : part)),
  );
};

export const SEARCHES: ReadonlyMap<string, Search> = new Map([
  ['strpos', position],
  ['position', position],
  ['replace', replace],
  ['split_part', splitPart],
  ['string_to_array', toArray],
]);
