/** CREATE TABLE. ALTER TABLE uses the same functions to add columns and constraints. */
import type { Steps } from '../../../base/steps.ts';
import { withNotNull } from '../../catalog/tables/not-null.ts';
import { collationFor } from '../../catalog/types/collations.ts';
import type { NameParts } from '../../catalog/tables/constraint-names.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { collationOfDescriptor } from '../../catalog/descriptors.ts';
import { nameEntriesOf } from '../../catalog/namespaces.ts';
import { withEmbeddedTypes } from '../../catalog/types/embedded-types.ts';
import { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { NO_TYPES, resolveTypeName, serialType } from '../../catalog/types/type-names.ts';
import { withQualifiedStrings } from '../../ddl/names/relation-literals.ts';
import { SqlError, notSupported, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type {
  CheckConstraint,
  ColumnConstraint,
  ColumnDefinition,
  CreateTable,
  CreateTableAs,
  IdentityConstraint,
  LikeClause,
  TableConstraint,
  UniqueConstraint,
  GeneratedConstraint,
} from '../../parser/ast/ast-schema.ts';
import type { Expr, QualifiedName } from '../../parser/ast/ast.ts';
import { printExpression } from '../../parser/print/print.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isIntegerType, withoutCollation } from '../../types/sql-type.ts';
import { addOwnedSequence, setDefault } from './columns/column-defaults.ts';
import { copyLikeColumns, copyLikeParts } from './copy-table.ts';
import { exclusionIndexOf, temporalIndexOf } from './constraints/exclusion.ts';
import { addForeignKey, updateReferencedTables, timingOf } from './constraints/foreign-keys.ts';
import { checkGenerated } from './columns/generated-columns.ts';
import { namesOfElements } from './indexes/index-columns.ts';
import { indexOptionsOf } from './indexes/index-options.ts';
import { typesNamedIn } from '../../ddl/names/named-types.ts';
import { ownedByUser } from '../role/owners.ts';
import { checkColumnType } from '../../ddl/names/type-usage.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import {
  checkAccessMethod,
  checkTableParameters,
  checkTablespace,
  parametersAfter,
} from './storage-parameters.ts';
import { tuneColumn } from './table-tuning.ts';
import { onCommitOf, schemaOfNew } from '../../ddl/temporary-objects.ts';
import { columnsOfType } from './typed-tables.ts';
import { isDefaultCollation } from '../../types/text/collation.ts';
import { collatedKey } from './indexes/collated-keys.ts';

/**
 * Creates a table. Returns undefined if IF NOT EXISTS skipped it. `inherit` adds the columns of the parent tables and
 * returns the part of the statement that is left to process. `groupOf` names the table's partition group.
 */
export function* createTable(
  editor: SchemaEditor,
  whole: CreateTable,
  inherit: (builder: TableBuilder) => Steps<CreateTable>,
  groupOf?: () => Steps<string | undefined>,
): Steps<TableDescriptor | undefined> {
  checkTableParameters(whole.storage);
  const builder = yield* beginTable(editor, whole, groupOf);
  if (builder === undefined) return undefined;
  const statement = yield* inherit(builder);
  const { schema } = builder;
  const constraints: TableConstraint[] = [];
  for (const column of statement.ofType
    ? yield* columnsOfType(editor, builder, statement.ofType)
    : []) {
    yield* addColumn(editor, builder, { schema, constraints, ...column });
  }
  const likes = new Map<LikeClause, TableDescriptor | undefined>();
  const elements = [...statement.columns, ...statement.like];
  for (const column of elements.sort((a, b) => a.position - b.position)) {
    if ('source' in column) {
      likes.set(column, yield* copyLikeColumns(editor, builder, column));
      continue;
    }
    if (builder.columns.some(({ name, isHidden }) => name === column.name && !isHidden)) {
      const message = `column "${column.name}" specified more than once`;
      throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, message);
    }
    yield* addColumn(editor, builder, { schema, definition: column, constraints });
  }
  for (const column of statement.columns) yield* checkGenerated(editor, builder, column);
  for (const constraint of statement.constraints) {
    if (constraint.kind !== 'not null') constraints.push(constraint);
    else
      builder.replaceColumn(
        withNotNull(builder.requireColumn(constraint.column.name), constraint.name),
      );
  }
  for (const constraint of constraints.filter(({ kind }) => kind !== 'foreign key')) {
    yield* addConstraint(editor, builder, { schema, constraint, isEmpty: true });
  }
  for (const [{ options }, source] of likes) {
    if (source !== undefined) yield* copyLikeParts(editor, builder, source, options);
  }
  // Foreign keys come last, because they may reference the table's own keys.
  const foreignKeys = constraints.filter(({ kind }) => kind === 'foreign key');
  for (const constraint of foreignKeys.sort((a, b) => a.position - b.position)) {
    yield* addConstraint(editor, builder, { schema, constraint, isEmpty: true });
  }
  const table = builder.finish();
  yield* storeNewTable(editor, table);
  yield* updateReferencedTables(editor, [], table);
  return table;
}

