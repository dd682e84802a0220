/**
 * Checks that the target of RESTORE CLUSTER is empty: it may have roles, but no databases, schemas or objects of its
 * own. A node with an etcd port installs the `coord` extension automatically, so an unused one does not count.
 */
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { databasesOf } from '../catalog/roles/databases.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import { subscriptionsIn } from '../catalog/roles/subscriptions.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import type { ExtensionEntry } from '../catalog/store/catalog-entries.ts';
import { withBuiltInSchemas } from '../catalog/store/catalog-entries.ts';
import { COORD } from '../coord/coord-schema.ts';
import { firstIn } from '../coord/native-rows.ts';
import { isScriptMember } from '../objects/extension/members.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { codecOf } from '../exec/tables/table-codec.ts';

const NEW_CLUSTER_HINT = 'Start a new cluster, or use RESTORE DATABASE or RESTORE TABLE.';

/**
 * Returns the unused `coord` extension of the session's database, if there is one. The reads join the read set, so a
 * concurrent creation of an object or a key conflicts with the restore.
 */
export function* requireEmpty(
  editor: SchemaEditor,
  live: RolesDescriptor,
): Steps<ExtensionEntry | undefined> {
  let unused: ExtensionEntry | undefined;
  for (const { oid, name } of databasesOf(live)) {
    if (oid >= FIRST_OBJECT_ID) throw notEmpty(`Database "${name}" exists.`);
    const catalog = editor.catalog.ofDatabase(oid);
    const extensions = yield* catalog.entries.extensions();
    const coord = extensions.find((each) => each.name === COORD);
    const schemas = withBuiltInSchemas(yield* catalog.entries.schemas());
    const found =
      (yield* firstUsedObject(editor, catalog)) ??
      schemas.find((each) => each.oid >= FIRST_OBJECT_ID && each.name !== coord?.schema) ??
      extensions.find((each) => each !== coord) ??
      subscriptionsIn(live, oid)[0];
    if (found !== undefined && 'kind' in found && isScriptMember(found)) {
      throw notEmpty(
        `Table ${COORD}.${found.name} in database "${name}" has rows.`,
        `Stop the clients of etcd's API and run DROP EXTENSION ${COORD}, which deletes its keys and leases. Or start a new cluster.`,
      );
    }
    if (found !== undefined) throw notEmpty(`Database "${name}" contains "${found.name}".`);
    if (coord !== undefined && oid !== editor.catalog.database) {
      throw notEmpty(
        `Database "${name}" contains extension "${COORD}".`,
        'Run the statement in that database, or drop the extension there.',
      );
    }
    unused ??= coord;
  }
  return unused;
}

function* firstUsedObject(
  editor: SchemaEditor,
  { keys }: TxnCatalog,
): Steps<Descriptor | undefined> {
  const span = { start: keys.descriptor(ROLES_ID + 1), end: keys.span('descriptors').end };
  const cursor = editor.ports.txn.scan(span, undefined);
  try {
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      for (const { value } of rows) {
        const object = decodeDescriptor(value);
        if (yield* isUsed(editor, object)) return object;
      }
    }
    return undefined;
  } finally {
    cursor.close();
  }
}

function* isUsed({ ports }: SchemaEditor, object: Descriptor): Steps<boolean> {
  if (object.schema !== COORD) return true;
  if (!isScriptMember(object)) return object.kind !== 'overloads';
  // A node writes the first revision into `kv_state` when it opens the keys.
  if (object.kind !== 'table' || object.name === 'kv_state') return false;
  const codec = codecOf(object);
  return (yield* firstIn(ports.txn, codec, codec.span)) !== undefined;
}

function notEmpty(detail: string, hint = NEW_CLUSTER_HINT): SqlError {
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    'cannot restore a cluster into one that is not empty',
    { detail, hint },
  );
}
