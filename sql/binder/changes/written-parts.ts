/** Binds assignments to part of a column in INSERT and UPDATE: `a[2]`, `c.f`, `c.f[1].g`. */
import type { Scalar } from '../../algebra/scalar.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ScalarImpl } from '../../functions/function-types.ts';
import type { TargetColumn } from '../../parser/ast/ast-change.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import { fieldsOf, withoutDomain } from '../../types/sql-type.ts';
import { bindSubscriptAssignment, partType, subscriptsOf } from '../expressions/arrays.ts';
import type { BindContext } from '../bind-context.ts';
import { callOf } from '../calls/call-of.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { fieldAt } from '../expressions/rows.ts';
import { must } from '../../../base/assert.ts';
import { withDomainChecks } from '../expressions/domain-values.ts';

export function isPartOfColumn({ subscripts, field }: TargetColumn): boolean {
  return subscripts.length > 0 || field !== undefined;
}

/** Returns the name of the last field in the target's path, or undefined if the path has no field. */
export function writtenField({ field }: TargetColumn): string | undefined {
  if (field === undefined) return undefined;
  return isPartOfColumn(field) ? writtenField(field) : field.name;
}

/** Returns the type of the part that `written` selects in a value of type `whole`. */
export function writtenPartType(ctx: BindContext, whole: SqlType, written: TargetColumn): SqlType {
  const { name, subscripts, field, position } = written;
  const type = subscripts.length > 0 ? partType(ctx, withoutDomain(whole), written) : whole;
  if (field === undefined) return type;
  const inner = type.fields?.find((each) => each.name === field.name);
  if (inner !== undefined) return writtenPartType(ctx, inner.type, { ...field, position });
  const cannot = `cannot assign to field "${field.name}" of column "${name}" because`;
  if (type.fields === undefined) {
    const message = `${cannot} its type ${displayName(type)} is not a composite type`;
    throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, position);
  }
  const message = `${cannot} there is no such column in data type ${displayName(type)}`;
  throw ctx.error(SQLSTATE.UNDEFINED_COLUMN, message, position);
}

/**
 * Returns an expression for `whole` with `part` written into it. The caller must check the domain constraints of
 * `whole` after all parts are written.
 */
export function withPartWritten(
  binder: ExprBinder,
  whole: Scalar,
  written: TargetColumn,
  part: Scalar,
): Scalar {
  const { subscripts, field, position } = written;
  if (field === undefined)
    return subscripts.length > 0 ? bindSubscriptAssignment(binder, whole, written, part) : part;
  const row =
    subscripts.length > 0 ? subscriptsOf(binder, { scalar: whole, position }, written) : whole;
  const fields = fieldsOf(row.type);
  const at = fields.findIndex(({ name }) => name === field.name);
  const inner = withPartWritten(binder, fieldAt(row, at), field, part);
  const value = isPartOfColumn(field)
    ? checkedIfDomain(binder.ctx, inner, must(fields[at]).type)
    : inner;
  const impl: ScalarImpl = ([before = null, given = null]) => {
    const elements = (before as ArrayValue | null)?.elements ?? fields.map(() => null);
    return listArray(elements.with(at, given));
  };
  const after = callOf(`write field ${at}`, row.type, [row, value], impl, false);
  return subscripts.length > 0
    ? bindSubscriptAssignment(binder, whole, written, checkedIfDomain(binder.ctx, after, row.type))
    : after;
}

/** A field or element that was changed in part must still satisfy its domain. */
export function checkedIfDomain(ctx: BindContext, value: Scalar, type: SqlType): Scalar {
  return type.domain === undefined ? value : withDomainChecks(ctx, value, type);
}
