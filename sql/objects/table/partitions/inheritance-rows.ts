/**
 * Catalog data for partitioning and inheritance: the rows of `pg_inherits` and `pg_partitioned_table`, and the related
 * columns of `pg_class`, `pg_attribute` and `pg_constraint`.
 */
import { must } from '../../../../base/assert.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  ForeignKeyDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../../catalog/descriptors.ts';
import {
  childIdsOf,
  isPartition,
  isPartitioned,
} from '../../../catalog/partitions/inheritance-tree.ts';
import { typesOfKey } from '../../../catalog/partitions/partition-map.ts';
import { deparsePartitionBound } from '../../../catalog/partitions/partition-deparse.ts';
import type { SystemRow } from '../../../catalog/system/system-row.ts';
import { collationOf, operatorClassOf } from '../../../catalog/system/type-facts.ts';
import { rejectsNull } from '../../../catalog/tables/not-null.ts';
import { defaultClassOf } from '../../../catalog/tables/operator-classes.ts';
import { DEFAULT_FORMAT } from '../../../types/format-context.ts';
import type { SqlType } from '../../../types/sql-type.ts';
import { userTypesIn } from '../../../types/user-types.ts';
import type { RelationFacts } from '../../../pg-catalog/relation-facts.ts';
import type { Relation } from '../../../pg-catalog/schema-snapshot.ts';
import { columnNumbers, indexesOf } from '../../../pg-catalog/table-parts.ts';

export function* inheritanceRows({ relation: table }: RelationFacts): Iterable<SystemRow> {
  if (table.kind !== 'table' || table.family === undefined) return;
  for (const [i, inhparent] of table.family.parentIds.entries()) {
    yield { inhrelid: table.id, inhparent, inhseqno: i + 1 };
  }
  for (const { oid, parentOid } of indexesOf(table)) {
    if (parentOid !== undefined) yield { inhrelid: must(oid), inhparent: parentOid, inhseqno: 1 };
  }
}

export function* partitionedTableRows({ relation: table }: RelationFacts): Iterable<SystemRow> {
  if (table.kind !== 'table' || table.family?.key === undefined) return;
  const { key, children } = table.family;
  const numbers = columnNumbers(table);
  const types = typesOfKey(table, key);
  const expressions = key.columns.flatMap(({ expression }) => expression?.sql ?? []);
  yield {
    partrelid: table.id,
    partstrat: key.strategy.charAt(0),
    partnatts: key.columns.length,
    partdefid: children.find(({ bound }) => bound?.kind === 'default')?.tableId ?? 0,
    partattrs: key.columns.map(({ columnId }) => numbers.get(columnId) ?? 0),
    partclass: types.map(key.strategy === 'hash' ? hashClassOf : operatorClassOf),
    partcollation: types.map((type, i) => key.columns[i]?.collationId ?? collationOf(type)),
    partexprs: expressions.length === 0 ? undefined : expressions.join(', '),
  };
}

/**
 * The hash of an enum value changes when its type is created again. pg_dump loads a table through its root if a key
 * has the hash class `enum_ops`, so that class is also shown for arrays and composite types that contain an enum.
 */
function hashClassOf(type: SqlType): number {
  const inner = userTypesIn([type]).find(({ name }) => name === 'enum');
  return defaultClassOf('hash', inner ?? type)?.oid ?? operatorClassOf(type);
}

/** Returns a relation's `pg_class` columns that describe partitioning and inheritance. */
export function inheritanceColumns(relation: Relation): SystemRow {
  if (relation.kind === 'index') {
    const { table, index } = relation;
    const own = { relispartition: index.parentOid !== undefined };
    if (!isPartitioned(table)) return own;
    return { ...own, relkind: 'I', relfilenode: 0, relhassubclass: childIdsOf(table).length > 0 };
  }
  if (relation.kind !== 'table' || relation.family === undefined) return {};
  const [place] = relation.family.places ?? [];
  return {
    relispartition: place !== undefined,
    relpartbound: place && deparsePartitionBound(relation, place, DEFAULT_FORMAT),
    relhassubclass: relation.family.children.length > 0,
    ...(isPartitioned(relation) && { relkind: 'p', relam: 0, relfilenode: 0 }),
  };
}

function parentsIn(
  { family }: TableDescriptor,
  others: RelationFacts['others'],
): TableDescriptor[] {
  return (family?.parentIds ?? [])
    .map((id) => others.get(id))
    .filter((each) => each?.kind === 'table');
}

/** Returns a column's `pg_attribute` fields that describe inheritance. */
export function inheritedColumn(
  table: TableDescriptor,
  { name, isInherited }: ColumnDescriptor,
  others: RelationFacts['others'],
): SystemRow {
  const { length } = parentsIn(table, others).filter(({ columns }) => {
    return columns.some((column) => column.name === name && !column.isHidden);
  });
  return { attinhcount: length, attislocal: length === 0 || isInherited !== true };
}

/** Returns the `pg_constraint` fields that describe the inheritance of a CHECK constraint. */
export function inheritedCheck(
  table: TableDescriptor,
  { name, isInherited, noInherit = false }: CheckDescriptor,
  others: RelationFacts['others'],
): SystemRow {
  const { length } = parentsIn(table, others).filter(({ checks }) => {
    return checks.some((check) => check.name === name && check.noInherit !== true);
  });
  const conislocal = length === 0 || (isInherited !== true && !isPartition(table));
  return { coninhcount: length, conislocal, connoinherit: noInherit };
}

/** Returns the `pg_constraint` fields that describe the inheritance of a column's NOT NULL constraint. */
export function inheritedNotNull(
  table: TableDescriptor,
  { name, isInherited }: ColumnDescriptor,
  others: RelationFacts['others'],
): SystemRow {
  const { length } = parentsIn(table, others).filter(({ columns }) => {
    return columns.some(
      (column) => column.name === name && !column.isHidden && rejectsNull(column),
    );
  });
  const conislocal = length === 0 || (isInherited !== true && !isPartition(table));
  return { coninhcount: length, conislocal };
}

/** Returns the `pg_constraint` fields that link a partition's key or foreign key to the parent table's constraint. */
export function inheritedKey(
  table: TableDescriptor,
  { parentOid }: IndexDescriptor | ForeignKeyDescriptor,
  others: RelationFacts['others'],
): SystemRow {
  if (parentOid === undefined) return {};
  const whole = parentsIn(table, others)
    .flatMap(indexesOf)
    .find(({ oid }) => oid === parentOid);
  const conparentid = whole === undefined ? parentOid : whole.constraintOid;
  if (conparentid === undefined) return {};
  return { conparentid, coninhcount: 1, conislocal: false, connoinherit: false };
}
