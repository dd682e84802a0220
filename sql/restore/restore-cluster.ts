/**
 * RESTORE CLUSTER. The target must be empty: it may have roles, but no databases, schemas or objects of its own.
 *
 * A live role keeps its OID, so its sessions go on, and takes the definition that the backup has for its name. Live
 * roles that the backup lacks stay. The roles of the restoring session keep their access.
 */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import { databaseWithOid, databasesOf, rolesIn } from '../catalog/roles/databases.ts';
import { roleNamed, roleWithOid } from '../catalog/roles/role-privileges.ts';
import type { Role, RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import { DatabaseKeys, FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import { rowsIn, withBuiltInSchemas } from '../catalog/store/txn-catalog.ts';
import { CLASS } from '../catalog/system/oids.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { FIRST_DATABASE } from '../functions/system/databases.ts';
import { writeDatabaseExists } from '../objects/database/contents.ts';
import type { BackupDatabase } from './backup-catalog.ts';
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
import { subscriptionsIn } from '../catalog/roles/subscriptions.ts';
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
  yield* requireEmpty(editor, live);
  const ofSession = [user.oid, user.sessionOid, roleNamed(live, user.login)?.oid ?? user.oid];
  const { roles, oids, others } = yield* mergeRoles(restore, live, ofSession);
  const map = new RoleMap(restore, oids, user.oid);
  const role = (oid: number): number => oids.get(oid) ?? oid;
  yield* ids.reserve(sources.map(({ oid }) => oid));
  const contents = new Map<number, DatabaseContents>();
  const subscriptions: Subscription[] = [];
  for (const source of sources) {
    const oid = ids.of(source.oid);
    contents.set(oid, yield* planContents(editor, restore, source, map));
    subscriptions.push(
      ...(yield* planSubscriptions(editor, restore, { source, oid, live, roles: map })),
    );
  }

  const members = backup.members.map((each) => ({
    ...each,
    role: role(each.role),
    member: role(each.member),
    grantor: role(each.grantor),
  }));
  for (const each of live.members) {
    const isKept =
      others.has(each.role) || others.has(each.member) || ofSession.includes(each.member);
    if (isKept && !members.some((it) => it.role === each.role && it.member === each.member))
      members.push(each);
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
      for (const comment of cluster.comments) {
        const object = (comment.catalog === CLASS.role ? role : ids.of)(comment.object);
        yield* catalog.writeComment({ ...comment, object });
      }
      yield* editor.writeRoles(merged);
      for (const { oid } of databasesOf(live)) {
        // These are the comments on the built-in schemas, and the marker of a dropped `public`.
        for (const { key } of yield* rowsIn(txn, new DatabaseKeys(oid).span('schemas')))
          yield* wait(txn.delete(key, undefined));
        if (databaseWithOid(backup, oid) === undefined) yield* writeDatabaseExists(txn, oid, false);
      }
      for (const [oid, each] of contents) yield* writeContents(editor, restore, oid, each);
      for (const [oid, each] of contents) yield* upgradeContents(editor, oid, each);
    },
  };
}

/** The reads join the read set, so a concurrent creation of an object conflicts with the restore. */
function* requireEmpty({ ports }: SchemaEditor, live: RolesDescriptor): Steps<void> {
  for (const { oid, name } of databasesOf(live)) {
    if (oid >= FIRST_OBJECT_ID) throw notEmpty(`Database "${name}" exists.`);
    const catalog = ports.catalog.ofDatabase(oid);
    const { end } = catalog.keys.span('descriptors');
    const span = { start: catalog.keys.descriptor(ROLES_ID + 1), end };
    const cursor = ports.txn.scan(span, undefined, { limit: 1 });
    const [row] = (yield* wait(cursor.next())) ?? [];
    cursor.close();
    const schemas = withBuiltInSchemas(yield* catalog.schemas());
    const found =
      (row && decodeDescriptor(row.value)) ??
      schemas.find((schema) => schema.oid >= FIRST_OBJECT_ID) ??
      (yield* catalog.extensions())[0] ??
      subscriptionsIn(live, oid)[0];
    if (found !== undefined) throw notEmpty(`Database "${name}" contains "${found.name}".`);
  }
}

function notEmpty(detail: string): SqlError {
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    'cannot restore a cluster into one that is not empty',
    { detail, hint: 'Start a new cluster, or use RESTORE DATABASE or RESTORE TABLE.' },
  );
}

interface MergedRoles {
  readonly roles: readonly Role[];
  /** Maps the OIDs in the backup to those in the target. */
  readonly oids: ReadonlyMap<number, number>;
  /** The live roles that the backup lacks. */
  readonly others: ReadonlySet<number>;
}

function* mergeRoles(
  { cluster, ids, notices }: Restore,
  live: RolesDescriptor,
  ofSession: readonly number[],
): Steps<MergedRoles> {
  const byName = new Map(live.roles.map((role) => [role.name, role]));
  const stored = cluster.roles.roles;
  yield* ids.reserve(stored.flatMap(({ name, oid }) => (byName.has(name) ? [] : oid)));
  const merged = new Map(live.roles.map((role) => [role.oid, role]));
  const others = new Set(merged.keys());
  const oids = new Map<number, number>();
  for (const role of stored.toSorted((a, b) => a.oid - b.oid)) {
    const isPredefined = role.oid < FIRST_OBJECT_ID;
    // Predefined roles are matched by OID and keep their live names, which matters if the first superuser was renamed.
    const known = isPredefined ? roleWithOid(live, role.oid) : byName.get(role.name);
    const oid = known?.oid ?? ids.of(role.oid);
    oids.set(role.oid, oid);
    if (known !== undefined && !others.delete(oid)) continue;
    let restored = { ...role, oid, name: known?.name ?? role.name };
    if (known !== undefined && ofSession.includes(oid)) {
      const { canLogin, connectionLimit, validUntil, password = role.password } = known;
      const isSuperuser = known.isSuperuser || role.isSuperuser;
      restored = { ...restored, isSuperuser, canLogin, connectionLimit, validUntil, password };
      if (password !== role.password)
        notices.add(`role "${known.name}" keeps its current password, because it runs the restore`);
    }
    merged.set(oid, restored);
  }
  return { roles: [...merged.values()], oids, others };
}
