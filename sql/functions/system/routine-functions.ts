/** SQL functions that describe functions, procedures and triggers by OID, such as `pg_get_functiondef`. */
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { BOOL, INT4, OID, TEXT } from '../../types/sql-type.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { entry } from '../function-entry.ts';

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

function routineInfoFunction(
  name: string,
  answer: (hooks: RoutineHooks, oid: number, more: Datum | undefined) => Datum,
  moreTypes: readonly SqlType[] = [],
  resultType: SqlType = TEXT,
): FunctionEntry {
  return entry(
    name,
    [OID, ...moreTypes],
    resultType,
    ([oid, more], ctx) => answer(ctx.objectNames.routines, oid as number, more),
    { volatility: 'stable', asksForNames: true },
  );
}

export const ROUTINE_FUNCTIONS: readonly FunctionEntry[] = [
  routineInfoFunction('pg_function_is_visible', (hooks, fn) => hooks.isVisible(fn), [], BOOL),
  routineInfoFunction('pg_get_function_arguments', (hooks, fn) => hooks.argumentsOf(fn, true)),
  routineInfoFunction('pg_get_function_identity_arguments', (hooks, fn) =>
    hooks.argumentsOf(fn, false),
  ),
  routineInfoFunction(
    'pg_get_function_arg_default',
    (hooks, fn, at) => hooks.defaultOf(fn, at as number),
    [INT4],
  ),
  routineInfoFunction('pg_get_function_result', (hooks, fn) => hooks.resultOf(fn)),
  routineInfoFunction('pg_get_function_sqlbody', (hooks, fn) => hooks.standardBody(fn)),
  routineInfoFunction('pg_get_functiondef', (hooks, fn) => hooks.definition(fn)),
  ...[[], [BOOL]].map((types) =>
    routineInfoFunction(
      'pg_get_triggerdef',
      (hooks, id, isPretty) => hooks.triggerDefinition(id, isPretty === true),
      types,
    ),
  ),
];
