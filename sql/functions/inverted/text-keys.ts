/** Inverted index keys for text search: the lexemes of a tsvector, and the trigrams of a text value. */
import type { Query } from '../../types/search/tsquery.ts';
import { queryOf } from '../../types/search/tsquery-parser.ts';
import { lexemesOf } from '../../types/search/tsvector.ts';
import type { SimilarityMeasure } from '../search/trigrams.ts';
import { thresholdOf, trigramsOf, trigramsOfPattern } from '../search/trigrams.ts';
import type { KeyQuery, KeyRules, QueryMaker } from './key-query.ts';
import {
  ANY_VALUE,
  allOf,
  anyOf,
  hasAllKeys,
  hasKey,
  hasPrefix,
  someOf,
  textKey,
} from './key-query.ts';
import type { Datum } from '../../types/datum.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import { optionsOf, readDirectives } from '../../regex/options.ts';
import { parseRegex } from '../../regex/parser.ts';
import { partsOf } from '../../regex/prefix.ts';
import type { Node } from '../../regex/syntax.ts';
import { threshold } from '../../../base/thresholds.ts';

function lexemesNeeded(query: Query | undefined): KeyQuery {
  if (query === undefined) return anyOf([]);
  if (query.kind === 'not') return ANY_VALUE;
  if (query.kind === 'operand')
    return query.isPrefix ? hasPrefix(query.word) : hasKey(textKey(query.word));
  const operands = query.operands.map(lexemesNeeded);
  return query.kind === 'or' ? anyOf(operands) : allOf(operands);
}

export const LEXEME_KEYS: KeyRules = {
  keysFor: () => (vector) => lexemesOf(vector).map(({ word }) => textKey(word)),
  queryFor: (symbol) =>
    symbol.startsWith('@@') ? (query) => lexemesNeeded(queryOf(query)) : undefined,
};

function trigramKeys(trigrams: Iterable<number>): string[] {
  return Array.from(trigrams, (each) =>
    String.fromCharCode(each >> 16, (each >> 8) & 0xff, each & 0xff),
  );
}

const byPattern = (pattern: Datum): KeyQuery =>
  hasAllKeys(trigramKeys(trigramsOfPattern(pattern as string)));

const REGEX_LENGTH_MAX = threshold('text-keys.REGEX_LENGTH_MAX', 2048, 2);

/** Trigrams ignore case, so the same keys serve `~*`. The recheck reports an invalid expression. */
function byRegex(regex: Datum): KeyQuery {
  if ((regex as string).length > REGEX_LENGTH_MAX.value) return ANY_VALUE;
  const query = attempt(() => {
    const { source, options } = readDirectives(regex as string, optionsOf(''));
    return trigramsNeeded(parseRegex(source, { ...options, isFolded: false }).node);
  });
  return query ?? ANY_VALUE;
}

/** Reads the literal parts as a LIKE pattern, in which every other part is a wildcard with its own needs. */
function trigramsNeeded(node: Node): KeyQuery {
  const needs: KeyQuery[] = [];
  let pattern = '';
  for (const part of partsOf(node)) {
    if (part.kind === 'set' && part.set.only !== undefined) pattern += `\\${part.set.only}`;
    // Either end of the text delimits a word like a space.
    else if (part.kind === 'edge' && (part.edge === 'textStart' || part.edge === 'textEnd'))
      pattern += ' ';
    else pattern += '%';
    if (part.kind === 'either') needs.push(anyOf(part.branches.map(trigramsNeeded)));
    if (part.kind === 'repeat' && part.min > 0) needs.push(trigramsNeeded(part.node));
  }
  return allOf([byPattern(`%${pattern}%`), ...needs]);
}

/** Safety margin that exceeds the rounding error of a similarity score. */
const ROUNDING = 1e-6;

/**
 * Builds the index query for a similarity operator. A text's similarity is at most the fraction of the search text's
 * trigrams that it contains, so the threshold gives a minimum number of shared trigrams.
 */
function bySimilarity(name: SimilarityMeasure): QueryMaker {
  return (text, ctx) => {
    const keys = trigramKeys(trigramsOf(text as string));
    const share = thresholdOf(name, ctx) - ROUNDING;
    return share <= 0
      ? ANY_VALUE
      : someOf(keys.map(hasKey), Math.max(1, Math.ceil(keys.length * share)));
  };
}

const BY_TRIGRAMS: Readonly<Record<string, QueryMaker>> = {
  '~~': byPattern,
  '~~*': byPattern,
  '~': byRegex,
  '~*': byRegex,
  '=': (text) => hasAllKeys(trigramKeys(trigramsOf(text as string))),
  '%': bySimilarity('similarity'),
  '%>': bySimilarity('word_similarity'),
  '%>>': bySimilarity('strict_word_similarity'),
};

export const TRIGRAM_KEYS: KeyRules = {
  keysFor: () => (text) => trigramKeys(trigramsOf(text as string)),
  queryFor: (symbol) => BY_TRIGRAMS[symbol],
};
