/** RESTORE DATABASE, and the part of RESTORE CLUSTER that restores the contents of each database. */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { databaseNamed, databasesOf, rolesIn, topLevelParts } from '../catalog/roles/databases.ts';
import { ownedObject } from '../catalog/roles/role-privileges.ts';
import type {
  Database,
  DatabaseParts,
  RolesDescriptor,
} from '../catalog/roles/roles-descriptor.ts';
import { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import { encodeSchemaVersion } from '../catalog/store/schema-version.ts';
import { CLASS } from '../catalog/system/oids.ts';
import { migrateCatalog } from '../migrations/catalog-migration.ts';
import { SchemaEditor } from '../ddl/schema-editor.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { LocalDescriptor } from '../objects/database/contents.ts';
import { writeCopy, writeDatabaseExists } from '../objects/database/contents.ts';
import { checkNewDatabase } from '../objects/database/database-changes.ts';
import type { BackupDatabase } from './backup-catalog.ts';
import type { Restore, RestorePlan, TableLoad } from './restore-plan.ts';
import { EARLIER_TIME_HINT, noteUnfinishedIndexes } from './restore-plan.ts';
import { withLargeObjectRoles } from './large-objects.ts';
import type { RoleMap } from './role-map.ts';
import { rolesByName } from './role-map.ts';
import { subscriptionsOf } from '../catalog/roles/subscriptions.ts';
import { planSubscriptions, writeSubscriptionRows } from './restore-subscriptions.ts';

/** The contents of a database, with the ids and roles of the target. */
export interface DatabaseContents {
  readonly source: BackupDatabase;
  readonly descriptors: readonly LocalDescriptor[];
  readonly parts: DatabaseParts;
  readonly tables: readonly TableLoad[];
}

export function databaseInBackup({ cluster, time }: Restore, name: string): Database {
  const found = databaseNamed(cluster.roles, name);
  if (found !== undefined) return found;
  const names = databasesOf(cluster.roles).map((each) => each.name);
  throw new SqlError(
    SQLSTATE.INVALID_CATALOG_NAME,
    `database "${name}" does not exist in the backup as of ${time}`,
    { detail: `The backup has these databases: ${names.join(', ')}.`, hint: EARLIER_TIME_HINT },
  );
}

export function* planDatabase(
  editor: SchemaEditor,
  restore: Restore,
  request: { database: Database; source: BackupDatabase; name: string; oid: number },
): Steps<RestorePlan> {
  const { database, source, name, oid } = request;
  const { cluster } = restore;
  const { catalog, user } = editor.ports;
  const live = yield* editor.rolesInTxn();
  if (databaseNamed(live, name) !== undefined) {
    throw new SqlError(SQLSTATE.DUPLICATE_DATABASE, `database "${name}" already exists`, {
      hint: 'Restore it under another name with RESTORE DATABASE ... AS, or drop the existing database first.',
    });
  }
  checkNewDatabase(live, name);
  const roles = rolesByName(restore, live, user.oid);
  const contents = yield* planContents(editor, restore, request, roles);
  const subscriptions = yield* planSubscriptions(editor, restore, { source, oid, live, roles });
  const owned = { ...roles.owned(ownedObject(cluster.roles, 'd', source.oid)), of: oid };
  return {
    tables: contents.tables,
    *publish() {
      yield* writeContents(editor, restore, oid, contents);
      for (const comment of cluster.comments) {
        if (comment.catalog === CLASS.database && comment.object === source.oid)
          yield* catalog.entries.writeComment({ ...comment, object: oid });
      }
      yield* editor.writeRoles({
        ...live,
        databases: [...databasesOf(live), { ...database, oid, name, parts: contents.parts }],
        objects: [...live.objects, owned],
        subscriptions: [...subscriptionsOf(live), ...subscriptions],
        overloadedNames: overloadedNamesOf(live, cluster.roles),
      });
      yield* upgradeContents(editor, oid, contents);
    },
  };
}

export function overloadedNamesOf(...all: readonly RolesDescriptor[]): string[] {
  return [...new Set(all.flatMap(({ overloadedNames = [] }) => overloadedNames))];
}

export function* planContents(
  editor: SchemaEditor,
  restore: Restore,
  { source, oid: database }: { source: BackupDatabase; oid: number },
  roles: RoleMap,
): Steps<DatabaseContents> {
  const { ids, cluster } = restore;
  const parts = topLevelParts(rolesIn(cluster.roles, source.oid));
  const others = [...source.schemas, ...source.extensions, ...parts.defaults].map(({ oid }) => oid);
  const stored: LocalDescriptor[] = [];
  for (const descriptor of source.descriptors.values()) {
    yield* editor.ports.yieldIfDue();
    noteUnfinishedIndexes(restore, source, descriptor.id);
    stored.push(roles.descriptor(descriptor));
  }
  const descriptors = yield* ids.renumber(editor, stored, { database, others });
  const loads = descriptors.flatMap((after, i) => {
    const before = must(stored[i]);
    return before.kind === 'table' && after.kind === 'table' ? { before, after, database } : [];
  });
  const tables = withLargeObjectRoles(loads, roles);
  return { source, descriptors, parts: roles.parts(parts, ids.of), tables };
}

/** Writes the contents into the database `oid`, which is new or empty. */
export function* writeContents(
  editor: SchemaEditor,
  restore: Restore,
  oid: number,
  { source, descriptors }: DatabaseContents,
): Steps<void> {
  const { ids } = restore;
  const { txn } = editor.ports;
  const catalog = editor.catalog.ofDatabase(oid);
  yield* writeDatabaseExists(txn, oid, true);
  yield* writeSchemaVersion(editor, oid, { hasGraph: true });
  for (const schema of source.schemas) {
    if (schema.isDropped) yield* catalog.entries.removeSchema(schema.name);
    else yield* catalog.entries.writeSchema({ ...schema, oid: ids.of(schema.oid) });
  }
  for (const each of source.extensions)
    yield* catalog.entries.writeExtension({ ...each, oid: ids.of(each.oid) });
  for (const each of source.comments)
    yield* catalog.entries.writeComment({ ...each, object: ids.of(each.object) });
  yield* writeSubscriptionRows(editor, restore, source);
  for (const descriptor of descriptors) {
    yield* writeCopy(editor, oid, descriptor);
    if (descriptor.kind !== 'sequence') continue;
    const state = source.sequenceStates.get(descriptor.stateId);
    if (state !== undefined)
      yield* wait(txn.put(catalog.keys.sequence(descriptor.stateId), state.row, undefined));
  }
}

/**
 * Completes what an older release stored, after the roles have been written. This cannot be left to the next schema
 * change, because nodes remember that an existing database had its graph.
 */
export function* upgradeContents(
  editor: SchemaEditor,
  oid: number,
  { source, descriptors }: DatabaseContents,
): Steps<void> {
  if (!source.isGraphStale || descriptors.length === 0) return;
  const catalog = editor.catalog.ofDatabase(oid);
  // Names are resolved with the roles that a catalog has written itself, or else with the committed ones.
  yield* catalog.write(must(editor.catalog.uncommittedRoles));
  yield* writeSchemaVersion(editor, oid, { hasGraph: false });
  const ports = { ...editor.ports, catalog, unsettled: new Map() };
  yield* migrateCatalog(new SchemaEditor(ports));
}

function* writeSchemaVersion(
  { ports }: SchemaEditor,
  oid: number,
  { hasGraph }: { readonly hasGraph: boolean },
): Steps<void> {
  const version = encodeSchemaVersion(ports.uniqueInt(), hasGraph);
  yield* wait(ports.txn.put(new DatabaseKeys(oid).key('version'), version, undefined));
}
