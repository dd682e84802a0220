/** Binds composite values: whole-row references, ROW(...) constructors, and access to their fields. */
import { isSubstituted, writtenAs } from '../written-forms.ts';
import { must } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ScalarImpl } from '../../functions/function-types.ts';
import type { Expr, FieldAccess, RowConstructor, TypeName } from '../../parser/ast/ast.ts';
import { typeOfDescriptor } from '../../catalog/types/row-types.ts';
import { resolveTypeName } from '../../catalog/types/type-names.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { ACLITEM, BOOL, RECORD, fieldsOf, isUnknown, recordOf } from '../../types/sql-type.ts';
import { arrayOf, displayName } from '../../types/type-registry.ts';
import type { RecordField, SqlType } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { ROW, callOf, rowOfType } from '../calls/call-of.ts';
import { columnType } from './collations.ts';
import type { Placed } from './coerce.ts';
import { coerceExplicit, asRowField } from './coerce.ts';
import type { ExprBinder } from './expr-binder.ts';
import type { ScopeTable } from '../scope.ts';
import { startOf } from '../start-of.ts';
import { rowVariable } from '../variables.ts';
import { unmixed } from '../../types/records/mixed-records.ts';
import { fetched } from '../../types/unfetched-value.ts';

const ROW_IF_PRESENT = 'row if there';

export function rowOf(fields: readonly RecordField[], values: readonly Scalar[]): Scalar {
  return rowOfType(recordOf(fields), values);
}

/**
 * Binds a whole-row reference, which is a table name used as a value. For a scalar function in FROM, the name refers to
 * the function's value.
 */
export function bindWholeRow(ctx: BindContext, table: ScopeTable, position: number): Scalar {
  ctx.usesAllColumns([table]);
  const columns = table.wholeRow ?? table.columns;
  const values = columns.map(
    ({ column, value }): Scalar => value ?? { ...columnScalar(column), position },
  );
  const [only] = values;
  if (table.isScalar === true && only !== undefined) return only;
  const type =
    typeOfDescriptor(table.relation) ??
    recordOf(columns.map(({ name, column }) => ({ name, type: column.type })));
  const presence = table.presence ? { ...columnScalar(table.presence), position } : table.exists;
  if (presence === undefined) return rowOfType(type, values);
  const impl: ScalarImpl = (all) => (all.at(-1) === null ? null : listArray(all.slice(0, -1)));
  return callOf(ROW_IF_PRESENT, type, [...values, presence], impl, false);
}

/** Resolves a type name, which may also name the row type of a table or view. */
export function bindTypeName(ctx: BindContext, name: TypeName): SqlType {
  const { type: find } = ctx.catalog;
  const isRecord =
    name.name === 'record' && name.schema === undefined && name.arrayDimensions === 0;
  if (isRecord) return RECORD;
  // `aclitem` is allowed here but not as a column type, because stored values would keep the old names of renamed
  // roles.
  if (name.name === 'aclitem' && (name.schema ?? 'pg_catalog') === 'pg_catalog') {
    return name.arrayDimensions === 0 ? ACLITEM : must(arrayOf(ACLITEM));
  }
  return ctx.at(name.position, () => resolveTypeName(name, find));
}

/** Expands `t.*` or `(value).*` into its fields. Returns undefined for any other expression. */
export function expandedFields(binder: ExprBinder, expr: Expr): readonly Placed[] | undefined {
  const { position } = expr;
  if (expr.kind === 'field' && expr.name === undefined) {
    return bindFields(binder, expr).map(({ value }) => ({ scalar: value, position }));
  }
  if (expr.kind !== 'star ref') return undefined;
  const { ctx, scope } = binder;
  const ofTable = (): Scalar => {
    const table = scope.table(ctx, expr.qualifier, position);
    ctx.usesAllColumns([table]);
    return bindWholeRow(ctx, { ...table, relation: undefined, wholeRow: undefined }, position);
  };
  const row = rowVariable(ctx, scope, expr.qualifier) ?? ofTable();
  if (row.type.name !== 'record') return [{ scalar: row, position }];
  return fieldsOf(row.type).map((_field, i) => ({ scalar: fieldAt(row, i), position }));
}

export function rowFields(binder: ExprBinder, { fields }: RowConstructor): readonly Placed[] {
  return fields.flatMap((field) => expandedFields(binder, field) ?? binder.placed(field));
}

