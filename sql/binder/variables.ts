/** Resolves references to a routine's variables in the SQL statements of its body. */
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { ColumnRef, FunctionCall, FunctionTable, TableRef } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { BindContext } from './bind-context.ts';
import type { Scope, ScopeColumn } from './scope.ts';

export interface Variables {
  /** The types of the variables, which the statement receives as parameters. */
  readonly types: readonly SqlType[];
  /** How to resolve a name that is both a variable and a column (`variable_conflict` in PL/pgSQL). */
  readonly conflict: 'error' | 'use_variable' | 'use_column';
  /** Returns the catalog as the routine's body sees it. If absent, the body resolves names as the session does. */
  readonly namesIn?: ((today: CatalogNames) => CatalogNames) | undefined;
  /** Resolves a variable or a field of a variable. `$1` also counts as a name. */
  named(parts: readonly string[]): Scalar | undefined;
  /** Receives the bound statement. */
  noteStatement?(statement: Rel): void;
}

/** Prefix that turns the name of a transition table into the name of the variable that holds its rows as an array. */
export const TRANSITION_TABLE_PREFIX = '\0';

/** Rewrites a reference to a trigger's transition table as an `unnest` call. Returns undefined for any other table. */
export function transitionTable(
  { variables }: BindContext,
  { name, alias, position }: TableRef,
): FunctionTable | undefined {
  if (variables === undefined || name.schema !== undefined) return undefined;
  const parts = [TRANSITION_TABLE_PREFIX + name.name];
  if (variables.named(parts) === undefined) return undefined;
  const unnest = parseExpression('pg_catalog.unnest(rows)') as FunctionCall;
  return {
    kind: 'function table',
    call: { ...unnest, args: [{ kind: 'column ref', parts, position }], position },
    lateral: false,
    withOrdinality: false,
    alias: alias ?? { name: name.name, columns: [], position },
    columnDefinitions: [],
    position,
  };
}

/**
 * Resolves a column reference as a variable. Returns undefined if there is no such variable or a column takes
 * precedence. `column` looks up the column, and may throw if there is none.
 */
export function variableColumn(
  ctx: BindContext,
  variables: Variables,
  { parts, position }: ColumnRef,
  column: () => ScopeColumn | undefined,
): ScopeColumn | undefined {
  const { conflict } = variables;
  const found = conflict === 'use_variable' ? undefined : orNone(column);
  // A trigger's OLD and NEW had their meaning in RETURNING before SQL used these names, and they keep it.
  const isColumn = found !== undefined && found.version === undefined;
  if (isColumn && conflict === 'use_column') return undefined;
  const value = found === undefined ? variables.named(parts) : orNone(() => variables.named(parts));
  if (value === undefined) return undefined;
  if (isColumn) {
    const message = `column reference "${parts.join('.')}" is ambiguous`;
    const detail = 'It could refer to either a PL/pgSQL variable or a table column.';
    throw ctx.error(SQLSTATE.AMBIGUOUS_COLUMN, message, position, { detail });
  }
  const name = parts.at(-1) ?? '';
  return { name, column: ctx.newColumn(name, value.type), tableId: 0, columnNumber: 0, value };
}

/**
 * Returns the composite variable that the qualifier of `name.*` refers to. Returns undefined if there is none or a
 * table has that name.
 */
export function rowVariable(
  ctx: BindContext,
  scope: Scope,
  qualifier: readonly string[],
): Scalar | undefined {
  if (ctx.variables === undefined || scope.hidesVariable(qualifier.at(-1) ?? '')) return undefined;
  const value = ctx.variables.named(qualifier);
  return value?.type.fields === undefined ? undefined : value;
}

function orNone<T>(find: () => T): T | undefined {
  try {
    return find();
  } catch (error) {
    const isMissing = error instanceof SqlError && error.sqlState !== SQLSTATE.AMBIGUOUS_COLUMN;
    if (isMissing) return undefined;
    throw error;
  }
}
