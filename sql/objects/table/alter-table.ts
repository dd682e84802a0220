/**
 * The entry point of ALTER TABLE. It resolves the relation and dispatches each action. All actions of a statement
 * together produce one new version of the table.
 */
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { requirePermanentTable } from '../../catalog/temporary/temporary-checks.ts';
import { alterObject, moveOf } from '../../ddl/alter-object.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AlterTable, AlterTableAction } from '../../parser/ast/ast-schema.ts';
import { addColumnAction, dropColumn, setNotNull, setType } from './columns/alter-columns.ts';
import { setExpression } from './columns/set-expression.ts';
import {
  addConstraintAction,
  dropConstraint,
  alterConstraint,
  validateConstraint,
} from './constraints/alter-constraints.ts';
import { addIdentity, dropIdentity, refuseDefault, setIdentity } from './columns/alter-identity.ts';
import { renameColumn, renameConstraint, renameIndex } from './alter-names.ts';
import { inOrder, isEarly } from './alter-order.ts';
import type { Action, Alteration } from './alteration.ts';
import { alterWith } from './alteration.ts';
import { setDefault } from './columns/column-defaults.ts';
import { dropExpression } from './columns/generated-columns.ts';
import { renameNotNull, withNotNullResolved } from './constraints/not-null-constraints.ts';
import { preferLeaders } from './leader-preference.ts';
import { changeRowSecurity } from '../policy/policies.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { Found } from '../../ddl/names/schema-names.ts';
import { checkTableParameters, parametersAfter } from './storage-parameters.ts';
import { checkMaterializedViewAction, tune, tuneIndex } from './table-tuning.ts';
import { switchTriggers } from '../trigger/trigger-changes.ts';
import { refuseForTypedTable, setTableType } from './typed-tables.ts';
import { alterView } from '../view/view-changes.ts';
import { lockIfPartitioned } from './partitions/inheritance-links.ts';

export function* alterTable(editor: SchemaEditor, statement: AlterTable): Steps<void> {
  const [only] = statement.actions;
  const found = yield* editor.find(statement.table);
  if (found !== undefined) requireViewKind(statement, found);
  if (found?.descriptor.kind === 'sequence' && only !== undefined && appliesToSequences(only)) {
    yield* alterObject(editor, found.descriptor, moveOf(only));
    return;
  }
  if (found?.descriptor.kind === 'view') {
    yield* alterView(editor, found.descriptor, statement.actions);
    return;
  }
  if (found?.kind === 'index' && only?.kind === 'rename table') {
    yield* renameIndex(editor, found, statement.table.name, only.name.name);
    return;
  }
  if (found?.kind === 'index' && found.descriptor.kind === 'table') {
    const index = { table: found.descriptor, name: statement.table.name };
    for (const action of statement.actions) yield* tuneIndex(editor, index, action);
    return;
  }
  if (found === undefined) {
    if (!statement.ifExists) throw yield* editor.notFoundError(statement.table);
    editor.ports.notice('00000', `relation "${statement.table.name}" does not exist, skipping`);
    return;
  }
  const before = yield* requireAlterable(editor, statement, found);
  yield* alterWith(editor, before, (alteration) =>
    applyInOrder(alteration, statement.actions, (action) => applyAction(alteration, action)),
  );
}

/** Checks that ALTER VIEW and ALTER MATERIALIZED VIEW name a relation of that kind. */
function requireViewKind(
  { objectType, table }: Pick<AlterTable, 'objectType' | 'table'>,
  found: Found,
): void {
  if (objectType.endsWith('view') && found.kind !== objectType) {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${table.name}" is not a ${objectType}`);
  }
}

/** Checks the relation's kind and that the user may alter it. Returns the table's descriptor. */
export function* requireAlterable(
  editor: SchemaEditor,
  { objectType, table, actions }: AlterTable,
  found: Found,
): Steps<TableDescriptor> {
  if (objectType === 'index' && actions[0]?.kind !== 'rename table') {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${table.name}" is not an index`);
  }
  requireViewKind({ objectType, table }, found);
  const before = yield* editor.requireTableOrMaterializedView(table);
  yield* editor.requireOwner(before);
  if (found.kind === 'materialized view') {
    for (const action of actions) checkMaterializedViewAction(before, action);
  }
  editor.requireNotInUse(before, 'ALTER TABLE', actions);
  if (actions.some(({ kind }) => kind !== 'leader preference' && kind !== 'split at'))
    yield* lockIfPartitioned(editor, before);
  return before;
}

