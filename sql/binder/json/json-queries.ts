/** Binds JSON_EXISTS, JSON_VALUE, JSON_QUERY and JSON_TABLE. */
import { must } from '../../../base/assert.ts';
import type { Rel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ResolvedSetFunction } from '../../functions/function-types.ts';
import { isJsonType } from '../../functions/json/json-members.ts';
import { parsedPath } from '../../functions/json/path-functions.ts';
import { pathTraits } from '../../functions/json/path-volatility.ts';
import type { Selection, TableLevel } from '../../functions/json/sql-json-queries.ts';
import type { FunctionCall, Identifier, JsonColumn, StringLiteral } from '../../parser/ast/ast.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { BOOL, INT4, JSONB, JSONPATH, TEXT, recordOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { categoryOf, displayName, isStringCategory } from '../../types/type-registry.ts';
import { columnScalar } from '../bind-context.ts';
import type { BindContext } from '../bind-context.ts';
import { coerceExplicit, constant, tryCoerce } from '../expressions/coerce.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { fieldAt } from '../expressions/rows.ts';
import {
  bindInput,
  bindReturning,
  decoded,
  hasImmutableJson,
  parsedInput,
  sqlJsonCall,
  isStoredValue,
  printable,
} from './json-formats.ts';
import { bindResult, outcomeType, selectionOf } from './json-results.ts';
import type { JsonResult } from './json-results.ts';

const DEFAULT_TYPES: Readonly<Record<Selection['name'], SqlType>> = {
  JSON_EXISTS: BOOL,
  JSON_VALUE: TEXT,
  JSON_QUERY: JSONB,
};
const TABLE_COLUMNS_MAX = 1664;

export function isJsonQuery({ name }: FunctionCall): boolean {
  return name.toUpperCase() in DEFAULT_TYPES;
}

interface Inputs {
  readonly document: Scalar;
  /** The names and values in PASSING. */
  readonly variables: readonly string[];
  readonly values: readonly Scalar[];
}

function bindInputs(binder: ExprBinder, { args, json }: FunctionCall): Inputs {
  const { ctx } = binder;
  const given = bindInput(binder, must(args[0]));
  const document = coerceExplicit(
    ctx,
    given.format === undefined ? given : decoded(ctx, given),
    JSONB,
    given.position,
  );
  const passing = json?.passing ?? [];
  const values = passing.map(({ value }) => {
    const input = bindInput(binder, value);
    const isText = input.format !== undefined && isStringCategory(decoded(ctx, input).scalar.type);
    return isText ? parsedInput(ctx, input) : printable(binder, input.scalar);
  });
  return { document, variables: passing.map(({ name }) => name), values };
}

export function bindJsonQuery(binder: ExprBinder, call: FunctionCall): Scalar {
  const { ctx } = binder;
  const { json: clauses = {}, position } = call;
  const name = call.name.toUpperCase() as Selection['name'];
  if (name === 'JSON_VALUE' && clauses.format !== undefined) {
    const message = 'cannot specify FORMAT JSON in RETURNING clause of JSON_VALUE()';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, clauses.format.position);
  }
  const type = bindReturning(ctx, clauses, false) ?? DEFAULT_TYPES[name];
  const result = { name, column: undefined, clauses, type, position };
  const selection = selectionOf(ctx, result);
  const { document, variables, values } = bindInputs(binder, call);
  const written = binder.placed(must(call.args[1]));
  const path = tryCoerce(ctx, written, JSONPATH, 'explicit');
  if (path === undefined) {
    const message = `JSON path expression must be of type jsonpath, not of type ${displayName(written.scalar.type)}`;
    throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, written.position);
  }
  const { hasTimes, usesZone } =
    path.kind === 'constant'
      ? pathTraits(
          path.value === null ? [] : parsedPath(path.value as string).path,
          (each) => values[variables.indexOf(each)]?.type,
        )
      : { hasTimes: true, usesZone: true };
  const printsTimes = hasTimes && selection.isSqlText;
  const hasFixedSettings = printsTimes && isStoredValue(binder);
  const isImmutable =
    !usesZone &&
    (!printsTimes || hasFixedSettings) &&
    values.every((value) => categoryOf(value.type) === 'D' || hasImmutableJson(value));
  const options = { variables, selection, hasFixedSettings };
  const found = sqlJsonCall(name, options, [document, path, ...values], {
    type: outcomeType(JSONB),
    isImmutable,
  });
  return bindResult(binder, result, found);
}

