/** The operator classes of an index's columns. */
import { must } from '../../src/base/assert.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { IndexColumn, IndexDescriptor, TableDescriptor } from './descriptors.ts';
import type { OperatorClass } from './operator-classes.ts';
import { noOperatorClass, operatorClassFor } from './operator-classes.ts';
import { isComparable } from '../types/compare.ts';

type Columns = Pick<TableDescriptor, 'columns'>;

export function indexedType({ columns }: Columns, { columnId, expression }: IndexColumn): SqlType {
  return expression?.type ?? must(columns.find(({ id }) => id === columnId)).type;
}

/** Throws where a column has none. */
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

/** Whether no more than the type of the column says how it is indexed. */
export function isOfDefaultOrder({ method }: IndexDescriptor, column: IndexColumn): boolean {
  return method === undefined && column.operatorClass === undefined;
}

/** Throws where a column of this type cannot be in the index. */
export function mustHaveClass(index: IndexDescriptor, column: IndexColumn, type: SqlType): void {
  const { method = 'btree', isInverted } = index;
  const { operatorClass: named } = column;
  const found = isOfDefaultOrder(index, column)
    ? undefined
    : operatorClassFor(method, type, named?.name);
  const needsOrder = !isInverted || found?.keys === 'value' || found?.keys === 'elements';
  const lacksExtension = isInverted && found?.extension !== undefined && named === undefined;
  if (lacksExtension || (needsOrder && !isComparable(type))) {
    throw noOperatorClass(method, type, undefined);
  }
}
