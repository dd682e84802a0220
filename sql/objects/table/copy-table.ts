/**
 * Copies columns, constraints and indexes from one table to another, as for CREATE TABLE (LIKE ...). Columns are
 * matched by name. The copies belong to the new table and get their OIDs when it is written.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type {
  ColumnDescriptor,
  IndexDescriptor,
  TableDescriptor,
  ViewColumn,
} from '../../catalog/descriptors.ts';
import { columnsByName, typeOf } from '../../catalog/descriptors.ts';
import { VERSION_SETTING, serverVersionOf } from '../../catalog/system/server-version.ts';
import { rejectsNull } from '../../catalog/tables/not-null.ts';
import type { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { outputName } from '../../binder/queries/output-name.ts';
import { rejectWholeRow } from '../../catalog/tables/own-references.ts';
import { SqlError, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { LikeClause, LikeOption, SequenceOption } from '../../parser/ast/ast-schema.ts';
import { parseExpression } from '../../parser/parse.ts';
import { systemRelationInPath } from '../../catalog/system/system-table.ts';
import { addOwnedSequence, copyDefault } from './columns/column-defaults.ts';
import { checkColumnType } from '../../ddl/names/type-usage.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';
import { asWritten, isExclusion } from '../../catalog/tables/exclusion.ts';
import { copyStatistics } from '../statistics/column-groups.ts';
import { sequencesOf } from '../sequence/stored-sequences.ts';

/** The INCLUDING options. Column names, types and NOT NULL are always copied. */
export type Copied = readonly LikeOption[];

/**
 * Copies the columns of a LIKE source. If the source is a user table, returns it so that the caller can pass it to
 * `copyLikeParts`.
 */
export function* copyLikeColumns(
  editor: SchemaEditor,
  builder: TableBuilder,
  { source: name, options }: LikeClause,
): Steps<TableDescriptor | undefined> {
  const { at, searchPath } = editor.ports;
  const version = serverVersionOf(editor.ports.currentSetting(VERSION_SETTING));
  const system = systemRelationInPath(searchPath, name.schema, name.name, version);
  const found = system === undefined ? yield* editor.find(name) : undefined;
  const source = system ?? found?.descriptor;
  const type = source === undefined ? yield* editor.findType(name.schema, name.name) : undefined;
  if (type?.attributes !== undefined) {
    yield* checkColumnType(editor, typeOf(type));
    for (const attribute of type.attributes)
      yield* addPlainColumn(editor, builder, attribute, options);
    return undefined;
  }
  if (source === undefined || source.kind === 'sequence' || found?.kind === 'index') {
    const kinds = found?.kind === 'index' ? 'indexes' : 'sequences';
    const error =
      source === undefined
        ? yield* editor.notFoundError(name, undefinedTable(writtenName(name)))
        : new SqlError(
            SQLSTATE.WRONG_OBJECT_TYPE,
            `relation "${name.name}" is invalid in LIKE clause`,
            {
              detail: `This operation is not supported for ${kinds}.`,
            },
          );
    return at(name.position, () => {
      throw error;
    });
  }
  const names = columnsByName(source).map((column) => column.name);
  if (system === undefined) yield* editor.requirePrivilege(source, 'r', names);
  for (const column of source.columns) {
    if (!('id' in column)) yield* addPlainColumn(editor, builder, column, options);
    else if (!column.isHidden) yield* copyColumn(editor, builder, column, options);
  }
  return source.kind === 'table' && system === undefined ? source : undefined;
}

function* addPlainColumn(
  editor: SchemaEditor,
  builder: TableBuilder,
  { name, type, comment }: ViewColumn,
  copied: Copied,
): Steps<ColumnDescriptor> {
  if (builder.columns.some((other) => other.name === name && !other.isHidden)) {
    throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, `column "${name}" specified more than once`);
  }
  yield* checkColumnType(editor, type);
  const column = { ...builder.addColumn({ name, type }), comment: commentIf(copied, comment) };
  builder.replaceColumn(column);
  return column;
}

export function* copyColumn(
  editor: SchemaEditor,
  builder: TableBuilder,
  source: ColumnDescriptor,
  copied: Copied,
): Steps<void> {
  const { notNull, identity, defaultSql, generatedSql, defaultTypes, tuning } = source;
  const column = {
    ...(yield* addPlainColumn(editor, builder, source, copied)),
    isNotNull: rejectsNull(source),
    notNull: notNull && { name: notNull.name, comment: commentIf(copied, notNull.comment) },
    ...(generatedSql !== undefined &&
      copied.includes('generated') && {
        generatedSql,
        defaultTypes,
        isVirtual: source.isVirtual,
        configurations: source.configurations,
      }),
    tuning: tuning && {
      storage: copied.includes('storage') ? tuning.storage : undefined,
      compression: copied.includes('compression') ? tuning.compression : undefined,
    },
  };
  builder.replaceColumn(column);
  if (identity !== undefined && copied.includes('identity')) {
    const options = yield* sequenceOptionsOf(editor, source);
    yield* addOwnedSequence(editor, builder, column, { schema: builder.schema, options, identity });
  }
  if (identity === undefined && defaultSql !== undefined && copied.includes('defaults')) {
    copyDefault(builder, column, source);
  }
}

