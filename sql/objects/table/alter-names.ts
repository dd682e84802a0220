/** Renames the indexes, columns and constraints of a table. */
import type { Steps } from '../../../base/steps.ts';
import { SqlError, undefinedColumn } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import { parseExpression } from '../../parser/parse.ts';
import { printExpression } from '../../parser/print/print.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isPlainIndex, columnsByName } from '../../catalog/descriptors.ts';
import { usesColumn } from '../../catalog/tables/index-parts.ts';
import type { Found } from '../../ddl/names/schema-names.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { TableBuilder, checkColumnName } from '../../catalog/tables/table-builder.ts';
import { generatedFrom } from '../../catalog/tables/generated.ts';
import { definitionOf } from '../../catalog/tables/table-kinds.ts';
import { sqlWithNames } from '../view/create-view.ts';
import { renameInTriggers } from '../trigger/stored-triggers.ts';

interface Alteration {
  readonly editor: SchemaEditor;
  readonly before: TableDescriptor;
  readonly builder: TableBuilder;
}

export function* renameIndex(
  editor: SchemaEditor,
  { descriptor, schema }: Found,
  from: string,
  to: string,
): Steps<void> {
  if (descriptor.kind !== 'table') return;
  yield* editor.requireOwner(descriptor, { kind: 'index', name: from });
  yield* editor.requireCreatePrivilege(schema);
  yield* editor.requireFreeName(schema, to);
  yield* editor.ports.catalog.removeName(schema, from);
  yield* editor.takeName(schema, to, { kind: 'index', id: descriptor.id });
  const builder = TableBuilder.change(descriptor);
  builder.renameIndex(from, to);
  yield* editor.write(builder.finish());
}

export function renameColumn(alteration: Alteration, from: string, to: string): void {
  const { builder, editor } = alteration;
  const column = builder.columns.find((other) => other.name === from && !other.isHidden);
  if (column === undefined) throw undefinedColumn(from);
  if (builder.columns.some((other) => other.name === to && !other.isHidden)) {
    throw new SqlError(
      SQLSTATE.DUPLICATE_COLUMN,
      `column "${to}" of relation "${builder.name}" already exists`,
    );
  }
  checkColumnName(to);
  builder.prepareColumnName(to);
  const { expressions } = editor.ports;
  builder.checks = builder.checks.map((check) => {
    const expr = parseExpression(check.sql);
    if (!expressions.columnsOf(expr).includes(from)) return check;
    return { ...check, sql: printExpression(withColumnRenamed(expr, from, to)) };
  });
  const renamed = (sql: string): string => {
    const expr = parseExpression(sql);
    return printExpression(withColumnRenamed(expr, from, to));
  };
  builder.indexes = builder.indexes.map((index) => {
    if (isPlainIndex(index) || !usesColumn(index, column)) return index;
    const columns = index.columns.map((key) => {
      const { expression } = key;
      if (expression === undefined) return key;
      return { ...key, expression: { ...expression, sql: renamed(expression.sql) } };
    });
    return { ...index, columns, where: index.where && renamed(index.where) };
  });
  for (const user of generatedFrom(builder.columns, column)) {
    builder.replaceColumn({
      ...user,
      generatedSql: user.generatedSql && renamed(user.generatedSql),
    });
  }
  renameInTriggers(builder, { from, to }, renamed);
  const { family } = builder;
  if (family?.key !== undefined) {
    const columns = family.key.columns.map(({ expression, ...key }) => {
      return { ...key, expression: expression && { ...expression, sql: renamed(expression.sql) } };
    });
    builder.family = { ...family, key: { ...family.key, columns } };
  }
  const view = definitionOf(alteration.before);
  builder.replaceColumn({ ...column, name: to });
  const { materialized } = builder.traits ?? {};
  if (view === undefined || materialized === undefined) return;
  const sql = sqlWithNames(view, columnsByName(builder.finish()));
  builder.setTraits({ materialized: { ...materialized, sql } });
}

/**
 * Renames a column in an expression. The expression must refer to a single table, because only the last part of each
 * column reference is compared.
 */
function withColumnRenamed<T>(node: T, from: string, to: string): T {
  if (typeof node !== 'object' || node === null) return node;
  if (Array.isArray(node)) return node.map((each) => withColumnRenamed(each as T, from, to)) as T;
  const { kind, parts } = node as Partial<Extract<Expr, { kind: 'column ref' }>>;
  if (kind === 'column ref' && parts?.at(-1) === from) {
    return { ...node, parts: [...parts.slice(0, -1), to] };
  }
  const entries = Object.entries(node);
  return Object.fromEntries(
    entries.map(([key, value]) => [key, withColumnRenamed(value as T, from, to)]),
  ) as T;
}

export function* renameConstraint(alteration: Alteration, from: string, to: string): Steps<void> {
  const { editor, before, builder } = alteration;
  if (builder.hasConstraint(to)) {
    throw new SqlError(
      SQLSTATE.DUPLICATE_OBJECT,
      `constraint "${to}" for relation "${before.name}" already exists`,
    );
  }
  if (builder.checks.some((check) => check.name === from)) {
    builder.checks = builder.checks.map((c) => (c.name === from ? { ...c, name: to } : c));
    return;
  }
  if (builder.foreignKeys.some((key) => key.name === from)) {
    builder.foreignKeys = builder.foreignKeys.map((k) =>
      k.name === from ? { ...k, name: to } : k,
    );
    return;
  }
  if (!builder.hasConstraint(from)) {
    throw new SqlError(
      SQLSTATE.UNDEFINED_OBJECT,
      `constraint "${from}" for table "${before.name}" does not exist`,
    );
  }
  yield* editor.requireFreeName(before.schema, to);
  yield* editor.ports.catalog.removeName(before.schema, from);
  yield* editor.takeName(before.schema, to, { kind: 'index', id: before.id });
  builder.renameIndex(from, to);
}
