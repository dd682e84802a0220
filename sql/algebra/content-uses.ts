/**
 * Tells the uses of a column that need its contents from those for which the reference to a large value is enough. The
 * planner fetches by this rule, and compiled expressions refuse a reference by the same rule.
 */
import { must } from '../../base/assert.ts';
import type { AggregateCallRel } from './rel.ts';
import { outputColumns } from './rel.ts';
import type { ColumnId, ColumnScalar, Scalar } from './scalar.ts';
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
  if (referenceOperandOf(scalar) === undefined)
    for (const each of operandsOf(scalar)) addContentUses(each, used);
}

/** Returns the column of a test for NULL or of a length in bytes, which a reference can answer. */
export function referenceOperandOf(scalar: Scalar): ColumnScalar | undefined {
  if (scalar.kind === 'is null') {
    const { operand } = scalar;
    return operand.kind === 'column' && operand.type.fields === undefined ? operand : undefined;
  }
  if (scalar.kind !== 'call' || scalar.fn.routine !== undefined || scalar.args.length !== 1)
    return undefined;
  const arg = must(scalar.args[0]);
  const column = arg.kind === 'cast' && arg.operand.type.name === 'varchar' ? arg.operand : arg;
  const { name } = scalar.fn;
  if (column.kind !== 'column' || arg.type.modifier >= 0) return undefined;
  const isByteLength =
    arg.type.name === 'text'
      ? name === 'octet_length'
      : column.type.name === 'bytea' && (name === 'octet_length' || name === 'length');
  return isByteLength ? column : undefined;
}

/** Returns the column of `count(column)`, which only tests it for NULL. */
export function countedColumnOf({
  aggregate,
  args: [arg],
  isDistinct,
}: Pick<AggregateCallRel, 'aggregate' | 'args' | 'isDistinct'>): ColumnScalar | undefined {
  return aggregate.name === 'count' && !isDistinct && arg?.kind === 'column' ? arg : undefined;
}
