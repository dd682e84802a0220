/** Recognizes the errors that a plan may avoid by reading fewer rows. */
import { SqlError } from './sql-error.ts';

/** Cardinality violation, data exception, insufficient resources and program limit exceeded. */
const CLASSES = /^(21|22|53|54)/;

export function isPlanDependent(error: unknown): boolean {
  return error instanceof SqlError && CLASSES.test(error.sqlState);
}

/** Cardinality violation, data exception, and the violation of a domain's constraint. */
const VALUE_CLASSES = /^2[123]/;

/** Recognizes the errors that an expression raises for some of its input values. */
export function isValueError(error: unknown): error is SqlError {
  return error instanceof SqlError && VALUE_CLASSES.test(error.sqlState);
}
