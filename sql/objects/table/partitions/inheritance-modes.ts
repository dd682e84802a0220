/** `concurrency_mode` in an inheritance or partition tree. Each table has its own copy, which a direct write finds. */
import type { Steps } from '../../../../base/steps.ts';
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { CONCURRENCY_MODE } from '../../../catalog/tables/concurrency-mode.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { parametersAfter } from '../storage-parameters.ts';
import { changeTable, descendantsOf, tableWithId } from './inheritance-links.ts';

/** Passes a change of the parameter down the tree. `before` is the table before the statement. */
export function* propagateMode(
  editor: SchemaEditor,
  table: TableDescriptor,
  before: TableDescriptor | undefined,
): Steps<void> {
  if (modeOf(table) === modeOf(before)) return;
  yield* replaceMode(editor, yield* descendantsOf(editor, table), modeOf(before), modeOf(table));
}

export function* inheritMode(
  editor: SchemaEditor,
  parent: TableDescriptor,
  childId: number,
): Steps<void> {
  if (modeOf(parent) === undefined) return;
  const child = yield* tableWithId(editor, childId);
  yield* replaceMode(
    editor,
    [child, ...(yield* descendantsOf(editor, child))],
    undefined,
    modeOf(parent),
  );
}

/** A table that has a mode other than `old` keeps it. */
function* replaceMode(
  editor: SchemaEditor,
  tables: readonly TableDescriptor[],
  old: string | undefined,
  value: string | undefined,
): Steps<void> {
  const parameter = { name: CONCURRENCY_MODE, value, position: 0 };
  for (const table of tables) {
    if (modeOf(table) === value || (modeOf(table) ?? old) !== old) continue;
    yield* changeTable(editor, table.id, (builder) => {
      builder.parameters = parametersAfter(builder.parameters, [parameter], value === undefined);
    });
  }
}

function modeOf(table: TableDescriptor | undefined): string | undefined {
  return table?.parameters?.[CONCURRENCY_MODE]?.toLowerCase();
}
