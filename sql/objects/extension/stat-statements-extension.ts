/** Installs the pg_stat_statements extension, which has two views besides its functions. */
import { assert } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { PUBLIC, defaultAcl } from '../../catalog/roles/acl.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import type { ExtensionEntry } from '../../catalog/store/catalog-entries.ts';
import { parseStatements } from '../../parser/parse.ts';
import { createView } from '../view/create-view.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

export const PG_STAT_STATEMENTS = 'pg_stat_statements';
/** Maps each view's name to the arguments of the function of the same name that it selects from. */
const VIEWS = { [PG_STAT_STATEMENTS]: 'true', [`${PG_STAT_STATEMENTS}_info`]: '' };
const PUBLIC_SELECT = { grantee: PUBLIC, grantor: BOOTSTRAP, privileges: 'r', options: '' };

export function* installStatStatements(
  asked: SchemaEditor,
  { oid, schema }: ExtensionEntry,
): Steps<void> {
  const editor = asked.asSuperuser();
  for (const [view, args] of Object.entries(VIEWS)) {
    const [parsed] = parseStatements(`CREATE VIEW ${view} AS SELECT * FROM ${view}(${args})`);
    assert(parsed?.statement.kind === 'create view', 'a view');
    const name = { ...parsed.statement.name, schema };
    yield* createView(editor, { ...parsed.statement, name });
    const made = (yield* editor.find(name))?.descriptor;
    assert(made?.kind === 'view', 'a view');
    const acl = [...defaultAcl('r', BOOTSTRAP), PUBLIC_SELECT];
    yield* editor.write({ ...made, acl, extensionOid: oid, version: made.version + 1 });
  }
}
