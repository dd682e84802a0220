/** SQL functions that describe functions, procedures and triggers by OID, such as `pg_get_functiondef`. */
import { BOOL, INT4, OID, TEXT } from '../../types/sql-type.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { entry } from '../function-entry.ts';
import { optional } from '../signature.ts';

/**
 * Catalog lookups for routines and triggers. Each returns null if the OID is unknown or the object lacks the requested
 * part.
 */
export interface RoutineHooks {
  /** Returns true if the function's unqualified name and argument types resolve to it on the search path. */
  isVisible(fn: number): boolean | null;
  argumentsOf(fn: number, hasDefaults: boolean): string | null;
  /** Returns a parameter's default expression. `parameter` starts at 1 and counts output parameters too. */
  defaultOf(fn: number, parameter: number): string | null;
  resultOf(fn: number): string | null;
  standardBody(fn: number): string | null;
  /** Returns the CREATE FUNCTION statement. Throws 42809 for an aggregate. */
  definition(fn: number): string | null;
  triggerDefinition(trigger: number, isPretty: boolean): string | null;
}

const OF_CATALOG = { volatility: 'stable', asksForNames: true } as const;

function describing(
  name: string,
  describe: (hooks: RoutineHooks, oid: number) => string | null,
): FunctionEntry {
  return entry(
    name,
    [OID],
    TEXT,
    (oid, ctx) => describe(ctx.objectNames.routines, oid),
    OF_CATALOG,
  );
}

export const ROUTINE_FUNCTIONS: readonly FunctionEntry[] = [
  entry(
    'pg_function_is_visible',
    [OID],
    BOOL,
    (fn, ctx) => ctx.objectNames.routines.isVisible(fn),
    OF_CATALOG,
  ),
  describing('pg_get_function_arguments', (hooks, fn) => hooks.argumentsOf(fn, true)),
  describing('pg_get_function_identity_arguments', (hooks, fn) => hooks.argumentsOf(fn, false)),
  entry(
    'pg_get_function_arg_default',
    [OID, INT4],
    TEXT,
    (fn, at, ctx) => ctx.objectNames.routines.defaultOf(fn, at),
    OF_CATALOG,
  ),
  describing('pg_get_function_result', (hooks, fn) => hooks.resultOf(fn)),
  describing('pg_get_function_sqlbody', (hooks, fn) => hooks.standardBody(fn)),
  describing('pg_get_functiondef', (hooks, fn) => hooks.definition(fn)),
  entry(
    'pg_get_triggerdef',
    [OID, optional(BOOL)],
    TEXT,
    (id, isPretty, ctx) => ctx.objectNames.routines.triggerDefinition(id, isPretty === true),
    OF_CATALOG,
  ),
];
