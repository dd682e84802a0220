/** A local table that receives the changes of a publisher's table, and the way in which its rows are found. */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isPlainIndex } from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { isPartitioned, membersOf, rowAt } from '../../catalog/partitions/inheritance-tree.ts';
import { indexOfKey } from '../../catalog/partitions/partition-map.ts';
import { usedOrdinals } from '../../catalog/tables/index-parts.ts';
import { leafFor } from '../../exec/tables/partition-routes.ts';
import type { IndexCodec, TableCodec } from '../../exec/tables/table-codec.ts';
import { codecOf, ordinalsOf } from '../../exec/tables/table-codec.ts';
import type { Row } from '../../types/datum.ts';
import type { ColumnMapping } from './column-mapping.ts';

/** A table that stores rows of the target: the target itself, or one of its partitions. */
export class Leaf {
  readonly codec: TableCodec;
  /** The ordinals in this table of the replica identity's columns. */
  readonly identity: readonly number[];
  /** The key whose values the replica identity includes, if there is one. */
  readonly key: 'primary' | IndexCodec | undefined;
  /** Undefined if the table is the target itself. */
  readonly #member: Member | undefined;

  constructor(table: TableDescriptor, member: Member | undefined, identity: readonly number[]) {
    this.codec = codecOf(table);
    this.#member = member;
    this.identity = identity.map((ordinal) => member?.ordinals.indexOf(ordinal) ?? ordinal);
    const isKnown = (ordinal: number): boolean => this.identity.includes(ordinal);
    const isKey = (ordinal: number): boolean =>
      isKnown(ordinal) && must(table.columns[ordinal]).isNotNull;
    this.key = this.codec.primaryOrdinals.every(isKnown)
      ? 'primary'
      : this.readableIndexes.find(
          ({ index }) => index.isUnique && ordinalsOf(table, index).every(isKey),
        );
  }

  /** The secondary indexes that have exactly one entry for each row, and only columns in their keys. */
  get readableIndexes(): readonly IndexCodec[] {
    return this.codec.indexes.filter(
      ({ index }) => isPlainIndex(index) && index.isBuilding !== true,
    );
  }

  /** Converts a row of the target to this table's layout. */
  rowOf(row: Row): Row {
    return this.#member === undefined ? row : rowAt(row, this.#member.ordinals);
  }

  /** Returns the key of the row or index entry under which `key` has the target's row. */
  keyOf(row: Row): Key {
    const key = must(this.key);
    return key === 'primary'
      ? this.codec.primaryKey(this.rowOf(row))
      : must(key.entry(this.rowOf(row), '')).key;
  }
}

export class TargetTable {
  readonly table: TableDescriptor;
  /** The partition tree, if the table is partitioned. */
  readonly tree: Member | undefined;
  readonly mapping: ColumnMapping;
  /** Whether every leaf has a key within the replica identity. If not, rows are found by a `RowSearch`. */
  readonly isKeyed: boolean;
  /** Whether the table or a partition has a trigger that fires in the replica role. */
  readonly hasTriggers: boolean;
  /** Each leaf as a list of one, by table id. */
  readonly #leavesById: ReadonlyMap<number, readonly Leaf[]>;
  readonly #leaves: readonly Leaf[];
  /** Whether the replica identity includes all partition keys. */
  readonly #isRoutable: boolean;

  constructor(mapping: ColumnMapping, tree: Member | undefined) {
    const { table, identity } = mapping;
    this.table = table;
    this.tree = tree;
    this.mapping = mapping;
    const members = tree === undefined ? [] : membersOf(tree);
    this.#leaves =
      tree === undefined
        ? [new Leaf(table, undefined, identity)]
        : members
            .filter((each) => !isPartitioned(each.table))
            .map((each) => new Leaf(each.table, each, identity));
    this.#leavesById = new Map(this.#leaves.map((leaf) => [leaf.codec.table.id, [leaf]]));
    this.isKeyed = this.#leaves.every(({ key }) => key !== undefined);
    this.hasTriggers = this.#leaves.some(({ codec }) => firesInReplicaRole(codec.table));
    this.#isRoutable = members.every(({ table: each, ordinals }) => {
      const key = each.family?.key;
      const used = key === undefined ? [] : usedOrdinals(each, indexOfKey(key));
      return used.every((ordinal) => identity.includes(ordinals[ordinal] ?? -1));
    });
  }

  /** Returns the leaf that accepts a complete row, if any does. */
  leafOf(row: Row): Leaf | undefined {
    return this.tree === undefined ? this.#leaves[0] : this.#routed(this.tree, row)[0];
  }

  /** Returns the leaves that may have the row with this replica identity. */
  leavesFor(row: Row): readonly Leaf[] {
    return this.tree !== undefined && this.#isRoutable
      ? this.#routed(this.tree, row)
      : this.#leaves;
  }

  #routed(tree: Member, row: Row): readonly Leaf[] {
    return this.#leavesById.get(leafFor(tree, row)?.table.id ?? 0) ?? [];
  }
}

export function firesInReplicaRole({ triggers = [] }: TableDescriptor): boolean {
  return triggers.some(({ firing }) => firing === 'replica' || firing === 'always');
}
