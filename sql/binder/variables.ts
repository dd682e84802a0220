/** The variables of a routine, as the statements within it see them. */
import type { Scalar } from '../algebra/scalar.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { ColumnRef, FunctionCall, FunctionTable, TableRef } from '../parser/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { BindContext } from './bind-context.ts';
import type { Scope, ScopeColumn } from './scope.ts';

export interface Variables {
  /** Those of the parameters that they are to the statement. */
  readonly types: readonly SqlType[];
  /** What a name means that is a column too. */
  readonly conflict: 'error' | 'use_variable' | 'use_column';
  /** How the routine's body sees the catalog. Missing: as the session does. */
  readonly namesIn?: ((today: CatalogNames) => CatalogNames) | undefined;
  /** A variable or a field of one; `$1` is a name. */
  named(parts: readonly string[]): Scalar | undefined;
}

/** Before the name of a transition table, it makes that of the variable with the array of its rows. */
export const ROWS_OF = '\0';

/** What a name in FROM stands for, where it is that of a transition table. */
export function transitionTable(
  { variables }: BindContext,
  { name, alias, position }: TableRef,
): FunctionTable | undefined {
  if (variables === undefined || name.schema !== undefined) return undefined;
  const parts = [ROWS_OF + name.name];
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

/** Undefined: the name is none of a variable, or a column has it. `column`: throws where there is none. */
export function variableColumn(
  ctx: BindContext,
  variables: Variables,
  { parts, position }: ColumnRef,
  column: () => unknown,
): ScopeColumn | undefined {
  const { conflict } = variables;
  const isColumn = conflict !== 'use_variable' && isFound(column);
  if (isColumn && conflict === 'use_column') return undefined;
  const value = isColumn ? orNone(() => variables.named(parts)) : variables.named(parts);
  if (value === undefined) return undefined;
  if (isColumn) {
    const message = `column reference "${parts.join('.')}" is ambiguous`;
    const detail = 'It could refer to either a PL/pgSQL variable or a table column.';
    throw ctx.error(SQLSTATE.AMBIGUOUS_COLUMN, message, position, { detail });
  }
  const name = parts.at(-1) ?? '';
  return { name, column: ctx.newColumn(name, value.type), tableId: 0, columnNumber: 0, value };
}

/** Of `name.*`, where that is a variable that holds a row, and no table. */
export function rowVariable(
  ctx: BindContext,
  scope: Scope,
  qualifier: readonly string[],
): Scalar | undefined {
  if (ctx.variables === undefined || scope.hasTable(qualifier.at(-1) ?? '')) return undefined;
  const value = ctx.variables.named(qualifier);
  return value?.type.fields === undefined ? undefined : value;
}

function isFound(find: () => unknown): boolean {
  return orNone(find) !== undefined;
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
