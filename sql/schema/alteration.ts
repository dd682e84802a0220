/**
 * The next version of a table, and its rows made to fit. They are rewritten where their keys change (a primary key is added
 * or dropped) or their values have to be converted; adding and dropping columns and constraints leaves them as they are.
 */
import type { Steps } from '../../src/base/steps.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { AlterTableAction, TableConstraint } from '../parser/ast-schema.ts';
import { parseExpression } from '../parser/parse.ts';
import type { Datum } from '../types/datum.ts';
import type { CheckDescriptor, IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { isPlainIndex } from '../catalog/descriptors.ts';
import type { Reference } from './foreign-keys.ts';
import { tellReferenced, verifyReference } from './foreign-keys.ts';
import type { SchemaEditor } from './schema-change.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { codecOf } from '../exec/table-codec.ts';
import { mustEvaluateIndex } from './roles/execute-rights.ts';

export type Action<K extends AlterTableAction['kind']> = Extract<AlterTableAction, { kind: K }>;
type RowConversion = (row: readonly Datum[]) => Datum[];

/** Everything about one ALTER TABLE on its way. */
export interface Alteration {
  readonly editor: SchemaEditor;
  readonly before: TableDescriptor;
  readonly builder: TableBuilder;
  /** Indexes to fill, when the rows are not rewritten anyway. */
  readonly newIndexes: IndexDescriptor[];
  /** Constraints of new columns. They are added once the table has all its new columns. */
  readonly columnConstraints: TableConstraint[];
  /** Set when rows have to be written anew; fed with old rows in the old order of columns. */
  rewrite: Map<number, (row: readonly Datum[]) => Datum> | undefined;
  readonly verify: (() => Steps<void>)[];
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
    columnConstraints: [],
    rewrite: undefined,
    verify: [],
  };
  yield* editor.ports.yieldIfDue();
  if (yield* change(alteration)) yield* finish(alteration);
}

/** That the rows refer to others, once both tables are what they are to be. */
export function verifyLater({ editor, verify }: Alteration, reference: Reference): void {
  verify.push(() => verifyReference(editor, reference));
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
    yield* editor.ports.yieldIfDue();
    bindAgain(editor, after, check);
    if (check.isNotValidated !== true) alteration.verify.push(() => rows.verifyCheck(after, check));
  }
  for (const index of alteration.newIndexes) yield* mustEvaluateIndex(editor, before, index);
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
  for (const verify of alteration.verify) {
    yield* editor.ports.yieldIfDue();
    yield* verify();
  }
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
