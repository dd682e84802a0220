/** Resolves and validates the operator classes of an index's columns. */
import { must } from '../../../base/assert.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { IndexColumn, IndexDescriptor, TableDescriptor } from '../descriptors.ts';
import type { OperatorClass } from './operator-classes.ts';
import { noOperatorClass, operatorClassFor } from './operator-classes.ts';
import { isComparable } from '../../types/compare.ts';
import { isVectorIndex, requireIndexableVector } from './vector-indexes.ts';

type Columns = Pick<TableDescriptor, 'columns'>;

export function indexedType({ columns }: Columns, { columnId, expression }: IndexColumn): SqlType {
  return expression?.type ?? must(columns.find(({ id }) => id === columnId)).type;
}

/** Returns the operator class of an index column. Throws if there is none. */
export function classOfColumn(
  table: Columns,
  { method }: Pick<IndexDescriptor, 'method'>,
  column: IndexColumn,
): OperatorClass {
  return operatorClassFor(
    method ?? 'btree',
    indexedType(table, column),
    column.operatorClass?.name,
  );
}

/** Checks whether the column is in a btree index and uses the default operator class of its type. */
export function usesDefaultBtreeClass({ method }: IndexDescriptor, column: IndexColumn): boolean {
  return method === undefined && column.operatorClass === undefined;
}

/** Throws if the index has no operator class for a column of `type`. */
export function requireOperatorClass(
  index: IndexDescriptor,
  column: IndexColumn,
  type: SqlType,
): void {
  const { method = 'btree', isInverted } = index;
  const { operatorClass: named } = column;
  const found = usesDefaultBtreeClass(index, column)
    ? undefined
    : operatorClassFor(method, type, named?.name);
  if (isVectorIndex(index)) requireIndexableVector(method, type);
  const needsOrder = !isInverted || found?.keys === 'value' || found?.keys === 'elements';
  const lacksExtension = isInverted && found?.extension !== undefined && named === undefined;
  if (lacksExtension || (needsOrder && !isComparable(type))) {
    throw noOperatorClass(method, type, undefined);
  }
}