/**
 * Checks the name and privileges of a new table and returns its builder. Returns undefined if the name is taken and the
 * statement has IF NOT EXISTS.
 */
export function* beginTable(
  editor: SchemaEditor,
  statement: CreateTable | CreateTableAs,
  groupOf?: () => Steps<string | undefined>,
): Steps<TableBuilder | undefined> {
  const { name, ifNotExists, storage, persistence, onCommit, tablespace, accessMethod } = statement;
  if (tablespace !== undefined) checkTablespace(tablespace);
  if (accessMethod !== undefined) checkAccessMethod(accessMethod);
  const schema = yield* schemaOfNew(editor, name, persistence);
  yield* withErrorPosition(editor, name.position, editor.requireCreatePrivilege(schema));
  if (yield* editor.isRelationNameTaken(schema, name.name)) {
    if (!ifNotExists) {
      throw new SqlError(SQLSTATE.DUPLICATE_TABLE, `relation "${name.name}" already exists`);
    }
    editor.ports.notice('42P07', `relation "${name.name}" already exists, skipping`);
    return undefined;
  }
  yield* editor.requireNoTypeNamed(schema, name.name);
  const owned = yield* ownedByUser(editor, 'r', schema);
  const id = yield* editor.newObjectId(schema, groupOf && (yield* groupOf()));
  const builder = TableBuilder.create(id, schema, name.name, owned);
  // The coord extension reads its tables by key prefixes.
  if (editor.ports.extensionOid === undefined) builder.collation = yield* editor.defaultCollation();
  builder.parameters = parametersAfter(undefined, storage);
  if (persistence === 'unlogged') builder.setTraits({ isUnlogged: true });
  if (onCommit !== undefined) builder.setTraits({ onCommit: onCommitOf(schema, onCommit) });
  return builder;
}

export function* storeNewTable(editor: SchemaEditor, table: TableDescriptor): Steps<void> {
  yield* editor.takeNames(table.schema, nameEntriesOf(table));
  yield* editor.write(table);
}

/** Runs `steps` and attaches `position` to an error that they throw. */
function* withErrorPosition<T>(editor: SchemaEditor, position: number, steps: Steps<T>): Steps<T> {
  try {
    return yield* steps;
  } catch (error) {
    return editor.ports.at(position, () => {
      throw error;
    });
  }
}

interface ColumnToAdd {
  readonly schema: string;
  readonly definition: ColumnDefinition;
  /** Overrides the type that the definition names. */
  readonly type?: SqlType;
  /** Output list that receives the column's key, CHECK and foreign key constraints. */
  readonly constraints: TableConstraint[];
}

/**
 * Adds a column with its default and NOT NULL. Its key, CHECK and foreign key constraints are appended to `constraints`
 * for the caller to add.
 */
export function* addColumn(
  editor: SchemaEditor,
  builder: TableBuilder,
  { schema, definition, constraints, type: given }: ColumnToAdd,
): Steps<ColumnDescriptor> {
  yield* editor.ports.yieldIfDue();
  const serial = serialType(definition.type);
  const { at } = editor.ports;
  const types = serial === undefined ? yield* editor.typesFor(definition.type) : NO_TYPES;
  const named =
    given ?? serial ?? at(definition.type.position, () => resolveTypeName(definition.type, types));
  const type = yield* collatedType(editor, named, definition.collation);
  if (type.name === 'unknown' || type.name === 'void') {
    throw new SqlError(
      SQLSTATE.INVALID_TABLE_DEFINITION,
      `column "${definition.name}" has pseudo-type ${type.name}`,
    );
  }
  yield* checkColumnType(editor, type);
  const facts = columnFacts(editor, builder.name, definition, {
    type,
    isSerial: serial !== undefined,
  });
  const { identity } = facts;
  let added = builder.addColumn({
    name: definition.name,
    type,
    isNotNull: facts.isNotNull || serial !== undefined || identity !== undefined,
  });
  const notNull = definition.constraints.find(({ kind }) => kind === 'not null');
  if (notNull?.name !== undefined) {
    added = withNotNull(added, notNull.name);
    builder.replaceColumn(added);
  }
  if (definition.storage !== undefined)
    added = tuneColumn(editor, builder, added, { kind: 'set storage', name: definition.storage });
  if (definition.compression !== undefined) {
    const change = { kind: 'set compression', name: definition.compression } as const;
    added = tuneColumn(editor, builder, added, change);
  }
  constraints.push(...facts.constraints);
  if (facts.generated !== undefined) {
    // `checkGenerated` validates the expression once all columns exist.
    const { expr, isVirtual } = facts.generated;
    added = { ...added, generatedSql: printExpression(expr), isVirtual: isVirtual || undefined };
    builder.replaceColumn(added);
  }
  if (serial === undefined && identity === undefined) {
    if (facts.default === undefined) return added;
    return yield* setDefault(editor, builder, added, facts.default);
  }
  const always = identity?.always === true ? 'always' : 'by default';
  return yield* addOwnedSequence(editor, builder, added, {
    schema,
    options: identity?.options ?? [],
    identity: identity === undefined ? undefined : always,
  });
}

