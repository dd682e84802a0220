/** What RESTORE TABLE does for tables that use the `coord` extension. Its members are never restored one by one. */
import type { Steps } from '../../src/base/steps.ts';
import { otherEnd } from '../catalog/dependencies.ts';
import type { Descriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { COORD } from '../coord/coord-schema.ts';
import { isScriptMember } from '../ddl/extension-members.ts';
import { referencesOf } from '../ddl/object-kind.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import type { ExtensionScripts } from '../objects/extension/coord-extension.ts';
import { createExtension } from '../objects/extension/extensions.ts';
import type { BackupDatabase } from './backup-catalog.ts';

/**
 * Creates the extension if it is missing, and the tables refer to a member, directly or through the objects that they
 * need. The members are then found by name like other live objects. So this happens before any row is loaded, and is not
 * undone if the load fails.
 */
export function* installCoordIfUsed(
  editor: SchemaEditor,
  scripts: ExtensionScripts,
  source: BackupDatabase,
  tables: Iterable<TableDescriptor>,
): Steps<void> {
  const isCoord = ({ name }: { readonly name: string }): boolean => name === COORD;
  if (!source.extensions.some(isCoord) || (yield* editor.catalog.extensions()).some(isCoord))
    return;
  const needed = new Set<Descriptor>(tables);
  // The loop also visits the objects that it adds.
  for (const holder of needed) {
    yield* editor.ports.yieldIfDue();
    for (const edge of referencesOf(editor.ports.kinds, holder)) {
      const other = source.descriptors.get(otherEnd(edge, holder.id));
      if (other === undefined || other.id === holder.id) continue;
      if (isScriptMember(other)) {
        const defaults = { schema: undefined, version: undefined, ifNotExists: false, position: 0 };
        return yield* createExtension(
          editor,
          { kind: 'create extension', name: COORD, ...defaults },
          scripts,
        );
      }
      if (other.kind !== 'table') needed.add(other);
    }
  }
}
