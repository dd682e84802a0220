/**
 * Evaluates the paths of JSON_EXISTS, JSON_VALUE, JSON_QUERY and JSON_TABLE. This step needs no session, so a worker
 * process can run it. It returns an outcome, to which the binder adds the conversion to the RETURNING type and the
 * ON EMPTY and ON ERROR values.
 */
import { must } from '../../../base/assert.ts';
import { SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import type { ReadContext } from '../../types/format-context.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { JsonbWriter } from '../../types/json/jsonb-writer.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import { categoryOf } from '../../types/type-registry.ts';
import type { ScalarImpl } from '../function-types.ts';
import { toJsonbFor } from './json-encode.ts';
import { copyOf } from './jsonb-change.ts';
import { PathEvaluator } from './path-evaluator.ts';
import type { PathInput } from './path-evaluator.ts';
import { parsedPath } from './path-functions.ts';
import { PathTime, pathTimeOfDatum } from './path-times.ts';
import { FALSE, PathFailure, TRUE, asNode, isNull, makeNode, textNode } from './path-values.ts';
import type { PathValue } from './path-values.ts';
import { StepCounter } from './step-counter.ts';

export type OutcomeState = 'found' | 'empty' | 'error';

/** An outcome is a row of a state and a value. The value is NULL unless the state is 'found'. */
export function outcome(state: OutcomeState, value: Datum = null): ArrayValue {
  return listArray([state, value]);
}

/** Says how the items of a path become one jsonb value. */
export interface Selection {
  readonly name: 'JSON_EXISTS' | 'JSON_VALUE' | 'JSON_QUERY';
  /** The column of JSON_TABLE, for error messages. */
  readonly column: string | undefined;
  readonly wrapper: 'without' | 'conditional' | 'unconditional' | undefined;
  /** True if booleans and datetimes become their text in SQL, such as `t`. */
  readonly isSqlText: boolean;
  readonly throwsOnEmpty: boolean;
  readonly throwsOnError: boolean;
}

export interface QueryOptions {
  /** The names in PASSING. The arguments are the document, the path and then the values of these variables. */
  readonly variables: readonly string[];
  readonly selection: Selection;
  readonly hasFixedSettings: boolean;
}

/** One COLUMNS clause of JSON_TABLE. `at` is a column's index in the row. An ordinality column has no `query`. */
export interface TableLevel {
  readonly path: string;
  readonly columns: readonly {
    readonly at: number;
    readonly query?: Selection & { readonly path: string };
  }[];
  readonly nested: readonly TableLevel[];
}

export interface TableOptions {
  /** The names in PASSING. The arguments are the document and then the values of these variables. */
  readonly variables: readonly string[];
  readonly root: TableLevel;
  readonly width: number;
  readonly throwsOnError: boolean;
}

function dependsOnSession(): never {
  throw invalidParameterValue(
    'the value of an index or a generated column cannot depend on the current time',
  );
}

/** Replaces the session in indexes and generated columns, whose values must be the same for every writer. */
export const FIXED_SETTINGS: ReadContext = Object.defineProperties(
  { ...DEFAULT_FORMAT } as ReadContext,
  {
    transactionMicros: { get: dependsOnSession },
  },
);

function variablesFor(
  names: readonly string[],
  types: readonly SqlType[],
): (values: readonly Datum[], ctx: ReadContext) => PathInput['variables'] {
  const writers = types.map(toJsonbFor);
  return (values, ctx) => {
    const items = types.map((type, i): PathValue => {
      const value = values[i] ?? null;
      const time =
        value !== null && categoryOf(type) === 'D' ? pathTimeOfDatum(type, value) : undefined;
      return time ?? makeNode(must(writers[i])(value, ctx));
    });
    return { find: (name) => items[names.indexOf(name)] };
  };
}

/** Returns undefined after an error of the path, unless `throws` is set. */
function attempt<T>(throws: boolean, run: () => T): T | undefined {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof PathFailure)) throw error;
    if (throws) throw error.error;
    return undefined;
  }
}

