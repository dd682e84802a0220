/** Rejects ALTER TABLE actions that would make a table inconsistent with its parents, children or partitions. */
import type { Steps } from '../../../../base/steps.ts';
import type { ColumnDescriptor, TableDescriptor } from '../../../catalog/descriptors.ts';
import { namedIndexes } from '../../../catalog/descriptors.ts';
import {
  childIdsOf,
  isPartition,
  isPartitioned,
} from '../../../catalog/partitions/inheritance-tree.ts';
import { rejectsNull } from '../../../catalog/tables/not-null.ts';
import { SqlError, notSupported } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { AlterTableAction } from '../../../parser/ast/ast-schema.ts';
import { referencesTo } from '../constraints/foreign-keys.ts';
import { descendantsOf, parentsOf } from './inheritance-links.ts';
import {
  invalidTable,
  rejectIfInPartitionKey,
  inheritableChecks,
  wrongTable,
  differentGeneration,
} from './inheritance-rules.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';

const WITHOUT_ONLY = 'Do not specify the ONLY keyword.';

export function columnNamed(
  { columns }: Pick<TableDescriptor, 'columns'>,
  name: string,
): ColumnDescriptor | undefined {
  return columns.find((column) => column.name === name && !column.isHidden);
}

export function hasInheritableCheck(table: Pick<TableDescriptor, 'checks'>, name: string): boolean {
  return inheritableChecks(table).some((check) => check.name === name);
}

/** Rejects an action on a column or constraint that the table inherits. Such a change must be made on the parent. */
export function* refuseInChild(
  editor: SchemaEditor,
  table: TableDescriptor,
  action: AlterTableAction,
): Steps<void> {
  const parents = yield* parentsOf(editor, table);
  const mustBeLocal = (name: string, verb: string): void => {
    if (!parents.some((parent) => columnNamed(parent, name))) return;
    throw invalidTable(`cannot ${verb} inherited column "${name}"`);
  };
  const isInheritedCheck = (name: string): boolean =>
    parents.some((parent) => hasInheritableCheck(parent, name));
  const isPartOfParent = (name: string): boolean =>
    [...namedIndexes(table).filter((index) => index.isConstraint), ...table.foreignKeys].some(
      (part) => part.name === name && part.parentOid !== undefined,
    );
  switch (action.kind) {
    case 'drop column':
      mustBeLocal(action.column.name, 'drop');
      return;
    case 'set type':
      mustBeLocal(action.column.name, 'alter');
      return;
    case 'rename column':
      mustBeLocal(action.from.name, 'rename');
      return;
    case 'set expression':
      if (
        parents.every(
          (parent) => columnNamed(parent, action.column.name)?.generatedSql === undefined,
        )
      )
        return;
      throw differentGeneration();
    case 'drop expression':
      if (!parents.some((parent) => columnNamed(parent, action.column.name))) return;
      throw invalidTable('cannot drop generation expression from inherited column');
    case 'rename constraint':
      if (!isInheritedCheck(action.from.name)) return;
      throw invalidTable(`cannot rename inherited constraint "${action.from.name}"`);
    case 'drop constraint': {
      const { name } = action.name;
      if (!isInheritedCheck(name) && !isPartOfParent(name)) return;
      throw invalidTable(`cannot drop inherited constraint "${name}" of relation "${table.name}"`);
    }
    case 'alter constraint': {
      const key = table.foreignKeys.find(({ name }) => name === action.name.name);
      if (key?.parentOid === undefined) return;
      throw new SqlError(
        SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
        `cannot alter constraint "${key.name}" on relation "${table.name}"`,
        { hint: 'You may alter the constraint it derives from instead.' },
      );
    }
    case 'of type':
      if (action.type === undefined || parents.length === 0) return;
      throw wrongTable('typed tables cannot inherit');
    case 'add column':
      if (isPartition(table)) throw wrongTable('cannot add column to a partition');
      return;
    case 'set not null': {
      const { name } = action.column;
      if (action.notNull || !isPartition(table)) return;
      if (!parents.flatMap((parent) => columnNamed(parent, name) ?? []).some(rejectsNull)) return;
      throw invalidTable(`column "${name}" is marked NOT NULL in parent table`);
    }
    default:
  }
}

