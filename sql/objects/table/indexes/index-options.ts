/** The index options of CREATE INDEX and of key constraints, and ADD CONSTRAINT ... USING INDEX. */
import type { Steps } from '../../../../base/steps.ts';
import type { IndexDescriptor, TableDescriptor } from '../../../catalog/descriptors.ts';
import type { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { INDEX_COLUMNS_MAX } from '../../../catalog/tables/table-builder.ts';
import { SqlError, notSupported } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type {
  CreateIndex,
  ExcludeConstraint,
  UniqueConstraint,
} from '../../../parser/ast/ast-schema.ts';
import { timingOf } from '../constraints/foreign-keys.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { checkIndexParameters, checkTablespace, parameterTexts } from '../storage-parameters.ts';

/**
 * Validates INCLUDE, NULLS NOT DISTINCT, the tablespace and, for a key constraint, `WITH (...)`. Returns the resulting
 * index fields.
 */
export function indexOptionsOf(
  { columns }: Pick<TableDescriptor, 'columns'>,
  given: CreateIndex | UniqueConstraint | ExcludeConstraint,
): Pick<IndexDescriptor, 'includedIds' | 'areNullsEqual' | 'parameters'> {
  if (given.tablespace !== undefined) checkTablespace(given.tablespace);
  if (given.kind === 'unique') checkIndexParameters(given.storage);
  const isConstraint = given.kind === 'unique';
  if (
    (isConstraint ? given.columns : given.elements).length + given.include.length >
    INDEX_COLUMNS_MAX
  ) {
    const message = `cannot use more than ${INDEX_COLUMNS_MAX} columns in an index`;
    throw new SqlError(SQLSTATE.TOO_MANY_COLUMNS, message);
  }
  const ids = given.include.map(({ name }) => {
    const column = columns.find((each) => each.name === name && !each.isHidden);
    if (column !== undefined) return column.id;
    const what = isConstraint ? `column "${name}" named in key` : `column "${name}"`;
    throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, `${what} does not exist`);
  });
  return {
    includedIds: ids.length === 0 ? undefined : ids,
    ...(isConstraint && { parameters: parameterTexts(given.storage) }),
    areNullsEqual: given.kind !== 'exclude' && given.nullsNotDistinct ? true : undefined,
  };
}

/**
 * Handles ADD CONSTRAINT ... USING INDEX. A non-deferrable unique constraint adopts the index, and the result is
 * undefined. Primary keys and deferrable keys are stored differently. For those, the index is dropped and the caller
 * must add the returned constraint instead.
 */
export function* takeOverIndex(
  editor: SchemaEditor,
  builder: TableBuilder,
  constraint: UniqueConstraint,
  indexName: string,
): Steps<UniqueConstraint | undefined> {
  const { at, catalog } = editor.ports;
  const { schema } = builder;
  const exists = yield* editor.isNameTaken(schema, indexName);
  const index = at(constraint.position, () => fitIndex(builder, indexName, exists));
  if (builder.family?.key !== undefined) {
    throw notSupported(
      'ALTER TABLE / ADD CONSTRAINT USING INDEX is not supported on partitioned tables',
    );
  }
  const { name = indexName, position } = constraint;
  if (name !== indexName) {
    yield* editor.requireFreeName(schema, name);
    const message = `ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index "${indexName}" to "${name}"`;
    editor.ports.notice('00000', message);
  }
  yield* catalog.removeName(schema, indexName);
  if (!constraint.isPrimaryKey && timingOf(constraint) === undefined) {
    yield* editor.takeName(schema, name, { kind: 'index', id: builder.id });
    builder.changeIndex(indexName, (before) => ({ ...before, name, isConstraint: true }));
    return undefined;
  }
  builder.indexes = builder.indexes.filter((other) => other !== index);
  const named = (ids: readonly number[]): UniqueConstraint['columns'] =>
    ids
      .flatMap((id) => builder.columns.filter((column) => column.id === id))
      .map((column) => ({ name: column.name, position }));
  return {
    ...constraint,
    name,
    usingIndex: undefined,
    columns: named(index.columns.map(({ columnId }) => columnId)),
    include: named(index.includedIds ?? []),
    nullsNotDistinct: index.areNullsEqual === true && !constraint.isPrimaryKey,
  };
}

function fitIndex(builder: TableBuilder, name: string, exists: boolean): IndexDescriptor {
  const index = [builder.primary, ...builder.indexes].find((each) => each.name === name);
  const wrongState = (what: string): SqlError =>
    new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, `index "${name}" ${what}`);
  const unfit = (message: string): SqlError =>
    new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message, {
      detail: 'Cannot create a primary key or unique constraint using such an index.',
    });
  if (!exists) throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `index "${name}" does not exist`);
  if (index === undefined) throw wrongState(`does not belong to table "${builder.name}"`);
  if (index.isConstraint) throw wrongState('is already associated with a constraint');
  if (index.isBuilding === true) throw wrongState('is not valid');
  if (!index.isUnique) throw unfit(`"${name}" is not a unique index`);
  if (index.columns.some((key) => key.expression))
    throw unfit(`index "${name}" contains expressions`);
  if (index.where !== undefined) throw unfit(`"${name}" is a partial index`);
  const odd = index.columns.findIndex(
    (key) => key.isDescending || key.isNullsFirst || key.collationId !== undefined,
  );
  if (odd < 0) return index;
  throw unfit(`index "${name}" column number ${odd + 1} does not have default sorting behavior`);
}