/**
 * Binds a row constructor. `wanted` is the type that the row is cast to, which determines the types of untyped fields.
 */
export function bindRow(binder: ExprBinder, expr: RowConstructor, wanted?: SqlType): Scalar {
  if (wanted?.relation !== undefined)
    binder.ctx.labels.push({ position: expr.position, type: wanted });
  const values = rowFields(binder, expr).map((field, i) => {
    const type = isUnknown(field.scalar.type) ? wanted?.fields?.[i]?.type : undefined;
    if (type === undefined) return asRowField(binder.ctx, field);
    return coerceExplicit(binder.ctx, field, type, field.position);
  });
  return rowOf(
    values.map((value, i) => ({ name: `f${i + 1}`, type: columnType(binder.ctx, value) })),
    values,
  );
}

/** Returns the names and values of all fields of a composite value. */
export function bindFields(
  binder: ExprBinder,
  { operand, position }: FieldAccess,
  row: Scalar = binder.bind(operand),
): readonly { readonly name: string; readonly value: Scalar }[] {
  if (!hasKnownFields(row)) throw notCompositeError(binder.ctx, row, '*', startOf(operand));
  const isTable =
    operand.kind === 'column ref' && binder.scope.find(binder.ctx, operand) === undefined;
  for (const { name } of fieldsOf(row.type))
    binder.ctx.usesField(row.type, name, { kind: 'star', position, isTable });
  return fieldsOf(row.type).map(({ name }, i) => ({ name, value: fieldAt(row, i) }));
}

export function fieldNamed(row: Scalar, name: string): Scalar | undefined {
  const at = row.type.fields?.findIndex((field) => field.name === name) ?? -1;
  return at < 0 ? undefined : fieldAt(row, at);
}

export function missingField(ctx: BindContext, row: Scalar, name: string, position: number): Error {
  const { type } = row;
  if (!hasKnownFields(row)) return notCompositeError(ctx, row, name, position);
  const message =
    type.relation === undefined
      ? `could not identify column "${name}" in record data type`
      : `column "${name}" not found in data type ${displayName(type)}`;
  return ctx.error(SQLSTATE.UNDEFINED_COLUMN, message, position);
}

function hasKnownFields({ type }: Scalar): boolean {
  return type.name === 'record' && type.variants === undefined;
}

function notCompositeError(
  ctx: BindContext,
  { type }: Scalar,
  name: string,
  position: number,
): Error {
  if (type.variants !== undefined) {
    const hint = 'The rows have different field types. Cast them to one composite type.';
    return ctx.error(SQLSTATE.WRONG_OBJECT_TYPE, 'record type has not been registered', position, {
      hint,
    });
  }
  const message = `column notation .${name} applied to type ${displayName(type)}, which is not a composite type`;
  return ctx.error(SQLSTATE.WRONG_OBJECT_TYPE, message, position);
}

export function fieldAt(row: Scalar, at: number): Scalar {
  const { type } = must(fieldsOf(row.type)[at]);
  const isMade = row.kind === 'call' && [ROW, ROW_IF_PRESENT].includes(row.fn.name);
  const given = isMade ? row.args[at] : undefined;
  // Return the column itself, so that GROUP BY and index selection can recognize it.
  if (given?.kind === 'column') {
    if (!isSubstituted(row)) return given;
    return writtenAs(given, `call field ${at}`, [row], (_, [other]) => fieldAt(must(other), at));
  }
  // The rows of a trigger have only the large values that it mentions (trigger-fields.ts).
  const positional = (value: unknown): Datum => fetched((value as ArrayValue).elements[at] ?? null);
  const impl: ScalarImpl = ([value]) => positional(value);
  return callOf(`field ${at}`, type, [row], Object.assign(impl, { positional, arity: 1 }));
}

/**
 * Binds IS [NOT] NULL for a composite value. A row IS NULL if all of its fields are NULL, and IS NOT NULL if none is.
 */
export function isRowNull(row: Scalar, negated: boolean): Scalar {
  const test = (value: Datum): boolean => (value === null) !== negated;
  const impl: ScalarImpl = ([value = null]) =>
    value === null ? !negated : (unmixed(row.type, value).value as ArrayValue).elements.every(test);
  return callOf(negated ? 'row is not null' : 'row is null', BOOL, [row], impl, false);
}
