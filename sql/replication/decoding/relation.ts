/** A table as a consumer sees it: the columns that are sent, and those that identify a row. */
import type { ColumnDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { replicaIdentityOf } from '../../catalog/tables/replica-identity.ts';
import type { Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';

export interface Relation {
  readonly table: TableDescriptor;
  /** The REPLICA IDENTITY setting. A table with the default and no usable primary key has no key columns. */
  readonly identity: 'default' | 'full' | 'index' | 'nothing';
  readonly columns: readonly RelationColumn[];
  /** The columns of the replica identity. It is empty if updates and deletes cannot name their row. */
  readonly keys: readonly RelationColumn[];
}

export interface RelationColumn {
  readonly column: ColumnDescriptor;
  /** The position of the column's value in a row of the table. */
  readonly ordinal: number;
  /** The type of the value. It differs from the column's in the old row of a transaction that converted the column. */
  readonly type: SqlType;
  readonly isKey: boolean;
}

/** One row's change. Both rows have the columns of `relation.table`, and `old` has the types of `oldRelation`. */
export interface RelationChange {
  readonly kind: 'insert' | 'update' | 'delete';
  readonly relation: Relation;
  readonly row: Row | undefined;
  readonly oldRelation: Relation;
  readonly old: Row | undefined;
}

export function relationOf(table: TableDescriptor, columnIds: readonly number[]): Relation {
  const identity = table.traits?.replicaIdentity ?? 'default';
  const keyIds = replicaIdentityOf(table);
  const columns = table.columns.flatMap((column, ordinal) =>
    columnIds.includes(column.id)
      ? {
          column,
          ordinal,
          type: column.type,
          isKey: keyIds === 'full' || keyIds.includes(column.id),
        }
      : [],
  );
  return withColumns({ table, identity }, columns);
}

const fullRelations = new WeakMap<Relation, Relation>();

/** Returns the relation as it would be with REPLICA IDENTITY FULL. */
export function withFullIdentity(relation: Relation): Relation {
  let full = fullRelations.get(relation);
  if (full === undefined) {
    const columns = relation.columns.map((column) => ({ ...column, isKey: true }));
    full = withColumns({ table: relation.table, identity: 'full' }, columns);
    fullRelations.set(relation, full);
  }
  return full;
}

export function withColumns(
  { table, identity }: Pick<Relation, 'table' | 'identity'>,
  columns: readonly RelationColumn[],
): Relation {
  return { table, identity, columns, keys: columns.filter(({ isKey }) => isKey) };
}

/** Returns a function that calls `make` once for each relation. */
export function perRelation<T>(make: (relation: Relation) => T): (relation: Relation) => T {
  const known = new WeakMap<Relation, T>();
  return (relation) => {
    let made = known.get(relation);
    if (made === undefined) known.set(relation, (made = make(relation)));
    return made;
  };
}