function select(path: string, input: PathInput, selection: Selection): ArrayValue {
  const { name, column, wrapper, throwsOnError } = selection;
  const evaluator = new PathEvaluator(parsedPath(path), input);
  const items = attempt(throwsOnError, () =>
    name === 'JSON_EXISTS' ? [evaluator.hasValues() ? TRUE : FALSE] : [...evaluator.values()],
  );
  if (items === undefined) return outcome('error');
  const [first, second] = items;
  if (first === undefined) {
    if (!selection.throwsOnEmpty) return outcome('empty');
    const of = column === undefined ? '' : ` of column "${column}"`;
    throw new SqlError(SQLSTATE.NO_SQL_JSON_ITEM, `no SQL/JSON item found for specified path${of}`);
  }
  if (wrapper === 'unconditional' || (wrapper === 'conditional' && second !== undefined))
    return outcome(
      'found',
      JsonbWriter.make((out) => out.array(items.map((item) => copyOf(asNode(item))))),
    );
  const isValue = name === 'JSON_VALUE';
  if (second !== undefined || (isValue && asNode(first).isContainer)) {
    if (throwsOnError) throw notSingle(selection, items.length);
    return outcome('error');
  }
  if (isValue && isNull(first)) return outcome('found');
  return outcome('found', (selection.isSqlText ? sqlText(first, input.ctx) : asNode(first)).datum);
}

function sqlText(item: PathValue, ctx: ReadContext): JsonbNode {
  if (item instanceof PathTime) return textNode(encodeText(item.type, item.datum, ctx));
  return item.kind === 'true' || item.kind === 'false' ? textNode(item.kind.charAt(0)) : item;
}

function notSingle({ name, column }: Selection, count: number): SqlError {
  const subject = `JSON path expression ${column === undefined ? `in ${name}` : `for column "${column}"`}`;
  const state =
    count > 1 ? SQLSTATE.MORE_THAN_ONE_SQL_JSON_ITEM : SQLSTATE.SQL_JSON_SCALAR_REQUIRED;
  if (name === 'JSON_VALUE')
    return new SqlError(state, `${subject} must return single scalar item`);
  return new SqlError(state, `${subject} must return single item when no wrapper is requested`, {
    hint: 'Use the WITH WRAPPER clause to wrap SQL/JSON items into an array.',
  });
}

export function pathQuery(
  { variables, selection, hasFixedSettings }: QueryOptions,
  types: readonly SqlType[],
): ScalarImpl {
  const variablesOf = variablesFor(variables, types.slice(2));
  return ([document = null, path = null, ...values], session) => {
    if (document === null || path === null) return outcome('found');
    const ctx = hasFixedSettings ? FIXED_SETTINGS : session;
    const input = {
      root: JsonbNode.of(document),
      variables: variablesOf(values, ctx),
      usesZone: true,
      ctx,
    };
    return select(path as string, input, selection);
  };
}

/**
 * Returns the rows of JSON_TABLE as an array. A field is an outcome or an ordinal, or NULL if its level has no item in
 * that row. A level is left-joined with the union of its nested levels.
 */
export function tableRows(options: TableOptions, types: readonly SqlType[]): ScalarImpl {
  const variablesOf = variablesFor(options.variables, types.slice(1));
  return ([document = null, ...values], ctx) => {
    const variables = variablesOf(values, ctx);
    const steps = new StepCounter('JSON_TABLE');
    const rows: Datum[] = [];
    const row = new Array<Datum>(options.width).fill(null);
    const visit = ({ path, columns, nested }: TableLevel, parent: PathInput): void => {
      const items = attempt(options.throwsOnError, () => [
        ...new PathEvaluator(parsedPath(path), parent).values(),
      ]);
      for (const [i, item] of (items ?? []).entries()) {
        steps.next(row.length);
        const input = { ...parent, root: asNode(item) };
        for (const { at, query } of columns)
          row[at] = query === undefined ? i + 1 : select(query.path, input, query);
        const count = rows.length;
        for (const level of nested) visit(level, input);
        if (rows.length === count) rows.push(listArray([...row]));
      }
      for (const { at } of columns) row[at] = null;
    };
    if (document !== null)
      visit(options.root, { root: JsonbNode.of(document), variables, usesZone: true, ctx });
    return listArray(rows);
  };
}
