/** CREATE TABLE with PARTITION BY, PARTITION OF or INHERITS. */
import { type Steps, wait } from '../../../../base/steps.ts';
import type {
  ColumnDescriptor,
  TableDescriptor,
  CheckDescriptor,
} from '../../../catalog/descriptors.ts';
import { isPartition, isPartitioned } from '../../../catalog/partitions/inheritance-tree.ts';
import { rejectsNull, withNotNull } from '../../../catalog/tables/not-null.ts';
import type { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { resolveTypeName, serialType } from '../../../catalog/types/type-names.ts';
import { SqlError, notSupported, syntaxError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { ColumnOptions } from '../../../parser/ast/ast-partition.ts';
import type {
  ColumnDefinition,
  CreateTable,
  TableConstraint,
} from '../../../parser/ast/ast-schema.ts';
import type { QualifiedName } from '../../../parser/ast/ast.ts';
import type { SqlType } from '../../../types/sql-type.ts';
import { formatType } from '../../../types/type-registry.ts';
import { addOwnedSequence, copyDefault, setDefault } from '../columns/column-defaults.ts';
import { copyColumn } from '../copy-table.ts';
import { collatedType, createTable } from '../create-table.ts';
import { changeInheritance, changeTable, link, tableWithId } from './inheritance-links.ts';
import {
  isSameColumnType,
  mismatch,
  inheritableChecks,
  wrongTable,
  isSameCondition,
} from './inheritance-rules.ts';
import { fenceNewChild } from './inheritance-fencing.ts';
import type { Bound } from '../../../catalog/partitions/inheritance.ts';
import { boundOf, evaluateBound, partitionKeyOf } from './partition-bounds.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { isSameCollation } from '../../../types/text/collation.ts';
import { inheritMode } from './inheritance-modes.ts';
import { groupName, topmostBound } from '../../../catalog/partitions/partition-groups.ts';

export function* createTableWithInheritance(
  editor: SchemaEditor,
  statement: CreateTable,
): Steps<void> {
  const { partitionOf, partitionBy, inherits } = statement;
  if (partitionBy !== undefined && inherits.length > 0) {
    const message = 'cannot create partitioned table as inheritance child';
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
  }
  if (partitionOf === undefined && partitionBy === undefined && inherits.length === 0) {
    yield* createTable(editor, statement, () => wait(statement));
    return;
  }
  const parents: TableDescriptor[] = [];
  let evaluated: Bound | undefined;
  const groupOf = function* (): Steps<string | undefined> {
    if (partitionOf === undefined) return undefined;
    const parent = yield* parentNamed(editor, partitionOf.parent, [], true);
    try {
      const { name } = statement.name;
      evaluated = yield* evaluateBound({ editor, parent, name, spec: partitionOf.bound });
    } catch (error) {
      // `boundOf` reports the error later, because PostgreSQL checks the columns first.
      if (error instanceof SqlError && error.retry === 'never') return undefined;
      throw error;
    }
    return groupName(editor.catalog.database, topmostBound(parent) ?? evaluated);
  };
  const inherit = function* (builder: TableBuilder): Steps<CreateTable> {
    for (const name of partitionOf === undefined ? inherits : [partitionOf.parent]) {
      parents.push(yield* parentNamed(editor, name, parents, partitionOf !== undefined));
    }
    return parents.length === 0
      ? statement
      : yield* inheritColumns(editor, builder, parents, statement);
  };
  const table = yield* createTable(editor, statement, inherit, groupOf);
  if (table === undefined) return;
  if (partitionBy !== undefined) {
    const key = yield* partitionKeyOf(editor, table, partitionBy);
    yield* changeTable(editor, table.id, (builder) => changeInheritance(builder, { key }));
  }
  noteMergedChecks(editor, table, parents);
  for (const { id } of parents) {
    const parent = yield* tableWithId(editor, id);
    const { name } = table;
    const bound =
      partitionOf && (yield* boundOf({ editor, parent, name, spec: partitionOf.bound }, evaluated));
    yield* link(editor, id, table.id, bound);
    yield* fenceNewChild(editor, parent, table.id);
    yield* inheritMode(editor, parent, table.id);
  }
}

function* parentNamed(
  editor: SchemaEditor,
  name: QualifiedName,
  others: readonly TableDescriptor[],
  isOfPartition: boolean,
): Steps<TableDescriptor> {
  const found = yield* editor.find(name);
  if (found !== undefined && found.kind !== 'table') {
    throw wrongTable(`inherited relation "${name.name}" is not a table or foreign table`);
  }
  const parent = yield* editor.requireTable(name);
  if (others.some(({ id }) => id === parent.id)) throw inheritedTwice(parent);
  if (!isOfPartition && isPartitioned(parent)) {
    throw wrongTable(`cannot inherit from partitioned table "${parent.name}"`);
  }
  if (!isOfPartition && isPartition(parent)) {
    throw wrongTable(`cannot inherit from partition "${parent.name}"`);
  }
  yield* editor.requireOwner(parent);
  if (!isOfPartition || isPartitioned(parent)) return parent;
  throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, `"${parent.name}" is not partitioned`);
}

export function inheritedTwice({ name }: TableDescriptor): SqlError {
  const message = `relation "${name}" would be inherited from more than once`;
  return new SqlError(SQLSTATE.DUPLICATE_TABLE, message);
}

/**
 * Adds the parents' columns to a new table and merges the statement's own definitions into them. Returns the part of
 * the statement that is left to process.
 */
function* inheritColumns(
  editor: SchemaEditor,
  builder: TableBuilder,
  parents: readonly TableDescriptor[],
  statement: CreateTable,
): Steps<CreateTable> {
  const { partitionOf } = statement;
  const undecided = new Set<string>();
  for (const column of parents.flatMap(({ columns }) => columns)) {
    if (!column.isHidden && !(yield* inheritColumn(editor, builder, column)))
      undecided.add(column.name);
  }
  const inherited = builder.columns.filter(({ isHidden }) => !isHidden).map(({ name }) => name);
  const merged = statement.columns.filter(({ name }) => inherited.includes(name));
  checkOptions(editor, builder.name, partitionOf?.columns ?? merged);
  for (const definition of merged) {
    const isMoved = inherited.indexOf(definition.name) !== statement.columns.indexOf(definition);
    yield* mergeDefinition(editor, builder, definition, isMoved);
  }
  const constraints: TableConstraint[] = [];
  for (const options of partitionOf?.columns ?? merged) {
    if (!inherited.includes(options.name)) {
      throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, `column "${options.name}" does not exist`);
    }
    constraints.push(...(yield* applyOptions(editor, builder, options)));
    if (options.constraints.some(({ kind }) => kind === 'column default'))
      undecided.delete(options.name);
  }
  for (const name of undecided) {
    const message = `column "${name}" inherits conflicting default values`;
    const hint = 'To resolve the conflict, specify a default explicitly.';
    throw new SqlError(SQLSTATE.INVALID_COLUMN_DEFINITION, message, { hint });
  }
  return {
    ...statement,
    columns: statement.columns.filter((column) => !merged.includes(column)),
    constraints: [...constraints, ...(partitionOf?.constraints ?? statement.constraints)],
  };
}

