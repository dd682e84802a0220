/**
 * ALTER VIEW and DROP VIEW. Also finds the views and policies that depend on a relation or column that is being changed
 * or dropped.
 */
import type { Steps } from '../../src/base/steps.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { AlterTableAction } from '../parser/ast/ast-schema.ts';
import { sqlWithNames } from './create-view.ts';
import type { Dependent } from './dependents.ts';
import { dropDependents } from './dependents.ts';
import type { Descriptor, ViewDescriptor } from '../catalog/descriptors.ts';
import { policiesNaming, policyAsDependent } from './policies.ts';
import { changeOwner } from './roles/owners.ts';
import type { SchemaEditor } from './schema-change.ts';
import { checkColumnName } from '../catalog/table-builder.ts';
import { cannotAlter } from './table-tuning.ts';
import { definitionOf, kindOf } from '../catalog/table-kinds.ts';
import { setViewDefault, setViewOptions } from './view-settings.ts';
import {
  removeRoutine,
  routinesUsing,
  describeRoutine,
  typeIdsOf,
} from './routines/stored-routines.ts';
import { triggersAsDependents } from './triggers/stored-triggers.ts';
import { viewsBrokenBy } from './indirect-readers.ts';

/** Runs ALTER VIEW, or ALTER TABLE on a view. */
export function* alterView(
  editor: SchemaEditor,
  before: ViewDescriptor,
  actions: readonly AlterTableAction[],
): Steps<void> {
  yield* editor.requireOwner(before);
  for (const action of actions) {
    const view = definitionOf(yield* editor.ports.catalog.descriptorInTxn(before.id)) ?? before;
    switch (action.kind) {
      case 'owner to':
        yield* changeOwner(editor, view, action.name);
        break;
      case 'rename table':
        yield* editor.requireCreatePrivilege(view.schema);
        yield* moveView(editor, view, { schema: view.schema, name: action.name.name });
        break;
      case 'set schema': {
        const schema = yield* editor.schemaToMoveTo(action.name.name, view.schema);
        if (schema !== view.schema) yield* moveView(editor, view, { schema, name: view.name });
        break;
      }
      case 'rename column':
        yield* renameColumn(editor, view, action.from.name, action.to.name);
        break;
      case 'set default':
        yield* setViewDefault(editor, view, action);
        break;
      case 'set storage':
        yield* setViewOptions(editor, view, action);
        break;
      default:
        throw cannotAlter(action, view.name, 'views');
    }
  }
}

function* moveView(
  editor: SchemaEditor,
  view: ViewDescriptor,
  after: { readonly schema: string; readonly name: string },
): Steps<void> {
  yield* editor.requireFreeName(after.schema, after.name);
  yield* editor.requireNoTypeNamed(after.schema, after.name);
  yield* editor.ports.catalog.removeName(view.schema, view.name);
  yield* editor.takeName(after.schema, after.name, { kind: 'view', id: view.id });
  yield* editor.writeView({ ...view, ...after, version: view.version + 1 }, view);
}

function* renameColumn(
  editor: SchemaEditor,
  view: ViewDescriptor,
  from: string,
  to: string,
): Steps<void> {
  if (!view.columns.some(({ name }) => name === from)) {
    throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, `column "${from}" does not exist`);
  }
  if (view.columns.some(({ name }) => name === to)) {
    const message = `column "${to}" of relation "${view.name}" already exists`;
    throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, message);
  }
  checkColumnName(to);
  const columns = view.columns.map((each) => (each.name === from ? { ...each, name: to } : each));
  const sql = sqlWithNames(view, columns);
  yield* editor.writeView({ ...view, columns, sql, version: view.version + 1 }, view);
}

export function* dropOneView(
  editor: SchemaEditor,
  view: ViewDescriptor,
  how: { readonly cascade: boolean; readonly gone: ReadonlySet<number> },
): Steps<void> {
  const target = `view ${editor.displayName(view)}`;
  if (view.extensionOid !== undefined) {
    const all = yield* editor.ports.catalog.extensions();
    const whole = `extension ${all.find(({ oid }) => oid === view.extensionOid)?.name}`;
    const message = `cannot drop ${target} because ${whole} requires it`;
    const hint = `You can drop ${whole} instead.`;
    throw new SqlError(SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST, message, { hint });
  }
  const dependents = yield* readersAsDependents(editor, view, target, how.gone);
  yield* dropDependents(editor, target, dependents, how.cascade);
  yield* editor.dropView(view);
}

