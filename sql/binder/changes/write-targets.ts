/**
 * Binds the assignment targets of INSERT and UPDATE, and the values assigned to them. A target is a column or part of
 * one (`a[2]`, `a[1:3]`, `c.f`).
 */
import type { Scalar } from '../../algebra/scalar.ts';
import type { ColumnDescriptor } from '../../catalog/descriptors.ts';
import type { TargetColumn } from '../../parser/ast/ast-change.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isPartOfColumn, writtenField, writtenPartType } from './written-parts.ts';
import type { BindContext } from '../bind-context.ts';
import type { ChangeTarget } from './change-targets.ts';
import { writtenColumn, writtenOrdinal } from './change-targets.ts';
import type { Placed } from '../expressions/coerce.ts';
import { coerceToColumn } from '../expressions/coerce.ts';
import { bindDefault } from './defaults.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';

export interface WriteTarget {
  readonly ordinal: number;
  readonly column: ColumnDescriptor;
  readonly name: string;
  /** The type of the assigned value: that of the column, or of the part that is written. */
  readonly type: SqlType;
  readonly isPart: boolean;
  readonly partPosition: number | undefined;
  /** The field's name, if the target is a field of a composite column. */
  readonly field: string | undefined;
  readonly written: TargetColumn;
}

export function bindWriteTarget(
  ctx: BindContext,
  target: ChangeTarget,
  written: TargetColumn,
): WriteTarget {
  const { name, position } = written;
  const ordinal = writtenOrdinal(ctx, target, written);
  const column = writtenColumn(target, ordinal);
  const isPart = isPartOfColumn(written);
  const type = writtenPartType(ctx, column.type, written);
  const partPosition = isPart ? position : undefined;
  return {
    ordinal,
    column,
    name,
    type,
    isPart,
    partPosition,
    field: writtenField(written),
    written,
  };
}

/** Binds the value for a column. Returns undefined for DEFAULT. */
export function placedValue(binder: ExprBinder, value: Expr): Placed | undefined {
  return value.kind === 'default' ? undefined : binder.placed(value);
}

export function targetValue(
  ctx: BindContext,
  target: WriteTarget,
  value: Placed | undefined,
): Scalar {
  if (value !== undefined) return coerceToColumn(ctx, value, target);
  if (!target.isPart) return bindDefault(ctx, target.column);
  const part = target.field === undefined ? 'an array element' : 'a subfield';
  throw ctx.refused(`cannot set ${part} to DEFAULT`, target.written.position);
}
