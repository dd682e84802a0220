/** The functions of the tablefunc extension. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum } from '../../types/datum.ts';
import type { RecordField } from '../../types/sql-type.ts';
import { FLOAT8, INT4, RECORD, TEXT, fieldsOf, recordOf } from '../../types/sql-type.ts';
import type { RandomContext } from '../eval-context.ts';
import { connectBy } from './connectby.ts';
import { crosstabByCategory, crosstabByPosition } from './crosstab.ts';
import type { Implementation, ParameterList } from '../signature.ts';
import type { SetEntry } from '../function-entry.ts';
import { recordSetEntry, setEntry } from '../function-entry.ts';
import { optional } from '../signature.ts';

/** Declares a function whose result columns come from the caller's column definition list. */
function recordSetFunction<const A extends ParameterList>(
  name: string,
  parameters: A,
  rowsOf: (fields: readonly RecordField[]) => Implementation<A, Iterable<Datum>>,
): SetEntry {
  const refuse = (): never => {
    const message = 'function returning record called in context that cannot accept type record';
    throw new SqlError(SQLSTATE.FEATURE_NOT_SUPPORTED, message);
  };
  return recordSetEntry(
    name,
    parameters,
    RECORD,
    { of: (row) => rowsOf(fieldsOf(row)), refuse },
    { volatility: 'stable' },
  );
}

function crosstabOf(count: number): SetEntry {
  const names = ['row_name', ...Array.from({ length: count }, (_, i) => `category_${i + 1}`)];
  const fields = names.map((name) => ({ name, type: TEXT }));
  return setEntry(
    `crosstab${count}`,
    [TEXT],
    recordOf(fields),
    (source, ctx) => crosstabByPosition(fields, source, ctx),
    { volatility: 'stable' },
  );
}

const CONNECT_BY: readonly SetEntry[] = [
  recordSetFunction(
    'connectby',
    [TEXT, TEXT, TEXT, TEXT, INT4, optional(TEXT)],
    (fields) => (table, key, parent, start, depthMax, delimiter, ctx) =>
      connectBy(fields, { table, key, parent, order: undefined, start, depthMax, delimiter }, ctx),
  ),
  recordSetFunction(
    'connectby',
    [TEXT, TEXT, TEXT, TEXT, TEXT, INT4, optional(TEXT)],
    (fields) => (table, key, parent, order, start, depthMax, delimiter, ctx) =>
      connectBy(fields, { table, key, parent, order, start, depthMax, delimiter }, ctx),
  ),
];

/** Yields normally distributed random numbers, using the Box-Muller transform. */
function* normalNumbers(
  count: number,
  mean: number,
  deviation: number,
  ctx: RandomContext,
): Iterable<number> {
  if (count < 0) {
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'number of rows cannot be negative');
  }
  for (let i = 0; i < count; i++) {
    const radius = Math.sqrt(-2 * Math.log(1 - ctx.random()));
    yield mean + deviation * radius * Math.cos(2 * Math.PI * ctx.random());
  }
}

/** The tablefunc functions that run SQL queries themselves. */
export const QUERYING_SETS: readonly SetEntry[] = [
  recordSetFunction(
    'crosstab',
    [TEXT, optional(INT4)],
    (fields) => (source, _count, ctx) => crosstabByPosition(fields, source, ctx),
  ),
  recordSetFunction(
    'crosstab',
    [TEXT, TEXT],
    (fields) => (source, categories, ctx) => crosstabByCategory(fields, [source, categories], ctx),
  ),
  ...[2, 3, 4].map(crosstabOf),
  ...CONNECT_BY,
];

export const NORMAL_RAND: SetEntry = setEntry(
  'normal_rand',
  [INT4, FLOAT8, FLOAT8],
  FLOAT8,
  normalNumbers,
  { volatility: 'volatile' },
);

const QUERYING_NAMES = new Set(QUERYING_SETS.map(({ name }) => name));

/**
 * Returns true if the function runs SQL queries. A statement that calls one is executed like a statement that calls a
 * user-defined function.
 */
export function runsQueries(name: string): boolean {
  return QUERYING_NAMES.has(name);
}
