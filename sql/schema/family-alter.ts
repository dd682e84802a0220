/** ALTER TABLE of a table with a family: what it says of columns is done in all tables below, unless it says ONLY. */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import type { ColumnDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { childIdsOf, isPartition, isPartitioned } from '../catalog/family-tree.ts';
import { serialType } from '../catalog/type-names.ts';
import { notSupported } from '../errors/sql-error.ts';
import type { AlterTable, AlterTableAction, ColumnConstraint } from '../parser/ast-schema.ts';
import { parseExpression } from '../parser/parse.ts';
import { sameType } from '../types/sql-type.ts';
import { inOrder } from './alter-order.ts';
import { alterTable, applyAction } from './alter-table.ts';
import { alterWith } from './alteration.ts';
import { attachIndex, changeRelatives } from './family-attach.ts';
import {
  changeTable,
  descendantsOf,
  ownWhatIsLeft,
  parentsOf,
  tableWithId,
} from './family-links.ts';
import { passChecks } from './family-passing.ts';
import { invalidTable, mismatch, mustBeNoKey, passedChecks, wrongTable } from './family-rules.ts';
import { referencesTo } from './foreign-keys.ts';
import { indexesIn } from './partition-parts.ts';
import type { SchemaEditor } from './schema-change.ts';
import type { TriggerDescriptor } from '../catalog/routines.ts';

type Action<K extends AlterTableAction['kind']> = Extract<AlterTableAction, { kind: K }>;

export function* alterInFamily(editor: SchemaEditor, statement: AlterTable): Steps<void> {
  const found = yield* editor.find(statement.table);
  const [first] = statement.actions;
  if (found !== undefined && statement.objectType === 'index' && first?.kind === 'family') {
    yield* attachIndex(editor, statement.table, first);
    return;
  }
  const before = found?.descriptor;
  const actions = statement.actions.filter(({ kind }) => kind !== 'family');
  const isPlain = found?.kind !== 'table' || before?.kind !== 'table';
  if (isPlain || (before.family === undefined && actions.length === statement.actions.length)) {
    yield* alterTable(editor, statement);
    return;
  }
  yield* editor.mustOwn(before);
  for (const action of actions) {
    yield* checkAsChild(editor, before, action);
    yield* checkKeys(editor, before, action);
    if (statement.only) yield* checkOnly(editor, before, action);
  }
  yield* alterTable(editor, { ...statement, actions });
  if (statement.only) yield* leaveBelow(editor, before);
  else yield* alterBelow(editor, before, actions, { named: before.id, seen: new Set() });
  for (const action of statement.actions) {
    if (action.kind !== 'family') continue;
    yield* changeRelatives(editor, yield* tableWithId(editor, before.id), action);
  }
}

function columnNamed({ columns }: TableDescriptor, name: string): ColumnDescriptor | undefined {
  return columns.find((column) => column.name === name && !column.isHidden);
}

/** What it has of a parent is that one's to change. */
function* checkAsChild(
  editor: SchemaEditor,
  table: TableDescriptor,
  action: AlterTableAction,
): Steps<void> {
  const parents = yield* parentsOf(editor, table);
  const mustBeOwn = (name: string, verb: string): void => {
    if (!parents.some((parent) => columnNamed(parent, name))) return;
    throw invalidTable(`cannot ${verb} inherited column "${name}"`);
  };
  if (action.kind === 'drop column') mustBeOwn(action.column.name, 'drop');
  if (action.kind === 'set type') mustBeOwn(action.column.name, 'alter');
  if (action.kind === 'rename column') mustBeOwn(action.from.name, 'rename');
  if (action.kind === 'rename constraint') {
    const { name } = action.from;
    const isInherited = parents.some(({ checks }) => checks.some((check) => check.name === name));
    if (isInherited) throw invalidTable(`cannot rename inherited constraint "${name}"`);
  }
  if (!isPartition(table)) return;
  if (action.kind === 'add column') throw wrongTable('cannot add column to a partition');
  if (action.kind !== 'set not null' || action.notNull) return;
  const { name } = action.column;
  if (columnNamed(must(parents[0]), name)?.isNotNull !== true) return;
  throw invalidTable(`column "${name}" is marked NOT NULL in parent table`);
}

function* checkKeys(
  editor: SchemaEditor,
  table: TableDescriptor,
  action: AlterTableAction,
): Steps<void> {
  if (action.kind === 'leader preference' && isPartitioned(table)) {
    throw notSupported('a partitioned table has no rows to lead', 'Say it of each partition.');
  }
  if (action.kind === 'drop column') mustBeNoKey(table, action.column.name, 'drop');
  if (action.kind !== 'set type' || !isPartitioned(table)) return;
  const { name } = action.column;
  mustBeNoKey(table, name, 'alter');
  const id = columnNamed(table, name)?.id ?? 0;
  const references = yield* referencesTo(editor, table);
  if (!references.some(({ key }) => key.referencedColumnIds.includes(id))) return;
  throw notSupported(
    'changing the type of a referenced column of a partitioned table is not supported',
    'Drop the foreign key, and add it again afterwards.',
  );
}

const WITHOUT_ONLY = 'Do not specify the ONLY keyword.';

/** What cannot be done without the tables below. */
function* checkOnly(
  editor: SchemaEditor,
  table: TableDescriptor,
  action: AlterTableAction,
): Steps<void> {
  const isWhole = isPartitioned(table);
  const constraint = action.kind === 'add constraint' ? action.constraint : undefined;
  if (isWhole && constraint?.kind === 'foreign key') {
    throw wrongTable(
      `cannot use ONLY for foreign key on partitioned table "${table.name}" referencing relation "${constraint.table.name}"`,
    );
  }
  if (childIdsOf(table).length === 0) return;
  if (action.kind === 'add column') throw invalidTable('column must be added to child tables too');
  if (action.kind === 'rename column') {
    throw invalidTable(
      `inherited column "${action.from.name}" must be renamed in child tables too`,
    );
  }
  if (action.kind === 'set type') {
    const { name } = action.column;
    throw invalidTable(`type of inherited column "${name}" must be changed in child tables too`);
  }
  if (constraint?.kind === 'check' && !constraint.noInherit) {
    throw invalidTable('constraint must be added to child tables too');
  }
  if (!isWhole) return;
  const fromOnly = 'from only the partitioned table when partitions exist';
  if (action.kind === 'drop column')
    throw invalidTable(`cannot drop column ${fromOnly}`, WITHOUT_ONLY);
  const isCheck =
    action.kind === 'drop constraint' && table.checks.some((c) => c.name === action.name.name);
  if (isCheck || (action.kind === 'set not null' && !action.notNull)) {
    throw invalidTable(`cannot remove constraint ${fromOnly}`, WITHOUT_ONLY);
  }
  const keyed = constraint?.kind === 'unique' && constraint.isPrimaryKey ? constraint.columns : [];
  for (const { name } of action.kind === 'set not null' ? [action.column] : keyed) {
    const below = yield* descendantsOf(editor, table);
    const open = below.find((each) => columnNamed(each, name)?.isNotNull === false);
    if (open === undefined) continue;
    throw invalidTable('constraint must be added to child tables too', WITHOUT_ONLY).with({
      detail: `Column "${name}" of relation "${open.name}" is not already NOT NULL.`,
    });
  }
}

/** After ONLY: new keys of a partitioned table wait for their parts, and children own what the parent has given up. */
function* leaveBelow(editor: SchemaEditor, before: TableDescriptor): Steps<void> {
  const table = yield* tableWithId(editor, before.id);
  if (childIdsOf(table).length === 0) return;
  if (isPartitioned(table)) {
    const had = new Set(indexesIn(before).map(({ oid }) => oid));
    for (const { name } of indexesIn(table).filter(({ oid }) => !had.has(oid))) {
      yield* changeTable(editor, table.id, (builder) => {
        builder.changeIndex(name, (index) => ({ ...index, lacksParts: true }));
      });
    }
    return;
  }
  const sizeOf = ({ columns, checks }: TableDescriptor): number =>
    columns.filter(({ isHidden }) => !isHidden).length + checks.length;
  for (const id of sizeOf(table) === sizeOf(before) ? [] : childIdsOf(table)) {
    const parents = yield* parentsOf(editor, yield* tableWithId(editor, id));
    yield* changeTable(editor, id, (builder) => ownWhatIsLeft(builder, parents));
  }
}

/** `before`: the table that has just been altered, as it was. `seen`: tables that another parent has led to already. */
function* alterBelow(
  editor: SchemaEditor,
  before: TableDescriptor,
  done: readonly AlterTableAction[],
  { named, seen }: { readonly named: number; readonly seen: Set<number> },
): Steps<void> {
  const parent = yield* tableWithId(editor, before.id);
  const passed = [...done, ...keyedColumns(before, parent)];
  const notValid = done.some((action) => {
    return (
      action.kind === 'add constraint' &&
      action.constraint.kind === 'check' &&
      action.constraint.notValid
    );
  });
  for (const id of childIdsOf(parent)) {
    const child = yield* tableWithId(editor, id);
    const actions: AlterTableAction[] = [];
    for (const action of passed) {
      const own = yield* forChild(
        { editor, before, parent, child, named, isSeen: seen.has(id) },
        action,
      );
      if (own !== undefined) actions.push(own);
    }
    seen.add(id);
    if (actions.length === 0 && !notValid) continue;
    yield* editor.mustOwn(child);
    editor.mustBeChecked(child, 'ALTER TABLE');
    for (const action of actions) yield* checkKeys(editor, child, action);
    yield* alterWith(editor, child, function* (alteration): Steps<boolean> {
      const { builder } = alteration;
      for (const action of inOrder(actions)) {
        yield* applyAction(alteration, action);
        if (action.kind !== 'add column') continue;
        builder.replaceColumn({ ...builder.mustColumn(action.column.name), isInherited: true });
      }
      if (notValid) yield* passChecks(alteration, true);
      return true;
    });
    const checks = done.filter(({ kind }) => kind === 'add constraint');
    yield* alterBelow(editor, child, [...actions, ...checks], { named, seen });
  }
}

/** A new primary key has made its columns NOT NULL. */
function keyedColumns(before: TableDescriptor, after: TableDescriptor): AlterTableAction[] {
  return after.columns
    .filter(({ name, isNotNull }) => isNotNull && columnNamed(before, name)?.isNotNull === false)
    .map(({ name }) => {
      return { kind: 'set not null', column: { name, position: 0 }, notNull: true, position: 0 };
    });
}

interface Passing {
  readonly editor: SchemaEditor;
  /** The parent as it was, and is. */
  readonly before: TableDescriptor;
  readonly parent: TableDescriptor;
  readonly child: TableDescriptor;
  /** The table that the statement names. */
  readonly named: number;
  readonly isSeen: boolean;
}

/** What an action of the parent is for a child; undefined: nothing. */
function* forChild(
  passing: Passing,
  action: AlterTableAction,
): Steps<AlterTableAction | undefined> {
  const { editor, child, isSeen } = passing;
  switch (action.kind) {
    case 'add column':
      return addedColumn(passing, action);
    case 'drop column': {
      const { name } = action.column;
      const isWanted = (yield* parentsOf(editor, child)).some((each) => columnNamed(each, name));
      return !isWanted && columnNamed(child, name)?.isInherited === true ? action : undefined;
    }
    case 'rename column':
    case 'set type':
      if (isSeen) return undefined;
      yield* mustComeFromOne(passing, action);
      return action;
    case 'rename constraint': {
      const isPassed = passedChecks(passing.before).some(({ name }) => name === action.from.name);
      return isPassed && !isSeen ? action : undefined;
    }
    case 'switch triggers': {
      const isCopy = ({ name, parentOid }: TriggerDescriptor): boolean =>
        parentOid !== undefined && name === action.name;
      const isMeant = action.name === undefined ? isPartition(child) : child.triggers?.some(isCopy);
      return isMeant === true ? action : undefined;
    }
    case 'set default':
    case 'set not null':
    case 'drop expression':
      return action;
    default:
      return undefined;
  }
}

/** A column that the child has of another parent too has to stay as that one has it. */
function* mustComeFromOne(
  { editor, named, child }: Passing,
  action: Action<'set type'> | Action<'rename column' | 'rename constraint'>,
): Steps<void> {
  const { name } = action.kind === 'set type' ? action.column : action.from;
  for (const other of yield* parentsOf(editor, child)) {
    if (columnNamed(other, name) === undefined) continue;
    if ((yield* lineOf(editor, other)).includes(named)) continue;
    throw invalidTable(
      action.kind === 'set type'
        ? `cannot alter inherited column "${name}" of relation "${child.name}"`
        : `cannot rename inherited column "${name}"`,
    );
  }
}

/** The table, and all above it. */
function* lineOf(editor: SchemaEditor, table: TableDescriptor): Steps<readonly number[]> {
  const ids = new Set([table.id]);
  for (const id of ids) {
    for (const above of (yield* tableWithId(editor, id)).family?.parentIds ?? []) ids.add(above);
  }
  return [...ids];
}

/** With what the parent has made of it: a default takes numbers of the parent's sequence. */
function addedColumn(
  { editor, before, parent, child }: Passing,
  action: Action<'add column'>,
): AlterTableAction | undefined {
  const { name, type, position } = action.column;
  const column = must(columnNamed(parent, name));
  if (action.ifNotExists && columnNamed(before, name) !== undefined) return undefined;
  if (column.identity !== undefined) {
    throw invalidTable('cannot recursively add identity column to table that has child tables');
  }
  const own = columnNamed(child, name);
  if (own !== undefined) {
    if (!sameType(own.type, column.type)) {
      throw mismatch(`child table "${child.name}" has different type for column "${name}"`);
    }
    editor.ports.notice(
      '00000',
      `merging definition of column "${name}" for child "${child.name}"`,
    );
    return undefined;
  }
  const unnamed = { name: undefined, position };
  const constraints: ColumnConstraint[] = action.column.constraints.filter(
    ({ kind }) => kind === 'generated',
  );
  if (column.isNotNull) constraints.push({ kind: 'not null', ...unnamed });
  if (column.defaultSql !== undefined) {
    constraints.push({
      kind: 'column default',
      expr: parseExpression(column.defaultSql),
      ...unnamed,
    });
  }
  const plain = serialType(type) ? { ...type, schema: 'pg_catalog', name: column.type.name } : type;
  return { ...action, column: { ...action.column, type: plain, constraints } };
}
