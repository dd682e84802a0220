/** Where rows belong: the partition that has a row's key, and whether a partition may have a row. */
import { must } from '../../src/base/assert.ts';
import type { Key } from '../../src/base/span.ts';
import { ROW_END, indexPrefix, tableIdOf } from '../../src/kv/keyspace.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { Member } from '../catalog/family-tree.ts';
import { isPartitioned, membersById, ordinalsIn, rowAt } from '../catalog/family-tree.ts';
import type { PartitionKey, Place } from '../catalog/family.ts';
import { PartitionMap, indexOfKey, partitionMapOf, typesOfKey } from '../catalog/partition-map.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { KvRow } from '../../src/kv/kv-client.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { DetailContext, RowShape } from './constraint-details.ts';
import { keyText, rowDetail } from './constraint-details.ts';
import type { TableCodec } from './table-codec.ts';
import { IndexCodec, codecOf } from './table-codec.ts';
import { alsoHolding, typesOfIndex } from '../catalog/held-types.ts';

const keyCodecs = new WeakMap<TableDescriptor, IndexCodec>();

/** Of a row of a partitioned table. */
function keyValues(table: TableDescriptor, row: Row): Row {
  let codec = keyCodecs.get(table);
  if (codec === undefined) {
    keyCodecs.set(table, (codec = new IndexCodec(table, indexOfKey(keyOf(table)))));
  }
  return codec.values(row);
}

function keyOf({ family }: TableDescriptor): PartitionKey {
  return must(family?.key, 'a partitioned table');
}

/** One step down from a partitioned table, for a row of the root; undefined: it has no partition for it. */
export function partitionFor({ table, ordinals, children }: Member, row: Row): Member | undefined {
  return children[partitionMapOf(table).find(keyValues(table, rowAt(row, ordinals))) ?? -1];
}

/** All steps. */
export function leafFor(tree: Member, row: Row): Member | undefined {
  let at: Member | undefined = tree;
  while (at !== undefined && isPartitioned(at.table)) at = partitionFor(at, row);
  return at;
}

/** The member that has the row with this key. */
export function memberAt(tree: Member, key: Key): Member {
  return must(membersById(tree).get(tableIdOf(key) ?? 0), 'a row of the family');
}

/** A table, with those below it if its name stands for them too. */
interface Named {
  readonly table: TableDescriptor;
  readonly tree?: Member | undefined;
}

/** Gives that of the table which has the row with a key. */
export function codecsOf({ table, tree }: Named): (key: Key) => TableCodec {
  const codec = codecOf(table);
  return tree === undefined ? () => codec : (key) => codecOf(memberAt(tree, key).table);
}

/** A stored row, as the named table shows it. */
export function rowInFamily({ table, tree }: Named, stored: KvRow): Datum[] {
  if (tree === undefined) return codecOf(table).readRow(stored);
  const { table: own } = memberAt(tree, stored.key);
  return rowAt(codecOf(own).readRow(stored), ordinalsIn(own, table));
}

/** No row has it: who asks for it with the table's fence learns whether that is in force. */
export function noRowKey({ id }: TableDescriptor): Key {
  return (indexPrefix(id, 1) + ROW_END) as Key;
}

/** Whether a row of the table is one for a place in its parent. */
export function testOfPlace(table: TableDescriptor, place: Place): (row: Row) => boolean {
  const { key, bound, beside = [] } = place;
  const index = indexOfKey(key);
  const codec = new IndexCodec(alsoHolding(table, typesOfIndex(index)), index);
  const map = new PartitionMap(table, key, [bound, ...beside]);
  return (row) => map.find(codec.values(row)) === 0;
}

const tests = new WeakMap<TableDescriptor, readonly ((row: Row) => boolean)[]>();

/** Whether the row is within the bounds of the table, and of those above it. */
function isInPlace(table: TableDescriptor, row: Row): boolean {
  let known = tests.get(table);
  if (known === undefined) {
    known = (table.family?.places ?? []).map((place) => testOfPlace(table, place));
    tests.set(table, known);
  }
  return known.every((holds) => holds(row));
}

/** 23514 for a row that is not, and for any that is to be written into a partitioned table itself. */
export function checkOwnRow(
  table: TableDescriptor,
  row: Row,
  format: DetailContext,
  shape: RowShape | undefined,
): void {
  if (isPartitioned(table)) throw noPartition(table, row, format);
  checkPlace(table, row, format, shape);
}

export function checkPlace(
  table: TableDescriptor,
  row: Row,
  format: DetailContext,
  shape: RowShape | undefined,
): void {
  if (isInPlace(table, row)) return;
  throw new SqlError(
    SQLSTATE.CHECK_VIOLATION,
    `new row for relation "${table.name}" violates partition constraint`,
    { schema: table.schema, table: table.name, detail: rowDetail(table, row, format, shape) },
  );
}

/** `row`: of this table. */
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
