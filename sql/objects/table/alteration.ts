/**
 * Writes the next version of an altered table and brings its rows in line with it. Rows are rewritten if their keys
 * change (a primary key is added or dropped) or their values must be converted or computed. Otherwise, adding and
 * dropping columns and constraints leaves the rows untouched.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type {
  CheckDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { isPlainIndex } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { alterObject } from '../../ddl/alter-object.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { AlterTableAction, ObjectMove, TableConstraint } from '../../parser/ast/ast-schema.ts';
import { parseExpression } from '../../parser/parse.ts';
import type { Datum } from '../../types/datum.ts';
import { sameType } from '../../types/sql-type.ts';
import type { Reference } from './constraints/foreign-keys.ts';
import { updateReferencedTables, verifyReference } from './constraints/foreign-keys.ts';
import { changeTable, tableWithId } from './partitions/inheritance-links.ts';
import { requireExecuteOnIndex } from '../../ddl/execute-privileges.ts';
import { requireTokenUnlessEmpty } from './fenced-tables.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { usesColumn, usesWholeRow } from '../../catalog/tables/index-parts.ts';
import { collatedKey } from './indexes/collated-keys.ts';
import { checkPartitionedIndex } from './partitions/inheritance-rules.ts';
import { embedsType } from '../../types/user-types.ts';
import { typesEmbeddedIn } from '../../catalog/types/embedded-types.ts';
import { hasSameRowType, rowTypeOf } from '../../catalog/types/row-types.ts';
import { recomputeKeys, visibleChange } from '../type/computed-keys.ts';

export type Action<K extends AlterTableAction['kind']> = Extract<AlterTableAction, { kind: K }>;
type RowConversion = (row: readonly Datum[]) => Datum[];

export type PendingRowWork = (() => Steps<void>)[];

export interface Alteration {
  readonly editor: SchemaEditor;
  readonly before: TableDescriptor;
  readonly builder: TableBuilder;
  /** New indexes to backfill. A table rewrite fills them as a side effect. */
  readonly newIndexes: IndexDescriptor[];
  /** Constraints of new columns. They are added once the table has all its new columns. */
  readonly columnConstraints: TableConstraint[];
  /**
   * Set if the table must be rewritten. Maps a column id to a function that computes the column's new value from an old
   * row, in the old column order.
   */
  rewrite: Map<number, (row: readonly Datum[]) => Datum> | undefined;
  /** What `table_rewrite` triggers are told, or 0. They also fire for an empty table, which is not rewritten. */
  rewriteReason: number;
  readonly verify: (() => Steps<void>)[];
  /** Changes of the table's name, schema or owner. They are applied last. */
  readonly moves: ObjectMove[];
  /** True if the statement goes on to alter the table's descendants. */
  recurses: boolean;
}

/**
 * Runs `change` on a builder for the table, then writes the new version and updates the rows. Nothing is written if
 * `change` returns false. With `rowWork`, the update of the rows is added to that list, and the caller runs it.
 */
export function* alterWith(
  editor: SchemaEditor,
  before: TableDescriptor,
  change: (alteration: Alteration) => Steps<boolean>,
  rowWork?: PendingRowWork,
): Steps<void> {
  const alteration: Alteration = {
    editor,
    before,
    builder: TableBuilder.change(before),
    newIndexes: [],
    columnConstraints: [],
    rewrite: undefined,
    rewriteReason: 0,
    verify: [],
    moves: [],
    recurses: false,
  };
  yield* editor.ports.yieldIfDue();
  editor.openTables.set(before.id, alteration.builder);
  const isChanged = yield* change(alteration);
  editor.openTables.delete(before.id);
  if (isChanged) {
    const after = yield* writeVersion(alteration);
    if (rowWork === undefined) yield* updateRows(alteration, after);
    else
      rowWork.push(function* (): Steps<void> {
        yield* updateRows(alteration, yield* tableWithId(editor, before.id));
      });
  }
  for (const move of alteration.moves)
    yield* alterObject(editor, yield* tableWithId(editor, before.id), move);
}

/** Like `changeTable`, for a change that may remove columns, indexes or foreign keys. */
export function* alterTableById(
  editor: SchemaEditor,
  id: number,
  change: (builder: TableBuilder) => void,
): Steps<void> {
  if (editor.openTables.has(id)) return yield* changeTable(editor, id, change);
  yield* alterWith(editor, yield* tableWithId(editor, id), ({ builder }) => {
    change(builder);
    return wait(true);
  });
}

/** Schedules the validation of a foreign key for the end of the statement, when both tables have their final form. */
export function verifyLater({ editor, verify }: Alteration, reference: Reference): void {
  verify.push(() => verifyReference(editor, reference));
}

