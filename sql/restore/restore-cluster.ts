/** RESTORE CLUSTER: restores all roles and databases into an empty cluster. */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { addressAt } from '../catalog/dependencies.ts';
import { databaseWithOid, databasesOf, rolesIn } from '../catalog/roles/databases.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import { rowsIn } from '../catalog/store/catalog-reads.ts';
import { CLASS } from '../catalog/system/oids.ts';
import { COORD } from '../coord/coord-schema.ts';
import { dropAll } from '../ddl/drop.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { FIRST_DATABASE } from '../functions/system/databases.ts';
import { writeDatabaseExists } from '../objects/database/contents.ts';
import type { BackupDatabase } from './backup-catalog.ts';
import { mergeRoles } from './cluster-roles.ts';
import { installCoordExtension } from './coord-objects.ts';
import { requireEmpty } from './empty-cluster.ts';
import type { DatabaseContents } from './restore-database.ts';
import {
  overloadedNamesOf,
  planContents,
  upgradeContents,
  writeContents,
} from './restore-database.ts';
import type { Restore, RestorePlan } from './restore-plan.ts';
import { RoleMap } from './role-map.ts';
import type { Subscription } from '../catalog/roles/subscriptions.ts';
import { planSubscriptions } from './restore-subscriptions.ts';

export function* planCluster(
  editor: SchemaEditor,
  restore: Restore,
  sources: readonly BackupDatabase[],
): Steps<RestorePlan> {
  const { cluster, ids } = restore;
  const { txn, catalog, user } = editor.ports;
  const backup = cluster.roles;
  const live = rolesIn(yield* editor.rolesInTxn(), FIRST_DATABASE);
  const unusedCoord = yield* requireEmpty(editor, live);
  const { roles, members, oids, others, promoted } = yield* mergeRoles(restore, live, user);
  const map = new RoleMap(restore, oids, user.oid, { promoted });
  const role = (oid: number): number => oids.get(oid) ?? oid;
  yield* ids.reserve(sources.map(({ oid }) => oid));
  const contents = new Map<number, DatabaseContents>();
  const subscriptions: Subscription[] = [];
  for (const source of sources) {
    const oid = ids.of(source.oid);
    contents.set(oid, yield* planContents(editor, restore, { source, oid }, map));
    subscriptions.push(
      ...(yield* planSubscriptions(editor, restore, { source, oid, live, roles: map })),
    );
  }

  const first = must(contents.get(FIRST_DATABASE)).parts;
  const merged: RolesDescriptor = {
    ...live,
    roles,
    members,
    settings: [
      ...map.settings((backup.settings ?? []).filter(({ isOfDatabase }) => !isOfDatabase)),
      ...first.settings,
      ...(live.settings ?? []).filter((each) => others.has(each.role)),
    ],
    defaults: first.defaults,
    objects: [
      ...first.objects,
      ...backup.objects
        .filter(({ kind }) => kind === 'd')
        .map((each) => ({ ...map.owned(each), of: ids.of(Number(each.of)) })),
    ],
    databases: databasesOf(backup).map((each) => {
      const oid = ids.of(each.oid);
      return { ...each, oid, parts: oid === FIRST_DATABASE ? undefined : contents.get(oid)?.parts };
    }),
    subscriptions,
    overloadedNames: overloadedNamesOf(live, backup),
  };
  return {
    tables: [...contents.values()].flatMap(({ tables }) => tables),
    *publish() {
      if (unusedCoord !== undefined)
        yield* dropAll(editor, [addressAt('extension', unusedCoord.oid)], { cascade: false });
      for (const comment of cluster.comments) {
        const object = (comment.catalog === CLASS.role ? role : ids.of)(comment.object);
        yield* catalog.entries.writeComment({ ...comment, object });
      }
      // Dropping the extension has written a version of the roles.
      const { version } = yield* editor.rolesInTxn();
      yield* editor.writeRoles({ ...merged, version });
      for (const { oid } of databasesOf(live)) {
        // These are the comments on the built-in schemas, and the marker of a dropped `public`.
        for (const { key } of yield* rowsIn(txn, new DatabaseKeys(oid).span('schemas')))
          yield* wait(txn.delete(key, undefined));
        if (databaseWithOid(backup, oid) === undefined) yield* writeDatabaseExists(txn, oid, false);
      }
      for (const [oid, each] of contents) yield* writeContents(editor, restore, oid, each);
      for (const [oid, each] of contents) yield* upgradeContents(editor, oid, each);
      // The nodes install the extension only once, and go on serving etcd's API from it.
      const schemas = contents.get(catalog.database)?.source.schemas;
      if (unusedCoord !== undefined && schemas?.every(({ name }) => name !== COORD) === true)
        yield* installCoordExtension(editor);
    },
  };
}
