/**
 * `fenced_by` in an inheritance or partition tree. The rows of a child are also rows of its parent, so every descendant
 * of a fenced table is fenced by the same lock. Each has its own copy of the parameter, which a direct write finds.
 */
import type { Steps } from '../../../../base/steps.ts';
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { FENCED_BY, fencedBy } from '../../../catalog/tables/fenced-by.ts';
import { requireTokenUnlessEmpty } from '../fenced-tables.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { SqlError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { parametersAfter } from '../storage-parameters.ts';
import { changeTable, descendantsOf, parentsOf, tableWithId } from './inheritance-links.ts';

/** Passes a change of the parameter down the tree. `before` is the table before the statement. */
export function* propagateFencedBy(
  editor: SchemaEditor,
  table: TableDescriptor,
  before: TableDescriptor | undefined,
): Steps<void> {
  const [lock, oldLock] = [fencedBy(table), fencedBy(before)];
  if (lock === oldLock) return;
  for (const parent of yield* parentsOf(editor, table)) {
    if ((fencedBy(parent) ?? lock) !== lock) throw differentLock(table, parent);
  }
  for (const child of yield* descendantsOf(editor, table))
    yield* copyFencedBy(editor, table, child, oldLock);
}

/** Fences a table that has just become a child. The rows that it adds to a fenced parent need a token. */
export function* fenceNewChild(
  editor: SchemaEditor,
  parent: TableDescriptor,
  childId: number,
): Steps<void> {
  if (fencedBy(parent) === undefined) return;
  for (const table of yield* subtreeOf(editor, childId)) {
    yield* copyFencedBy(editor, parent, table, undefined);
    yield* requireTokenUnlessEmpty(editor, yield* tableWithId(editor, table.id));
  }
}

/** The rows that a child takes out of a fenced parent need a token. The child stays fenced. */
export function* requireTokenToDetach(
  editor: SchemaEditor,
  parent: TableDescriptor,
  childId: number,
): Steps<void> {
  if (fencedBy(parent) === undefined) return;
  for (const table of yield* subtreeOf(editor, childId)) {
    // The parent's lock counts, because this statement may have reset the child's parameter.
    yield* requireTokenUnlessEmpty(editor, { ...table, parameters: parent.parameters });
  }
}

/** Dropping a table needs a token if that removes rows from a fenced ancestor that stays. */
export function* requireTokenToDrop(
  editor: SchemaEditor,
  table: TableDescriptor,
  stays: (id: number) => boolean,
): Steps<void> {
  if (fencedBy(table) === undefined) return;
  // The loop also visits the ids that it adds. Children are dropped before their parents.
  const ancestorIds = new Set(table.family?.parentIds);
  for (const id of ancestorIds) {
    const ancestor = yield* editor.descriptor(id);
    if (ancestor?.kind !== 'table' || fencedBy(ancestor) === undefined) continue;
    if (stays(id)) return yield* requireTokenUnlessEmpty(editor, table, 'drop');
    for (const parentId of ancestor.family?.parentIds ?? []) ancestorIds.add(parentId);
  }
}

function* subtreeOf(editor: SchemaEditor, id: number): Steps<TableDescriptor[]> {
  const table = yield* tableWithId(editor, id);
  return [table, ...(yield* descendantsOf(editor, table))];
}

/** `replaced` is the lock that the ancestor had before. Any other lock of the table is an error. */
function* copyFencedBy(
  editor: SchemaEditor,
  ancestor: TableDescriptor,
  table: TableDescriptor,
  replaced: string | undefined,
): Steps<void> {
  const [lock, own] = [fencedBy(ancestor), fencedBy(table)];
  if (own === lock) return;
  if (own !== undefined && own !== replaced) throw differentLock(table, ancestor);
  const parameter = { name: FENCED_BY, value: lock, position: 0 };
  yield* changeTable(editor, table.id, (builder) => {
    builder.parameters = parametersAfter(builder.parameters, [parameter], lock === undefined);
  });
}

function differentLock(table: TableDescriptor, ancestor: TableDescriptor): SqlError {
  return new SqlError(
    SQLSTATE.INVALID_TABLE_DEFINITION,
    `table "${table.name}" must be fenced by the same lock as its ancestor "${ancestor.name}"`,
    { hint: `Set or reset ${FENCED_BY} on the topmost fenced table.` },
  );
}
