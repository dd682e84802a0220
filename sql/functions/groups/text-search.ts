/** Operators and functions of tsvector and tsquery that need no configuration. */
import { SqlError } from '../../errors/sql-error.ts';
import { listArray } from '../../types/arrays/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { TSQUERY, TSVECTOR } from '../../types/modules/text-search.ts';
import type { Query } from '../../types/search/tsquery.ts';
import {
  checkedDistance,
  formatQuery,
  joined,
  negated,
  nodeCount,
  operandsIn,
  phraseOf,
} from '../../types/search/tsquery.ts';
import { queryOf } from '../../types/search/tsquery-parser.ts';
import {
  WEIGHT_LETTERS,
  checkedWord,
  lexemesOf,
  placeOf,
  positionOf,
  vectorOf,
  weightOf,
} from '../../types/search/tsvector.ts';
import { must } from '../../../src/base/assert.ts';
import { BOOL, CHAR, FLOAT4, INT4, TEXT, arrayOf, recordOf } from '../../types/sql-type.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { entry } from '../function-entry.ts';
import { matchesVector } from '../search/matching.ts';
import type { Ranked } from '../search/ranking.ts';
import { rankByCovers, rankByFrequency, weightsOf } from '../search/ranking.ts';
import { positivePart, rewritten } from '../search/rewriting.ts';
import type { SetEntry } from '../set-functions.ts';
import type { FunctionGroup } from './function-group.ts';
import { infix } from './function-group.ts';

const TEXTS = must(arrayOf(TEXT));

function elementsOf(array: Datum | undefined): readonly Datum[] {
  return (array as ArrayValue).elements;
}

/** Concatenates two tsvectors. The positions in the second are offset by the largest position in the first. */
function concatenated(first: Datum, second: Datum): Datum {
  const own = lexemesOf(first);
  const last = own.reduce((most, { places }) => Math.max(most, positionOf(places.at(-1) ?? 0)), 0);
  const moved = lexemesOf(second).map(({ word, places }) => {
    return { word, places: places.map((at) => placeOf(positionOf(at) + last, weightOf(at))) };
  });
  return vectorOf([...own, ...moved]);
}

function weightNamed(code: Datum | undefined): number {
  if (code === null) throw new SqlError('22004', 'weight array may not contain nulls');
  const letter = String.fromCharCode(code as number);
  const weight = WEIGHT_LETTERS.indexOf(letter.toUpperCase());
  if (weight < 0) throw new SqlError('22023', `unrecognized weight: "${letter}"`);
  return weight;
}

function weighted([vector = null, letter, words]: readonly Datum[]): Datum {
  const weight = weightNamed(letter);
  const wanted = words === undefined ? undefined : new Set(elementsOf(words));
  return vectorOf(
    lexemesOf(vector).map(({ word, places }) => {
      const isKept = wanted?.has(word) === false;
      return {
        word,
        places: isKept ? places : places.map((at) => placeOf(positionOf(at), weight)),
      };
    }),
  );
}

function filtered([vector = null, letters]: readonly Datum[]): Datum {
  const weights = new Set(elementsOf(letters).map(weightNamed));
  return vectorOf(
    lexemesOf(vector)
      .map(({ word, places }) => ({
        word,
        places: places.filter((at) => weights.has(weightOf(at))),
      }))
      .filter(({ places }) => places.length > 0),
  );
}

function without(vector: Datum, words: readonly Datum[]): Datum {
  const gone = new Set(words);
  return vectorOf(lexemesOf(vector).filter(({ word }) => !gone.has(word)));
}

function ofWords(words: readonly Datum[]): Datum {
  if (words.includes(null)) throw new SqlError('22004', 'lexeme array may not contain nulls');
  if (words.includes('')) throw new SqlError('2200F', 'lexeme array may not contain empty strings');
  return vectorOf(words.map((word) => ({ word: checkedWord(word as string), places: [] })));
}

function wordsOf(vector: Datum): string[] {
  return lexemesOf(vector).map(({ word }) => word);
}

function followedBy([left, right, distance = 1]: readonly Datum[]): Datum {
  const operands = [queryOf(left), queryOf(right)].filter((query) => query !== undefined);
  const distances = [checkedDistance(distance as number)];
  return operands.length === 0 ? '' : formatQuery(phraseOf(operands, distances));
}

function hasOperandsOf(whole: Datum, part: Datum): boolean {
  const words = new Set(operandsIn(queryOf(whole)).map(({ word }) => word));
  return operandsIn(queryOf(part)).every(({ word }) => words.has(word));
}

/** Applies `change` to a tsquery. An empty query stays empty. */
function changed(datum: Datum | undefined, change: (query: Query) => Query | undefined): string {
  const query = queryOf(datum);
  return formatQuery(query && change(query));
}