/**
 * Returns the views, routines, triggers and policies that depend on a relation or one of its columns, directly or
 * transitively. `on` is the name of the relation or column in messages.
 */
export function* readersAsDependents(
  editor: SchemaEditor,
  relation: Descriptor,
  on: string,
  gone: ReadonlySet<number>,
  columnId?: number,
): Steps<Dependent[]> {
  const seen = new Set(gone);
  const found: Dependent[] = [];
  const gather = function* (id: number, name: string, needed?: number): Steps<void> {
    for (const view of yield* viewsOf(editor, id, needed)) {
      if (seen.has(view.id)) continue;
      seen.add(view.id);
      const what = `${kindOf(view)} ${editor.displayName(view)}`;
      found.push({ what, on: name, drop: () => dropReader(editor, view.id) });
      yield* gather(view.id, what);
    }
    for (const routine of yield* routinesUsing(editor, id, needed)) {
      if (seen.has(routine.id)) continue;
      seen.add(routine.id);
      const what = describeRoutine(editor, routine);
      found.push({
        what,
        on: typeIdsOf(routine).includes(id) ? name.replace(/^(table|view) /, 'type ') : name,
        drop: () => removeRoutine(editor, routine),
      });
      yield* gather(routine.id, what);
      found.push(...(yield* editor.ports.expressionsCalling(editor, routine, seen)));
    }
    if (needed === undefined) found.push(...(yield* triggersAsDependents(editor, id, name, seen)));
    for (const place of yield* policiesNaming(editor, id, needed)) {
      if (!seen.has(place.table.id)) found.push(policyAsDependent(editor, place, name));
    }
  };
  yield* gather(relation.id, on, columnId);
  return found;
}

/** Drops a view or materialized view, unless it has already been dropped. */
export function* dropReader(editor: SchemaEditor, id: number): Steps<void> {
  const view = yield* editor.ports.catalog.descriptorInTxn(id);
  if (view?.kind === 'view') yield* editor.dropView(view);
  if (view?.kind === 'table') yield* editor.dropTable(view);
}

/**
 * Returns the views and materialized views that read a relation. With `columnId`, returns only those that need that
 * column.
 */
export function* viewsOf(
  editor: SchemaEditor,
  relationId: number,
  columnId?: number,
): Steps<Descriptor[]> {
  const { catalog } = editor.ports;
  const views: Descriptor[] = [];
  for (const id of yield* catalog.readersOf(relationId)) {
    const view = yield* catalog.descriptorInTxn(id);
    const definition = definitionOf(view);
    if (view === undefined || definition === undefined) continue;
    const use = definition.uses?.find((each) => each.relationId === relationId);
    const needs = use?.columns.some((column) => column.id === columnId && column.isNeeded);
    if (columnId === undefined || needs === true) views.push(view);
  }
  const table = columnId === undefined ? undefined : yield* catalog.descriptorInTxn(relationId);
  if (table?.kind !== 'table') return views;
  // Simulate the drop by blanking the column's name. The column keeps its position, so the table's indexes and the
  // aliases of later columns stay valid.
  const columns = table.columns.map((each) =>
    each.id === columnId ? { ...each, name: '' } : each,
  );
  const indirect = yield* viewsBrokenBy(editor, { ...table, columns });
  return [...new Set([...views, ...indirect])];
}

/** Returns the views as dependents, together with everything that depends on them. */
export function* viewsAsDependents(
  editor: SchemaEditor,
  views: readonly Descriptor[],
  on: string,
): Steps<Dependent[]> {
  const found = new Map<string, Dependent>();
  for (const view of views) {
    const what = `${kindOf(view)} ${editor.displayName(view)}`;
    const own = { what, on, drop: () => dropReader(editor, view.id) };
    for (const each of [own, ...(yield* readersAsDependents(editor, view, what, new Set()))]) {
      if (!found.has(each.what)) found.set(each.what, each);
    }
  }
  return [...found.values()];
}

export function usedByView(editor: SchemaEditor, view: Descriptor, column: string): SqlError {
  return notSupported('cannot alter type of a column used by a view or rule').with({
    detail: `rule _RETURN on ${kindOf(view)} ${editor.displayName(view)} depends on column "${column}"`,
  });
}
