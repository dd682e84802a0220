/** Checks the arguments that name something, such as a counter. They become part of a row's key. */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Datum } from '../types/datum.ts';

/** `what` describes the argument in messages, such as `counter name`. */
export function nameArgument(value: Datum | undefined, what: string, bytesMax: number): string {
  if (typeof value !== 'string')
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, `${what} must not be null`);
  if (value === '')
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `${what} must not be empty`);
  if (Buffer.byteLength(value) <= bytesMax) return value;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, `${what} is too long`, {
    hint: `Use at most ${bytesMax} bytes.`,
  });
}
