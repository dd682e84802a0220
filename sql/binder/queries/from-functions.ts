/**
 * Binds functions in FROM, including ROWS FROM with several functions that run in lockstep. Composite results are
 * expanded into columns.
 */
import { must } from '../../../base/assert.ts';
import type { FunctionRel, ProjectItem, Rel, SetCallRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { singleRowCall } from '../calls/set-calls.ts';
import { isSetFunctionName, resolveSetFunction } from '../../functions/scalar-functions.ts';
import type { FunctionCall, FunctionTable, RowsFrom, TableFunction } from '../../parser/ast/ast.ts';
import { INT8, fieldsOf } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { bindJsonTable } from '../json/json-queries.ts';
import { checkSchema, refuseAggregateSyntax } from '../calls/calls.ts';
import { coerceArgument, resolveUnknownAsText } from '../expressions/coerce.ts';
import { definedType, withDefinitions } from './column-definitions.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { argumentsInOrder } from '../calls/named-arguments.ts';
import { tryInlineQuery } from './inlined-queries.ts';
import { outputName } from './output-name.ts';
import { fieldAt } from '../expressions/rows.ts';
import type { Scope } from '../scope.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { bindRoutineRows, withRoutines } from '../calls/routine-calls.ts';
import { collatedSetCall } from '../expressions/collations.ts';

/**
 * Binds a function item of FROM. In the result, `isScalar` means that the alias refers to a plain value instead of a
 * row.
 */
export function bindFunctions(
  ctx: BindContext,
  item: FunctionTable | RowsFrom,
  scope: Scope,
): { readonly rel: Rel; readonly alias: string; readonly isScalar: boolean } {
  const { withOrdinality } = item;
  const functions = functionsOf(ctx, item);
  const binder = new ExpressionBinder(ctx, scope.in('functions in FROM'));
  const [first, second] = functions;
  const alias = item.alias?.name ?? outputName(must(first).call);
  if (item.kind === 'function table' && !withOrdinality && item.columnDefinitions.length === 0) {
    const { call } = item;
    if (call.kind === 'function call' && call.json?.columns !== undefined)
      return { rel: bindJsonTable(binder, call), alias, isScalar: false };
  }
  const calls = functions.flatMap((each) => {
    const name = second === undefined ? alias : outputName(each.call);
    const { call, columnDefinitions } = each;
    const ofSystem = (): readonly SetCallRel[] =>
      isSetCall(call)
        ? bindRowCalls(binder, call, name, columnDefinitions)
        : [singleRowCall(ctx, name, plainValue(binder, each))];
    if (call.kind !== 'function call') return ofSystem();
    const ofRoutines = (routines: readonly RoutineDescriptor[]): readonly SetCallRel[] => {
      refuseAggregateSyntax(binder, call);
      return [bindRoutineRows(binder, { call, columnDefinitions }, routines, name)];
    };
    return withRoutines(binder, call, ofRoutines, ofSystem);
  });
  const { column, args, fn } = must(calls[0]);
  const inlined =
    calls.length === 1 && !withOrdinality ? tryInlineQuery(ctx, { column, args, fn }) : undefined;
  if (inlined !== undefined)
    return { rel: inlined, alias, isScalar: column.type.name !== 'record' };
  const ordinality = withOrdinality ? ctx.newColumn('ordinality', INT8) : undefined;
  const rel = withFields(ctx, { kind: 'function', calls, ordinality }, item.position);
  const isScalar = calls.length === 1 && !withOrdinality && rel.kind === 'function';
  if (!isScalar || isSetCall(must(first).call) || fn.routine !== undefined)
    return { rel, alias, isScalar };
  return { rel: { kind: 'values', columns: [column], rows: [args] }, alias, isScalar };
}

/**
 * Returns the item's functions. A column definition list after the whole item is allowed only for a single function,
 * and is attached to it.
 */
function functionsOf(ctx: BindContext, item: FunctionTable | RowsFrom): readonly TableFunction[] {
  const { columnDefinitions, withOrdinality } = item;
  const functions = item.kind === 'rows from' ? item.functions : [item];
  const [definition] = columnDefinitions;
  if (definition === undefined) return functions;
  const fail = (message: string, hint: string): SqlError =>
    ctx.error(SQLSTATE.SYNTAX_ERROR, message, definition.position, { hint });
  const [only, ...others] = functions;
  if (others.length > 0) {
    throw fail(
      'ROWS FROM() with multiple functions cannot have a column definition list',
      'Put a separate column definition list for each function inside ROWS FROM().',
    );
  }
  if (item.kind === 'rows from' && must(only).columnDefinitions.length > 0) {
    const message = 'multiple column definition lists are not allowed for the same function';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, definition.position);
  }
  if (withOrdinality) {
    throw fail(
      'WITH ORDINALITY cannot be used with a column definition list',
      'Put the column definition list inside ROWS FROM().',
    );
  }
  return [{ call: must(only).call, columnDefinitions }];
}