/**
 * Adds a parent's column, or merges it with the same column of an earlier parent. Returns false if the two have
 * conflicting defaults.
 */
function* inheritColumn(
  editor: SchemaEditor,
  builder: TableBuilder,
  column: ColumnDescriptor,
): Steps<boolean> {
  const { name } = column;
  const known = builder.columns.find((other) => other.name === name && !other.isHidden);
  if (known === undefined) {
    yield* copyColumn(editor, builder, column, ['defaults', 'generated', 'storage', 'compression']);
    builder.replaceColumn({ ...builder.requireColumn(name), isInherited: true });
    return true;
  }
  editor.ports.notice('00000', `merging multiple inherited definitions of column "${name}"`);
  checkMergedType(`inherited column "${name}"`, known.type, column.type);
  if (
    (known.generatedSql === undefined) !== (column.generatedSql === undefined) ||
    known.isVirtual !== column.isVirtual
  ) {
    throw mismatch(`inherited column "${name}" has a generation conflict`);
  }
  if (known.generatedSql !== column.generatedSql) {
    const message = `column "${name}" inherits conflicting generation expressions`;
    throw new SqlError(SQLSTATE.INVALID_COLUMN_DEFINITION, message);
  }
  const defaultSql = column.identity === undefined ? column.defaultSql : undefined;
  const changed = { ...known, isNotNull: known.isNotNull || rejectsNull(column) };
  builder.replaceColumn(changed);
  if (defaultSql === undefined) return true;
  if (known.defaultSql !== undefined) return known.defaultSql === defaultSql;
  copyDefault(builder, changed, column);
  return true;
}

