/**
 * ALTER TABLE. All actions of a statement make one new version of the table. Rows are rewritten where their keys
 * change (a primary key is added or dropped) or their values have to be converted; adding and dropping columns and
 * constraints leaves them as they are.
 */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { AlterTable, AlterTableAction, TableConstraint } from '../parser/ast-schema.ts';
import { parseExpression } from '../parser/parse.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { displayName } from '../types/sql-type.ts';
import {
  addIdentity,
  dropIdentity,
  refuseDefault,
  setIdentity,
  setIdentityType,
} from './alter-identity.ts';
import {
  renameColumn,
  renameConstraint,
  renameIndex,
  renameTable,
  setSchema,
} from './alter-names.ts';
import { inOrder } from './alter-order.ts';
import { addColumn, addConstraint, collatedType } from './create-table.ts';
import { setDefault } from './column-defaults.ts';
import { mustLetAlter, tune, tuneIndex } from './table-tuning.ts';
import type { Dependent } from './dependents.ts';
import { dropDependents } from './dependents.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  IndexDescriptor,
  SequenceDescriptor,
  TableDescriptor,
} from '../catalog/descriptors.ts';
import { referencedIndex, isPlainIndex } from '../catalog/descriptors.ts';
import type { Reference } from './foreign-keys.ts';
import {
  referenceAsDependent,
  referencesTo,
  replaceInForeignKeys,
  tellReferenced,
  timingOf,
  verifyReference,
} from './foreign-keys.ts';
import {
  changeRowSecurity,
  ownPoliciesNaming,
  policiesNaming,
  policyAsDependent,
  withoutPolicy,
} from './policies.ts';
import { giveTableTo, ownerAfter } from './roles/owners.ts';
import { mustUseType } from './roles/type-usage.ts';
import type { SchemaEditor } from './schema-change.ts';
import { preferLeaders } from './leader-preference.ts';
import { moveSequence } from './sequence-change.ts';
import { defaultOf, usersOf } from './sequence-uses.ts';
import { checkTableParameters, parametersAfter } from './storage-parameters.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { needsColumn } from '../catalog/index-parts.ts';
import { isOnlyWidened } from './stored-form.ts';
import { resolveTypeName, writtenType } from '../catalog/type-names.ts';
import { alterView, readersAsDependents, viewsOf } from './view-changes.ts';
import { alsoHolding, defaultSqlOf } from '../catalog/held-types.ts';
import { hasDomains } from '../types/made-types.ts';
import { generatedFrom } from '../catalog/generated.ts';
import { codecOf } from '../exec/table-codec.ts';
import { checkGenerated, dropExpression, mustLetConvert } from './generated-columns.ts';
import { takeOverIndex } from './index-options.ts';
import { descendantsOf } from './family-links.ts';
import { mustBeInRanges } from '../catalog/temporary/kept-apart.ts';
import { refuseForTypedTable, setTableType } from './typed-tables.ts';
import { kindOf } from '../catalog/table-kinds.ts';
import {
  keptTriggers,
  otherTriggers,
  shownTrigger,
  triggersNaming,
} from './triggers/stored-triggers.ts';
import { switchTriggers } from './triggers/trigger-changes.ts';
import { typesNamedIn } from './named-types.ts';

type Action<K extends AlterTableAction['kind']> = Extract<AlterTableAction, { kind: K }>;
type RowConversion = (row: readonly Datum[]) => Datum[];

/** Everything about one ALTER TABLE on its way. */
export interface Alteration {
  readonly editor: SchemaEditor;
  readonly before: TableDescriptor;
  readonly builder: TableBuilder;
  /** Indexes to fill, when the rows are not rewritten anyway. */
  readonly newIndexes: IndexDescriptor[];
  /** Set when rows have to be written anew; fed with old rows in the old order of columns. */
  rewrite: Map<number, (row: readonly Datum[]) => Datum> | undefined;
  readonly verify: (() => Steps<void>)[];
}

