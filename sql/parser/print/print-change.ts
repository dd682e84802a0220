/** Prints INSERT, UPDATE, DELETE and MERGE as text that parses to the same tree. */
import type {
  IndexElement,
  Insert,
  MergeCase,
  OnConflict,
  ReturningClause,
  RowStatement,
  SetItem,
  TargetColumn,
} from '../ast/ast-change.ts';
import type { Expr, FromItem, Query } from '../ast/ast.ts';
import {
  printExpression,
  printFrom,
  printItem,
  printQualifiedName,
  printQuery,
  printSubscript,
  printWith,
  quoteIdentifier,
} from './print.ts';

/** Prints a query or a data-modifying statement. Unlike `printQuery`, it accepts data-modifying statements in WITH. */
export function printDataStatement(statement: Query | RowStatement): string {
  const ctes = statement.with === undefined ? '' : printWith(statement.with, printDataStatement);
  const rest =
    statement.kind === 'query'
      ? [printQuery({ ...statement, with: undefined })]
      : clausesOf(statement);
  return words([ctes, ...rest]);
}

function clausesOf(statement: RowStatement): readonly string[] {
  switch (statement.kind) {
    case 'insert': {
      const { table, alias, onConflict } = statement;
      return [
        `INSERT INTO ${printQualifiedName(table)}`,
        alias === undefined ? '' : `AS ${quoteIdentifier(alias)}`,
        printInserted(statement),
        onConflict === undefined ? '' : printConflict(onConflict),
        printReturning(statement),
      ];
    }
    case 'update':
      return [
        `UPDATE ${printFrom(statement.table)}`,
        printSet(statement.set),
        printOthers('FROM', statement.from),
        printWhere(statement.where, statement.whereCurrentOf),
        printReturning(statement),
      ];
    case 'delete':
      return [
        `DELETE FROM ${printFrom(statement.table)}`,
        printOthers('USING', statement.using),
        printWhere(statement.where, statement.whereCurrentOf),
        printReturning(statement),
      ];
    case 'merge':
      return [
        `MERGE INTO ${printFrom(statement.table)} USING ${printFrom(statement.source)}`,
        `ON ${printExpression(statement.on)}`,
        ...statement.cases.map(printMergeCase),
        printReturning(statement),
      ];
  }
}

function words(parts: readonly string[]): string {
  return parts.filter((part) => part !== '').join(' ');
}

function printInserted({
  columns,
  overriding,
  source,
}: Pick<Insert, 'columns' | 'overriding' | 'source'>): string {
  return words([
    columns.length === 0 ? '' : `(${columns.map(printTarget).join(', ')})`,
    overriding === undefined ? '' : `OVERRIDING ${overriding.toUpperCase()} VALUE`,
    source === undefined ? 'DEFAULT VALUES' : printQuery(source),
  ]);
}

function printTarget({ name, subscripts, field }: TargetColumn): string {
  const rest = field === undefined ? '' : `.${printTarget(field)}`;
  return quoteIdentifier(name) + subscripts.map(printSubscript).join('') + rest;
}

function printSet(items: readonly SetItem[]): string {
  const assignments = items.map((item) => {
    const target =
      item.kind === 'set column'
        ? printTarget(item.column)
        : `(${item.columns.map(printTarget).join(', ')})`;
    return `${target} = ${printExpression(item.value)}`;
  });
  return `SET ${assignments.join(', ')}`;
}

function printOthers(word: 'FROM' | 'USING', items: readonly FromItem[]): string {
  return items.length === 0 ? '' : `${word} ${items.map(printFrom).join(', ')}`;
}

function printWhere(where: Expr | undefined, cursor?: string): string {
  if (cursor !== undefined) return `WHERE CURRENT OF ${quoteIdentifier(cursor)}`;
  return where === undefined ? '' : `WHERE ${printExpression(where)}`;
}

function printReturning({ returning, returningAliases }: ReturningClause): string {
  if (returning.length === 0) return '';
  const aliases = returningAliases?.map(
    ({ version, name }) => `${version.toUpperCase()} AS ${quoteIdentifier(name)}`,
  );
  const options = aliases === undefined ? '' : `WITH (${aliases.join(', ')})`;
  return words(['RETURNING', options, returning.map(printItem).join(', ')]);
}

function printConflict({ target, action, set, where }: OnConflict): string {
  const arbiter =
    target?.kind === 'conflict columns'
      ? [`(${target.columns.map(printElement).join(', ')})`, printWhere(target.where)]
      : [target === undefined ? '' : `ON CONSTRAINT ${quoteIdentifier(target.name)}`];
  const done =
    action === 'nothing' ? ['DO NOTHING'] : ['DO UPDATE', printSet(set), printWhere(where)];
  return words(['ON CONFLICT', ...arbiter, ...done]);
}

function printElement({ column = '', expr, collation, operatorClass }: IndexElement): string {
  return words([
    expr === undefined ? quoteIdentifier(column) : `(${printExpression(expr)})`,
    collation === undefined ? '' : `COLLATE ${printQualifiedName(collation)}`,
    operatorClass === undefined ? '' : printQualifiedName(operatorClass),
  ]);
}

function printMergeCase({ match, condition, action }: MergeCase): string {
  const when = `WHEN ${match.toUpperCase()}`;
  const head = words([when, condition === undefined ? '' : `AND ${printExpression(condition)}`]);
  switch (action.kind) {
    case 'nothing':
      return `${head} THEN DO NOTHING`;
    case 'delete':
      return `${head} THEN DELETE`;
    case 'update':
      return `${head} THEN UPDATE ${printSet(action.set)}`;
    case 'insert':
      return `${head} THEN INSERT ${printInserted(action)}`;
  }
}