/**
 * Applies a COLLATE clause to `type`. Returns the type unchanged if there is no clause or it names the default
 * collation.
 */
export function* collatedType(
  editor: SchemaEditor,
  type: SqlType,
  name: QualifiedName | undefined,
): Steps<SqlType> {
  if (name === undefined) return type;
  const made = yield* editor.findCollation(name.schema, name.name);
  const collation = editor.ports.at(name.position, () => {
    return collationFor(name.name, type, made && collationOfDescriptor(made));
  });
  return isDefaultCollation(collation) ? withoutCollation(type) : { ...type, collation };
}

interface ColumnFacts {
  readonly isNotNull: boolean;
  readonly default: Expr | undefined;
  readonly generated: GeneratedConstraint | undefined;
  readonly identity: IdentityConstraint | undefined;
  readonly constraints: readonly TableConstraint[];
}

function columnFacts(
  editor: SchemaEditor,
  table: string,
  definition: ColumnDefinition,
  { type, isSerial }: { readonly type: SqlType; readonly isSerial: boolean },
): ColumnFacts {
  const { constraints, name } = definition;
  const of = <K extends ColumnConstraint['kind']>(
    kind: K,
  ): Extract<ColumnConstraint, { kind: K }>[] =>
    constraints.filter((c): c is Extract<ColumnConstraint, { kind: K }> => c.kind === kind);
  const ofTable = `for column "${name}" of table "${table}"`;
  const [first, second] = of('column default');
  const [identity, otherIdentity] = of('identity');
  const isNotNull = of('not null').length > 0;
  const [isNull] = of('null constraint');
  if (isNull !== undefined && (isNotNull || isSerial || identity !== undefined)) {
    failAt(editor, isNull, `conflicting NULL/NOT NULL declarations ${ofTable}`);
  }
  const [generated, otherGenerated] = of('generated');
  if (otherGenerated !== undefined) {
    failAt(editor, otherGenerated, `multiple generation clauses specified ${ofTable}`);
  }
  if (generated !== undefined && ((first ?? identity) !== undefined || isSerial)) {
    const other = identity === undefined ? 'default' : 'identity';
    failAt(editor, generated, `both ${other} and generation expression specified ${ofTable}`);
  }
  const extraDefault = isSerial ? first : second;
  if (extraDefault !== undefined) {
    failAt(editor, extraDefault, `multiple default values specified ${ofTable}`);
  }
  if (otherIdentity !== undefined) {
    failAt(editor, otherIdentity, `multiple identity specifications ${ofTable}`);
  }
  if (identity !== undefined && (!isIntegerType(type) || type.domain)) throw invalidIdentityType();
  if (identity !== undefined && (first !== undefined || isSerial)) {
    failAt(editor, identity, `both default and identity specified ${ofTable}`);
  }
  return {
    isNotNull,
    default: first?.expr,
    generated,
    identity,
    constraints: [...of('unique'), ...of('check'), ...of('foreign key')],
  };
}

function failAt(editor: SchemaEditor, at: { readonly position: number }, message: string): void {
  editor.ports.at(at.position, () => {
    throw syntaxError(message);
  });
}

export function invalidIdentityType(): SqlError {
  return new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    'identity column type must be smallint, integer, or bigint',
  );
}

interface ConstraintToAdd {
  readonly schema: string;
  readonly constraint: TableConstraint;
  /** True for a new table. It has no rows, so a constraint is valid even if it is declared NOT VALID. */
  readonly isEmpty: boolean;
}

/**
 * Adds a constraint to the table's builder. If that creates a secondary index, returns the index so that the caller can
 * fill it.
 */
export function* addConstraint(
  editor: SchemaEditor,
  builder: TableBuilder,
  { schema, constraint, isEmpty }: ConstraintToAdd,
): Steps<IndexDescriptor | undefined> {
  yield* editor.ports.yieldIfDue();
  switch (constraint.kind) {
    case 'unique':
      return yield* addKey(editor, builder, { schema, constraint, isEmpty });
    case 'check':
      yield* addCheck(editor, builder, constraint, isEmpty);
      return undefined;
    case 'foreign key':
      yield* addForeignKey(editor, builder, {
        ...constraint,
        notValid: constraint.notValid && !isEmpty,
      });
      return undefined;
    case 'exclude': {
      const index = yield* exclusionIndexOf(editor, builder.finish(), constraint);
      const included = constraint.include.map((column) => column.name);
      const columns = [...namesOfElements(constraint.elements), ...included];
      const parts = { table: builder.name, columns, label: 'excl' };
      const name = yield* constraintName(editor, builder, constraint.name, parts);
      return builder.addIndex({ ...index, name });
    }
  }
}

