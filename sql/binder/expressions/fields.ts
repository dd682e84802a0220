/**
 * Binds column references and field selections, such as `t.a` and `(value).a`. If there is no column or field `a`, the
 * expression is a call of function `a` on the row or value.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import type { ColumnRef, Expr, FieldAccess } from '../../parser/ast/ast.ts';
import { columnScalar } from '../bind-context.ts';
import { tryFunctionOf } from '../calls/calls.ts';
import type { ExprBinder } from './expr-binder.ts';
import { bindRoutineCall } from '../calls/routine-calls.ts';
import { hasRoutineFor } from '../calls/routine-choice.ts';
import { bindWholeRow, fieldNamed, missingField } from './rows.ts';
import { startOf } from '../start-of.ts';
import { plainCall } from '../../parser/ast/nodes.ts';

export function bindColumnRef(binder: ExprBinder, ref: ColumnRef, written: Expr = ref): Scalar {
  const { ctx, scope } = binder;
  const { parts, position } = ref;
  const found = scope.find(ctx, ref);
  if (found !== undefined) return found.value ?? { ...columnScalar(found.column), position };
  const isWhole = parts.length === 1;
  const table = scope.table(ctx, isWhole ? parts : parts.slice(0, -1), position);
  const scalar = bindWholeRow(ctx, table, position);
  // A whole-row reference needs privileges on all columns, but does not keep any of them from being dropped.
  ctx.noteColumnsIn(scalar);
  if (isWhole) return scalar;
  const name = parts.at(-1) ?? '';
  const arg = { kind: 'star ref', qualifier: parts.slice(0, -1), position } as const;
  const call =
    tryFunctionOf(binder, name, { scalar, position }) ??
    tryRoutineOf(binder, name, { written, arg, scalar });
  if (call !== undefined) return call;
  const fallback = scope.fallbackIn(ctx, [table], ref);
  if (fallback === undefined) throw scope.missingColumn(ctx, { table, name }, position);
  return fallback.value ?? { ...columnScalar(fallback.column), position };
}

export function bindField(binder: ExprBinder, written: FieldAccess): Scalar {
  const { operand, name } = written;
  const { ctx, scope } = binder;
  const position = startOf(operand);
  if (name === undefined) throw ctx.refused('row expansion is not supported here', position);
  const isTable =
    operand.kind === 'column ref' &&
    operand.parts.length === 1 &&
    scope.find(ctx, operand) === undefined;
  if (isTable)
    return bindColumnRef(binder, { ...operand, parts: [...operand.parts, name] }, written);
  const scalar = binder.bind(operand);
  // For privileges, `(t.*).a` names the whole row, although only one field of it is left in the tree.
  if (operand.kind === 'star ref') ctx.noteColumnsIn(scalar);
  ctx.usesField(scalar.type, name, { kind: 'field', position: written.position });
  const field =
    fieldNamed(scalar, name) ??
    tryFunctionOf(binder, name, { scalar, position }) ??
    tryRoutineOf(binder, name, { written, arg: operand, scalar });
  if (field === undefined) throw missingField(ctx, scalar, name, position);
  return field;
}

/**
 * Binds a call of a user-defined function with the value as its only argument. Returns undefined if no function of that
 * name accepts it.
 */
function tryRoutineOf(
  binder: ExprBinder,
  name: string,
  { written, arg, scalar }: { written: Expr; arg: Expr; scalar: Scalar },
): Scalar | undefined {
  const { ctx } = binder;
  const call = plainCall(undefined, name, [arg], startOf(arg));
  const routines = ctx.catalog.routines?.(undefined, name) ?? [];
  if (!hasRoutineFor(ctx, routines, call, [scalar.type])) return undefined;
  ctx.notes?.resolvedAsCall(written, call);
  return bindRoutineCall(binder, call, routines, [{ scalar, position: call.position }]);
}
