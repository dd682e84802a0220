/**
 * Implements `ts_rank` and `ts_rank_cd`, which score how well a document matches a query. Intermediate results are
 * rounded to `real` wherever PostgreSQL rounds them.
 */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { ArrayValue } from '../../types/datum.ts';
import type { Operand, Query } from '../../types/search/tsquery.ts';
import { operandsIn } from '../../types/search/tsquery.ts';
import {
  POSITION_MAX,
  findLexemes,
  lexemesOf,
  positionOf,
  weightOf,
} from '../../types/search/tsvector.ts';
import { SearchSteps } from './search-steps.ts';
import { hasWeight, isMatch } from './matching.ts';

const real = Math.fround;

/** Factors for the weight labels D, C, B and A, in that order. */
type Weights = readonly number[];
const DEFAULT_WEIGHTS: Weights = [0.1, 0.2, 0.4, 1].map(real);

export function weightsOf(array: ArrayValue<number | null> | undefined): Weights {
  if (array === undefined) return DEFAULT_WEIGHTS;
  const { lengths, elements } = array;
  if (lengths.length !== 1) throw new SqlError('2202E', 'array of weight must be one-dimensional');
  if (elements.length < 4) throw new SqlError('2202E', 'array of weight is too short');
  if (elements.includes(null))
    throw new SqlError('22004', 'array of weight must not contain nulls');
  return DEFAULT_WEIGHTS.map((usual, i) => {
    const given = elements[i] as number;
    if (given > 1) throw new SqlError('22023', 'weight out of range');
    return given >= 0 ? given : usual;
  });
}

export interface Ranked {
  readonly vector: Uint8Array;
  readonly query: Query;
  readonly weights: Weights;
  /** Bit mask that selects what the rank is divided by (see `BY`). */
  readonly normalization: number;
}

const BY = { logLength: 1, length: 2, distance: 4, words: 8, logWords: 16, itself: 32 } as const;

/** Returns the document-size divisors that `normalization` selects, in the order in which they apply. */
function divisorsOf(
  { vector, normalization }: Ranked,
  logOfLength: (x: number) => number,
): number[] {
  const lexemes = (normalization & ~(BY.distance | BY.itself)) === 0 ? [] : lexemesOf(vector);
  if (lexemes.length === 0) return [];
  const length = lexemes.reduce((sum, { places }) => sum + Math.max(1, places.length), 0);
  const divisors = [
    [BY.logLength, logOfLength(length + 1)],
    [BY.length, length],
    [BY.words, lexemes.length],
    [BY.logWords, Math.log2(lexemes.length + 1)],
  ] as const;
  return divisors.filter(([bit]) => (normalization & bit) !== 0).map(([, divisor]) => divisor);
}

// -- by frequency -----------------------------------------------------------------------------------------------------

/** Placeholder position list for a lexeme that has no position information. */
const UNKNOWN_POSITIONS: readonly number[] = [POSITION_MAX];
/** The sum of 1 / n² over all positive n, which is π² / 6. */
const SQUARES = 1.64493406685;
/** Words more than this many positions apart add almost nothing to the rank. */
const NEAR = 100;

/** For each query operand, the position list of each lexeme that it matches. */
type Occurrences = readonly (readonly (readonly number[])[])[];

/** A query is usually ranked against many documents. */
const distinctWords = new WeakMap<Query, readonly Operand[]>();

function distinctWordsOf(query: Query): readonly Operand[] {
  let sorted = distinctWords.get(query);
  if (sorted === undefined) {
    const words = new Map(operandsIn(query).map((operand) => [operand.word, operand]));
    sorted = [...words.values()].sort((a, b) => Buffer.compare(a.bytes, b.bytes));
    distinctWords.set(query, sorted);
  }
  return sorted;
}

export function rankByFrequency(ranked: Ranked): number {
  const { vector, query, weights, normalization } = ranked;
  if (vector.length === 0) return 0;
  const found = distinctWordsOf(query).map(({ bytes, isPrefix }) =>
    findLexemes(vector, bytes, isPrefix).map(({ places }) => {
      return places.length === 0 ? UNKNOWN_POSITIONS : places;
    }),
  );
  const needsAll = (query.kind === 'and' || query.kind === 'phrase') && found.length > 1;
  const plain = needsAll ? rankOfPairs(found, weights) : rankOfEach(found, weights);
  const rank = divisorsOf(ranked, Math.log2).reduce((value, by) => real(value / by), plain);
  return (normalization & BY.itself) === 0 ? rank : real(rank / real(rank + 1));
}

/**
 * Ranks each word independently. The n-th occurrence of a word contributes its weight divided by n², except that the
 * highest-weighted occurrence counts in full.
 */
function rankOfEach(found: Occurrences, weights: Weights): number {
  let rank = 0;
  for (const ofWord of found) {
    for (const places of ofWord) {
      let [sum, most, shareOfMost] = [0, -Infinity, 0];
      for (let i = 0; i < places.length; i++) {
        const value = must(weights[weightOf(must(places[i]))]);
        const share = real(value / (i + 1) ** 2);
        sum = real(sum + share);
        if (value > most) [most, shareOfMost] = [value, share];
      }
      rank = real(rank + real(real(most + sum) - shareOfMost) / SQUARES);
    }
  }
  return real(rank / found.length);
}

