/**
 * Text search functions that run an SQL query given as text: `ts_stat`, and the form of `ts_rewrite` that reads its
 * rules from a query.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { TSQUERY, TSVECTOR } from '../../types/modules/text-search.ts';
import type { Query } from '../../types/search/tsquery.ts';
import { parseQuery } from '../../types/search/tsquery-parser.ts';
import { WEIGHT_LETTERS, lexemesOf, parseVector, weightOf } from '../../types/search/tsvector.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { QueryResult, QueryingWork } from '../eval-context.ts';
import { rewritten } from './rewriting.ts';

function requireColumns(
  { columns }: QueryResult,
  types: readonly SqlType[],
  message: string,
): void {
  const fits = types.every(({ oid }, i) => columns[i]?.type.oid === oid);
  if (!fits || columns.length !== types.length) {
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }
}

/**
 * Implements `ts_stat`, which counts the documents and occurrences of each lexeme. If `letters` names any weights, only
 * occurrences with those weights count.
 */
export function* wordCounts(source: string, letters = ''): QueryingWork<ArrayValue[]> {
  const result = yield source;
  requireColumns(result, [TSVECTOR], 'ts_stat query must return one tsvector column');
  const weights = WEIGHT_LETTERS.split('').filter((letter) =>
    letters.toUpperCase().includes(letter),
  );
  const isSelected = (place: number): boolean =>
    weights.includes(WEIGHT_LETTERS.charAt(weightOf(place)));
  const counts = new Map<string, { documents: number; entries: number }>();
  for (const [text = null] of result.rows) {
    for (const { word, places } of text === null ? [] : lexemesOf(parseVector(text))) {
      const entries =
        weights.length === 0 ? Math.max(places.length, 1) : places.filter(isSelected).length;
      if (entries === 0) continue;
      const count = counts.get(word) ?? { documents: 0, entries: 0 };
      count.documents++;
      count.entries += entries;
      counts.set(word, count);
    }
  }
  return Array.from(counts, ([word, count]) => listArray([word, count.documents, count.entries]));
}

/** Runs the SQL query `rules` and applies each resulting (target, substitute) pair in turn. */
export function* rewrittenByRules(given: Query, rules: string): QueryingWork<Query | undefined> {
  const result = yield rules;
  requireColumns(result, [TSQUERY, TSQUERY], 'ts_rewrite query must return two tsquery columns');
  let query: Query | undefined = given;
  for (const [target = null, substitute = null] of result.rows) {
    const sought = target === null ? undefined : parseQuery(target);
    if (query === undefined || sought === undefined || substitute === null) continue;
    query = rewritten(query, sought, parseQuery(substitute));
  }
  return query;
}

export function takesSqlQuery(fn: {
  readonly name: string;
  readonly argTypes: readonly SqlType[];
}): boolean {
  return fn.name === 'ts_stat' || (fn.name === 'ts_rewrite' && fn.argTypes.length === 2);
}