export function* alterTable(editor: SchemaEditor, statement: AlterTable): Steps<void> {
  const [only] = statement.actions;
  const found = yield* editor.find(statement.table);
  if (found?.descriptor.kind === 'sequence' && only !== undefined && isMove(only)) {
    yield* moveSequence(editor, found.descriptor, only);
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
  if (found !== undefined && statement.objectType === 'index' && only?.kind !== 'rename table') {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${statement.table.name}" is not an index`);
  }
  if (
    found !== undefined &&
    statement.objectType.endsWith('view') &&
    found.kind !== statement.objectType
  ) {
    throw new SqlError(
      SQLSTATE.WRONG_OBJECT_TYPE,
      `"${statement.table.name}" is not a ${statement.objectType}`,
    );
  }
  const before = found && (yield* editor.mustHaveRows(statement.table));
  if (before === undefined) {
    const message = `relation "${statement.table.name}" does not exist`;
    if (!statement.ifExists) throw yield* editor.missing(statement.table);
    editor.ports.notice('00000', `${message}, skipping`);
    return;
  }
  yield* editor.mustOwn(before);
  if (found?.kind === 'materialized view') {
    for (const action of statement.actions) mustLetAlter(before, action);
  }
  editor.mustBeChecked(before, 'ALTER TABLE');
  yield* alterWith(editor, before, function* (alteration): Steps<boolean> {
    let isChanged = false;
    for (const action of inOrder(statement.actions)) {
      isChanged = (yield* applyAction(alteration, action)) || isChanged;
    }
    return isChanged;
  });
}

/** Makes the next version of a table, and its rows fit. `change` says whether it has found something to do. */
export function* alterWith(
  editor: SchemaEditor,
  before: TableDescriptor,
  change: (alteration: Alteration) => Steps<boolean>,
): Steps<void> {
  const alteration: Alteration = {
    editor,
    before,
    builder: TableBuilder.change(before),
    newIndexes: [],
    rewrite: undefined,
    verify: [],
  };
  if (yield* change(alteration)) yield* finish(alteration);
}

/** What ALTER TABLE does to sequences too. */
function isMove(action: AlterTableAction): action is Action<'rename table'> {
  return ['rename table', 'set schema', 'owner to'].includes(action.kind);
}

/** False when the action has nothing to do. */
export function* applyAction(alteration: Alteration, action: AlterTableAction): Steps<boolean> {
  const { builder } = alteration;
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
      const column = builder.mustColumn(action.column.name);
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
      yield* alteration.editor.mustLetCreate(alteration.before.schema);
      yield* renameTable(alteration, action.name.name);
      return true;
    case 'rename column':
      renameColumn(alteration, action.from.name, action.to.name);
      return true;
    case 'rename constraint':
      yield* renameConstraint(alteration, action.from.name, action.to.name);
      return true;
    case 'set storage':
      // Postgres resets whatever there is no such parameter for.
      if (!action.reset) checkTableParameters(action.parameters);
      builder.parameters = parametersAfter(builder.parameters, action.parameters, action.reset);
      return builder.parameters !== alteration.before.parameters;
    case 'owner to': {
      const { editor, before } = alteration;
      const owner = yield* ownerAfter(editor, before, action.name);
      if (owner !== undefined) yield* giveTableTo(editor, before, builder, owner);
      return owner !== undefined;
    }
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
    case 'set schema':
      yield* setSchema(
        alteration,
        yield* alteration.editor.schemaToMoveTo(action.name.name, builder.schema),
      );
      return true;
    case 'leader preference': {
      const { editor, before } = alteration;
      mustBeInRanges(before);
      yield* preferLeaders(editor, before, action.places);
      return false;
    }
    case 'family':
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${builder.name}" is not a table`);
    case 'tuning':
      yield* tune(alteration.editor, builder, action.tuning);
      return true;
    case 'drop expression':
      return dropExpression(alteration.editor, builder, action);
    case 'split at':
      throw notSupported('SPLIT AT stands alone in ALTER TABLE');
    case 'unsupported action':
      throw notSupported(`ALTER TABLE ... ${action.what} is not supported`);
  }
}

