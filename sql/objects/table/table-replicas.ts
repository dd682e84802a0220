/**
 * The replication factor of a table, set by `WITH (replicas = 5)`. It is stored in the descriptor like other storage
 * parameters. The cluster layer does not read descriptors, so it is also stored in a single row that covers all tables.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { TABLE_COPIES_KEY, decodeCopies, encodeCopies } from '../../../base/kv/table-copies.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { requirePermanentTable } from '../../catalog/temporary/temporary-checks.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

function replicaCountOf(table: TableDescriptor | undefined): number | undefined {
  const text = table?.parameters?.['replicas'];
  return text === undefined ? undefined : Number(text);
}

/**
 * Validates and records the replica count of a table whose descriptor is being written. `before` is undefined for a new
 * table.
 */
export function* updateReplicaCount(
  editor: SchemaEditor,
  before: TableDescriptor | undefined,
  table: TableDescriptor,
): Steps<void> {
  if (replicaCountOf(table) !== undefined && isPartitioned(table)) {
    throw notSupported(
      'cannot set the number of replicas on a partitioned table',
      'Set it on each partition instead.',
    );
  }
  if (replicaCountOf(before) === replicaCountOf(table)) return;
  requirePermanentTable(table);
  if (!(yield* editor.userPrivileges()).isSuperuser) {
    const message = 'must be superuser to set the number of replicas';
    throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
  }
  yield* writeReplicaCount(editor, storageIdOf(table), replicaCountOf(table));
}

/** Removes the replica count of a dropped table. */
export function* removeReplicaCount(editor: SchemaEditor, table: TableDescriptor): Steps<void> {
  if (replicaCountOf(table) !== undefined)
    yield* writeReplicaCount(editor, storageIdOf(table), undefined);
}

/** Gives a copied, restored or moved table the replica count of its original. */
export function* inheritReplicaCount(
  editor: SchemaEditor,
  template: TableDescriptor,
  tableId: number,
): Steps<void> {
  if (replicaCountOf(template) !== undefined)
    yield* writeReplicaCount(editor, tableId, replicaCountOf(template));
}

function* writeReplicaCount(
  { ports: { txn, lock } }: SchemaEditor,
  tableId: number,
  count: number | undefined,
): Steps<void> {
  const [row] = yield* wait(txn.lock([TABLE_COPIES_KEY], undefined, lock));
  const copies = new Map(decodeCopies(row?.value));
  if (count === undefined) copies.delete(tableId);
  else copies.set(tableId, count);
  yield* wait(txn.put(TABLE_COPIES_KEY, encodeCopies(copies), undefined));
}
