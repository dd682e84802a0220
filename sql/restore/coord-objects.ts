/** What RESTORE TABLE does for tables that use the `coord` extension. Its members are never restored one by one. */
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { otherEnd } from '../catalog/dependencies.ts';
import type { Descriptor, ForeignKeyDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { BOOTSTRAP } from '../catalog/roles/roles-descriptor.ts';
import { COORD } from '../coord/coord-schema.ts';
import { leaseRow } from '../coord/leases/lease-rows.ts';
import { LOADED_TABLE_ID } from '../coord/leases/loaded-leases.ts';
import { eachBatch, putRow } from '../coord/native-rows.ts';
import { isScriptMember } from '../objects/extension/members.ts';
import { referencesOf } from '../ddl/object-kind.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import { createExtension } from '../objects/extension/extensions.ts';
import type { BackupDatabase } from './backup-catalog.ts';

/**
 * Creates the extension if it is missing, and the tables refer to a member, directly or through the objects that they
 * need. The members are then found by name like other live objects. So this happens before any row is loaded, and is
 * not undone if the load fails.
 */
export function* installCoordIfUsed(
  editor: SchemaEditor,
  source: BackupDatabase,
  tables: Iterable<TableDescriptor>,
): Steps<void> {
  const isCoord = ({ name }: { readonly name: string }): boolean => name === COORD;
  if (!source.extensions.some(isCoord) || (yield* editor.catalog.extensions()).some(isCoord))
    return;
  const needed = new Set<Descriptor>(tables);
  // The loop also visits the objects that it adds.
  for (const holder of needed) {
    yield* editor.ports.yieldIfDue();
    for (const edge of referencesOf(editor.ports.kinds, holder)) {
      const other = source.descriptors.get(otherEnd(edge, holder.id));
      if (other === undefined || other.id === holder.id) continue;
      if (isScriptMember(other)) return yield* installCoordExtension(editor);
      if (other.kind !== 'table') needed.add(other);
    }
  }
}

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
