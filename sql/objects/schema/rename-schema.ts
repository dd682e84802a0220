/**
 * ALTER SCHEMA ... RENAME TO. Every descriptor stores its schema's name, so each object is moved as if by SET SCHEMA.
 */
import type { Steps } from '../../../base/steps.ts';
import { isOwnable } from '../../catalog/descriptors.ts';
import { FIRST_SCHEMA, SYSTEM_SCHEMAS } from '../../catalog/store/catalog-entries.ts';
import { moveObject } from '../../ddl/alter-object.ts';
import { checkSchemaChange } from '../extension/members.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { setExtensionSchema } from '../extension/alter-extension.ts';
import { objectsIn, schemaAddress } from './kind.ts';
import type { RenameSchema } from '../../parser/ast/ast-schema.ts';
import { withSchemaName } from '../role/owners.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { renamePublishedSchema } from '../publication/publications.ts';
import type { Address } from '../../catalog/dependencies.ts';
import type { ViewUse } from '../../catalog/descriptors.ts';
import { mapNamedObjects } from '../../catalog/named-objects.ts';
import { descriptorsReferring } from '../../ddl/dependency-graph.ts';
import { splitNames } from '../../parser/names/name-lists.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { mapChildren } from '../../plan/renamed-types.ts';
import { mapStoredSql } from '../../plan/stored-texts.ts';
import { REGNAMESPACE } from '../../types/sql-type.ts';
import { replaceStoredSql } from '../stored-sql.ts';

/** Checks a new schema name. Throws 42P06 if it is taken, and 42939 if it has the reserved prefix `pg_`. */
export function* requireFreeSchemaName(editor: SchemaEditor, name: string): Steps<void> {
  if (!name.startsWith('pg_') && (yield* editor.ports.catalog.entries.hasSchema(name))) {
    throw new SqlError(SQLSTATE.DUPLICATE_SCHEMA, `schema "${name}" already exists`);
  }
  if (!name.startsWith('pg_')) return;
  throw new SqlError(SQLSTATE.RESERVED_NAME, `unacceptable schema name "${name}"`, {
    detail: 'The prefix "pg_" is reserved for system schemas.',
  });
}

export function* renameSchema(editor: SchemaEditor, { name, to }: RenameSchema): Steps<void> {
  const { catalog } = editor.ports;
  yield* editor.requireSchema(name);
  yield* requireFreeSchemaName(editor, to);
  yield* editor.requireSchemaOwner(name);
  yield* editor.requireCreateSchemaPrivilege();
  if (SYSTEM_SCHEMAS.includes(name)) {
    throw notSupported(`renaming schema "${name}" is not supported`);
  }
  yield* checkSchemaChange(catalog, name);
  const before = (yield* catalog.entries.schemas()).find((schema) => schema.name === name);
  // The OID of the initial schema is tied to its name, so that schema gets a new OID when it is renamed.
  const kept = name === FIRST_SCHEMA ? undefined : before?.oid;
  const oid = kept ?? (yield* editor.newObjectId());
  yield* catalog.entries.writeSchema({ name: to, oid, comment: before?.comment });
  yield* editor.editRoles((roles) => withSchemaName(roles, name, to));
  yield* renamePublishedSchema(editor, name, { name: to, schemaOid: oid });
  yield* renameInLiterals(editor, yield* schemaAddress(editor, name), name, { to, oid });
  // The schema may contain objects that other roles own.
  const mover = editor.asSuperuser();
  // Read each object again just before moving it, because an earlier move may have taken it along.
  for (const { id } of yield* objectsIn(editor, name)) {
    const object = yield* catalog.descriptorInTxn(id);
    if (object?.schema === name && isOwnable(object))
      yield* moveObject(mover, object, { schema: to, name: object.name });
  }
  for (const extension of yield* catalog.entries.extensions()) {
    if (extension.schema === name) yield* setExtensionSchema(mover, extension, to);
  }

  yield* catalog.entries.removeSchema(name);
}

/** Rewrites the `regnamespace` literals of stored SQL that name the schema. */
function* renameInLiterals(
  editor: SchemaEditor,
  { id }: Address,
  name: string,
  { to, oid }: { readonly to: string; readonly oid: number },
): Steps<void> {
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    const renamed = mapNamedObjects(node, (alias, text) =>
      alias.oid === REGNAMESPACE.oid && splitNames(text, '.')?.[0] === name
        ? quoteIdentifier(to)
        : undefined,
    );
    return renamed ?? mapChildren(node, change);
  };
  const isOfSchema = ({ isSchema, relationId }: ViewUse): boolean =>
    isSchema === true && relationId === id;
  for (const reader of yield* descriptorsReferring(
    editor,
    id,
    ({ to: end }) => end.kind === 'schema',
  )) {
    if (!isOwnable(reader)) continue;
    const after = mapStoredSql(reader, (text) =>
      text.uses.some(isOfSchema)
        ? {
            sql: text.rewritten(<T>(tree: T) => change(tree) as T),
            uses: text.uses.map((use) =>
              isOfSchema(use) ? { ...use, relationId: oid, schema: to } : use,
            ),
          }
        : {},
    );
    yield* replaceStoredSql(editor, reader, after);
  }
}
