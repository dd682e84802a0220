/**
 * The whole row of a table is NULL where an outer join has found none, which is not the same as a row of NULLs. A column
 * that is NULL only there tells them apart; it is looked for, or made, if the statement may ask for such a row.
 */
import type { Rel, RelColumn } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import { BOOL } from '../types/sql-type.ts';
import type { Expr } from '../parser/ast.ts';
import type { BindContext } from './bind-context.ts';
import { columnScalar } from './bind-context.ts';
import { TRUE } from './coerce.ts';
import type { ScopeTable } from './scope.ts';

interface Side {
  readonly rel: Rel;
  readonly tables: readonly ScopeTable[];
}

/** The names in the clauses that see a FROM; they are gone through when its first outer join asks. */
export class Mentions {
  readonly #clauses: unknown;
  /** By what may be a table: the names behind it, or undefined where it stands alone. */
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

/** A side of an outer join that may have no row. Tables that a join within it may leave out know that already. */
export function withPresence<T extends Side>(ctx: BindContext, side: T, mentions: Mentions): T {
  const isAsking = (table: ScopeTable): boolean =>
    table.presence === undefined && mentions.mayWantRowOf(table);
  if (!side.tables.some(isAsking)) return side;
  const known = side.tables.length === 1 ? keyColumnOf(side.rel) : undefined;
  const presence = known ?? ctx.newColumn('(present)', BOOL);
  const tables = side.tables.map((table) => (isAsking(table) ? { ...table, presence } : table));
  if (known !== undefined) return { ...side, tables };
  const kept = outputColumns(side.rel).map((column) => ({ column, expr: columnScalar(column) }));
  const items = [...kept, { column: presence, expr: TRUE }];
  return { ...side, tables, rel: { kind: 'project', input: side.rel, items } };
}

/** One of the primary key, so that who groups by that has it. */
function keyColumnOf(rel: Rel): RelColumn | undefined {
  if (rel.kind !== 'scan' || !rel.table.hasPrimaryKey) return undefined;
  const { columns, primary } = rel.table;
  return rel.columns[columns.findIndex(({ id }) => id === primary.columns[0]?.columnId)];
}
