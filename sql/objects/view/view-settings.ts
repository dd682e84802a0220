/** The ALTER VIEW actions that change a view's column defaults and options, leaving its query as it is. */
import type { Steps } from '../../../base/steps.ts';
import { queryOf } from '../../binder/queries/views.ts';
import type { ViewDescriptor } from '../../catalog/descriptors.ts';
import { qualifiedDefault } from '../../ddl/names/relation-literals.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { AlterTableAction } from '../../parser/ast/ast-schema.ts';
import { withModifier } from '../../types/sql-type.ts';
import { viewOptionsOf } from './create-view.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

type Action<K extends AlterTableAction['kind']> = Extract<AlterTableAction, { kind: K }>;

export function* setViewDefault(
  editor: SchemaEditor,
  view: ViewDescriptor,
  { column: { name }, expr }: Action<'set default'>,
): Steps<void> {
  const column = view.columns.find((each) => each.name === name);
  if (column === undefined) {
    const message = `column "${name}" of relation "${view.name}" does not exist`;
    throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, message);
  }
  const linked = expr && (yield* qualifiedDefault(editor, expr, column.type));
  const { expressions } = editor.ports;
  const type = withModifier(column.type, -1);
  const changed = {
    ...column,
    defaultSql: linked && (yield* evaluating(() => expressions.defaultSql(linked, name, type))),
    defaultOid: linked && (yield* editor.newObjectId(view.schema)),
  };
  const columns = view.columns.map((each) => (each === column ? changed : each));
  yield* editor.write({ ...view, columns, version: view.version + 1 });
}

export function setViewOptions(
  editor: SchemaEditor,
  view: ViewDescriptor,
  { parameters, reset, position }: Action<'set storage'>,
): Steps<void> {
  const stays = (name: string): boolean => parameters.every((each) => each.name !== name);
  const before = (view.options ?? []).map((option) => {
    const [name = '', value] = option.split('=');
    return { name, value, position };
  });
  const options = viewOptionsOf({
    query: queryOf(view),
    checkOption: stays('check_option') ? view.checkOption : undefined,
    options: [...before.filter(({ name }) => stays(name)), ...(reset ? [] : parameters)],
  });
  return editor.write({ ...view, ...options, version: view.version + 1 });
}
