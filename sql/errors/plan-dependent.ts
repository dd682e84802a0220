/** Recognizes the errors that a plan may avoid by reading fewer rows. */
import { SqlError } from './sql-error.ts';

/**
 * Marks an error that may have interrupted a write. A function that a query calls can flush buffered inserts, or call a
 * volatile function. Another plan would continue without a rollback, and so lose rows or keep unchecked ones.
 */
export function needingRollback<T>(error: T): T | SqlError {
  return isRecoverable(error) ? error.with({ needsRollback: true }) : error;
}

function isRecoverable(error: unknown): error is SqlError {
  return error instanceof SqlError && !error.needsRollback;
}

/** Cardinality violation, data exception, insufficient resources and program limit exceeded. */
const CLASSES = /^(21|22|53|54)/;

export function isPlanDependent(error: unknown): boolean {
  return isRecoverable(error) && CLASSES.test(error.sqlState);
}

/** Cardinality violation, data exception, and the violation of a domain's constraint. */
const VALUE_CLASSES = /^2[123]/;

/** Recognizes the errors that an expression raises for some of its input values. */
export function isValueError(error: unknown): error is SqlError {
  return isRecoverable(error) && VALUE_CLASSES.test(error.sqlState);
}

/** Errors of the connection, the transaction or the node. */
const SYSTEM_CLASSES = /^(08|25|40|5|72|XX)/;

/** Like `isValueError`, but includes what a user's function raises, because that can have any code. */
export function mayDependOnRow(error: unknown): error is SqlError {
  if (!isRecoverable(error)) return false;
  const isRaised = error.context !== undefined && !SYSTEM_CLASSES.test(error.sqlState);
  return isRaised || VALUE_CLASSES.test(error.sqlState);
}
