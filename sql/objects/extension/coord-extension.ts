/** Installs the `coord` extension, by running a script that creates its schema, tables and functions. */
import type { Steps } from '../../../base/steps.ts';
import { databaseWithOid, withDatabase } from '../../catalog/roles/databases.ts';
import type { ExtensionEntry } from '../../catalog/store/catalog-entries.ts';
import { COORD } from '../../coord/coord-schema.ts';
import { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { nothing } from '../common-operations.ts';
import { must } from '../../../base/assert.ts';

/** More ids than the script needs. With consecutive ids, no other table's rows lie between the extension's. */
const SCRIPT_IDS = 512;

/** Checks that the extension can be created in `schema`, which is undefined if the statement names none. */
export function* checkCoordInstall(editor: SchemaEditor, schema: string | undefined): Steps<void> {
  if ((schema ?? COORD) !== COORD) {
    throw notSupported(
      `extension "${COORD}" must be installed in schema "${COORD}"`,
      'Omit the SCHEMA clause. The extension creates its own schema.',
    );
  }
  if (!(yield* editor.catalog.entries.hasSchema(COORD))) return;
  throw new SqlError(SQLSTATE.DUPLICATE_SCHEMA, `schema "${COORD}" already exists`, {
    hint: `Extension "${COORD}" creates this schema. Rename or drop the existing one.`,
  });
}

/** Runs the script. Its result does not depend on the session's user or settings. */
export function* installCoord(asked: SchemaEditor, { oid }: ExtensionEntry): Steps<void> {
  const { ports } = asked.asSuperuser();
  const editor = new SchemaEditor({
    ...ports,
    extensionOid: oid,
    objectIds: ports.objectIds.consecutive(SCRIPT_IDS),
    searchPath: ['pg_catalog'],
    namedPath: [],
    buildLater: undefined,
    checkBody: nothing,
  });
  yield* must(ports.runCoordScript)(editor);
  yield* setHasCoord(editor, true);
}

/** Tells every node whether the database needs the extension's background work. */
export function* setHasCoord(editor: SchemaEditor, hasCoord: boolean): Steps<void> {
  const oid = editor.catalog.database;
  yield* editor.editRoles((roles) => {
    const database = databaseWithOid(roles, oid);
    return database === undefined ? roles : withDatabase(roles, { ...database, hasCoord });
  });
}