/** Binds JSON_TABLE as a function that returns the outcomes of all paths, below a projection that converts them. */
export function bindJsonTable(binder: ExprBinder, call: FunctionCall): Rel {
  const { ctx } = binder;
  const { onError, pathName, columns = [] } = must(call.json);
  if (onError !== undefined && onError.action !== 'error' && onError.action !== 'empty array') {
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, 'invalid ON ERROR behavior', onError.position, {
      detail: 'Only EMPTY [ ARRAY ] or ERROR is allowed in the top-level ON ERROR clause.',
    });
  }
  checkNames(ctx, columns, new Set(pathName && [pathName.name]));
  const { document, variables, values } = bindInputs(binder, call);
  const outputs: Output[] = [];
  const root = bindLevel(ctx, call.args[1] as StringLiteral, columns, outputs);
  if (outputs.length > TABLE_COLUMNS_MAX) {
    const message = `functions in FROM can return at most ${TABLE_COLUMNS_MAX} columns`;
    throw ctx.error(SQLSTATE.TOO_MANY_COLUMNS, message, call.position);
  }
  const type = recordOf(
    outputs.map(({ name, result }) => ({
      name,
      type: result === undefined ? INT4 : outcomeType(JSONB),
    })),
  );
  const options = {
    variables,
    root,
    width: outputs.length,
    throwsOnError: onError?.action === 'error',
  };
  const { fn, args } = sqlJsonCall('JSON_TABLE', options, [document, ...values], {
    type,
    isImmutable: false,
  });
  const rows: ResolvedSetFunction['rows'] = (given, context) =>
    (fn.impl(given, context) as ArrayValue).elements;
  const column = ctx.newColumn('json_table', type);
  const items = outputs.map(({ name, result }, at) => {
    const field = fieldAt(columnScalar(column), at);
    const expr =
      result === undefined ? field : unlessNull(field, bindResult(binder, result, field));
    return { column: ctx.newColumn(name, expr.type), expr };
  });
  const calls = [{ column, fn: { ...fn, rows }, args }];
  return { kind: 'project', input: { kind: 'function', calls, ordinality: undefined }, items };
}

function unlessNull(operand: Scalar, then: Scalar): Scalar {
  const { type } = then;
  const when: Scalar = { kind: 'is null', type: BOOL, operand, negated: true };
  return {
    kind: 'case',
    type,
    operand: undefined,
    branches: [{ when, then }],
    otherwise: constant(type, null),
  };
}

/** A column of JSON_TABLE. An ordinality column has no `result`. */
interface Output {
  readonly name: string;
  readonly result?: JsonResult;
}

function checkNames(ctx: BindContext, columns: readonly JsonColumn[], taken: Set<string>): void {
  for (const column of columns) {
    const given: Identifier | undefined = column.role === 'nested' ? column.pathName : column;
    if (given !== undefined && taken.has(given.name))
      throw ctx.error(
        SQLSTATE.DUPLICATE_ALIAS,
        `duplicate JSON_TABLE column or path name: ${given.name}`,
        given.position,
      );
    if (given !== undefined) taken.add(given.name);
    if (column.role === 'nested') checkNames(ctx, column.columns, taken);
  }
}

/** Adds a level's columns to `outputs`. As in PostgreSQL, its own columns come before those of its nested levels. */
function bindLevel(
  ctx: BindContext,
  rowPath: StringLiteral,
  written: readonly JsonColumn[],
  outputs: Output[],
): TableLevel {
  const checked = ({ value, position }: StringLiteral): string => {
    ctx.at(position, () => parsedPath(value));
    return value;
  };
  const own = written.filter((each) => each.role !== 'nested');
  const [, extra] = own.filter(({ role }) => role === 'ordinality');
  if (extra !== undefined)
    throw ctx.error(
      SQLSTATE.SYNTAX_ERROR,
      'only one FOR ORDINALITY column is allowed',
      extra.position,
    );
  const columns = own.map(({ role, name: column, path, clauses, position }) => {
    const type = bindReturning(ctx, clauses, false);
    if (type === undefined) return { at: outputs.push({ name: column }) - 1 };
    const isFormatted =
      isJsonType(type) ||
      (type.element ?? type.fields ?? clauses.format ?? clauses.wrapper ?? clauses.quotes) !==
        undefined;
    const name = role === 'exists' ? 'JSON_EXISTS' : isFormatted ? 'JSON_QUERY' : 'JSON_VALUE';
    const result: JsonResult = { name, column, clauses, type, position };
    const query = {
      ...selectionOf(ctx, result),
      path: path === undefined ? `$.${JSON.stringify(column)}` : checked(path),
    };
    return { at: outputs.push({ name: column, result }) - 1, query };
  });
  const nested = written.flatMap((each) =>
    each.role === 'nested' ? bindLevel(ctx, each.path, each.columns, outputs) : [],
  );
  return { path: checked(rowPath), columns, nested };
}
