/** What RESTORE TABLE does for tables that use the members of extensions. Members are never restored one by one. */
import type { Steps } from '../../base/steps.ts';
import { otherEnd } from '../catalog/dependencies.ts';
import type { Descriptor, TableDescriptor } from '../catalog/descriptors.ts';
import type { ExtensionEntry } from '../catalog/store/catalog-entries.ts';
import { referencesOf } from '../ddl/object-kind.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { EXTENSIONS } from '../extensions/all-extensions.ts';
import type { BackupDatabase } from './backup-catalog.ts';

/**
 * Returns the missing extensions whose members the tables refer to, directly or through the objects that they need.
 * Each comes after those that it requires.
 */
export function* extensionsOfUsedMembers(
  editor: SchemaEditor,
  source: BackupDatabase,
  tables: Iterable<TableDescriptor>,
): Steps<ExtensionEntry[]> {
  const installed = new Set((yield* editor.catalog.entries.extensions()).map(({ name }) => name));
  const missing = source.extensions.filter(({ name }) => !installed.has(name));
  const used = new Set<string>();
  const needed = new Set<Descriptor>(missing.length === 0 ? [] : tables);
  // The loop also visits the objects that it adds.
  for (const holder of needed) {
    yield* editor.ports.yieldIfDue();
    for (const edge of referencesOf(editor.ports.kinds, holder)) {
      const other = source.descriptors.get(otherEnd(edge, holder.id));
      if (other === undefined || other.id === holder.id) continue;
      if (other.kind !== 'table') needed.add(other);
      const name = missing.find(
        ({ oid }) => 'extensionOid' in other && oid === other.extensionOid,
      )?.name;
      if (name === undefined) continue;
      for (const each of [...(EXTENSIONS.get(name)?.requires ?? []), name]) used.add(each);
    }
  }
  return [...used].flatMap((name) => missing.filter((each) => each.name === name));
}
