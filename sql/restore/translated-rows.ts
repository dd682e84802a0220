/**
 * Restores the rows of tables that store OIDs (oid-values.ts), or whose live types are stored differently
 * (converted-values.ts). Their keys, their index entries and even their partition may change, so these rows are decoded
 * and encoded again. All other rows are copied as bytes.
 */
import { must } from '../../base/assert.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import type { Steps } from '../../base/steps.ts';
import type { CheckDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { namedIndexes } from '../catalog/descriptors.ts';
import { isPartitioned } from '../catalog/partitions/inheritance-tree.ts';
import type { IdMap } from '../ddl/object-kind.ts';
import { notSupported } from '../errors/sql-error.ts';
import type { TableEntry } from '../exec/tables/load-batches.ts';
import { satisfiesPartitionConstraint } from '../exec/tables/partition-routes.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import type { Row } from '../types/datum.ts';
import { convertValue, needsConversion } from './converted-values.ts';
import type { NewIds } from './new-ids.ts';
import { mapOids, storesOids } from './oid-values.ts';
import type { TableLoad } from './restore-plan.ts';

/** A row or an index entry, with the table that it belongs to. */
export function needsTranslation({ before, after, rewrite }: TableLoad): boolean {
  return rewrite !== undefined || storesOids(before) || needsConversion(before, after);
}

export class RowTranslator {
  readonly #ids: NewIds;
  readonly #newRowId: () => bigint;
  /** The partitions that store rows, by the id of the root of their tree. */
  readonly #leaves = new Map<number | undefined, TableDescriptor[]>();

  constructor(ids: NewIds, tables: readonly TableLoad[], newRowId: () => bigint) {
    this.#ids = ids;
    this.#newRowId = newRowId;
    for (const { after } of tables) {
      const root = rootOf(after);
      if (root === undefined || isPartitioned(after)) continue;
      this.#leaves.getOrInsert(root, []).push(after);
    }
  }

  /** Returns the new rows and all their index entries. */
  *translate({ before, after, rewrite }: TableLoad, stored: readonly KvRow[]): Steps<TableEntry[]> {
    const rows = stored.map((each) => codecOf(before).readRow(each));
    if (rewrite !== undefined) return rows.flatMap(rewrite).flatMap(entriesOf);
    const mapped = (row: Row, ids: IdMap): Row =>
      before.columns.map(({ type }, i) => mapOids(type, row[i] ?? null, ids));
    const seen = new Set<number>();
    for (const row of rows) mapped(row, (id) => (seen.add(id), id));
    yield* this.#ids.reserve(seen);
    return rows.flatMap((each) => {
      const converted = mapped(each, this.#ids.ofValue).map((value, i) =>
        convertValue(value, must(before.columns[i]).type, must(after.columns[i]).type),
      );
      const translated = codecOf(after).withGenerated(converted);
      return entriesOf(this.#placed(after, translated));
    });
  }

  /** Returns the partition that the row belongs to now, and the row in its layout. */
  #placed(table: TableDescriptor, row: Row): [TableDescriptor, Row] {
    if (satisfiesPartitionConstraint(table, row)) return [table, row];
    for (const leaf of this.#leaves.get(rootOf(table)) ?? []) {
      const moved = leaf.columns.map(({ name, isHidden }) => {
        const at = table.columns.findIndex(
          (each) => each.name === name && each.isHidden === isHidden,
        );
        return at < 0 ? this.#newRowId() : (row[at] ?? null);
      });
      if (satisfiesPartitionConstraint(leaf, moved) && canMove(moved, table, leaf))
        return [leaf, moved];
    }
    throw notSupported(
      `cannot restore table "${table.name}" because a row fits no partition with its new values`,
      'The table is partitioned by an OID, or by the hash of an enum that was created again. For an enum, use RESTORE DATABASE ... AS.',
    );
  }
}

function entriesOf([table, row]: readonly [TableDescriptor, Row]): TableEntry[] {
  const codec = codecOf(table);
  const pieces = codec.primaryPieces(row);
  return [
    { key: codec.keyOfPieces(pieces), value: codec.encodeValue(row, Infinity) },
    ...codec.indexes.flatMap((index) => index.entries(row, pieces)),
  ].map(({ key, value }) => ({ key, value, tableId: table.id }));
}

/** The constraints of a single partition say nothing about the rows of the others, and moved rows are not checked. */
function canMove(row: Row, from: TableDescriptor, to: TableDescriptor): boolean {
  const isChecked = ({ sql, isNotEnforced }: CheckDescriptor): boolean =>
    isNotEnforced ?? from.checks.some((each) => each.sql === sql && !each.isNotEnforced);
  return (
    (from.referencedBy ?? []).length === 0 &&
    namedIndexes(to).every((each) => !each.isUnique || each.parentOid !== undefined) &&
    to.foreignKeys.every((each) => each.parentOid !== undefined) &&
    to.checks.every(isChecked) &&
    to.columns.every((column, i) => !column.isNotNull || row[i] !== null)
  );
}

function rootOf({ family }: TableDescriptor): number | undefined {
  return family?.places?.at(-1)?.parentId;
}
