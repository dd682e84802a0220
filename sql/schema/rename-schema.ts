/**
 * ALTER SCHEMA ... RENAME TO. Every descriptor stores its schema's name, so each object is moved as if by SET SCHEMA.
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { RenameSchema } from '../parser/ast/ast-schema.ts';
import { alterTable } from './alter-table.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { alterCollation } from './collations.ts';
import { alterType } from './user-types.ts';
import { withSchemaName } from './roles/owners.ts';
import type { SchemaEditor } from './schema-change.ts';
import { FIRST_SCHEMA, SYSTEM_SCHEMAS } from '../catalog/txn-catalog.ts';
import { moveRoutine } from './routines/routine-changes.ts';
import { isSearchObject } from '../catalog/search-objects.ts';
import { moveSearchObject } from './search-objects.ts';

/** Checks a new schema name. Throws 42P06 if it is taken, and 42939 if it has the reserved prefix `pg_`. */
export function* requireFreeSchemaName(editor: SchemaEditor, name: string): Steps<void> {
  if (!name.startsWith('pg_') && (yield* editor.ports.catalog.hasSchema(name))) {
    throw new SqlError(SQLSTATE.DUPLICATE_SCHEMA, `schema "${name}" already exists`);
  }
  if (!name.startsWith('pg_')) return;
  throw new SqlError(SQLSTATE.RESERVED_NAME, `unacceptable schema name "${name}"`, {
    detail: 'The prefix "pg_" is reserved for system schemas.',
  });
}

export function* renameSchema(editor: SchemaEditor, { name, to }: RenameSchema): Steps<void> {
  const { catalog, txn } = editor.ports;
  yield* editor.requireSchema(name);
  yield* requireFreeSchemaName(editor, to);
  yield* editor.requireSchemaOwner(name);
  yield* editor.requireCreateSchemaPrivilege();
  if (SYSTEM_SCHEMAS.includes(name)) {
    throw notSupported(`renaming schema "${name}" is not supported`);
  }
  const before = (yield* catalog.schemas()).find((schema) => schema.name === name);
  // The OID of the initial schema is tied to its name, so that schema gets a new OID when it is renamed.
  const kept = name === FIRST_SCHEMA ? undefined : before?.oid;
  const oid = kept ?? (yield* editor.newObjectId());
  yield* catalog.writeSchema({ name: to, oid, comment: before?.comment });
  const roles = yield* editor.rolesInTxn();
  const after = withSchemaName(roles, name, to);
  if (after !== roles) yield* editor.writeRoles(after);
  // The schema may contain objects that other roles own.
  const mover = editor.asSuperuser();
  // Read each object again just before moving it, because an earlier move may have taken it along.
  for (const { id } of (yield* catalog.all()).filter((object) => object.schema === name)) {
    const object = yield* catalog.descriptorInTxn(id);
    if (object?.schema === name) yield* moveObject(mover, object, to);
  }
  for (const extension of yield* catalog.extensions()) {
    if (extension.schema === name) yield* catalog.writeExtension({ ...extension, schema: to });
  }
  // Scanning the schema's names makes this transaction conflict with one that concurrently creates an object in the
  // schema.
  const cursor = txn.scan(catalog.keys.namesIn(name), undefined, { limit: 1 });
  yield* wait(cursor.next());
  cursor.close();
  yield* catalog.removeSchema(name);
}

function moveObject(editor: SchemaEditor, object: Descriptor, schema: string): Steps<void> {
  const position = 0;
  const name = { catalog: undefined, schema: object.schema, name: object.name, position };
  const change = { kind: 'set schema', name: { name: schema, position }, position } as const;
  if (object.kind === 'type')
    return alterType(editor, { kind: 'alter type', name, change, position });
  if (object.kind === 'routine') return moveRoutine(editor, object, { schema });
  if (object.kind === 'overloads') return nothing();
  if (isSearchObject(object)) return moveSearchObject(editor, object, change);
  if (object.kind === 'collation') {
    return alterCollation(editor, { kind: 'alter collation', name, change, position });
  }
  if (object.kind === 'sequence' && object.ownedBy !== undefined) return nothing();
  return alterTable(editor, {
    kind: 'alter table',
    objectType: 'table',
    ifExists: false,
    only: false,
    position,
    table: name,
    actions: [change],
  });
}

function* nothing(): Steps<void> {
  // An owned sequence moves with its table, and an overload list moves with its routines.
}
