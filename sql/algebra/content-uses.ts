/** Tells the uses of a column that need its contents from those for which the reference to a large value is enough. */
import { must } from '../../base/assert.ts';
import { outputColumns } from './rel.ts';
import type { ColumnId, Scalar } from './scalar.ts';
import { operandsOf } from './walk.ts';

export function contentUsesOf(scalars: readonly Scalar[]): Set<ColumnId> {
  const used = new Set<ColumnId>();
  for (const scalar of scalars) addContentUses(scalar, used);
  return used;
}

/** Adds the columns whose contents an expression needs. It does not enter the relations of subqueries. */
export function addContentUses(scalar: Scalar, used: Set<ColumnId>): void {
  if (scalar.kind === 'column') used.add(scalar.id);
  else if (scalar.kind === 'subquery' && scalar.mode !== 'exists')
    for (const { id } of outputColumns(scalar.query)) used.add(id);
  if (!needsOnlyReference(scalar))
    for (const each of operandsOf(scalar)) addContentUses(each, used);
}

function needsOnlyReference(scalar: Scalar): boolean {
  if (scalar.kind === 'is null')
    return scalar.operand.kind === 'column' && scalar.operand.type.fields === undefined;
  if (scalar.kind !== 'call' || scalar.fn.routine !== undefined || scalar.args.length !== 1)
    return false;
  const arg = must(scalar.args[0]);
  const column = arg.kind === 'cast' && arg.operand.type.name === 'varchar' ? arg.operand : arg;
  const { name } = scalar.fn;
  if (column.kind !== 'column' || arg.type.modifier >= 0) return false;
  if (arg.type.name === 'text') return name === 'octet_length';
  return column.type.name === 'bytea' && (name === 'octet_length' || name === 'length');
}