function* finish(alteration: Alteration): Steps<void> {
  const { editor, before, builder, rewrite } = alteration;
  const { rows } = editor.ports;
  const isMoved = builder.primary.id !== before.primary.id;
  // NB: entries name their rows by primary key, so a new primary key makes all of them anew.
  if (isMoved) builder.renewSecondaryIndexes();
  bindIndexesAgain(editor, builder);
  const after = builder.finish();
  for (const check of checksOf(editor, after, rewrite)) {
    bindAgain(editor, after, check);
    alteration.verify.push(() => rows.verifyCheck(after, check));
  }
  yield* editor.writeTable(after);
  yield* tellReferenced(editor, before.foreignKeys, after);
  const kept = new Set([after.primary, ...after.indexes].map((index) => index.id));
  const given = [before.primary, ...before.indexes].filter((index) => !kept.has(index.id));
  yield* editor.discard(before, given);
  if (isMoved || rewrite !== undefined) {
    const change = rowConversion(before, after, editor, rewrite ?? new Map());
    yield* rows.rewrite(before, after, change, (rewrite?.size ?? 0) > 0);
  } else {
    for (const index of alteration.newIndexes) yield* rows.fillIndex(after, index);
  }
  for (const verify of alteration.verify) yield* verify();
}

/** The checks that look at columns with other values than before, which may be of another type too. */
function checksOf(
  { ports }: SchemaEditor,
  table: TableDescriptor,
  converted: ReadonlyMap<number, unknown> = new Map(),
): readonly CheckDescriptor[] {
  const names = table.columns.filter(({ id }) => converted.has(id)).map(({ name }) => name);
  if (names.length === 0) return [];
  return table.checks.filter(({ sql }) =>
    ports.expressions.columnsOf(parseExpression(sql)).some((name) => names.includes(name)),
  );
}

/** Expressions over columns of other types are of other types themselves. */
function bindIndexesAgain({ ports }: SchemaEditor, builder: TableBuilder): void {
  if (builder.indexes.every(isPlainIndex)) return;
  const table = builder.finish();
  builder.indexes = builder.indexes.map((index) => ({
    ...index,
    columns: index.columns.map((key) => {
      if (key.expression === undefined) return key;
      const expr = parseExpression(key.expression.sql);
      const bound = unplaced(() => ports.expressions.indexExpression(expr, table));
      return { ...key, expression: { ...key.expression, ...bound } };
    }),
  }));
  for (const { where } of builder.indexes) {
    if (where === undefined) continue;
    unplaced(() => ports.expressions.indexCondition(parseExpression(where), table));
  }
}

/** Positions in what the catalog keeps say nothing to the client. */
function unplaced<T>(bind: () => T): T {
  try {
    return bind();
  } catch (error) {
    throw error instanceof SqlError ? error.unplaced() : error;
  }
}

function bindAgain(editor: SchemaEditor, table: TableDescriptor, { sql }: CheckDescriptor): void {
  unplaced(() => editor.ports.expressions.checkSql(parseExpression(sql), table));
}

/** Old rows to new ones: by column id, converted where asked, with a row id where there is none. */
function rowConversion(
  before: TableDescriptor,
  after: TableDescriptor,
  editor: SchemaEditor,
  conversions: ReadonlyMap<number, (row: readonly Datum[]) => Datum>,
): RowConversion {
  const sources = after.columns.map((column) => {
    const convert = conversions.get(column.id);
    if (convert !== undefined) return convert;
    const ordinal = before.columns.findIndex((other) => other.id === column.id);
    if (ordinal >= 0) return (row: readonly Datum[]) => row[ordinal] ?? null;
    if (column.isHidden) return () => editor.ports.uniqueInt();
    return () => column.missing;
  });
  const converted = (row: readonly Datum[]): Datum[] => sources.map((source) => source(row));
  if (conversions.size === 0) return converted;
  const codec = codecOf(after);
  return (row) => [...codec.withGenerated(converted(row))];
}

