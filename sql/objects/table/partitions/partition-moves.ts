/**
 * Moves a partition into the group of its bound. The table gets a storage id in that group, and keeps its OID and its
 * index ids. To the key-value layer, one table is dropped and another is created.
 *
 * Change feeds rely on one rule: the commit that moves an existing table writes no rows. So ATTACH PARTITION leaves the
 * move to later transactions (move-completion.ts), unless the table is new and empty.
 */
import { isGroupId } from '../../../../base/kv/keyspace.ts';
import type { Steps } from '../../../../base/steps.ts';
import { wait } from '../../../../base/steps.ts';
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { storageIdOf } from '../../../catalog/descriptors.ts';
import { partitionGroupOf } from '../../../catalog/partitions/partition-groups.ts';
import { addStorageId } from '../../../catalog/store/catalog-reads.ts';
import { isTemporary } from '../../../catalog/temporary/temporary-ids.ts';
import { isScriptMember } from '../../extension/members.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { moveLeaderPreference } from '../leader-preference.ts';
import { inheritReplicaCount, removeReplicaCount } from '../table-replicas.ts';
import { changeTable, descendantsOf, lockIfPartitioned, tableWithId } from './inheritance-links.ts';

export interface Move {
  readonly table: TableDescriptor;
  readonly group: string;
}

/** Moves the tables of a subtree that has just been attached, or schedules their moves. */
export function* moveAttached(editor: SchemaEditor, rootId: number): Steps<void> {
  const { ports, catalog } = editor;
  const root = yield* tableWithId(editor, rootId);
  for (const { id } of [root, ...(yield* descendantsOf(editor, root))]) {
    const move = yield* neededMove(editor, id);
    if (move === undefined) continue;
    const isUnused = catalog.hasCreated(id) && !ports.isChanging(id) && !ports.hasPendingEvents(id);
    const isMoved =
      isUnused &&
      (yield* ports.rows.isEmpty(move.table)) &&
      'after' in (yield* tryMove(editor, move));
    if (!isMoved) ports.moveLater?.(move.table);
  }
}

/** Returns undefined unless the object is a partition outside its group. */
export function* neededMove({ catalog, ports }: SchemaEditor, id: number): Steps<Move | undefined> {
  const table = yield* catalog.descriptorInTxn(id);
  if (table?.kind !== 'table' || isTemporary(table) || isScriptMember(table)) return undefined;
  const group = partitionGroupOf(catalog.database, table);
  if (group === undefined) return undefined;
  const isInGroup = yield* wait(ports.objectIds.isInGroup(group, storageIdOf(table)));
  return isInGroup ? undefined : { table, group };
}

/** Gives the table its new storage id, or returns what prevents that. The caller must copy the rows. */
export function* tryMove(
  editor: SchemaEditor,
  { table, group }: Move,
): Steps<{ readonly after: TableDescriptor } | { readonly obstacle: string }> {
  // A backfill keeps its position as a key.
  const unfinished = table.indexes.find(({ isBuilding }) => isBuilding);
  if (unfinished !== undefined) return { obstacle: `index "${unfinished.name}" is being built` };
  const storageId = yield* editor.newObjectId(undefined, group);
  if (!isGroupId(storageId)) return { obstacle: 'the cluster has used up its partition groups' };
  yield* lockIfPartitioned(editor, table);
  yield* editor.retireStorageId(table);
  yield* editor.discard(table, [table.primary, ...table.indexes]);
  yield* changeTable(editor, table.id, (builder) => {
    builder.storageId = storageId;
  });
  yield* addStorageId(editor.ports.txn, table, storageId);
  yield* removeReplicaCount(editor, table);
  yield* inheritReplicaCount(editor, table, storageId);
  yield* moveLeaderPreference(editor, table, storageId);
  return { after: yield* tableWithId(editor, table.id) };
}
