/**
 * Implements the text search match operator `@@`. The document is accessed only through a callback that returns the
 * positions of a query operand.
 */
import { must } from '../../../base/assert.ts';
import type { Datum } from '../../types/datum.ts';
import type { Operand, Query } from '../../types/search/tsquery.ts';
import { findLexemes, positionOf, weightOf } from '../../types/search/tsvector.ts';

/**
 * Returns an operand's positions in the document, in ascending order. Returns undefined if the lexeme is present but
 * has no position information.
 */
type FindPositions = (operand: Operand) => readonly number[] | undefined;

export function isMatch(query: Query, find: FindPositions): boolean {
  switch (query.kind) {
    case 'operand':
      return find(query)?.length !== 0;
    case 'not':
      return !isMatch(query.operands[0], find);
    case 'and':
      return query.operands.every((each) => isMatch(each, find));
    case 'or':
      return query.operands.some((each) => isMatch(each, find));
    case 'phrase': {
      const found = phraseMatchesOf(query, find);
      return found !== undefined && !isNowhere(found);
    }
  }
}

/** The positions at which the matches of a phrase subexpression end. */
interface PhraseMatches {
  readonly ends: readonly number[];
  /** True if the subexpression matches at every position except those in `ends`. */
  readonly isNegated: boolean;
  /** Distance from the first position of a match to its last. */
  readonly width: number;
}

const NOWHERE: PhraseMatches = { ends: [], isNegated: false, width: 0 };

function isNowhere(spots: PhraseMatches | undefined): boolean {
  return spots?.ends.length === 0 && !spots.isNegated;
}

function inverse(spots: PhraseMatches): PhraseMatches {
  return { ends: spots.ends, isNegated: !spots.isNegated, width: spots.width };
}

/**
 * Computes where a subexpression of a phrase matches. Returns undefined if a needed lexeme has no position information.
 */
function phraseMatchesOf(query: Query, find: FindPositions): PhraseMatches | undefined {
  if (query.kind === 'operand') {
    const ends = find(query);
    return ends && { ends, isNegated: false, width: 0 };
  }
  let left = phraseMatchesOf(must(query.operands[0]), find);
  if (query.kind === 'not') return left && inverse(left);
  for (let i = 1; i < query.operands.length; i++) {
    if (query.kind !== 'or' && isNowhere(left)) return NOWHERE;
    const right = phraseMatchesOf(must(query.operands[i]), find);
    if (query.kind !== 'or' && isNowhere(right)) return NOWHERE;
    if (left === undefined || right === undefined) left = undefined;
    else if (query.kind === 'phrase') left = following(left, right, must(query.distances[i - 1]));
    else left = query.kind === 'and' ? together(left, right) : either(left, right);
  }
  return left;
}

function following(left: PhraseMatches, right: PhraseMatches, distance: number): PhraseMatches {
  return inBoth(widened(left, left.width + distance + right.width), right);
}

/** Implements AND inside a phrase, where both operands must match starting at the same position. */
function together(left: PhraseMatches, right: PhraseMatches): PhraseMatches {
  const width = Math.max(left.width, right.width);
  return inBoth(widened(left, width), widened(right, width));
}

function either(left: PhraseMatches, right: PhraseMatches): PhraseMatches {
  if (isNowhere(left)) return isNowhere(right) ? NOWHERE : right;
  return isNowhere(right) ? left : inverse(together(inverse(left), inverse(right)));
}

function widened({ ends, isNegated, width }: PhraseMatches, to: number): PhraseMatches {
  return { ends: ends.map((end) => end + to - width), isNegated, width: to };
}

function inBoth(left: PhraseMatches, right: PhraseMatches): PhraseMatches {
  const { width } = left;
  if (left.isNegated && right.isNegated) {
    return { ends: inOrder([...left.ends, ...right.ends]), isNegated: true, width };
  }
  const [listed, other] = left.isNegated ? [right, left] : [left, right];
  const there = new Set(other.ends);
  const ends = listed.ends.filter((end) => there.has(end) !== other.isNegated);
  return { ends, isNegated: false, width };
}

function inOrder(positions: readonly number[]): number[] {
  return [...new Set(positions)].sort((a, b) => a - b);
}

export function hasWeight({ weights }: Operand, place: number): boolean {
  return weights === 0 || (weights & (1 << weightOf(place))) !== 0;
}

export function matchesVector(vector: Datum, query: Query | undefined): boolean {
  if (query === undefined) return false;
  return isMatch(query, (operand) => {
    const found = findLexemes(vector, operand.bytes, operand.isPrefix);
    const positions: number[] = [];
    for (const { places } of found) {
      if (places.length === 0) return undefined;
      for (const place of places) if (hasWeight(operand, place)) positions.push(positionOf(place));
    }
    return found.length > 1 ? inOrder(positions) : positions;
  });
}