function* addColumnAction(alteration: Alteration, action: Action<'add column'>): Steps<boolean> {
  const { editor, before, builder } = alteration;
  const { name } = action.column;
  if (action.ifNotExists && builder.columns.some((c) => c.name === name && !c.isHidden)) {
    const relation = `column "${name}" of relation "${before.name}"`;
    editor.ports.notice('42701', `${relation} already exists, skipping`);
    return false;
  }
  const constraints: TableConstraint[] = [];
  const { schema } = before;
  const column = yield* addColumn(editor, builder, {
    schema,
    definition: action.column,
    constraints,
  });
  yield* checkGenerated(editor, builder, action.column);
  yield* fillNewColumn(alteration, column);
  for (const constraint of constraints) yield* addConstraintAction(alteration, constraint);
  return true;
}

/** A constant default is remembered in the catalog; what differs from row to row is written to each. */
function* fillNewColumn(alteration: Alteration, column: ColumnDescriptor): Steps<void> {
  const { editor, before, builder } = alteration;
  const { rows, expressions } = editor.ports;
  if (column.generatedSql !== undefined) {
    // It gets its value when the row is complete.
    (alteration.rewrite ??= new Map()).set(column.id, () => null);
    return;
  }
  const { type, defaultTypes } = column;
  const defaultSql = defaultSqlOf(column);
  if (hasDomains(type) && (yield* rows.isEmpty(before))) return;
  if (defaultSql === undefined) expressions.valueCheck(type)(null);
  const constant =
    defaultSql === undefined ? null : expressions.constantOf(defaultSql, type, defaultTypes);
  if (defaultSql !== undefined && constant !== null) {
    if (constant !== undefined) {
      builder.replaceColumn({ ...column, missing: constant });
      return;
    }
    if (yield* rows.isEmpty(before)) return;
    alteration.rewrite ??= new Map();
    alteration.rewrite.set(column.id, expressions.valueOf(defaultSql, type, defaultTypes));
  } else if (column.isNotNull && !(yield* rows.isEmpty(before))) {
    throw new SqlError(
      SQLSTATE.NOT_NULL_VIOLATION,
      `column "${column.name}" of relation "${before.name}" contains null values`,
      { table: before.name, column: column.name },
    );
  }
}

function* dropColumn(alteration: Alteration, action: Action<'drop column'>): Steps<boolean> {
  const { editor, before, builder } = alteration;
  const { name } = action.column;
  const column = builder.columns.find((other) => other.name === name && !other.isHidden);
  if (column === undefined && action.ifExists) {
    const relation = `column "${name}" of relation "${before.name}"`;
    editor.ports.notice('00000', `${relation} does not exist, skipping`);
    return false;
  }
  const dropped = column ?? builder.mustColumn(name);
  const { id } = dropped;
  const sequences = yield* editor.sequencesOf([dropped]);
  yield* dropUsers(alteration, dropped, sequences, action.cascade);
  builder.foreignKeys = builder.foreignKeys.filter((key) => !key.columnIds.includes(id));
  if (needsColumn(builder.primary, dropped)) {
    builder.dropPrimaryKey();
    yield* editor.ports.catalog.removeName(before.schema, before.primary.name);
  }
  for (const index of builder.indexes) {
    if (!needsColumn(index, dropped)) continue;
    builder.indexes = builder.indexes.filter((other) => other !== index);
    yield* editor.ports.catalog.removeName(before.schema, index.name);
  }
  const { expressions } = editor.ports;
  builder.checks = builder.checks.filter(
    (check) => !expressions.columnsOf(parseExpression(check.sql)).includes(name),
  );
  builder.columns = builder.columns.filter((other) => other.id !== id);
  builder.replaceInGroups(id, undefined);
  for (const sequence of sequences) yield* editor.dropSequence(sequence);
  return true;
}