/**
 * Applies the actions in PostgreSQL's order and returns true if any of them changed the table. The constraints of new
 * columns run as separate actions.
 */
export function* applyInOrder(
  alteration: Alteration,
  written: readonly AlterTableAction[],
  apply: (action: AlterTableAction) => Steps<boolean>,
): Steps<boolean> {
  const actions = written.map((action) => withNotNullResolved(alteration, action));
  let isChanged = false;
  for (const action of inOrder(actions.filter(isEarly))) {
    if (yield* apply(action)) isChanged = true;
  }
  const ofColumns = alteration.columnConstraints.map((constraint): AlterTableAction => {
    return { kind: 'add constraint', constraint, position: constraint.position };
  });
  for (const action of inOrder([...ofColumns, ...actions.filter((each) => !isEarly(each))])) {
    if (yield* apply(action)) isChanged = true;
  }
  return isChanged;
}

/** Returns true for the actions that ALTER TABLE also accepts on a sequence. */
function appliesToSequences(action: AlterTableAction): action is Action<'rename table'> {
  return ['rename table', 'set schema', 'owner to'].includes(action.kind);
}

/** Applies one action. Returns false if the action leaves the table's descriptor unchanged. */
export function* applyAction(alteration: Alteration, action: AlterTableAction): Steps<boolean> {
  const { builder } = alteration;
  yield* alteration.editor.ports.yieldIfDue();
  refuseForTypedTable(builder, action);
  switch (action.kind) {
    case 'of type':
      yield* setTableType(alteration.editor, builder, action.type);
      return true;
    case 'add column':
      return yield* addColumnAction(alteration, action);
    case 'drop column':
      return yield* dropColumn(alteration, action);
    case 'add constraint':
      yield* addConstraintAction(alteration, action.constraint);
      return true;
    case 'drop constraint':
      return yield* dropConstraint(alteration, action);
    case 'set default': {
      const column = builder.requireColumn(action.column.name);
      refuseDefault(alteration.before, column, action.expr === undefined);
      yield* setDefault(alteration.editor, builder, column, action.expr);
      return true;
    }
    case 'add identity':
      yield* addIdentity(alteration, action);
      return true;
    case 'set identity':
      yield* setIdentity(alteration, action);
      return true;
    case 'drop identity':
      return yield* dropIdentity(alteration, action);
    case 'set not null':
      return setNotNull(alteration, action);
    case 'set type':
      yield* setType(alteration, action);
      return true;
    case 'rename table':
    case 'set schema':
    case 'owner to':
      alteration.moves.push(moveOf(action));
      return false;
    case 'rename column':
      renameColumn(alteration, action.from.name, action.to.name);

      return true;
    case 'rename constraint':
      if (renameNotNull(alteration, action)) return true;
      yield* renameConstraint(alteration, action.from.name, action.to.name);
      return true;
    case 'set storage':
      // RESET is not validated, because PostgreSQL accepts unknown parameter names there.
      if (!action.reset) checkTableParameters(action.parameters);
      builder.parameters = parametersAfter(builder.parameters, action.parameters, action.reset);
      return builder.parameters !== alteration.before.parameters;

    case 'alter constraint':
      return alterConstraint(alteration, action);
    case 'validate constraint':
      return validateConstraint(alteration, action.name.name);
    case 'switch triggers':
      yield* switchTriggers(alteration.editor, builder, action);
      return true;
    case 'row security':
      changeRowSecurity(builder, action);
      return true;

    case 'leader preference': {
      const { editor, before } = alteration;
      requirePermanentTable(before);
      yield* preferLeaders(editor, before, action.places);
      return false;
    }
    case 'family':
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${builder.name}" is not a table`);
    case 'tuning':
      yield* tune(alteration.editor, builder, action.tuning);
      return true;
    case 'set expression':
      yield* setExpression(alteration, action);
      return true;
    case 'drop expression':
      return dropExpression(alteration.editor, builder, action);
    case 'split at':
      throw notSupported('SPLIT AT cannot be combined with other ALTER TABLE actions');
    case 'unsupported action':
      throw notSupported(`ALTER TABLE ... ${action.what} is not supported`);
  }
}
