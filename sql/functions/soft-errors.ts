/** Recognizes the errors that only mean that a value is invalid. `pg_input_is_valid` and COPY's ON_ERROR trap them. */
import { SqlError } from '../errors/sql-error.ts';
import type { Datum } from '../types/datum.ts';
import type { ValueCheck } from './value-checks.ts';
import type { EvalContext } from './eval-context.ts';

/** Data exceptions, syntax errors, unknown names and oversized values, but not missing privileges or resources. */
const INVALID_INPUT = /^(22|42(?!501)|3F|54000|54023)/;

/** Classifies an error of a type's input function. */
export function isInvalidInput(error: unknown): error is SqlError {
  return error instanceof SqlError && INVALID_INPUT.test(error.sqlState);
}

/** Returns the violation of a domain constraint, if any. An error within a CHECK expression is thrown. */
export function violationOf(
  check: ValueCheck | undefined,
  value: Datum,
  ctx: EvalContext,
): SqlError | undefined {
  try {
    check?.run(value, ctx);
    return undefined;
  } catch (error) {
    // An error with a context comes from a routine, whose writes only a rollback can undo.
    if (error instanceof SqlError && error.dataType !== undefined && error.context === undefined)
      return error;
    throw error;
  }
}