/** Defaults of other columns that take numbers of the sequences of a column that goes. */
function* dropUsers(
  alteration: Alteration,
  column: ColumnDescriptor,
  sequences: readonly SequenceDescriptor[],
  cascade: boolean,
): Steps<void> {
  const { editor, before, builder } = alteration;
  const target = `column ${column.name} of table ${editor.shown(before)}`;
  const dependents = yield* readersAsDependents(editor, before, target, new Set(), column.id);
  for (const { name } of generatedFrom(builder.columns, column)) {
    const drop = function* (): Steps<void> {
      const named = { column: { name, position: 0 }, position: 0 };
      yield* dropColumn(alteration, { kind: 'drop column', ...named, ifExists: true, cascade });
    };
    dependents.push({ what: `column ${name} of table ${editor.shown(before)}`, on: target, drop });
  }
  for (const trigger of triggersNaming(builder, column.name)) {
    const drop = function* (): Steps<void> {
      builder.triggers = keptTriggers(otherTriggers(builder, trigger));
    };
    if (trigger.parentOid !== undefined) yield* drop();
    else dependents.push({ what: shownTrigger(editor, before, trigger), on: target, drop });
  }
  for (const place of ownPoliciesNaming(before, column.id)) {
    // This table is written at the end.
    const drop = function* (): Steps<void> {
      builder.rowSecurity = withoutPolicy(builder.rowSecurity, place.policy);
    };
    dependents.push({ ...policyAsDependent(editor, place, target), drop });
  }
  for (const sequence of sequences) {
    for (const user of yield* usersOf(editor, sequence)) {
      const isHere = user.table.id === before.id;
      if (isHere && user.column.id === column.id) continue;
      // In tables below it goes too.
      const isHeir = user.column.isInherited === true && user.column.name === column.name;
      if (isHeir && (yield* descendantsOf(editor, before)).some(({ id }) => id === user.table.id))
        continue;
      const dependent = defaultOf(editor, user, sequence);
      // This table is written at the end.
      const drop = function* (): Steps<void> {
        const now = builder.mustColumn(user.column.name);
        yield* setDefault(editor, builder, now, undefined);
      };
      dependents.push(isHere ? { ...dependent, drop } : dependent);
    }
  }
  for (const reference of yield* referencesTo(editor, builder.finish())) {
    const { from, key } = reference;
    const goesToo = from.id === before.id && key.columnIds.includes(column.id);
    if (goesToo || !key.referencedColumnIds.includes(column.id)) continue;
    dependents.push(referenceAsDependent(editor, reference, target, builder));
  }
  yield* dropDependents(editor, target, dependents, cascade);
}

function* addConstraintAction(alteration: Alteration, constraint: TableConstraint): Steps<void> {
  const { editor, before, builder } = alteration;
  if (constraint.kind === 'unique' && constraint.usingIndex !== undefined) {
    const instead = yield* takeOverIndex(editor, builder, constraint, constraint.usingIndex);
    if (instead !== undefined) yield* addConstraintAction(alteration, instead);
    return;
  }
  const { rows } = editor.ports;
  const checkCount = builder.checks.length;
  const keyCount = builder.foreignKeys.length;
  const hadPrimaryKey = builder.hasPrimaryKey;
  const index = yield* addConstraint(editor, builder, {
    schema: before.schema,
    constraint,
    isEmpty: false,
  });
  const entry = { kind: 'index' as const, id: before.id };
  if (index !== undefined) {
    alteration.newIndexes.push(index);
    yield* editor.takeName(before.schema, index.name, entry);
  }
  for (const { columnId } of index?.isPrimaryKey === true ? index.columns : []) {
    const column = must(builder.columns.find(({ id }) => id === columnId));
    alteration.verify.push(() => rows.verifyNotNull(builder.finish(), column));
  }
  if (builder.hasPrimaryKey && !hadPrimaryKey) {
    yield* editor.takeName(before.schema, builder.primary.name, entry);
    alteration.rewrite ??= new Map();
  }
  const isValid = constraint.kind === 'check' && constraint.notValid;
  for (const check of isValid ? [] : builder.checks.slice(checkCount)) {
    alteration.verify.push(() => rows.verifyCheck(builder.finish(), check));
  }
  for (const key of builder.foreignKeys.slice(keyCount)) {
    if (key.isNotValidated !== true) verifyLater(alteration, { from: before, key });
  }
}

/** That the rows refer to others, once both tables are what they are to be. */
function verifyLater({ editor, verify }: Alteration, reference: Reference): void {
  verify.push(() => verifyReference(editor, reference));
}

