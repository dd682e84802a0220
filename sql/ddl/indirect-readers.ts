/**
 * Finds views that depend indirectly on part of a table or composite type: a field of a row value, a column of a
 * function's result, or the primary key that makes their GROUP BY valid. The catalog does not record these
 * dependencies. They are found by binding each view as if the part had been dropped.
 */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import { queryOf } from '../binder/queries/views.ts';
import type { Address, Dependency } from '../catalog/dependencies.ts';
import { addressAt, dependency } from '../catalog/dependencies.ts';
import type { Descriptor, TableDescriptor, TypeDescriptor } from '../catalog/descriptors.ts';
import { typeOfDescriptor } from '../catalog/types/row-types.ts';
import { StoredNames } from '../catalog/stored-names.ts';
import { definitionOf, kindOf } from '../catalog/tables/table-kinds.ts';
import { descriptorsReferring } from './dependency-graph.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { mapFields, typeReplacer } from '../types/user-types.ts';
import { withNamesInTxn } from './names-in-txn.ts';
import type { SchemaEditor } from './schema-editor.ts';

type Changed = TableDescriptor | TypeDescriptor;

/** Returns the views and materialized views that bind now but would fail to bind if the catalog contained `changed`. */
function* viewsBrokenBy(editor: SchemaEditor, changed: Changed): Steps<Descriptor[]> {
  const broken: Descriptor[] = [];
  const asChanged = replacing(changed);
  for (const view of yield* viewsDependingOn(editor, changed)) {
    // A view that reads a broken view fails too, but depends on that view and not on the change.
    const reads = ({ id }: Descriptor): boolean =>
      definitionOf(view)?.uses?.some(({ relationId }) => relationId === id) === true;
    if (broken.some(reads) || (yield* canBind(editor, view, asChanged))) continue;
    if (yield* canBind(editor, view, (found) => found)) broken.push(view);
  }
  return broken;
}

/** Returns the views that read the object or embed its row type, directly or indirectly, oldest first. */
function* viewsDependingOn(editor: SchemaEditor, changed: Changed): Steps<Descriptor[]> {
  const { catalog } = editor.ports;
  const views: Descriptor[] = [];
  const ids = new Set([changed.id]);
  // The loop also visits the ids that it adds to the set.
  for (const id of ids) {
    const found = yield* catalog.descriptorInTxn(id);
    if (found !== undefined && definitionOf(found) !== undefined) views.push(found);
    for (const reader of yield* descriptorsReferring(editor, id, passesRowsOn)) ids.add(reader.id);
  }
  return views.sort((a, b) => a.id - b.id);
}

function passesRowsOn({ from, type }: Dependency): boolean {
  return type === 'embedded' || from.kind === 'rule' || from.kind === 'routine';
}

/** Returns the edges to `part` from the views that would fail to bind if the catalog contained `changed`. */
export function* viewsNeeding(
  editor: SchemaEditor,
  part: Address,
  changed: Changed,
): Steps<Dependency[]> {
  return (yield* viewsBrokenBy(editor, changed)).map((view) =>
    dependency(addressAt('rule', view.id, definitionOf(view)?.ruleOid), part),
  );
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
): Steps<void> {
  const [view] = yield* viewsBrokenBy(editor, renamed);
  if (view === undefined) return;
  throw notSupported(
    `cannot rename column "${column}" because ${kindOf(view)} ${editor.displayName(view)} uses it as a field of a row`,
    'Drop the view, and create it again afterwards.',
  );
}
