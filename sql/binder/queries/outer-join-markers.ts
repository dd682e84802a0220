/**
 * Supports whole-row references on the nullable side of an outer join. If the join finds no match, the whole row is
 * NULL, which differs from a row of NULLs. A marker column that is NULL only for unmatched rows tells the two apart. It
 * is chosen or added only if the statement may use a whole-row reference.
 */
import type { Rel, RelColumn } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { BOOL } from '../../types/sql-type.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { TRUE } from '../expressions/coerce.ts';
import type { ScopeTable } from '../scope.ts';

interface Side {
  readonly rel: Rel;
  readonly tables: readonly ScopeTable[];
}

/**
 * The names used in the clauses that can refer to a FROM clause. They are collected lazily, when the first outer join
 * needs them.
 */
export class Mentions {
  readonly #clauses: unknown;
  /** For each possible table name, the column names used with it. Undefined stands for a bare name or `name.*`. */
  #names: Map<string, Set<string | undefined>> | undefined;

  constructor(clauses: unknown) {
    this.#clauses = clauses;
  }

  mayWantRowOf({ alias, columns }: ScopeTable): boolean {
    this.#names ??= namesIn(this.#clauses);
    const names = [...(this.#names.get(alias) ?? [])];
    return names.some((name) => columns.every((column) => column.name !== name));
  }
}

function namesIn(clauses: unknown): Map<string, Set<string | undefined>> {
  const names = new Map<string, Set<string | undefined>>();
  const add = (table = '', name?: string): void => {
    names.set(table, (names.get(table) ?? new Set<string | undefined>()).add(name));
  };
  for (const open = [clauses]; open.length > 0;) {
    const node = open.pop();
    if (typeof node !== 'object' || node === null) continue;
    const expr = node as Expr;
    if (expr.kind === 'star ref') add(expr.qualifier.at(-1));
    else if (expr.kind !== 'column ref') for (const part of Object.values(node)) open.push(part);
    else if (expr.parts.length === 1) add(expr.parts[0]);
    else add(expr.parts.at(-2), expr.parts.at(-1));
  }
  return names;
}

/**
 * Gives the nullable side of an outer join a marker column, if a table needs one. Tables that already have one from a
 * nested outer join keep it.
 */
export function withMatchMarker<T extends Side>(ctx: BindContext, side: T, mentions: Mentions): T {
  const isAsking = (table: ScopeTable): boolean =>
    table.presence === undefined && mentions.mayWantRowOf(table);
  if (!side.tables.some(isAsking)) return side;
  const known = side.tables.length === 1 ? keyColumnOf(side.rel) : undefined;
  const { rel, presence } = known ? { rel: side.rel, presence: known } : markRows(ctx, side.rel);
  const tables = side.tables.map((table) => (isAsking(table) ? { ...table, presence } : table));
  return { ...side, tables, rel };
}

/** Adds a column that is never NULL. */
export function markRows(
  ctx: BindContext,
  rel: Rel,
): { readonly rel: Rel; readonly presence: RelColumn } {
  const presence = ctx.newColumn('(present)', BOOL);
  const kept = outputColumns(rel).map((column) => ({ column, expr: columnScalar(column) }));
  const items = [...kept, { column: presence, expr: TRUE }];
  return { rel: { kind: 'project', input: rel, items }, presence };
}

/**
 * Returns a primary key column to use as the marker, so that it is still available after GROUP BY on the primary key.
 */
function keyColumnOf(rel: Rel): RelColumn | undefined {
  if (rel.kind !== 'scan' || !rel.table.hasPrimaryKey) return undefined;
  const { columns, primary } = rel.table;
  return rel.columns[columns.findIndex(({ id }) => id === primary.columns[0]?.columnId)];
}
