/**
 * Converts the catalog of a database that version 3 or older changed last. It builds the dependency graph, and records
 * the ids of the objects that stored SQL names. The first schema change in the database runs it, and so does RESTORE.
 *
 * The conversion is part of that statement's transaction, so a crash leaves all of it or none. Concurrent conversions
 * conflict on the schema version. `older-descriptors.ts` has the conversions that need only one descriptor.
 */
import type { Key } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { QueryNotes } from '../binder/queries/query-notes.ts';
import type { Descriptor, Ownable, ViewUse } from '../catalog/descriptors.ts';
import { isOwnable } from '../catalog/descriptors.ts';
import { parseKeyName } from '../catalog/namespaces.ts';
import { encodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { graphRowsOf, storedGraphRows, writeGraphRows } from '../ddl/dependency-graph.ts';
import { bindInTxn } from '../ddl/names/names-in-txn.ts';
import type { NameLookup } from '../ddl/names/relation-literals.ts';
import { withNamedRelations } from '../ddl/names/relation-literals.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { withGroupingKeys } from '../objects/stored-sql.ts';
import { mapStoredSql, tryBind } from '../plan/stored-texts.ts';
import { resolveStoredNames } from './routine-names.ts';

export function* migrateCatalog(editor: SchemaEditor): Steps<void> {
  const { kinds, catalog, txn } = editor.ports;
  if (yield* catalog.withoutReadSet(catalog.hasGraph())) return;
  const objects = (yield* catalog.scans.all())
    .filter(isOwnable)
    .filter((each) => !isTemporary(each));
  const rows = new Map<Key, string>();
  for (const stored of objects) {
    yield* editor.ports.yieldIfDue();
    const linked = yield* withLinkedNames(catalog, stored);
    // Only DDL reads these fields, and never from a cache. The version stays, so that writers need not wait.
    if (Buffer.compare(encodeDescriptor(linked), encodeDescriptor(stored)) !== 0)
      yield* catalog.write(linked);
    for (const [key, text] of graphRowsOf(kinds, catalog.keys, linked)) rows.set(key, text);
  }
  yield* writeGraphRows(txn, yield* storedGraphRows(catalog), rows);
  yield* catalog.stampGraph();
  for (const object of objects) yield* migrateStoredSql(editor, object);
}

/** Records the relations that defaults and checks name. That replaces a sequence's list of the columns that use it. */
export function withLinkedNames(names: NameLookup, stored: Descriptor): Steps<Descriptor> {
  const unlisted = 'usedBy' in stored ? { ...stored, usedBy: undefined } : stored;
  return withNamedRelations(names, unlisted, undefined);
}

/** Completes the record of what an object's stored SQL uses. The dependency graph must exist. */
export function migrateStoredSql(editor: SchemaEditor, object: Ownable): Steps<void> {
  return object.kind === 'routine'
    ? resolveStoredNames(editor, object)
    : recordMissingUses(editor, object);
}

/** Records the fields of row types and the primary keys that the stored SQL depends on. */
function* recordMissingUses(editor: SchemaEditor, before: Ownable): Steps<void> {
  const isOfField = ({ name, columns }: ViewUse): boolean =>
    columns.length > 0 && parseKeyName(name).namespace === 'type';
  const { bound } = yield* bindInTxn(editor, (names) =>
    mapStoredSql(before, (text) => {
      const notes = new QueryNotes();
      const fields =
        !text.uses.some(isOfField) && tryBind(text, names, notes)
          ? notes.uses().filter(isOfField)
          : [];
      return fields.length === 0 ? {} : { uses: [...text.uses, ...fields] };
    }),
  );
  const after = yield* withGroupingKeys(editor, bound);
  if (after !== before) yield* editor.write({ ...after, version: before.version + 1 });
}
