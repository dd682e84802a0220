/**
 * Restores the subscriptions of a database. They return disabled, with the position and the tables' states that belong
 * to the restored rows.
 */
import type { Steps } from '../../base/steps.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import type { Subscription } from '../catalog/roles/subscriptions.ts';
import { subscriptionsIn, subscriptionsOf } from '../catalog/roles/subscriptions.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { checkSubscriptionCount } from '../objects/subscription/subscription-plans.ts';
import { SubscriptionRows } from '../catalog/replication/subscription-rows.ts';
import type { BackupDatabase } from './backup-catalog.ts';
import type { Restore } from './restore-plan.ts';
import type { RoleMap } from './role-map.ts';

/** Returns the subscriptions of `source` for the database `oid`. They will be added to those in `live`. */
export function* planSubscriptions(
  editor: SchemaEditor,
  { cluster, ids, notices }: Restore,
  target: { source: BackupDatabase; oid: number; live: RolesDescriptor; roles: RoleMap },
): Steps<Subscription[]> {
  const stored = subscriptionsIn(cluster.roles, target.source.oid);
  const live = subscriptionsOf(target.live);
  if (stored.length === 0) return [];
  checkSubscriptionCount(live.length + stored.length);
  yield* ids.reserve(stored.map(({ oid }) => oid));
  return stored.map((each) => {
    // Dropping the copy would otherwise drop the slot of the original.
    const isShared = live.some(({ connection, slotName }) => {
      return connection === each.connection && slotName === each.slotName;
    });
    const without = isShared ? ' and without its slot, which another subscription uses' : '';
    notices.add(`subscription "${each.name}" is restored disabled${without}`);
    return {
      ...each,
      oid: ids.of(each.oid),
      database: target.oid,
      owner: target.roles.of(each.owner) ?? editor.ports.user.oid,
      isEnabled: false,
      slotName: isShared ? undefined : each.slotName,
    };
  });
}

export function* writeSubscriptionRows(
  { ports: { txn } }: SchemaEditor,
  { cluster, ids, notices }: Restore,
  source: BackupDatabase,
): Steps<void> {
  for (const { oid } of subscriptionsIn(cluster.roles, source.oid)) {
    const { progress, tables } = new SubscriptionRows(oid).foundIn(cluster.subscriptionRows);
    const rows = new SubscriptionRows(ids.of(oid));
    yield* rows.writeProgress(txn, progress);
    for (const table of tables) {
      const name = source.descriptors.get(table.tableId)?.name;
      if (name === undefined) continue;
      // The journal has the keys of the old table, so it is not restored. The worker stops until the table is empty.
      if (table.state === 'd')
        notices.add(
          `table "${name}" was being copied: empty it before you enable its subscription`,
        );
      yield* rows.writeTable(txn, { ...table, tableId: ids.of(table.tableId) });
    }
  }
}
