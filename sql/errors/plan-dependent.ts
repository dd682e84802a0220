/** Recognizes the errors that a plan may avoid by reading fewer rows. */
import { SqlError } from './sql-error.ts';

/** Cardinality violation, data exception, insufficient resources and program limit exceeded. */
const CLASSES = /^(21|22|53|54)/;

export function isPlanDependent(error: unknown): boolean {
  return error instanceof SqlError && CLASSES.test(error.sqlState);
}