function* writeVersion(alteration: Alteration): Steps<TableDescriptor> {
  const { editor, before, builder, rewrite } = alteration;
  const { rows, journal } = editor.ports;
  const { rewriteReason: reason } = alteration;
  if (journal !== undefined && reason !== 0 && !isPartitioned(before))
    yield* journal.ports.beforeRewrite({ tableId: before.id, reason });
  const isMoved = builder.primary.id !== before.primary.id;
  // Secondary index entries contain the primary key, so a new primary key requires rebuilding all secondary indexes.
  if (isMoved) builder.renewSecondaryIndexes();
  bindIndexesAgain(editor, builder);
  collateChangedKeys(alteration);
  renewWholeRowIndexes(alteration);
  let after = builder.finish();
  // An invalid definition is reported before any row is read.
  const key = after.family?.key;
  if (key !== undefined)
    for (const index of after.indexes) checkPartitionedIndex(after, key, index);
  if (changesValues(alteration)) yield* requireTokenUnlessEmpty(editor, before);
  for (const check of checksOf(editor, after, rewrite)) {
    yield* editor.ports.yieldIfDue();
    bindAgain(editor, after, check);
    if (check.isNotValidated !== true) alteration.verify.push(() => rows.verifyCheck(after, check));
  }
  for (const index of alteration.newIndexes) yield* requireExecuteOnIndex(editor, before, index);
  yield* editor.write(after);
  yield* updateReferencedTables(editor, before.foreignKeys, after);
  const kept = new Set([after.primary, ...after.indexes].map((index) => index.id));
  const given = [before.primary, ...before.indexes].filter((index) => !kept.has(index.id));
  yield* editor.discard(before, given);
  // The write has updated the copies of the table's own row type, which the functions of its indexes may take.
  const embedsItself = typesEmbeddedIn(after).some((each) => embedsType(each, after.id));
  if (embedsItself) after = yield* tableWithId(editor, after.id);
  return after;
}

function* updateRows(alteration: Alteration, after: TableDescriptor): Steps<void> {
  const { editor, before, rewrite } = alteration;
  const { rows } = editor.ports;
  if (after.primary.id !== before.primary.id || rewrite !== undefined) {
    const change = rowConversion(before, after, editor, rewrite ?? new Map());
    yield* rows.rewrite(before, after, change, (rewrite?.size ?? 0) > 0);
  } else {
    for (const index of alteration.newIndexes) yield* rows.fillIndex(after, index);
  }
  const typeChange = hasSameRowType(before, after)
    ? undefined
    : visibleChange(rowTypeOf(before), rowTypeOf(after));
  if (typeChange !== undefined) yield* recomputeKeys(editor, before, typeChange);
  for (const verify of alteration.verify) {
    yield* editor.ports.yieldIfDue();
    yield* verify();
  }
}

/** An index that refers to the whole row must be rebuilt if any column is added, dropped or computed differently. */
function renewWholeRowIndexes({ before, builder, rewrite, newIndexes }: Alteration): void {
  const hasSameColumns =
    builder.columns.length === before.columns.length &&
    builder.columns.every(({ id, generatedSql, isVirtual, type }, i) => {
      const old = before.columns[i];
      if (id !== old?.id || generatedSql !== old.generatedSql) return false;
      // A virtual column keeps its id when a new type changes its values.
      return !isVirtual || sameType(type, old.type);
    });
  if (hasSameColumns && rewrite === undefined) return;
  const oldIds = new Set(before.indexes.map(({ id }) => id));
  builder.indexes = builder.indexes.map((index) => {
    if (!oldIds.has(index.id) || !usesWholeRow(index, builder)) return index;
    const renewed = { ...index, id: builder.newIndexId(), isBuilding: undefined };
    newIndexes.push(renewed);
    return renewed;
  });
}

/** Whether existing rows gain, change or lose a value. A new column of NULLs and a new primary key do not count. */
function changesValues({ before, builder, rewrite }: Alteration): boolean {
  if ((rewrite?.size ?? 0) > 0) return true;
  const lost = new Set(before.columns.filter(({ isHidden }) => !isHidden).map(({ id }) => id));
  const filled = builder.columns.filter(
    ({ id, missing }) => !lost.delete(id) && (missing ?? null) !== null,
  );
  return lost.size + filled.length > 0;
}

/** Returns the CHECK constraints that read a rewritten column, whose values and type may have changed. */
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

/** Gives the keys over rewritten columns the collations of their new types, unless they have a COLLATE clause. */
function collateChangedKeys({ builder, rewrite }: Alteration): void {
  const changed = builder.columns.filter(({ id }) => rewrite?.has(id) === true);
  if (changed.length === 0) return;
  const collated = (index: IndexDescriptor): IndexDescriptor => ({
    ...index,
    columns: index.columns.map((key) => {
      const isChanged = changed.some((column) => usesColumn({ ...index, columns: [key] }, column));
      return isChanged && key.collationId === undefined
        ? collatedKey(builder, key, index.method)
        : key;
    }),
  });
  builder.primary = collated(builder.primary);
  builder.indexes = builder.indexes.map(collated);
}

/** Binds index expressions and predicates again, because changing a column's type can change an expression's type. */
function bindIndexesAgain({ ports }: SchemaEditor, builder: TableBuilder): void {
  if (builder.indexes.every(isPlainIndex)) return;
  const table = builder.finish();
  const condition = (sql: string): string =>
    withoutErrorPosition(() => ports.expressions.indexCondition(parseExpression(sql), table));
  builder.indexes = builder.indexes.map((index) => ({
    ...index,
    columns: index.columns.map((key) => {
      if (key.expression === undefined) return key;
      const expr = parseExpression(key.expression.sql);
      const bound = withoutErrorPosition(() => ports.expressions.indexExpression(expr, table));
      return { ...key, expression: { ...key.expression, ...bound } };
    }),
    where: index.where === undefined ? undefined : condition(index.where),
  }));
}

/**
 * Runs `bind` and removes the position from any error. A position in stored catalog text means nothing to the client.
 */
function withoutErrorPosition<T>(bind: () => T): T {
  try {
    return bind();
  } catch (error) {
    throw error instanceof SqlError ? error.withoutPosition() : error;
  }
}

function bindAgain(editor: SchemaEditor, table: TableDescriptor, { sql }: CheckDescriptor): void {
  withoutErrorPosition(() => editor.ports.expressions.checkSql(parseExpression(sql), table));
}

/**
 * Returns a function that maps an old row to a new one. Columns are matched by id, `conversions` are applied, and a new
 * hidden key column gets a fresh row id.
 */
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