function isSetCall(call: TableFunction['call']): call is FunctionCall {
  return call.kind === 'function call' && isSetFunctionName(call.name);
}

function plainValue(binder: ExpressionBinder, { call, columnDefinitions }: TableFunction): Scalar {
  const { ctx } = binder;
  const value = resolveUnknownAsText(ctx, binder.placed(call));
  return {
    ...value,
    type: definedType(ctx, value.type, columnDefinitions, call.kind === 'function call'),
  };
}

/** Expands composite results into one column for each field. */
function withFields(ctx: BindContext, rel: FunctionRel, position: number): Rel {
  if (!rel.calls.some(({ column }) => column.type.name === 'record')) return rel;
  const names: string[] = [];
  const items = outputColumns(rel).flatMap((column): ProjectItem[] => {
    const value = columnScalar(column);
    const start = names.length;
    for (const { name } of column.type.name === 'record' ? fieldsOf(column.type) : [column])
      names.push(name);
    if (column.type.name !== 'record') return [{ column, expr: value }];
    return fieldsOf(column.type).map(({ name, type }, i) => {
      const field = ctx.newColumn(name, type);
      ctx.usesField(column.type, name, { kind: 'from', position, column: field.id, names, start });
      return { column: field, expr: fieldAt(value, i) };
    });
  });
  return { kind: 'project', input: rel, items };
}

/**
 * Binds a built-in set-returning function in FROM. `unnest(a, b)` becomes one call for each array, and its columns are
 * named after the function.
 */
function bindRowCalls(
  binder: ExpressionBinder,
  call: FunctionCall,
  alias: string,
  definitions: FunctionTable['columnDefinitions'],
): readonly SetCallRel[] {
  const { ctx } = binder;
  const { name, position } = call;
  checkSchema(binder, call);
  refuseAggregateSyntax(binder, call);
  const args = argumentsInOrder(binder, call);
  const [definition] = definitions;
  if (name === 'unnest' && args.length > 1 && definition !== undefined) {
    const message = 'UNNEST() with multiple arguments cannot have a column definition list';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, definition.position, {
      hint:
        'Use separate UNNEST() calls inside ROWS FROM(), ' +
        'and attach a column definition list to each one.',
    });
  }
  const lists = name === 'unnest' && args.length > 1 ? args.map((arg) => [arg]) : [args];
  return lists.map((list) => {
    const placed = list.map((arg) => binder.placed(arg));
    const types = placed.map(({ scalar }) => scalar.type);
    const resolved = must(ctx.at(position, () => resolveSetFunction(name, types, call.isVariadic)));
    ctx.calls(resolved);
    const fn = withDefinitions(ctx, resolved, definitions, position);
    const coerced = placed.map((arg, i) =>
      coerceArgument(ctx, arg, fn.argTypes[i] ?? arg.scalar.type),
    );
    return collatedSetCall(ctx, fn.columnName ?? (lists.length > 1 ? name : alias), fn, coerced);
  });
}
