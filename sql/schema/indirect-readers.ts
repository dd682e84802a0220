/**
 * Finds views that depend indirectly on part of a table or composite type: a field of a row value, a column of a
 * function's result, or the primary key that makes their GROUP BY valid. The catalog does not record these
 * dependencies. They are found by binding each view as if the part had been dropped.
 */
import type { Steps } from '../../src/base/steps.ts';
import { StoredNames } from '../catalog/stored-names.ts';
import { queryOf } from '../binder/queries/views.ts';
import type { Descriptor, TableDescriptor, TypeDescriptor } from '../catalog/descriptors.ts';
import { typeOfDescriptor } from '../catalog/row-types.ts';
import { definitionOf, kindOf } from '../catalog/table-kinds.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { ENUM_ARRAY_OID_OFFSET } from '../types/enumeration.ts';
import { mapFields, typeReplacer } from '../types/user-types.ts';
import { must } from '../../src/base/assert.ts';
import { withNamesInTxn } from './names-in-txn.ts';
import type { SchemaEditor } from './schema-change.ts';

type Changed = TableDescriptor | TypeDescriptor;

/** Returns the views and materialized views that bind now but would fail to bind if the catalog contained `changed`. */
export function* viewsBrokenBy(
  editor: SchemaEditor,
  changed: Changed,
  holders: readonly Descriptor[] = [],
): Steps<Descriptor[]> {
  const broken: Descriptor[] = [];
  const asChanged = replacing(changed);
  for (const view of yield* viewsDependingOn(editor, [changed, ...holders])) {
    if (yield* canBind(editor, view, asChanged)) continue;
    if (yield* canBind(editor, view, (found) => found)) broken.push(view);
  }
  return broken;
}

/** Returns the views that read the objects or embed their row types, directly or indirectly, oldest first. */
function* viewsDependingOn(
  editor: SchemaEditor,
  objects: readonly Descriptor[],
): Steps<Descriptor[]> {
  const { catalog } = editor.ports;
  const views: Descriptor[] = [];
  const ids = new Set(objects.map(({ id }) => id));
  // The loop also visits the ids that it adds to the set.
  for (const id of ids) {
    const found = yield* catalog.descriptorInTxn(id);
    if (found !== undefined && definitionOf(found) !== undefined) views.push(found);
    for (const reader of yield* catalog.readersOf(id)) ids.add(reader);
    for (const holder of yield* catalog.readersOf(ENUM_ARRAY_OID_OFFSET + id)) ids.add(holder);
  }
  return views.sort((a, b) => a.id - b.id);
}

/**
 * Returns a function that shows any descriptor as it would be after the change. Descriptors embed their column types,
 * so those that use the changed row type change too.
 */
function replacing(changed: Changed): (found: Descriptor) => Descriptor {
  const typeNow = typeReplacer(must(typeOfDescriptor(changed)));
  return (found) => {
    if (found.id === changed.id) return changed;
    if (found.kind === 'table') return { ...found, columns: mapFields(found.columns, typeNow) };
    if (found.kind === 'view') return { ...found, columns: mapFields(found.columns, typeNow) };
    if (found.kind !== 'type' || found.attributes === undefined) return found;
    return { ...found, attributes: mapFields(found.attributes, typeNow) };
  };
}

function* canBind(
  editor: SchemaEditor,
  reader: Descriptor,
  replace: (found: Descriptor) => Descriptor,
): Steps<boolean> {
  const view = must(definitionOf(reader));
  const { expressions } = editor.ports;
  yield* editor.ports.yieldIfDue();
  return yield* withNamesInTxn(
    editor,
    (names) => {
      try {
        expressions.view(queryOf(view), new StoredNames(names, view.uses ?? []));
        return true;
      } catch (error) {
        if (error instanceof SqlError) return false;
        throw error;
      }
    },
    (found) => withoutInheritance(replace(found)),
  );
}

/**
 * Removes a table's inheritance information. This allows binding in the middle of a statement, when a parent may have
 * changed before its children.
 */
export function withoutInheritance(found: Descriptor): Descriptor {
  return found.kind === 'table' && found.family ? { ...found, family: undefined } : found;
}

/**
 * Rejects renaming a column that a view uses as a field of a row. The view's query is stored as text, which would still
 * have the old name.
 */
export function* rejectRenameBreakingViews(
  editor: SchemaEditor,
  renamed: Changed,
  column: string,
  holders: readonly Descriptor[] = [],
): Steps<void> {
  const [view] = yield* viewsBrokenBy(editor, renamed, holders);
  if (view === undefined) return;
  throw notSupported(
    `cannot rename column "${column}" because ${kindOf(view)} ${editor.displayName(view)} uses it as a field of a row`,
    'Drop the view, and create it again afterwards.',
  );
}
