/** Operators and functions of tsvector and tsquery that need no configuration. */
import { SqlError } from '../../errors/sql-error.ts';
import { listArray } from '../../types/arrays/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { ArrayValue } from '../../types/datum.ts';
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
import { must } from '../../../base/assert.ts';
import { BOOL, CHAR, FLOAT4, INT4, TEXT, recordOf } from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import { entry, setEntry } from '../function-entry.ts';
import { matchesVector } from '../search/matching.ts';
import type { Ranked } from '../search/ranking.ts';
import { rankByCovers, rankByFrequency, weightsOf } from '../search/ranking.ts';
import { positivePart, rewritten } from '../search/rewriting.ts';
import type { FunctionGroup } from './function-group.ts';
import { infix, prefix } from '../operators/operator-entry.ts';
import { optional } from '../signature.ts';

const TEXTS = must(arrayOf(TEXT));

type Words = ArrayValue<string | null>;

/** Concatenates two tsvectors. The positions in the second are offset by the largest position in the first. */
function concatenated(first: Uint8Array, second: Uint8Array): Uint8Array {
  const own = lexemesOf(first);
  const last = own.reduce((most, { places }) => Math.max(most, positionOf(places.at(-1) ?? 0)), 0);
  const moved = lexemesOf(second).map(({ word, places }) => {
    return { word, places: places.map((at) => placeOf(positionOf(at) + last, weightOf(at))) };
  });
  return vectorOf([...own, ...moved]);
}

function weightNamed(code: number | null): number {
  if (code === null) throw new SqlError('22004', 'weight array may not contain nulls');
  const letter = String.fromCharCode(code);
  const weight = WEIGHT_LETTERS.indexOf(letter.toUpperCase());
  if (weight < 0) throw new SqlError('22023', `unrecognized weight: "${letter}"`);
  return weight;
}

