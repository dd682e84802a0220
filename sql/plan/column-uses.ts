/**
 * The columns that a statement reads and assigns, as far as they can hold sequence numbers or clock readings. A
 * transaction uses them to find out whether it could notice that one of its own values is out of order (TXN-27).
 */
import { stepsOfChange } from '../algebra/change-parts.ts';
import type { Rel } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { operandsOf, relsIn, scalarsOf } from '../algebra/walk.ts';
import type { ColumnDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import type { Member } from '../catalog/partitions/inheritance-tree.ts';
import { tablesOf } from '../catalog/partitions/inheritance-tree.ts';
import type { SqlType } from '../types/sql-type.ts';
import { isIntegerType } from '../types/sql-type.ts';

export interface ColumnUse {
  /** Equal for equal uses. */
  readonly key: string;
  readonly how: 'read' | 'insert' | 'update';
  readonly table: TableDescriptor;
  /** The table, and its partitions or children if the statement includes them. */
  readonly tableIds: readonly number[];
  readonly columns: readonly ColumnDescriptor[];
}

type Target = { readonly table: TableDescriptor; readonly tree?: Member | undefined };

export function isClockType({ name }: SqlType): boolean {
  return name === 'timestamptz' || name === 'timestamp';
}

export function isNumberType(type: SqlType): boolean {
  return isIntegerType(type) || type.name === 'numeric';
}

/**
 * `rel` is the optimized statement, and `outputs` are the columns that it returns. The reads of a statement on a single
 * row (`isByKey`) do not count, because it scans nothing.
 */
export function columnUsesOf(
  rel: Rel,
  outputs: readonly ColumnId[],
  isByKey: boolean,
): ColumnUse[] {
  const parts = relsIn(rel);
  const used = new Set(outputs);
  for (const part of parts) {
    for (const scalar of usingScalarsOf(part)) addColumns(scalar, used);
    for (const { id } of positionalColumnsOf(part)) used.add(id);
  }
  return parts.flatMap((part) => {
    if (part.kind === 'scan') {
      const ordinals = part.columns.flatMap(({ id }, ordinal) => (used.has(id) ? ordinal : []));
      return part.asOf === undefined && !isByKey ? useOf('read', part, ordinals) : [];
    }
    if (part.kind !== 'change') return [];
    const { change } = part;
    const target = change.kind === 'insert' ? change : change.scan;
    return stepsOfChange(change).flatMap((step) => {
      if (step.kind === 'insert') return insertUsesOf(target);
      const set = step.kind === 'update' ? step.set : [];
      return useOf(
        'update',
        target,
        set.map(({ ordinal }) => ordinal),
      );
    });
  });
}

export function insertUsesOf(target: Target): ColumnUse[] {
  return useOf('insert', target, [...target.table.columns.keys()]);
}

/** A projection does not use a column that it merely passes on. */
function usingScalarsOf(rel: Rel): readonly Scalar[] {
  if (rel.kind !== 'project') return scalarsOf(rel);
  return rel.items.flatMap(({ column, expr }) =>
    expr.kind === 'column' && expr.id === column.id ? [] : expr,
  );
}

/** Returns the input columns that a relation takes by position, without an expression. */
function positionalColumnsOf(rel: Rel): readonly { readonly id: ColumnId }[] {
  switch (rel.kind) {
    case 'with':
      return rel.queries.flatMap(({ columns }) => columns);
    case 'set operation':
      return rel.inputs.flatMap(outputColumns);
    case 'recursion':
      return [rel.start, rel.step].flatMap(outputColumns);
    case 'distinct':
      return rel.on === undefined ? outputColumns(rel.input) : [];
    default:
      return [];
  }
}

function addColumns(scalar: Scalar, into: Set<ColumnId>): void {
  if (scalar.kind === 'column') into.add(scalar.id);
  if (scalar.kind === 'subquery') {
    if (scalar.column !== undefined) into.add(scalar.column.id);
    for (const { right } of scalar.comparisons) addColumns(right, into);
  }
  for (const operand of operandsOf(scalar)) addColumns(operand, into);
}

function useOf(how: ColumnUse['how'], target: Target, ordinals: readonly number[]): ColumnUse[] {
  const { table, tree } = target;
  const columns = ordinals
    .flatMap((ordinal) => table.columns[ordinal] ?? [])
    .filter(({ type, isHidden }) => !isHidden && (isNumberType(type) || isClockType(type)));
  if (columns.length === 0) return [];
  const tableIds = tablesOf({ table, tree }).map(({ id }) => id);
  const key = `${how} ${table.id} ${tableIds.length} ${columns.map(({ id }) => id).join()}`;
  return [{ key, how, table, tableIds, columns }];
}
