/** ALTER EXTENSION ... UPDATE and SET SCHEMA. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { isOwnable } from '../../catalog/descriptors.ts';
import type { ExtensionEntry } from '../../catalog/store/catalog-entries.ts';
import { COORD } from '../../coord/coord-schema.ts';
import { moveObject } from '../../ddl/alter-object.ts';
import { edgesAround } from '../../ddl/dependency-graph.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { invalidParameterValue, notSupported } from '../../errors/sql-error.ts';
import { EXTENSIONS, typeOidsOf } from '../../extensions/all-extensions.ts';
import type { AlterExtension } from '../../parser/ast/ast-schema.ts';
import { OPERATOR_CLASS_LIST } from '../../catalog/tables/operator-classes.ts';
import { classOfColumn } from '../../catalog/tables/index-classes.ts';
import { changeTable } from '../table/partitions/inheritance-links.ts';
import { ALWAYS_INSTALLED, covers, findOwnedExtension, undefinedExtension } from './extensions.ts';
import { installMembers } from './install-members.ts';

export function* alterExtension(
  editor: SchemaEditor,
  { name, schema, version }: AlterExtension,
): Steps<void> {
  const found = yield* findOwnedExtension(editor, name);
  if (found === undefined && name !== ALWAYS_INSTALLED) throw undefinedExtension(name);
  if (schema !== undefined) {
    if (found === undefined || name === COORD)
      throw notSupported(`extension "${name}" does not support SET SCHEMA`);
    return yield* moveExtension(editor, found, yield* editor.schemaToMoveTo(schema, found.schema));
  }
  const known = must(EXTENSIONS.get(name));
  if (version !== undefined && !covers(known.version, version))
    throw invalidParameterValue(
      `extension "${name}" has no update path from version "${known.version}" to version "${version}"`,
    );
  // An older release installed these extensions without their routines.
  if (found !== undefined && known.isBuiltIn) yield* installMembers(editor, known, found);
  editor.ports.notice(
    '00000',
    `version "${known.version}" of extension "${name}" is already installed`,
  );
}

function* moveExtension(
  asked: SchemaEditor,
  extension: ExtensionEntry,
  schema: string,
): Steps<void> {
  const editor = asked.asSuperuser();
  const members = (yield* edgesAround(editor, extension.oid)).map(({ from }) => from.id);
  for (const id of [...typeOidsOf(extension.name), ...members]) {
    const member = yield* editor.catalog.descriptorInTxn(id);
    if (member !== undefined && isOwnable(member) && member.schema !== schema)
      yield* moveObject(editor, member, { schema, name: member.name });
  }
  yield* setExtensionSchema(editor, extension, schema);
}

/** Records the extension's new schema, also in the indexes that use its operator classes. */
export function* setExtensionSchema(
  editor: SchemaEditor,
  extension: ExtensionEntry,
  schema: string,
): Steps<void> {
  yield* editor.catalog.entries.writeExtension({ ...extension, schema });
  for (const { oid } of OPERATOR_CLASS_LIST.filter((each) => each.extension === extension.name)) {
    for (const { from } of yield* edgesAround(editor, oid)) {
      yield* changeTable(editor, from.id, (table) => {
        table.indexes = table.indexes.map((index) => ({
          ...index,
          columns: index.columns.map((column) =>
            column.operatorClass && classOfColumn(table, index, column).oid === oid
              ? { ...column, operatorClass: { ...column.operatorClass, schema } }
              : column,
          ),
        }));
      });
    }
  }
}
