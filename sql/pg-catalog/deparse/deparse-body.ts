/**
 * Deparses a routine's resolved SQL-standard body with the current names of the objects that it uses, so that a dump
 * can recreate the routine.
 */
import { dataStatementsOf } from '../../binder/calls/inlining.ts';
import { outputName } from '../../binder/queries/output-name.ts';
import type { Descriptor, ViewUse } from '../../catalog/descriptors.ts';
import { asRelation, columnsByName } from '../../catalog/descriptors.ts';
import type { ResolvedBody, RoutineDescriptor } from '../../catalog/routines/routines.ts';
import type {
  OnConflict,
  RowStatement,
  SetItem,
  TargetColumn,
} from '../../parser/ast/ast-change.ts';
import type { Expr, FromItem, Query, QueryBody } from '../../parser/ast/ast.ts';
import { deparseExpression } from '../../parser/print/print-pretty.ts';
import { printDataStatement } from '../../parser/print/print-change.ts';
import { withCurrentNames } from './deparse-view.ts';

type Find = (id: number) => Descriptor | undefined;
type DataStatement = Query | RowStatement;
/** Maps a column's stored name to its current name. */
type Rename = (name: string) => string;

export function deparseBody(routine: RoutineDescriptor, body: ResolvedBody, find: Find): string {
  const statements = dataStatementsOf(routine).map((statement) => {
    const labelled = mapColumns(statement, body.label, ([, ...rest]) => [routine.name, ...rest]);
    return withCurrentTargetNames(withCurrentNames(labelled, body.uses, find), body.uses, find);
  });
  const [first] = statements;
  const [item] = first?.kind === 'query' && first.body.kind === 'select' ? first.body.items : [];
  if (/^return/i.test(body.written) && item?.kind === 'select expr') {
    return `RETURN ${deparseExpression(item.expr, false)}`;
  }
  const lines = statements.map((statement) => ` ${printDataStatement(statement)};\n`);
  return `BEGIN ATOMIC\n${lines.join('')}END`;
}

/**
 * Gives the target table of an INSERT, UPDATE, DELETE or MERGE its current names. Unlike a table in FROM, a target
 * cannot have column aliases, so each reference to its columns must be renamed.
 */
function withCurrentTargetNames(
  written: DataStatement,
  uses: readonly ViewUse[],
  find: Find,
): DataStatement {
  const ctes = written.with?.ctes.map((cte) => {
    return { ...cte, statement: withCurrentTargetNames(cte.statement, uses, find) };
  });
  const statement = { ...written, with: written.with && ctes && { ...written.with, ctes } };
  if (statement.kind === 'query') return statement;
  const name = statement.kind === 'insert' ? statement.table : statement.table.name;
  const use = uses.find((each) => each.schema === name.schema && each.name === name.name);
  const now = use && asRelation(find(use.relationId));
  if (use === undefined || now === undefined) return statement;
  const rename: Rename = (column) => {
    const id = use.columns.find((each) => each.name === column)?.id;
    return columnsByName(now).find((each) => each.id === id)?.name ?? column;
  };
  const given = statement.kind === 'insert' ? statement.alias : statement.table.alias?.name;
  const alias = given ?? (now.name === name.name ? undefined : name.name);
  const column = ([table = '', part = '']: readonly string[]): string[] => [table, rename(part)];
  let named = withOutputNames(statement);
  for (const version of rowVersionNames(statement, given ?? name.name))
    named = { ...named, returning: mapColumns(named.returning, version, column) };
  const renamed = withWrittenRenamed(
    mapColumns(mapColumns(named, given ?? name.name, column), 'excluded', column),
    rename,
  );
  const table = { ...name, schema: now.schema, name: now.name };
  if (renamed.kind === 'insert') return { ...renamed, table, alias };
  const as = alias === undefined ? undefined : { name: alias, columns: [], position: 0 };
  return { ...renamed, table: { ...renamed.table, name: table, alias: as } };
}

/** Returns the names by which RETURNING refers to the old and the new row. A table of the same name hides them. */
function rowVersionNames(statement: RowStatement, target: string): readonly string[] {
  const others = [
    ...(statement.kind === 'update' ? statement.from : []),
    ...(statement.kind === 'delete' ? statement.using : []),
    ...(statement.kind === 'merge' ? [statement.source] : []),
  ];
  const names = ['old', 'new'].map(
    (version) =>
      statement.returningAliases?.find((each) => each.version === version)?.name ?? version,
  );
  return [...new Set(names)].filter(
    (name) => name !== target && !others.some((item) => hasTable(item, name)),
  );
}

/**
 * Gives each RETURNING item an explicit alias, because an enclosing query refers to those columns by their old names.
 */
function withOutputNames(statement: RowStatement): RowStatement {
  const returning = statement.returning.map((item) =>
    item.kind === 'select expr' ? { ...item, alias: item.alias ?? outputName(item.expr) } : item,
  );
  return { ...statement, returning };
}

function withWrittenRenamed(statement: RowStatement, rename: Rename): RowStatement {
  const target = (column: TargetColumn): TargetColumn => ({ ...column, name: rename(column.name) });
  const set = (item: SetItem): SetItem =>
    item.kind === 'set column'
      ? { ...item, column: target(item.column) }
      : { ...item, columns: item.columns.map(target) };
  const conflict = (clause: OnConflict): OnConflict => ({
    ...clause,
    set: clause.set.map(set),
    target:
      clause.target?.kind === 'conflict columns'
        ? {
            ...clause.target,
            columns: clause.target.columns.map((element) => {
              return { ...element, column: element.column && rename(element.column) };
            }),
          }
        : clause.target,
  });
  switch (statement.kind) {
    case 'insert': {
      const onConflict = statement.onConflict && conflict(statement.onConflict);
      return { ...statement, columns: statement.columns.map(target), onConflict };
    }
    case 'update':
      return { ...statement, set: statement.set.map(set) };
    case 'delete':
      return statement;
    case 'merge': {
      const cases = statement.cases.map(({ action, ...when }) => {
        if (action.kind === 'update')
          return { ...when, action: { ...action, set: action.set.map(set) } };
        if (action.kind !== 'insert') return { ...when, action };
        return { ...when, action: { ...action, columns: action.columns.map(target) } };
      });
      return { ...statement, cases };
    }
  }
}

/**
 * Applies `change` to each column reference `qualifier.name`. Skips subqueries whose own FROM clause shadows the
 * qualifier.
 */
function mapColumns<T>(
  node: T,
  qualifier: string,
  change: (parts: readonly string[]) => readonly string[],
): T {
  if (typeof node !== 'object' || node === null) return node;
  if (Array.isArray(node)) {
    return node.map((each: unknown) => mapColumns(each, qualifier, change)) as T;
  }
  const part = node as unknown as Expr | QueryBody;
  if (part.kind === 'column ref') {
    const isQualified = part.parts.length > 1 && part.parts[0] === qualifier;
    return isQualified ? { ...node, parts: change(part.parts) } : node;
  }
  const select = part.kind === 'query' ? part.body : part;
  if (select.kind === 'select' && select.from.some((item) => hasTable(item, qualifier)))
    return node;
  const entries = Object.entries(node).map(([key, each]: [string, unknown]) => {
    return [key, mapColumns(each, qualifier, change)];
  });
  return Object.fromEntries(entries) as T;
}

function hasTable(item: FromItem, name: string): boolean {
  if (item.alias !== undefined) return item.alias.name === name;
  if (item.kind === 'join') return hasTable(item.left, name) || hasTable(item.right, name);
  return item.kind === 'table ref' && item.name.name === name;
}
