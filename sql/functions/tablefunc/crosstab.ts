/**
 * Implements tablefunc's `crosstab`, which pivots a query result. Consecutive rows with the same row name become one
 * row, and their values become its columns.
 */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ArrayValue } from '../../types/datum.ts';
import type { RecordField } from '../../types/sql-type.ts';
import type { QueryResult, QueryingWork, TextRow, WaitContext } from '../eval-context.ts';
import { isSameType, rowOfTexts, wrongColumns } from './text-rows.ts';
import type { ReadContext } from '../../types/format-context.ts';

type Fields = readonly RecordField[];

/**
 * Implements `crosstab` without a category query. Values fill the columns from left to right, regardless of their
 * category.
 */
export function crosstabByPosition(
  fields: Fields,
  source: string,
  ctx: ReadContext & WaitContext,
): Iterable<ArrayValue> {
  const result = resultOf(source, ctx);
  if (result.rows.length === 0) return [];
  const [name, , value, ...more] = result.columns;
  if (name === undefined || value === undefined || more.length > 0) {
    throw wrongSource('The provided SQL must return 3 columns: rowid, category, and values.');
  }
  const [first, ...others] = fields;
  if (others.length > 0 && !isSameType(must(first), name)) {
    throw wrongColumns('SQL rowid datatype does not match return rowid datatype.');
  }
  if (others.length === 0 || !others.every((field) => isSameType(field, value))) {
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'return and sql tuple descriptions are incompatible');
  }
  return joined(fields, result, ctx, (rows) => [rows[0]?.[0] ?? null, ...rows.map(valueOf)]);
}

/**
 * Implements `crosstab` with a category query. Each value goes to its category's column. Extra columns between the row
 * name and the category are copied from the group's first row.
 */
export function crosstabByCategory(
  fields: Fields,
  [source, categories]: readonly [string, string],
  ctx: ReadContext & WaitContext,
): Iterable<ArrayValue> {
  const places = placesOf(resultOf(categories, ctx));
  const result = resultOf(source, ctx);
  if (result.rows.length === 0) return [];
  if (places.size === 0) throw noCategories();
  const kept = result.columns.length - 2;
  if (kept < 1) {
    throw wrongSource('The provided SQL must return 3  columns; rowid, category, and values.');
  }
  const count = kept + places.size;
  if (fields.length !== count) {
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'invalid return type', {
      detail: `Query-specified return tuple has ${fields.length} columns but crosstab returns ${count}.`,
    });
  }
  return joined(fields, result, ctx, (rows) => {
    const texts = must(rows[0]).slice(0, kept);
    for (const row of rows) {
      const place = places.get(row[kept] ?? null);
      if (place !== undefined) texts[kept + place] = valueOf(row);
    }
    return texts;
  });
}

function resultOf(query: string, ctx: ReadContext & WaitContext): QueryResult {
  return ctx.withQueries(() => only(query));
}

function* only(query: string): QueryingWork<QueryResult> {
  return yield query;
}

function valueOf(row: TextRow): string | null {
  return row.at(-1) ?? null;
}

function placesOf({ rows }: QueryResult): ReadonlyMap<string | null, number> {
  const places = new Map<string | null, number>();
  for (const [name = null, ...more] of rows) {
    if (more.length > 0) throw noCategories();
    if (name === null) {
      const message = 'provided "categories" SQL must not return NULL values';
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
    }
    if (places.has(name)) throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, 'duplicate category name');
    places.set(name, places.size);
  }
  return places;
}

function* joined(
  fields: Fields,
  result: QueryResult,
  ctx: ReadContext & WaitContext,
  join: (rows: readonly TextRow[]) => TextRow,
): Iterable<ArrayValue> {
  let run: TextRow[] = [];
  for (const row of result.rows) {
    if (run.length > 0 && run[0]?.[0] !== row[0]) {
      yield rowOfTexts(fields, join(run), ctx);
      run = [];
    }
    run.push(row);
  }
  yield rowOfTexts(fields, join(run), ctx);
}

function wrongSource(detail: string): SqlError {
  const message = 'invalid source data SQL statement';
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { detail });
}

function noCategories(): SqlError {
  const message = 'provided "categories" SQL must return 1 column of at least one row';
  return new SqlError(SQLSTATE.SYNTAX_ERROR, message);
}
