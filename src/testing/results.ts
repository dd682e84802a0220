/**
 * Builds what `query` returns. A call with a configuration object or a callback gets exactly what `pg` returns. A plain
 * call gets a `QueryResult`, with the members that only `pg` has as non-enumerable properties. Libraries can then read
 * them, while tests that compare or print a whole result do not see them.
 */
import pgTypes from 'pg-types';
import type { TextResult } from './connection.ts';
import { loadedPg } from './pg-package.ts';
import type { StatementCall, TypeParsers } from './query-call.ts';
import type { QueryResult } from './types.ts';

const EMPTY: TextResult = { fields: [], rows: [], tag: '' };
/** A command tag: the command, the OID that only INSERT reports, and the row count. */
const TAG = /^(.*?)(?: (\d+))??(?: (\d+))?$/;

/** The parsers that `pg.types.setTypeParser` changes. */
export function defaultParsers(): TypeParsers {
  return loadedPg()?.types ?? pgTypes;
}

export function resultOf(
  results: readonly TextResult[],
  call: StatementCall,
  types: TypeParsers,
): unknown {
  const last = results.at(-1) ?? EMPTY;
  if (results.length <= 1) {
    const result = pgResultOf(last, call.hasArrayRows, types);
    return call.isPlain ? plainResultOf({}, result, last) : result;
  }
  const all = results.map((each) => pgResultOf(each, call.hasArrayRows, types));
  return call.isPlain ? plainResultOfSeveral(all, last) : all;
}

interface PgResult {
  readonly command: string | null;
  readonly rowCount: number | null;
  readonly oid: number | null;
  readonly rows: unknown[];
  readonly fields: TextResult['fields'];
}

function pgResultOf(
  { fields, rows, tag }: TextResult,
  hasArrayRows: boolean,
  types: TypeParsers,
): PgResult {
  const parsers = fields.map(({ dataTypeID }) => types.getTypeParser(dataTypeID, 'text'));
  const parse = (text: string | null, i: number): unknown =>
    text === null ? null : parsers[i]?.(text);
  const [, , oid, count] = TAG.exec(tag) ?? [];
  return {
    command: tag === '' ? null : (tag.split(' ', 1)[0] ?? null),
    rowCount: count === undefined ? null : Number(count),
    oid: oid === undefined ? null : Number(oid),
    rows: rows.map((texts): unknown =>
      hasArrayRows
        ? texts.map(parse)
        : Object.fromEntries(texts.map((text, i) => [fields[i]?.name ?? '', parse(text, i)])),
    ),
    fields,
  };
}

function plainResultOf(
  target: object,
  result: PgResult,
  { tag }: TextResult,
): QueryResult<unknown> {
  const { rows, rowCount, fields, oid } = result;
  hide(target, 'fields', fields);
  hide(target, 'oid', oid);
  return Object.assign(target, {
    rows,
    rowCount: rowCount ?? rows.length,
    command: TAG.exec(tag)?.[1] ?? '',
    columns: fields.map(({ name }) => name),
  });
}

/**
 * Returns the last result, which is also the array of all results. It must be a real array, because libraries such as
 * pg-boss test that with `Array.isArray`.
 */
function plainResultOfSeveral(all: PgResult[], last: TextResult): QueryResult<unknown> {
  const result = plainResultOf(all, all.at(-1) as PgResult, last);
  for (const [i, each] of all.entries()) hide(all, i, each);
  hide(all, Symbol.toStringTag, 'Object');
  const asObject = (): object => ({ ...result });
  hide(all, 'toJSON', asObject);
  hide(all, Symbol.for('nodejs.util.inspect.custom'), asObject);
  return result;
}

function hide(target: object, key: PropertyKey, value: unknown): void {
  Object.defineProperty(target, key, {
    value,
    enumerable: false,
    writable: true,
    configurable: true,
  });
}
