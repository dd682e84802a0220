/** Partition routing: finds the partition for a row, and checks partition constraints. */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import { ROW_END, indexPrefix, tableIdOf } from '../../../base/kv/keyspace.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import {
  isPartitioned,
  ordinalsIn,
  rowAt,
  membersByStorageId,
} from '../../catalog/partitions/inheritance-tree.ts';
import type { PartitionKey, PartitionPlacement } from '../../catalog/partitions/inheritance.ts';
import {
  PartitionMap,
  indexOfKey,
  partitionMapOf,
  typesOfKey,
} from '../../catalog/partitions/partition-map.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { DetailContext, RowShape } from '../constraints/constraint-details.ts';
import { keyText, rowDetail } from '../constraints/constraint-details.ts';
import type { TableCodec } from './table-codec.ts';
import { IndexCodec, codecOf } from './table-codec.ts';
import { withEmbeddedTypes, typesOfIndex } from '../../catalog/types/embedded-types.ts';
import { usedOrdinals } from '../../catalog/tables/index-parts.ts';

const keyCodecs = new WeakMap<TableDescriptor, IndexCodec>();

/** Computes the partition key values of a row of a partitioned table. */
function keyValues(table: TableDescriptor, row: Row): Row {
  let codec = keyCodecs.get(table);
  if (codec === undefined) {
    keyCodecs.set(table, (codec = new IndexCodec(table, indexOfKey(keyOf(table)))));
  }
  return codec.values(row);
}

/** Returns the columns that decide which partition a row of this table belongs to. */
export function partitionKeyOrdinals(table: TableDescriptor): number[] {
  const { key, places = [] } = table.family ?? {};
  const keys = [...(key === undefined ? [] : [key]), ...places.map((place) => place.key)];
  return keys.flatMap((each) => usedOrdinals(table, indexOfKey(each)));
}

function keyOf({ family }: TableDescriptor): PartitionKey {
  return must(family?.key, 'a partitioned table');
}

/**
 * Returns the direct child of a partitioned table that accepts `row`, or undefined if none does. `row` has the root
 * table's layout.
 */
export function partitionFor({ table, ordinals, children }: Member, row: Row): Member | undefined {
  return children[partitionMapOf(table).find(keyValues(table, rowAt(row, ordinals))) ?? -1];
}

/** Returns the leaf partition that accepts `row`, or undefined if none does. */
export function leafFor(tree: Member, row: Row): Member | undefined {
  let at: Member | undefined = tree;
  while (at !== undefined && isPartitioned(at.table)) at = partitionFor(at, row);
  return at;
}

/** Returns the table of the tree that the row key belongs to. */
export function memberAt(tree: Member, key: Key): Member {
  return must(
    membersByStorageId(tree).get(tableIdOf(key) ?? 0),
    'the row belongs to no table of the inheritance tree',
  );
}

/** A table as a statement names it. `tree` is set if the name includes the table's descendants. */
interface NamedTable {
  readonly table: TableDescriptor;
  readonly tree?: Member | undefined;
}

/** Returns a function that maps a row key to the codec of the table that stores the row. */
export function codecsOf({ table, tree }: NamedTable): (key: Key) => TableCodec {
  const codec = codecOf(table);
  return tree === undefined ? () => codec : (key) => codecOf(memberAt(tree, key).table);
}

/** Decodes a stored row of the table or of a descendant into the column layout of `table`. */
export function decodeInParentLayout({ table, tree }: NamedTable, stored: KvRow): Datum[] {
  if (tree === undefined) return codecOf(table).readRow(stored);
  const { table: own } = memberAt(tree, stored.key);
  return rowAt(codecOf(own).readRow(stored), ordinalsIn(own, table));
}

/**
 * Returns a key of the table that no row can have. Reading it with the table's schema fence only checks that the fence
 * is current.
 */
export function noRowKey(table: Pick<TableDescriptor, 'id' | 'storageId'>): Key {
  return (indexPrefix(storageIdOf(table), 1) + ROW_END) as Key;
}

/** Returns a test of whether a row of `table` is within the partition bound `place` of its parent. */
export function partitionBoundTest(
  table: TableDescriptor,
  place: PartitionPlacement,
): (row: Row) => boolean {
  const { key, bound, beside = [] } = place;
  const index = indexOfKey(key);
  const codec = new IndexCodec(withEmbeddedTypes(table, typesOfIndex(index)), index);
  const map = new PartitionMap(table, key, [bound, ...beside]);
  return (row) => map.find(codec.values(row)) === 0;
}

const tests = new WeakMap<TableDescriptor, readonly ((row: Row) => boolean)[]>();

function boundTestsOf(table: TableDescriptor): readonly ((row: Row) => boolean)[] {
  return (table.family?.places ?? []).map((place) => partitionBoundTest(table, place));
}

/** Whether the row is within the partition bounds of the table and of all its ancestors. */
export function satisfiesPartitionConstraint(table: TableDescriptor, row: Row): boolean {
  let known = tests.get(table);
  if (known === undefined) tests.set(table, (known = boundTestsOf(table)));
  for (const holds of known) if (!holds(row)) return false;
  return true;
}

/**
 * Throws 23514 if the row violates the table's partition constraint, or if the table is itself partitioned and so
 * cannot store rows.
 */
export function checkDirectRow(
  table: TableDescriptor,
  row: Row,
  format: DetailContext,
  shape: RowShape | undefined,
): void {
  if (isPartitioned(table)) throw noPartition(table, row, format);
  checkPartitionConstraint(table, row, format, shape);
}

export function checkPartitionConstraint(
  table: TableDescriptor,
  row: Row,
  format: DetailContext,
  shape: RowShape | undefined,
): void {
  if (satisfiesPartitionConstraint(table, row)) return;
  throw new SqlError(
    SQLSTATE.CHECK_VIOLATION,
    `new row for relation "${table.name}" violates partition constraint`,
    { schema: table.schema, table: table.name, detail: rowDetail(table, row, format, shape) },
  );
}

/** Builds the error for a row that no partition accepts. `row` has the layout of `table`. */
export function noPartition(table: TableDescriptor, row: Row, format: DetailContext): SqlError {
  const key = keyOf(table);
  const types = typesOfKey(table, key);
  const values = keyValues(table, row);
  const text = keyText(table, { columns: key.columns, types, values }, format, ' = ');
  const detail = text && `Partition key of the failing row contains ${text}.`;
  return new SqlError(
    SQLSTATE.CHECK_VIOLATION,
    `no partition of relation "${table.name}" found for row`,
    { schema: table.schema, table: table.name, detail },
  );
}
