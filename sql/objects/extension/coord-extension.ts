/** Installs the `coord` extension, by running a script that creates its schema, tables and functions. */
import { must } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { databaseWithOid, withDatabase } from '../../catalog/roles/databases.ts';
import type { ExtensionEntry } from '../../catalog/store/txn-catalog.ts';
import { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { Statement } from '../../parser/ast/ast-statement.ts';
import { parseStatements } from '../../parser/parse.ts';

/** The parts of an installation that only the session layer has. */
export interface ExtensionScripts {
  coord(): string;
  apply(editor: SchemaEditor, statement: Statement): Steps<void>;
}

export function* installCoord(
  asked: SchemaEditor,
  { oid }: ExtensionEntry,
  scripts: ExtensionScripts,
): Steps<void> {
  const { ports } = asked.asSuperuser();
  const editor = new SchemaEditor({ ...ports, extensionOid: oid, buildLater: undefined });
  for (const { statement } of parseStatements(scripts.coord()))
    yield* scripts.apply(editor, statement);
  yield* setHasCoord(editor, true);
}

/** Tells every node whether the database needs the extension's background work. */
export function* setHasCoord(editor: SchemaEditor, hasCoord: boolean): Steps<void> {
  const roles = yield* editor.rolesInTxn();
  const database = must(databaseWithOid(roles, editor.ports.catalog.database));
  yield* editor.writeRoles(withDatabase(roles, { ...database, hasCoord }));
}
