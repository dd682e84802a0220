/**
 * Binds column definition lists, as in `json_to_record(j) AS x (a int, b text)`. They define the columns of a function
 * that returns `record`.
 */
import { resolveTypeName } from '../../catalog/types/type-names.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ResolvedSetFunction } from '../../functions/function-types.ts';
import type { FunctionTable } from '../../parser/ast/ast.ts';
import { displayName } from '../../types/type-registry.ts';
import { fieldsOf, recordOf } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import type { RecordField, SqlType } from '../../types/sql-type.ts';
import { must } from '../../../base/assert.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type { ValueCheck } from '../../functions/value-checks.ts';
import type { Datum } from '../../types/datum.ts';

const NAMED = 'a function returning a named composite type';

export function withDefinitions(
  ctx: BindContext,
  fn: ResolvedSetFunction,
  definitions: FunctionTable['columnDefinitions'],
  position: number,
): ResolvedSetFunction {
  const { rowsAs, resultType } = fn;
  const [first] = definitions;
  if (rowsAs === undefined) {
    return { ...fn, resultType: definedType(ctx, resultType, definitions, fn.name !== 'unnest') };
  }
  // The result is not a row type, so `rowsAs` reports that the first argument must be a row.
  if (resultType.name !== 'record') return { ...fn, rows: rowsAs(resultType) };
  if (resultType.relation !== undefined) {
    if (first === undefined) return withResultRows(ctx, fn);
    throw definitionListError(ctx, first.position, NAMED);
  }
  if (first === undefined) {
    const message = 'a column definition list is required for functions returning "record"';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
  }
  const type = rowType(ctx, definitions);
  // If the argument row already has field names, those names select the JSON members.
  const given = resultType.fields ?? [];
  if (given.length > 0) requireSameFields(given, fieldsOf(type));
  const read = fieldsOf(type).map((field, i) => ({ ...field, name: given[i]?.name ?? field.name }));
  return { ...fn, resultType: type, rows: checked(ctx, type, rowsAs(recordOf(read))) };
}

/**
 * Applies a column definition list to a function whose row structure is fixed. The list can only name the fields, and
 * its types must match. It is an error if `hasNames` says that the fields already have names.
 */
export function definedType(
  ctx: BindContext,
  type: SqlType,
  definitions: FunctionTable['columnDefinitions'],
  hasNames: boolean,
): SqlType {
  const [first] = definitions;
  if (first === undefined) return type;
  if (type.name !== 'record') throw definitionListError(ctx, first.position, undefined);
  if (type.relation !== undefined) throw definitionListError(ctx, first.position, NAMED);
  if (hasNames) throw definitionListError(ctx, first.position, 'a function with OUT parameters');
  const defined = rowType(ctx, definitions);
  requireSameFields(fieldsOf(type), fieldsOf(defined));
  return defined;
}

function requireSameFields(given: readonly RecordField[], wanted: readonly RecordField[]): void {
  const detail = difference(given, wanted);
  if (detail === undefined) return;
  const message = 'function return row and query-specified return row do not match';
  throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message, { detail });
}

function difference(
  given: readonly RecordField[],
  wanted: readonly RecordField[],
): string | undefined {
  if (given.length !== wanted.length) {
    const count = `${given.length} attribute${given.length === 1 ? '' : 's'}`;
    return `Returned row contains ${count}, but query expects ${wanted.length}.`;
  }
  for (const [i, { type }] of wanted.entries()) {
    const other = must(given[i]).type;
    if (other.oid === type.oid && (type.modifier < 0 || type.modifier === other.modifier)) continue;
    return `Returned type ${displayName(other)} at ordinal position ${i + 1}, but query expects ${displayName(type)}.`;
  }
  return undefined;
}

export function rowType(
  ctx: BindContext,
  definitions: FunctionTable['columnDefinitions'],
): SqlType {
  const names = new Set<string>();
  return recordOf(
    definitions.map(({ name, type }) => {
      if (names.has(name)) {
        throw new SqlError(
          SQLSTATE.DUPLICATE_COLUMN,
          `column name "${name}" specified more than once`,
        );
      }
      names.add(name);
      const named = ctx.at(type.position, () => resolveTypeName(type, ctx.catalog.type));
      ctx.notes?.type(type, named);
      return { name, type: named };
    }),
  );
}

/**
 * Makes a function that takes its row type from an argument produce rows of that type, with domain constraints checked.
 */
export function withResultRows(ctx: BindContext, fn: ResolvedSetFunction): ResolvedSetFunction {
  if (fn.rowsAs === undefined) return fn;
  return { ...fn, rows: checked(ctx, fn.resultType, resultRowsOf(fn)) };
}

/** Returns the function's row generator for its own result type, without domain checks. */
export function resultRowsOf(fn: ResolvedSetFunction): Rows {
  const { rowsAs, resultType } = fn;
  // `rowsAs` reports the error for a type that is not a row.
  if (rowsAs !== undefined && resultType.fields?.length !== 0) return rowsAs(resultType);
  return (args, ctx) => fn.rows(args, ctx);
}

type Rows = ResolvedSetFunction['rows'];

/** Adds the domain checks of the fields to rows that are parsed from JSON. */
function checked(ctx: BindContext, type: SqlType, rows: Rows): Rows {
  const check = ctx.checkerOf(type);
  return check === undefined
    ? rows
    : (args, context) => eachChecked(rows(args, context), check, context);
}

function* eachChecked(rows: Iterable<Datum>, check: ValueCheck, ctx: EvalContext): Iterable<Datum> {
  for (const row of rows) {
    check.run(row, ctx);
    yield row;
  }
}

/**
 * Builds the error for a column definition list that is not allowed. `hasOwn` describes a function that defines its own
 * columns.
 */
function definitionListError(
  ctx: BindContext,
  position: number,
  hasOwn: string | undefined,
): SqlError {
  const message =
    hasOwn === undefined
      ? 'a column definition list is only allowed for functions returning "record"'
      : `a column definition list is redundant for ${hasOwn}`;
  return ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
}
