/** What ALTER, COMMENT, GRANT and the statements about roles do to large objects. None of it changes the schema. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { withoutRole, type Acl } from '../../catalog/roles/acl.ts';
import { databasesOf } from '../../catalog/roles/databases.ts';
import { notOwner } from '../../catalog/roles/denials.ts';
import { ownerOf, withOwner } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { changedOwner } from '../../ddl/names/role-names.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { AlterLargeObject } from '../../parser/ast/ast-roles.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import { OID } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import { LargeObjectStore, noLargeObject, type LargeObject } from './store.ts';
import { findTables, findTablesInTxn } from './tables.ts';

interface Locked {
  readonly store: LargeObjectStore;
  readonly object: LargeObject;
}

/** `written` is the object's OID as the statement has it. */
function* lockObject({ catalog, ports }: SchemaEditor, written: string): Steps<Locked> {
  const oid = decodeText(OID, written, FOLD_CONTEXT) as number;
  const store = new LargeObjectStore((yield* findTables(catalog)) ?? noLargeObject(oid), ports);
  return { store, object: (yield* store.lock(oid)) ?? noLargeObject(oid) };
}

function* lockOwnObject(editor: SchemaEditor, written: string): Steps<Locked> {
  const locked = yield* lockObject(editor, written);
  if ((yield* editor.userPrivileges()).owns(locked.object)) return locked;
  throw notOwner('large object', String(locked.object.oid));
}

export function* alterLargeObject(
  editor: SchemaEditor,
  { oid, owner }: AlterLargeObject,
): Steps<void> {
  const { store, object } = yield* lockOwnObject(editor, oid);
  const role = yield* changedOwner(editor, owner);
  if (role !== undefined) yield* store.save(object, withOwner(object, role.oid));
}

export function* commentOnLargeObject(
  editor: SchemaEditor,
  oid: string,
  text: string | undefined,
): Steps<void> {
  const { store, object } = yield* lockOwnObject(editor, oid);
  yield* store.setComment(object.oid, text);
}

export function* changeLargeObjectAcl(
  editor: SchemaEditor,
  oid: string,
  aclOf: (object: LargeObject) => Acl,
): Steps<void> {
  const { store, object } = yield* lockObject(editor, oid);
  yield* store.save(object, { ...object, acl: aclOf(object) });
}

function* storeIn(
  { catalog, ports }: SchemaEditor,
  database = catalog.database,
): Steps<LargeObjectStore | undefined> {
  const tables = yield* findTablesInTxn(
    database === catalog.database ? catalog : catalog.ofDatabase(database),
  );
  return tables && new LargeObjectStore(tables, ports);
}

function* changeEachOfRole(
  editor: SchemaEditor,
  role: number,
  change: (locked: Locked) => Steps<void>,
): Steps<void> {
  const store = yield* storeIn(editor);
  if (store === undefined) return;
  yield* store.eachOfRole(role, function* (oid): Steps<void> {
    const object = yield* store.lock(oid);
    if (object !== undefined) yield* change({ store, object });
  });
}

export function reassignLargeObjects(editor: SchemaEditor, from: number, to: number): Steps<void> {
  return changeEachOfRole(editor, from, function* ({ store, object }): Steps<void> {
    if (ownerOf(object) === from) yield* store.save(object, withOwner(object, to));
  });
}

/** Removes the objects that the role owns, and its privileges on the others. */
export function dropOwnedLargeObjects(
  editor: SchemaEditor,
  role: number,
  mayRevoke: (object: LargeObject) => boolean,
): Steps<void> {
  return changeEachOfRole(editor, role, function* ({ store, object }): Steps<void> {
    if (ownerOf(object) === role) yield* store.remove(object);
    else if (mayRevoke(object))
      yield* store.save(object, { ...object, acl: withoutRole(must(object.acl), role) });
  });
}

/** Counts the objects of a database that depend on a role, and describes the first `shownMax` of them. */
export function* largeObjectUses(
  editor: SchemaEditor,
  role: number,
  { database, shownMax = 0 }: { readonly database?: number; readonly shownMax?: number },
): Steps<{ readonly count: number; readonly lines: readonly string[] }> {
  const uses = { count: 0, lines: [] as string[] };
  const store = yield* storeIn(editor, database);
  if (store === undefined) return uses;
  yield* store.eachOfRole(role, function* (oid): Steps<void> {
    if (uses.count++ >= shownMax) return;
    const isOwner = ownerOf(must(yield* store.find(oid))) === role;
    uses.lines.push(`${isOwner ? 'owner of' : 'privileges for'} large object ${oid}`);
  });
  return uses;
}

/** Makes concurrent transactions fail that give the role a large object, or a privilege on one. */
export function* markRoleDropped(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  role: number,
): Steps<void> {
  for (const { oid } of databasesOf(roles)) {
    const store = yield* storeIn(editor, oid);
    if (store !== undefined) yield* store.markRoleDropped(role);
  }
}