function* sequenceOptionsOf(
  editor: SchemaEditor,
  column: ColumnDescriptor,
): Steps<readonly SequenceOption[]> {
  const [sequence] = yield* sequencesOf(editor, [column]);
  const {
    start,
    increment,
    min: minvalue,
    max: maxvalue,
    cache,
    cycles,
    isUnordered,
  } = must(sequence);
  const numbers = Object.entries({ start, increment, minvalue, maxvalue, cache });
  return [
    ...numbers.map(([name, value]) => ({ name, value: String(value), position: 0 })),
    { name: cycles ? 'cycle' : 'no cycle', value: undefined, position: 0 },
    { name: 'order', value: undefined, isOrdered: isUnordered !== true, position: 0 },
  ];
}

/**
 * Copies CHECK constraints, statistics objects and indexes. Call it after the new table has all its columns and its own
 * constraints.
 */
export function* copyLikeParts(
  editor: SchemaEditor,
  builder: TableBuilder,
  source: TableDescriptor,
  copied: Copied,
): Steps<void> {
  for (const check of copied.includes('constraints') ? source.checks : []) {
    if (builder.hasConstraint(check.name)) {
      const message = `constraint "${check.name}" for relation "${builder.name}" already exists`;
      throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    }
    rejectWholeRow(check.sql, builder, `Constraint "${check.name}"`);
    builder.checks.push({
      ...check,
      oid: undefined,
      isInherited: undefined,
      isNotValidated: check.isNotEnforced,
      comment: commentIf(copied, check.comment),
    });
  }
  if (copied.includes('statistics')) {
    yield* copyStatistics(editor, builder, source, copied.includes('comments'));
  }
  if (!copied.includes('indexes')) return;
  const indexes = source.hasPrimaryKey ? [source.primary, ...source.indexes] : source.indexes;
  for (const index of indexes.filter(({ replacesOid }) => replacesOid === undefined))
    yield* copyIndex(editor, builder, { source, index }, copied);
}

/**
 * Copies an index under a generated name, which the caller must still register in the catalog. A primary key may be
 * copied only to an empty table.
 */
export function* copyIndex(
  editor: SchemaEditor,
  builder: TableBuilder,
  { source, index }: { readonly source: TableDescriptor; readonly index: IndexDescriptor },
  copied: Copied,
): Steps<IndexDescriptor> {
  for (const sql of [index.where, ...index.columns.map(({ expression }) => expression?.sql)])
    rejectWholeRow(sql, builder, `Index "${index.name}"`);
  const nameOf = (id: number): string => must(source.columns.find((each) => each.id === id)).name;
  const ownId = (id: number): number => builder.requireColumn(nameOf(id)).id;
  const names = asWritten(index).columns.map(({ columnId, expression }) => {
    const shown = expression ? outputName(parseExpression(expression.sql)) : nameOf(columnId);
    return shown === '?column?' ? 'expr' : shown;
  });
  const isPrimaryKey = index === source.primary || index.isPrimaryKey === true;
  const parts = {
    table: builder.name,
    columns: isPrimaryKey ? [] : [...names, ...(index.includedIds ?? []).map(nameOf)],
    label: isPrimaryKey ? 'pkey' : isExclusion(index) ? 'excl' : index.isConstraint ? 'key' : 'idx',
  };
  const name = yield* editor.freeName(builder.schema, parts, builder.takenNames());
  const copy = {
    ...index,
    name,
    columns: index.columns.map((key) =>
      key.expression ? key : { ...key, columnId: ownId(key.columnId) },
    ),
    includedIds: index.includedIds?.map(ownId),
    comment: commentIf(copied, index.comment),
    constraintComment: commentIf(copied, index.constraintComment),
    oid: undefined,
    constraintOid: undefined,
    isBuilding: undefined,
    training: undefined,
    parentOid: undefined,
    lacksParts: undefined,
    isClustered: undefined,
    isReplicaIdentity: undefined,
  };
  if (!isPrimaryKey) return builder.addIndex(copy);
  if (index.isPrimaryKey === true) return builder.addSecondaryPrimaryKey(copy);
  builder.setPrimaryKey(name, copy.columns, true);
  return builder.changeIndex(name, ({ id }) => ({ ...copy, id }));
}

function commentIf(copied: Copied, comment: string | undefined): string | undefined {
  return copied.includes('comments') ? comment : undefined;
}