function* dropConstraint(
  alteration: Alteration,
  action: Action<'drop constraint'>,
): Steps<boolean> {
  const { editor, before, builder } = alteration;
  const { name } = action.name;
  const { catalog } = editor.ports;
  if (builder.checks.some((check) => check.name === name)) {
    builder.checks = builder.checks.filter((check) => check.name !== name);
    return true;
  }
  if (builder.foreignKeys.some((key) => key.name === name)) {
    builder.foreignKeys = builder.foreignKeys.filter((key) => key.name !== name);
    return true;
  }
  const trigger = builder.triggers?.find((each) => each.name === name && each.constraint);
  if (trigger !== undefined) {
    builder.triggers = keptTriggers(otherTriggers(builder, trigger));
    return true;
  }
  yield* dropReferences(alteration, action);
  const index = builder.indexes.find((other) => other.name === name && other.isConstraint);
  if (index !== undefined) {
    builder.indexes = builder.indexes.filter((other) => other !== index);
    yield* catalog.removeName(before.schema, name);
    return true;
  }
  if (builder.hasPrimaryKey && builder.primary.name === name) {
    builder.dropPrimaryKey();
    yield* catalog.removeName(before.schema, name);
    alteration.rewrite ??= new Map();
    return true;
  }
  const message = `constraint "${name}" of relation "${before.name}" does not exist`;
  if (!action.ifExists) throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  editor.ports.notice('00000', `${message}, skipping`);
  return false;
}

/** Foreign keys that need the constraint that is to be dropped. */
function* dropReferences(
  { editor, before, builder }: Alteration,
  { name: { name }, cascade }: Action<'drop constraint'>,
): Steps<void> {
  const table = builder.finish();
  const dependents: Dependent[] = [];
  for (const reference of yield* referencesTo(editor, table)) {
    if (referencedIndex(table, reference.key.referencedColumnIds)?.name !== name) continue;
    dependents.push(referenceAsDependent(editor, reference, `index ${name}`, builder));
  }
  const target = `constraint ${name} on table ${editor.shown(before)}`;
  yield* dropDependents(editor, target, dependents, cascade);
}

function setNotNull(alteration: Alteration, action: Action<'set not null'>): boolean {
  const { builder, before, editor } = alteration;
  const column = builder.mustColumn(action.column.name);
  if (column.isNotNull === action.notNull) return false;
  if (column.identity !== undefined && !action.notNull) refuseDefault(before, column, false);
  const primary = builder.indexes.find((index) => index.isPrimaryKey) ?? builder.primary;
  const isKey = primary.columns.some((key) => key.columnId === column.id);
  if (isKey && !action.notNull) {
    throw new SqlError(
      SQLSTATE.INVALID_TABLE_DEFINITION,
      `column "${column.name}" is in a primary key`,
    );
  }
  builder.replaceColumn({ ...column, isNotNull: action.notNull });
  if (action.notNull) {
    alteration.verify.push(() => editor.ports.rows.verifyNotNull(builder.finish(), column));
  }
  return true;
}

/**
 * Rows and indexes stay where every value keeps its form. Else the converted column is a new one with the old name and
 * place, so that no row holds two meanings of one id.
 */
function* setType(alteration: Alteration, action: Action<'set type'>): Steps<void> {
  const { builder, before, editor } = alteration;
  const column = builder.mustColumn(action.column.name);
  const named = resolveTypeName(action.type, yield* editor.typesFor(action.type));
  const type = yield* collatedType(editor, named, action.collation);
  yield* mustUseType(editor, type);
  yield* refuseUsed(editor, before, column);
  mustLetConvert(builder, column, action.using !== undefined);
  const inUsing = action.using && (yield* typesNamedIn(editor, action.using, before.columns));
  const convert = editor.ports.expressions.conversion(
    alsoHolding(before, inUsing),
    column,
    type,
    action.using,
  );
  if (column.identity !== undefined) yield* setIdentityType(editor, column, type);
  else if (column.defaultSql !== undefined) checkDefaultType(editor, column, type);
  if (action.using === undefined && isOnlyWidened(column.type, type)) {
    builder.replaceColumn({ ...column, type });
    return;
  }
  const { id } = builder.addColumn({ name: `${column.name}\0`, type });
  const changed = { ...column, id, type, missing: null };
  builder.columns = builder.columns
    .filter((other) => other.id !== id)
    .map((other) => (other.id === column.id ? changed : other));
  builder.replaceInIndexes(column, id);
  builder.replaceInGroups(column.id, id);
  const references = yield* replaceInForeignKeys(editor, builder, column.id, id);
  for (const reference of references) verifyLater(alteration, reference);
  for (const sequence of yield* editor.sequencesOf([column])) {
    yield* editor.changeSequence(sequence, { ownedBy: { tableId: before.id, columnId: id } });
  }
  alteration.rewrite ??= new Map();
  alteration.rewrite.set(id, convert);
}