function ranking(name: string, rank: (ranked: Ranked) => number): FunctionEntry[] {
  const rankOf = (
    array: Datum | undefined,
    [vector = null, text, bits = 0]: readonly Datum[],
  ): number => {
    const [weights, query] = [weightsOf(array), queryOf(text)];
    return query === undefined
      ? 0
      : rank({ vector, query, weights, normalization: bits as number });
  };
  return [
    [TSVECTOR, TSQUERY],
    [TSVECTOR, TSQUERY, INT4],
  ].flatMap((types) => [
    entry(name, types, FLOAT4, (args) => rankOf(undefined, args)),
    entry(name, [must(arrayOf(FLOAT4)), ...types], FLOAT4, ([array, ...args]) =>
      rankOf(array, args),
    ),
  ]);
}

const UNNEST: SetEntry = {
  name: 'unnest',
  argTypes: [TSVECTOR],
  resultType: recordOf(['lexeme:text', 'positions:int2[]', 'weights:text[]'].map(columnOfText)),
  volatility: 'immutable',
  rows: ([vector = null]) =>
    lexemesOf(vector).map(({ word, places }) => {
      const letters = places.map((place) => WEIGHT_LETTERS.charAt(weightOf(place)));
      const lists = [places.map(positionOf), letters];
      return listArray([
        word,
        ...lists.map((list) => (list.length === 0 ? null : listArray(list))),
      ]);
    }),
};

export const TEXT_SEARCH_GROUP: FunctionGroup = {
  operators: [
    ...['@@', '@@@'].flatMap((symbol) => [
      infix(symbol, [TSVECTOR, TSQUERY, BOOL], (vector, query) =>
        matchesVector(vector, queryOf(query)),
      ),
      infix(symbol, [TSQUERY, TSVECTOR, BOOL], (query, vector) =>
        matchesVector(vector, queryOf(query)),
      ),
    ]),
    infix('||', [TSVECTOR, TSVECTOR, TSVECTOR], concatenated),
    infix('&&', [TSQUERY, TSQUERY, TSQUERY], (a, b) =>
      formatQuery(joined('and', [a, b].map(queryOf))),
    ),
    infix('||', [TSQUERY, TSQUERY, TSQUERY], (a, b) =>
      formatQuery(joined('or', [a, b].map(queryOf))),
    ),
    infix('<->', [TSQUERY, TSQUERY, TSQUERY], (a, b) => followedBy([a, b])),
    infix('@>', [TSQUERY, TSQUERY, BOOL], hasOperandsOf),
    infix('<@', [TSQUERY, TSQUERY, BOOL], (part, whole) => hasOperandsOf(whole, part)),
  ],
  prefixOperators: [
    { symbol: '!!', types: [TSQUERY, TSQUERY], impl: (query) => changed(query, negated) },
  ],
  functions: [
    entry('array_to_tsvector', [TEXTS], TSVECTOR, ([words]) => ofWords(elementsOf(words))),
    entry('tsvector_to_array', [TSVECTOR], TEXTS, ([vector = null]) => listArray(wordsOf(vector))),
    entry('length', [TSVECTOR], INT4, ([vector = null]) => lexemesOf(vector).length),
    entry('strip', [TSVECTOR], TSVECTOR, ([vector = null]) => ofWords(wordsOf(vector))),
    entry('tsvector_concat', [TSVECTOR, TSVECTOR], TSVECTOR, ([a = null, b = null]) =>
      concatenated(a, b),
    ),
    entry('setweight', [TSVECTOR, CHAR], TSVECTOR, weighted),
    entry('setweight', [TSVECTOR, CHAR, TEXTS], TSVECTOR, weighted),
    entry('ts_filter', [TSVECTOR, must(arrayOf(CHAR))], TSVECTOR, filtered),
    entry('ts_delete', [TSVECTOR, TEXT], TSVECTOR, ([vector = null, ...words]) =>
      without(vector, words),
    ),
    entry('ts_delete', [TSVECTOR, TEXTS], TSVECTOR, ([vector = null, words]) =>
      without(vector, elementsOf(words)),
    ),
    entry('numnode', [TSQUERY], INT4, ([query]) => nodeCount(queryOf(query))),
    entry('querytree', [TSQUERY], TEXT, ([query]) =>
      query === '' ? '' : changed(query, positivePart) || 'T',
    ),
    entry('tsquery_phrase', [TSQUERY, TSQUERY], TSQUERY, followedBy),
    entry('tsquery_phrase', [TSQUERY, TSQUERY, INT4], TSQUERY, followedBy),
    entry('ts_rewrite', [TSQUERY, TSQUERY, TSQUERY], TSQUERY, ([query, target, substitute]) => {
      const sought = queryOf(target);
      return changed(query, (own) => (sought ? rewritten(own, sought, queryOf(substitute)) : own));
    }),
    ...ranking('ts_rank', rankByFrequency),
    ...ranking('ts_rank_cd', rankByCovers),
  ],
  sets: [UNNEST],
};
