/**
 * ALTER TABLE on a table in an inheritance or partition tree. Unless the statement has ONLY, each descendant is altered
 * once, after all of its parents, based on the changes made to those parents. Indexes, foreign keys and triggers
 * propagate to partitions at the end of the statement (see inheritance-propagation.ts).
 */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { namedIndexes } from '../../../catalog/descriptors.ts';
import { childIdsOf, isPartitioned } from '../../../catalog/partitions/inheritance-tree.ts';
import type { AlterTable, AlterTableAction } from '../../../parser/ast/ast-schema.ts';
import { alterTable, applyInOrder, requireAlterable } from '../alter-table.ts';
import type { Alteration, PendingRowWork } from '../alteration.ts';
import { alterWith } from '../alteration.ts';
import { attachIndex, applyInheritanceAction } from './inheritance-attach.ts';
import { makeCheckLocal } from './inheritance-checks.ts';
import type { TableChanges } from './inheritance-descendant.ts';
import { alterDescendant, applyAndRecord, noChanges } from './inheritance-descendant.ts';
import { changeTable, descendantsOf, tableWithId } from './inheritance-links.ts';
import { refuseInChild, refuseInPartitioned, refuseWithOnly } from './inheritance-restrictions.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';

export function* alterTableWithDescendants(
  editor: SchemaEditor,
  statement: AlterTable,
): Steps<void> {
  const found = yield* editor.find(statement.table);
  const [first] = statement.actions;
  if (found !== undefined && statement.objectType === 'index' && first?.kind === 'family') {
    yield* attachIndex(editor, statement.table, first);
    return;
  }
  const before = found?.descriptor;
  const actions = statement.actions.filter(({ kind }) => kind !== 'family');
  const isTable = found?.kind === 'table' && before?.kind === 'table';
  if (!isTable || (before.family === undefined && actions.length === statement.actions.length)) {
    yield* alterTable(editor, statement);
    return;
  }
  yield* requireAlterable(editor, statement, found);
  const changes = noChanges(before);
  const { only: isOnly } = statement;
  /** The actions that every descendant repeats unchanged. */
  const repeated: AlterTableAction[] = [];
  // The default or check of a new column may call a function that reads the tree. All its tables then need the column.
  const rowWork: PendingRowWork | undefined = actions.every(({ kind }) => kind === 'add column')
    ? []
    : undefined;
  yield* alterWith(
    editor,
    before,
    (alteration) =>
      applyInOrder(alteration, actions, function* (action): Steps<boolean> {
        const isChanged = yield* applyToNamed(alteration, action, { changes, isOnly });
        if (!isOnly) repeated.push(...actionsForDescendants(alteration, action, isChanged));
        return isChanged;
      }),
    rowWork,
  );
  if (isOnly && isPartitioned(before)) yield* markNewIndexesIncomplete(editor, before);
  const done = new Map([[before.id, changes]]);
  for (const id of yield* parentsFirst(editor, before)) {
    done.set(id, yield* alterDescendant(editor, id, { done, repeated, isOnly, rowWork }));
  }
  for (const work of rowWork ?? []) yield* work();
  for (const action of statement.actions) {
    if (action.kind !== 'family') continue;
    yield* applyInheritanceAction(editor, yield* tableWithId(editor, before.id), action);
  }
}

/** Applies an action to the table that the statement names. */
function* applyToNamed(
  alteration: Alteration,
  action: AlterTableAction,
  { changes, isOnly }: { readonly changes: TableChanges; readonly isOnly: boolean },
): Steps<boolean> {
  const { editor, before } = alteration;
  alteration.recurses = !isOnly;
  yield* refuseInChild(editor, before, action);
  yield* refuseInPartitioned(editor, before, action);
  const check = action.kind === 'add constraint' ? action.constraint : undefined;
  if (check?.kind === 'check' && (yield* makeCheckLocal(alteration, check))) return true;
  const isRefusedEarly = action.kind === 'set not null' || action.kind === 'drop expression';
  if (isOnly && isRefusedEarly) yield* refuseWithOnly(editor, before, action);
  const isChanged = yield* applyAndRecord(alteration, action, changes);
  if (isOnly && isChanged && !isRefusedEarly) yield* refuseWithOnly(editor, before, action);
  return isChanged;
}

function actionsForDescendants(
  { builder }: Alteration,
  action: AlterTableAction,
  isChanged: boolean,
): readonly AlterTableAction[] {
  const isInheritedCheck = (name: string): boolean =>
    builder.checks.some((check) => check.name === name && check.noInherit !== true);
  switch (action.kind) {
    case 'rename column':
    case 'set type':
    case 'set default':
    case 'set not null':
    case 'set expression':
    case 'drop expression':
      return [action];
    case 'tuning': {
      const change = action.tuning.kind === 'of column' ? action.tuning.change.kind : undefined;
      return change === 'set statistics' || change === 'set storage' ? [action] : [];
    }
    case 'rename constraint':
      return isInheritedCheck(action.to.name) ? [action] : [];
    case 'validate constraint':
      return isChanged && isInheritedCheck(action.name.name) ? [action] : [];
    case 'add constraint': {
      const { constraint, position } = action;
      if (constraint.kind !== 'unique' || !constraint.isPrimaryKey) return [];
      const key = builder.indexes.find((index) => index.isPrimaryKey) ?? builder.primary;
      return key.columns.map(({ columnId }) => {
        const { name } = must(builder.columns.find(({ id }) => id === columnId));
        return { kind: 'set not null', column: { name, position }, notNull: true, position };
      });
    }
    default:
      return [];
  }
}

/**
 * Marks the indexes that ALTER TABLE ONLY added to a partitioned table as invalid. They become valid once every
 * partition has attached a matching index.
 */
function* markNewIndexesIncomplete(editor: SchemaEditor, before: TableDescriptor): Steps<void> {
  const table = yield* tableWithId(editor, before.id);
  if (childIdsOf(table).length === 0) return;
  const had = new Set(namedIndexes(before).map(({ oid }) => oid));
  for (const { name } of namedIndexes(table).filter(({ oid }) => !had.has(oid))) {
    yield* changeTable(editor, table.id, (builder) => {
      builder.changeIndex(name, (index) => ({ ...index, lacksParts: true }));
    });
  }
}

/** Returns the ids of all descendants in topological order, so that each comes after its parents. */
function* parentsFirst(editor: SchemaEditor, root: TableDescriptor): Steps<number[]> {
  const tables = new Map([root, ...(yield* descendantsOf(editor, root))].map((t) => [t.id, t]));
  const ordered = new Set([root.id]);
  // The loop also visits the ids that it adds to the set.
  for (const id of ordered) {
    for (const childId of childIdsOf(must(tables.get(id)))) {
      const parentIds = tables.get(childId)?.family?.parentIds;
      if (parentIds?.every((each) => ordered.has(each) || !tables.has(each))) ordered.add(childId);
    }
  }
  return [...ordered].slice(1);
}