/**
 * Ranks by proximity. Every pair of occurrences of two different query words adds to the rank, and closer pairs add
 * more.
 */
function rankOfPairs(found: Occurrences, weights: Weights): number {
  const steps = new SearchSteps('ts_rank');
  const earlier: (readonly number[])[] = [];
  let rank: number | undefined;
  const addPairs = (places: readonly number[], others: readonly number[]): void => {
    steps.take(places.length * others.length);
    for (const place of places) {
      for (const other of others) {
        const distance = Math.abs(positionOf(place) - positionOf(other));
        if (distance === 0 && places !== UNKNOWN_POSITIONS && others !== UNKNOWN_POSITIONS)
          continue;
        const weight = real(must(weights[weightOf(place)]) * must(weights[weightOf(other)]));
        const share = real(Math.sqrt(real(weight * nearness(distance))));
        rank = rank === undefined ? share : real(1 - (1 - rank) * (1 - share));
      }
    }
  };
  for (const lexemes of found) {
    for (const places of lexemes) for (const others of earlier) addPairs(places, others);
    earlier.push(...lexemes.slice(-1));
  }
  return rank ?? real(1e-20);
}

function nearness(distance: number): number {
  if (distance === 0 || distance > NEAR) return real(1e-30);
  return real(1 / (1.005 + 0.05 * Math.exp(distance / 1.5 - 2)));
}

// -- by cover density -------------------------------------------------------------------------------------------------

/** One occurrence in the document of a lexeme that the query matches. */
interface Hit {
  readonly place: number;
  readonly at: number;
  readonly operands: Operand[];
}

function hitsOf(vector: Uint8Array, query: Query, steps: SearchSteps): Hit[] {
  const hits = new Map<number, Hit>();
  for (const operand of operandsIn(query)) {
    for (const { at, places } of findLexemes(vector, operand.bytes, operand.isPrefix)) {
      steps.take(places.length);
      for (const place of places.filter((each) => hasWeight(operand, each))) {
        const key = at * 0x10000 + place;
        const hit = hits.get(key) ?? { place, at, operands: [] };
        hits.set(key, hit);
        hit.operands.push(operand);
      }
    }
  }
  return [...hits.values()].sort((a, b) => {
    return positionOf(a.place) - positionOf(b.place) || a.place - b.place || a.at - b.at;
  });
}

/**
 * Yields the covers, which are the shortest runs of hits that satisfy the query. Each is given by its first and last
 * index in `hits`.
 */
function* coversOf(
  hits: readonly Hit[],
  query: Query,
  steps: SearchSteps,
): Iterable<readonly [number, number]> {
  const size = operandsIn(query).length;
  /** Adds hits in the direction `step` until the query is satisfied, and returns the index of the last one added. */
  const reach = (from: number, to: number, step: 1 | -1): number | undefined => {
    const seen = new Map<Operand, number[]>();
    for (let i = from; i !== to + step; i += step) {
      const { place, operands } = must(hits[i]);
      for (const operand of operands) {
        const positions = seen.get(operand) ?? [];
        seen.set(operand, positions);
        positions.splice(step > 0 ? positions.length : 0, 0, positionOf(place));
      }
      steps.take(size + (query.kind === 'phrase' ? Math.abs(i - from) : 0));
      if (isMatch(query, (operand) => seen.get(operand) ?? [])) return i;
    }
    return undefined;
  };
  for (let from = 0; from < hits.length; from++) {
    const last = reach(from, hits.length - 1, 1);
    if (last === undefined) return;
    from = reach(last, from, -1) ?? from;
    yield [from, last];
  }
}

/**
 * Implements `ts_rank_cd` (cover density ranking). Each cover adds the harmonic mean of its weights, divided by one
 * plus the number of non-matching words in it.
 */
export function rankByCovers(ranked: Ranked): number {
  const { vector, query, weights, normalization } = ranked;
  const steps = new SearchSteps('ts_rank_cd');
  const hits = hitsOf(vector, query, steps);
  const middles: number[] = [];
  let rank = 0;
  for (const [first, last] of coversOf(hits, query, steps)) {
    const places = hits.slice(first, last + 1).map(({ place }) => place);
    const inverses = places.reduce((sum, place) => sum + 1 / must(weights[weightOf(place)]), 0);
    const [start, end] = [positionOf(must(places[0])), positionOf(must(places.at(-1)))];
    const others = end - start - (last - first);
    rank += places.length / inverses / (1 + (others < 0 ? (last - first) >> 1 : others));
    middles.push((start + end) / 2);
  }
  rank = divisorsOf(ranked, Math.log).reduce((value, by) => value / by, rank);
  const closeness = middles.reduce((sum, middle, i) => {
    const distance = middle - (middles[i - 1] ?? middle);
    return distance > 0 ? sum + 1 / distance : sum;
  }, 0);
  if ((normalization & BY.distance) !== 0 && closeness > 0) rank /= middles.length / closeness;
  return real((normalization & BY.itself) === 0 ? rank : rank / (rank + 1));
}