function* refuseUsed(
  editor: SchemaEditor,
  table: TableDescriptor,
  column: ColumnDescriptor,
): Steps<void> {
  const [policy] = [
    ...ownPoliciesNaming(table, column.id),
    ...(yield* policiesNaming(editor, table.id, column.id)),
  ];
  if (policy !== undefined) {
    const place = `policy ${policy.policy.name} on table ${editor.shown(policy.table)}`;
    throw notSupported('cannot alter type of a column used in a policy definition').with({
      detail: `${place} depends on column "${column.name}"`,
    });
  }
  const [trigger] = triggersNaming(table, column.name);
  if (trigger !== undefined) {
    throw notSupported('cannot alter type of a column used in a trigger definition').with({
      detail: `${shownTrigger(editor, table, trigger)} depends on column "${column.name}"`,
    });
  }
  const [view] = yield* viewsOf(editor, table.id, column.id);
  if (view === undefined) return;
  throw notSupported('cannot alter type of a column used by a view or rule').with({
    detail: `rule _RETURN on ${kindOf(view)} ${editor.shown(view)} depends on column "${column.name}"`,
  });
}

/** The default is converted like a value that is assigned: of its old type. */
function checkDefaultType(editor: SchemaEditor, column: ColumnDescriptor, type: SqlType): void {
  const typed = `(${column.defaultSql ?? 'NULL'})::${writtenType(column.type)}`;
  try {
    const named = [column.type, ...(column.defaultTypes ?? [])];
    editor.ports.expressions.defaultSql(parseExpression(typed), column.name, type, named);
  } catch (error) {
    if (!(error instanceof SqlError) || error.sqlState !== SQLSTATE.DATATYPE_MISMATCH) throw error;
    throw new SqlError(
      SQLSTATE.DATATYPE_MISMATCH,
      `default for column "${column.name}" cannot be cast automatically to type ${displayName(type)}`,
    );
  }
}

function alterConstraint(
  { before, builder }: Alteration,
  action: Action<'alter constraint'>,
): boolean {
  const { name } = action.name;
  const of = `constraint "${name}" of relation "${before.name}"`;
  const timing = timingOf(action);
  const key = builder.foreignKeys.find((each) => each.name === name);
  if (key !== undefined) {
    const changed = { ...key, timing };
    builder.foreignKeys = builder.foreignKeys.map((each) => (each === key ? changed : each));
    return key.timing !== timing;
  }
  if (!builder.hasConstraint(name)) {
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `${of} does not exist`);
  }
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `${of} is not a foreign key constraint`);
}

/** All but foreign keys are valid already. False: nothing is to be done. */
function validateConstraint(alteration: Alteration, name: string): boolean {
  const { before, builder } = alteration;
  const of = `constraint "${name}" of relation "${before.name}"`;
  if (!builder.hasConstraint(name)) {
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `${of} does not exist`);
  }
  const key = builder.foreignKeys.find((each) => each.name === name);
  if (key !== undefined) {
    if (key.isNotValidated !== true) return false;
    const valid = { ...key, isNotValidated: undefined };
    builder.foreignKeys = builder.foreignKeys.map((each) => (each === key ? valid : each));
    verifyLater(alteration, { from: before, key: valid });
    return true;
  }
  if (builder.checks.some((each) => each.name === name)) return false;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `${of} is not a foreign key or check constraint`);
}
