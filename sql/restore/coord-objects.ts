/** What RESTORE TABLE does for tables that use the `coord` extension. */
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { ForeignKeyDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { BOOTSTRAP } from '../catalog/roles/roles-descriptor.ts';
import { COORD } from '../coord/coord-schema.ts';
import { leaseRow } from '../coord/leases/lease-rows.ts';
import { LOADED_TABLE_ID } from '../coord/leases/loaded-leases.ts';
import { eachBatch, putRow } from '../coord/native-rows.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import { createExtension } from '../objects/extension/extensions.ts';

export function installCoordExtension(editor: SchemaEditor): Steps<void> {
  const defaults = { schema: undefined, version: undefined, ifNotExists: false, position: 0 };
  return createExtension(editor, { kind: 'create extension', name: COORD, ...defaults });
}

/**
 * Inserts a loaded lease for each lease that the rows of `table` reference and that no longer exists. The foreign key
 * then holds, and the expiry of those leases removes the ephemeral rows in the usual way.
 */
export function* addEndedLeases(
  { ports }: SchemaEditor,
  table: TableDescriptor,
  { columnIds }: ForeignKeyDescriptor,
  referenced: TableDescriptor,
): Steps<void> {
  const { txn } = ports;
  const [rows, leases] = [codecOf(table), codecOf(referenced)];
  const read = rows.narrowReaderOf([table.columns.findIndex(({ id }) => id === columnIds[0])]);
  const ended = { ttlMs: 0, owner: BOOTSTRAP, isEnded: false, tableId: LOADED_TABLE_ID };
  yield* eachBatch(txn, rows, rows.span, function* (batch): Steps<void> {
    yield* ports.yieldIfDue();
    const values = batch.map((row) => read(row)[0] as bigint | number | null);
    const ids = [...new Set(values)].filter((id) => id !== null).map(BigInt);
    const keys = ids.map((id) => leases.primaryKey([id]));
    const found = yield* wait(txn.haveRows(keys, leases.fence));
    for (const id of ids.filter((_, i) => found[i] !== true))
      yield* putRow(txn, leases, leaseRow({ ...ended, id }));
  });
}