export function* refuseInPartitioned(
  editor: SchemaEditor,
  table: TableDescriptor,
  action: AlterTableAction,
): Steps<void> {
  if (!isPartitioned(table)) return;
  if (action.kind === 'leader preference') {
    throw notSupported(
      'cannot set a leader preference on a partitioned table',
      'Set it on each partition instead.',
    );
  }
  const tuning = action.kind === 'tuning' ? action.tuning.kind : undefined;
  if (tuning === 'cluster on' || tuning === 'set without cluster') {
    throw notSupported('cannot mark index clustered in partitioned table');
  }

  if (action.kind === 'drop column') rejectIfInPartitionKey(table, action.column.name, 'drop');
  if (action.kind !== 'set type') return;
  const { name } = action.column;
  rejectIfInPartitionKey(table, name, 'alter');
  const id = columnNamed(table, name)?.id ?? 0;
  const references = yield* referencesTo(editor, table);
  if (!references.some((each) => each.key.referencedColumnIds.includes(id))) return;
  throw notSupported(
    'changing the type of a referenced column of a partitioned table is not supported',
    'Drop the foreign key, and add it again afterwards.',
  );
}

/**
 * Rejects an ALTER TABLE ONLY action that must also be applied to the children. `table` is the descriptor from before
 * the statement.
 */
export function* refuseWithOnly(
  editor: SchemaEditor,
  table: TableDescriptor,
  action: AlterTableAction,
): Steps<void> {
  const constraint = action.kind === 'add constraint' ? action.constraint : undefined;
  if (isPartitioned(table) && constraint?.kind === 'foreign key') {
    throw wrongTable(
      `cannot use ONLY for foreign key on partitioned table "${table.name}" referencing relation "${constraint.table.name}"`,
    );
  }
  if (childIdsOf(table).length === 0) return;
  const message = neededInChildren(table, action);
  if (message !== undefined) throw invalidTable(message);
  if (isPartitioned(table)) yield* refuseWithoutPartitions(editor, table, action);
}

function neededInChildren(table: TableDescriptor, action: AlterTableAction): string | undefined {
  switch (action.kind) {
    case 'add column':
      return 'column must be added to child tables too';
    case 'rename column':
      return `inherited column "${action.from.name}" must be renamed in child tables too`;
    case 'set type':
      return `type of inherited column "${action.column.name}" must be changed in child tables too`;
    case 'add constraint':
      if (action.constraint.kind !== 'check' || action.constraint.noInherit) return undefined;
      return 'constraint must be added to child tables too';
    case 'rename constraint':
      if (!hasInheritableCheck(table, action.from.name)) return undefined;
      return `inherited constraint "${action.from.name}" must be renamed in child tables too`;
    case 'validate constraint':
      if (!hasInheritableCheck(table, action.name.name)) return undefined;
      return 'constraint must be validated on child tables too';
    case 'set expression':
      throw differentGeneration();
    case 'drop expression':
      throw notSupported('ALTER TABLE / DROP EXPRESSION must be applied to child tables too');
    default:
      return undefined;
  }
}

function* refuseWithoutPartitions(
  editor: SchemaEditor,
  table: TableDescriptor,
  action: AlterTableAction,
): Steps<void> {
  const fromOnly = 'from only the partitioned table when partitions exist';
  if (action.kind === 'drop column') {
    throw invalidTable(`cannot drop column ${fromOnly}`, WITHOUT_ONLY);
  }
  const isCheck = action.kind === 'drop constraint' && hasInheritableCheck(table, action.name.name);
  if (isCheck || (action.kind === 'set not null' && !action.notNull)) {
    throw invalidTable(`cannot remove constraint ${fromOnly}`, WITHOUT_ONLY);
  }
  const constraint = action.kind === 'add constraint' ? action.constraint : undefined;
  const keyed = constraint?.kind === 'unique' && constraint.isPrimaryKey ? constraint.columns : [];
  for (const { name } of action.kind === 'set not null' ? [action.column] : keyed) {
    const below = yield* descendantsOf(editor, table);
    const nullable = below.find((each) => columnNamed(each, name)?.isNotNull === false);
    if (nullable === undefined) continue;
    throw invalidTable('constraint must be added to child tables too', WITHOUT_ONLY).with({
      detail: `Column "${name}" of relation "${nullable.name}" is not already NOT NULL.`,
    });
  }
}