function weighted(vector: Uint8Array, letter: number, words?: Words): Uint8Array {
  const weight = weightNamed(letter);
  const wanted = words === undefined ? undefined : new Set(words.elements);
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

function filtered(vector: Uint8Array, letters: ArrayValue<number | null>): Uint8Array {
  const weights = new Set(letters.elements.map(weightNamed));
  return vectorOf(
    lexemesOf(vector)
      .map(({ word, places }) => ({
        word,
        places: places.filter((at) => weights.has(weightOf(at))),
      }))
      .filter(({ places }) => places.length > 0),
  );
}

function without(vector: Uint8Array, words: Words['elements']): Uint8Array {
  const gone = new Set(words);
  return vectorOf(lexemesOf(vector).filter(({ word }) => !gone.has(word)));
}

function ofWords(words: Words['elements']): Uint8Array {
  if (!words.every((word) => word !== null))
    throw new SqlError('22004', 'lexeme array may not contain nulls');
  if (words.includes('')) throw new SqlError('2200F', 'lexeme array may not contain empty strings');
  return vectorOf(words.map((word) => ({ word: checkedWord(word), places: [] })));
}

function wordsOf(vector: Uint8Array): string[] {
  return lexemesOf(vector).map(({ word }) => word);
}

function followedBy(left: string, right: string, distance = 1): string {
  const operands = [queryOf(left), queryOf(right)].filter((query) => query !== undefined);
  const distances = [checkedDistance(distance)];
  return operands.length === 0 ? '' : formatQuery(phraseOf(operands, distances));
}

function hasOperandsOf(whole: string, part: string): boolean {
  const words = new Set(operandsIn(queryOf(whole)).map(({ word }) => word));
  return operandsIn(queryOf(part)).every(({ word }) => words.has(word));
}

/** Applies `change` to a tsquery. An empty query stays empty. */
function changed(datum: string, change: (query: Query) => Query | undefined): string {
  const query = queryOf(datum);
  return formatQuery(query && change(query));
}

function ranking(name: string, rank: (ranked: Ranked) => number): FunctionEntry[] {
  const rankOf = (
    array: ArrayValue<number | null> | undefined,
    vector: Uint8Array,
    text: string,
    normalization = 0,
  ): number => {
    const [weights, query] = [weightsOf(array), queryOf(text)];
    return query === undefined ? 0 : rank({ vector, query, weights, normalization });
  };
  const weights = must(arrayOf(FLOAT4));
  return [
    entry(name, [TSVECTOR, TSQUERY], FLOAT4, (vector, query) => rankOf(undefined, vector, query)),
    entry(name, [weights, TSVECTOR, TSQUERY], FLOAT4, (array, vector, query) =>
      rankOf(array, vector, query),
    ),
    entry(name, [TSVECTOR, TSQUERY, INT4], FLOAT4, (vector, query, bits) =>
      rankOf(undefined, vector, query, bits),
    ),
    entry(name, [weights, TSVECTOR, TSQUERY, INT4], FLOAT4, rankOf),
  ];
}

const UNNEST: SetEntry = setEntry(
  'unnest',
  [TSVECTOR],
  recordOf(['lexeme:text', 'positions:int2[]', 'weights:text[]'].map(columnOfText)),
  (vector) =>
    lexemesOf(vector).map(({ word, places }) => {
      const letters = places.map((place) => WEIGHT_LETTERS.charAt(weightOf(place)));
      const lists = [places.map(positionOf), letters];
      return listArray([
        word,
        ...lists.map((list) => (list.length === 0 ? null : listArray(list))),
      ]);
    }),
);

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
    infix('<->', [TSQUERY, TSQUERY, TSQUERY], (a, b) => followedBy(a, b)),
    infix('@>', [TSQUERY, TSQUERY, BOOL], hasOperandsOf),
    infix('<@', [TSQUERY, TSQUERY, BOOL], (part, whole) => hasOperandsOf(whole, part)),
  ],
  prefixOperators: [prefix('!!', [TSQUERY, TSQUERY], (query) => changed(query, negated))],
  functions: [
    entry('array_to_tsvector', [TEXTS], TSVECTOR, (words) => ofWords(words.elements)),
    entry('tsvector_to_array', [TSVECTOR], TEXTS, (vector) => listArray(wordsOf(vector))),
    entry('length', [TSVECTOR], INT4, (vector) => lexemesOf(vector).length),
    entry('strip', [TSVECTOR], TSVECTOR, (vector) => ofWords(wordsOf(vector))),
    entry('tsvector_concat', [TSVECTOR, TSVECTOR], TSVECTOR, (a, b) => concatenated(a, b)),

    entry('setweight', [TSVECTOR, CHAR, optional(TEXTS)], TSVECTOR, weighted),
    entry('ts_filter', [TSVECTOR, must(arrayOf(CHAR))], TSVECTOR, filtered),
    entry('ts_delete', [TSVECTOR, TEXT], TSVECTOR, (vector, word) => without(vector, [word])),
    entry('ts_delete', [TSVECTOR, TEXTS], TSVECTOR, (vector, words) =>
      without(vector, words.elements),
    ),
    entry('numnode', [TSQUERY], INT4, (query) => nodeCount(queryOf(query))),
    entry('querytree', [TSQUERY], TEXT, (query) =>
      query === '' ? '' : changed(query, positivePart) || 'T',
    ),

    entry('tsquery_phrase', [TSQUERY, TSQUERY, optional(INT4)], TSQUERY, followedBy),
    entry('ts_rewrite', [TSQUERY, TSQUERY, TSQUERY], TSQUERY, (query, target, substitute) => {
      const sought = queryOf(target);
      return changed(query, (own) => (sought ? rewritten(own, sought, queryOf(substitute)) : own));
    }),
    ...ranking('ts_rank', rankByFrequency),
    ...ranking('ts_rank_cd', rankByCovers),
  ],
  sets: [UNNEST],
};