/**
 * Checks or generates the name of a constraint that is backed by an index. The index has the same name, so the name
 * must be free in the schema.
 */
function* constraintName(
  editor: SchemaEditor,
  builder: TableBuilder,
  given: string | undefined,
  parts: NameParts,
): Steps<string> {
  const taken = builder.takenNames();
  if (given === undefined) return yield* editor.freeName(builder.schema, parts, taken);
  if (taken.has(given)) throw duplicateRelation(given);
  yield* editor.requireFreeName(builder.schema, given);
  return given;
}

function* addKey(
  editor: SchemaEditor,
  builder: TableBuilder,
  { constraint, isEmpty }: ConstraintToAdd & { readonly constraint: UniqueConstraint },
): Steps<IndexDescriptor | undefined> {
  if (constraint.usingIndex !== undefined) {
    editor.ports.at(constraint.position, () => {
      throw notSupported('cannot use an existing index in CREATE TABLE');
    });
  }
  const names = constraint.columns.map((column) => column.name);
  const what = constraint.isPrimaryKey ? 'primary key' : 'unique';
  const { at } = editor.ports;
  const columns = at(constraint.position, () => builder.keyColumns(names, what)).map((key) =>
    collatedKey(builder, key),
  );
  const options = at(constraint.position, () => indexOptionsOf(builder, constraint));
  const included = constraint.include.map((column) => column.name);
  const parts = constraint.isPrimaryKey
    ? { table: builder.name, columns: [], label: 'pkey' }
    : { table: builder.name, columns: [...names, ...included], label: 'key' };
  const name = yield* constraintName(editor, builder, constraint.name, parts);
  const timing = timingOf(constraint);
  if (timing !== undefined || constraint.withoutOverlaps === true) {
    const index =
      constraint.withoutOverlaps === true
        ? { name, ...options, ...(yield* temporalIndexOf(editor, builder.finish(), constraint)) }
        : { name, isUnique: false, columns, isConstraint: true, timing, ...options };
    if (!constraint.isPrimaryKey) return builder.addIndex(index);
    return at(constraint.position, () => builder.addSecondaryPrimaryKey(index));
  }
  if (constraint.isPrimaryKey) {
    at(constraint.position, () => {
      builder.setPrimaryKey(name, columns, isEmpty);
      builder.changeIndex(name, (index) => ({ ...index, ...options }));
    });
    return undefined;
  }
  return builder.addIndex({ name, isUnique: true, columns, isConstraint: true, ...options });
}

function* addCheck(
  editor: SchemaEditor,
  builder: TableBuilder,
  check: CheckConstraint,
  isEmpty: boolean,
): Steps<void> {
  const { expressions } = editor.ports;
  const bound = yield* bindCheck(editor, builder, check.expr);
  const columns = expressions.columnsOf(check.expr);
  if (check.name !== undefined && builder.hasConstraint(check.name)) {
    throw new SqlError(
      SQLSTATE.DUPLICATE_OBJECT,
      builder.checks.some((other) => other.name === check.name) && isEmpty
        ? `check constraint "${check.name}" already exists`
        : `constraint "${check.name}" for relation "${builder.name}" already exists`,
    );
  }
  const named = columns.length === 1 ? columns : [];
  const name = check.name ?? builder.chooseConstraintName(named, 'check');
  const isNotEnforced = check.enforced === false || undefined;
  const isNotValidated = (check.notValid && !isEmpty) || isNotEnforced;
  const noInherit = check.noInherit || undefined;
  builder.checks = [
    ...builder.checks,
    { name, ...bound, noInherit, isNotValidated, isNotEnforced },
  ];
}

/** Binds a CHECK condition and returns it in the form that the catalog stores. */
export function* bindCheck(
  editor: SchemaEditor,
  builder: TableBuilder,
  expr: Expr,
): Steps<Pick<CheckDescriptor, 'sql' | 'types'>> {
  yield* editor.ports.yieldIfDue();
  const types = yield* typesNamedIn(editor, expr, builder.columns);
  const qualified = yield* withQualifiedStrings(editor, expr);
  const table = withEmbeddedTypes(builder.finish(), types);
  const sql = yield* evaluating(() => editor.ports.expressions.checkSql(qualified, table, true));
  return { sql, types };
}

function duplicateRelation(name: string): SqlError {
  return new SqlError(SQLSTATE.DUPLICATE_TABLE, `relation "${name}" already exists`);
}
