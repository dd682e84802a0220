/** Proves that a value is never NULL in the rows of a relation, from NOT NULL constraints and strict conditions. */
import { withoutLosslessCasts } from '../algebra/lossless-casts.ts';
import type { JoinRel, ProjectItem, Rel, ScanRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { rejectsNull } from '../algebra/strictness.ts';
import { isPartitioned } from '../catalog/partitions/inheritance-tree.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';

export function isNeverNull(scalar: Scalar, rel: Rel): boolean {
  const value = withoutLosslessCasts(scalar);
  if (value.kind === 'constant') return value.value !== null;
  return value.kind === 'column' && outputIds(rel).has(value.id) && hasNoNulls(rel, value.id);
}

function hasNoNulls(rel: Rel, id: ColumnId): boolean {
  switch (rel.kind) {
    case 'scan':
      return isDeclaredNotNull(rel, id);
    case 'filter':
      return rejectsNull(rel.condition, new Set([id])) || hasNoNulls(rel.input, id);
    case 'project':
      return isItemNeverNull(rel.items, rel.input, id);
    case 'aggregate':
      return rel.sets === undefined && isItemNeverNull(rel.groupBy, rel.input, id);
    case 'join':
      return hasNoNullsAfterJoin(rel, id);
    case 'sort':
    case 'limit':
    case 'distinct':
    case 'lock':
    case 'with':
      return hasNoNulls(rel.input, id);
    default:
      return false;
  }
}

/** Nothing enforces the constraints of a system table, and an inheritance child need not have those of its parent. */
export function isDeclaredNotNull({ table, tree, columns }: ScanRel, id: ColumnId): boolean {
  if (isSystemRelation(table) || (tree !== undefined && !isPartitioned(table))) return false;
  const column = table.columns[columns.findIndex((each) => each.id === id)];
  return column?.isNotNull === true && column.isVirtual === undefined;
}

function isItemNeverNull(items: readonly ProjectItem[], input: Rel, id: ColumnId): boolean {
  const item = items.find(({ column }) => column.id === id);
  return item !== undefined && isNeverNull(item.expr, input);
}

function hasNoNullsAfterJoin({ joinKind, left, right, condition }: JoinRel, id: ColumnId): boolean {
  const isLeft = outputIds(left).has(id);
  if (joinKind === 'full' || joinKind === (isLeft ? 'right' : 'left')) return false;
  const isMatched = joinKind === 'inner' || joinKind === 'semi';
  if (isMatched && condition !== undefined && rejectsNull(condition, new Set([id]))) return true;
  return hasNoNulls(isLeft ? left : right, id);
}
