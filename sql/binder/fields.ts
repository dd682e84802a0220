/** `t.a` and `(value).a`: a column or field, or else what the function `a` gives for the row or value. */
import type { Scalar } from '../algebra/scalar.ts';
import type { ColumnRef, FieldAccess } from '../parser/ast.ts';
import { columnScalar } from './bind-context.ts';
import { tryFunctionOf } from './calls.ts';
import type { ExprBinder } from './expr-binder.ts';
import { bindWholeRow, fieldNamed, missingField } from './rows.ts';
import { startOf } from './start-of.ts';

export function bindColumnRef(binder: ExprBinder, ref: ColumnRef): Scalar {
  const { ctx, scope } = binder;
  const { parts, position } = ref;
  const found = scope.find(ctx, ref);
  if (found !== undefined) return found.value ?? { ...columnScalar(found.column), position };
  const isWhole = parts.length === 1;
  const table = scope.table(ctx, isWhole ? parts : parts.slice(0, -1), position);
  for (const { column } of table.wholeRow ?? table.columns) ctx.uses(column);
  const scalar = bindWholeRow(table, position);
  if (isWhole) return scalar;
  const name = parts.at(-1) ?? '';
  const call = tryFunctionOf(binder, name, { scalar, position });
  if (call === undefined) throw scope.missingColumn(ctx, { table, name }, position);
  return call;
}

export function bindField(binder: ExprBinder, { operand, name }: FieldAccess): Scalar {
  const { ctx, scope } = binder;
  const position = startOf(operand);
  if (name === undefined) throw ctx.refused('row expansion is not supported here', position);
  const isTable =
    operand.kind === 'column ref' &&
    operand.parts.length === 1 &&
    scope.find(ctx, operand) === undefined;
  if (isTable) return bindColumnRef(binder, { ...operand, parts: [...operand.parts, name] });
  const scalar = binder.bind(operand);
  const field = fieldNamed(scalar, name) ?? tryFunctionOf(binder, name, { scalar, position });
  if (field === undefined) throw missingField(ctx, scalar, name, position);
  return field;
}