function checkMergedType(what: string, inherited: SqlType, own: SqlType): void {
  if (!isSameColumnType(inherited, own)) {
    const detail = `${formatType(inherited)} versus ${formatType(own)}`;
    throw mismatch(`${what} has a type conflict`, detail);
  }
  if (isSameCollation(inherited.collation, own.collation)) return;
  const [a, b] = [inherited, own].map(({ collation }) => collation?.name ?? 'default');
  const detail = `"${a}" versus "${b}"`;
  throw new SqlError(SQLSTATE.COLLATION_MISMATCH, `${what} has a collation conflict`, { detail });
}

/** Merges a column that the statement defines with the inherited column of the same name. */
function* mergeDefinition(
  editor: SchemaEditor,
  builder: TableBuilder,
  { name, type, collation }: ColumnDefinition,
  isMoved: boolean,
): Steps<void> {
  const message = `merging column "${name}" with inherited definition`;
  const detail = 'User-specified column moved to the position of the inherited column.';
  if (isMoved) editor.ports.notice('00000', `moving and ${message}`, detail);
  else editor.ports.notice('00000', message);
  const serial = serialType(type);
  const named = serial ?? resolveTypeName(type, yield* editor.typesFor(type));
  const known = builder.requireColumn(name);
  checkMergedType(`column "${name}"`, known.type, yield* collatedType(editor, named, collation));
  const isNotNull = known.isNotNull || serial !== undefined;
  const column = { ...known, isNotNull, isInherited: undefined };
  builder.replaceColumn(column);
  const how = { schema: builder.schema, options: [], identity: undefined };
  if (serial !== undefined) yield* addOwnedSequence(editor, builder, column, how);
}

/** Rejects contradictions among the options of inherited columns. PostgreSQL does that before it merges any column. */
function checkOptions(editor: SchemaEditor, table: string, all: readonly ColumnOptions[]): void {
  const named = new Set<string>();
  for (const { name, constraints } of all) {
    if (named.has(name))
      throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, `column "${name}" specified more than once`);
    named.add(name);
    const positionsOf = (kind: string): number[] =>
      constraints.filter((each) => each.kind === kind).map(({ position }) => position);
    const fail = (position: number, what: string): never =>
      editor.ports.at(position, () => {
        throw syntaxError(`${what} for column "${name}" of table "${table}"`);
      });
    const [, extraDefault] = positionsOf('column default');
    if (extraDefault !== undefined) fail(extraDefault, 'multiple default values specified');
    const [[notNull], [isNull]] = [positionsOf('not null'), positionsOf('null constraint')];
    if (notNull !== undefined && isNull !== undefined)
      fail(Math.max(notNull, isNull), 'conflicting NULL/NOT NULL declarations');
  }
}

/**
 * Applies NOT NULL and DEFAULT to an inherited column. Returns the remaining constraints, which the caller adds to the
 * table.
 */
function* applyOptions(
  editor: SchemaEditor,
  builder: TableBuilder,
  { name, constraints }: ColumnOptions,
): Steps<readonly TableConstraint[]> {
  const ofTable: TableConstraint[] = [];
  for (const constraint of constraints) {
    const column = builder.requireColumn(name);
    switch (constraint.kind) {
      case 'null constraint':
        break;
      case 'not null':
        builder.replaceColumn(withNotNull(column, constraint.name));
        break;
      case 'column default':
        if (column.generatedSql !== undefined) {
          const message = `column "${name}" inherits from generated column but specifies default`;
          throw new SqlError(SQLSTATE.INVALID_COLUMN_DEFINITION, message);
        }
        yield* setDefault(editor, builder, column, constraint.expr);
        break;
      case 'identity':
      case 'generated':
        throw notSupported(`the ${constraint.kind} property is not supported on inherited columns`);
      default:
        ofTable.push(constraint);
    }
  }
  return ofTable;
}

function noteMergedChecks(
  { ports }: SchemaEditor,
  table: TableDescriptor,
  parents: readonly TableDescriptor[],
): void {
  const inherited = new Map<string, CheckDescriptor>();
  for (const check of parents.flatMap(inheritableChecks)) {
    if (!isSameCondition(table, inherited.get(check.name) ?? check, check)) {
      const message = `check constraint name "${check.name}" appears multiple times but with different expressions`;
      throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    }
    inherited.set(check.name, check);
  }
  for (const check of table.checks) {
    const other = inherited.get(check.name);
    if (other === undefined || !isSameCondition(table, other, check)) continue;
    ports.notice('00000', `merging constraint "${check.name}" with inherited definition`);
  }
}
