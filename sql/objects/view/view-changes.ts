/** ALTER VIEW. */
import type { Steps } from '../../../base/steps.ts';
import type { ViewDescriptor } from '../../catalog/descriptors.ts';
import { checkColumnName } from '../../catalog/tables/table-builder.ts';
import { definitionOf } from '../../catalog/tables/table-kinds.ts';
import { alterObject, moveOf } from '../../ddl/alter-object.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AlterTableAction } from '../../parser/ast/ast-schema.ts';
import { sqlWithNames } from './create-view.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { cannotAlter } from '../table/table-tuning.ts';
import { setViewDefault, setViewOptions } from './view-settings.ts';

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
      case 'rename table':
      case 'set schema':
        yield* alterObject(editor, view, moveOf(action));
        break;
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
  yield* editor.write({ ...view, columns, sql, version: view.version + 1 });
}
