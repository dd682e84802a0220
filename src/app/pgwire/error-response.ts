/**
 * Converts any error to the fields of an ErrorResponse. A `SqlError` has its own fields, and a protocol violation
 * becomes 08P01. Anything else is a bug, or a failure that a lower layer should have translated. It is logged and
 * reported as XX000.
 */
import { SqlError, isStackOverflow, statementTooComplex } from '../../../sql/errors/sql-error.ts';
import type { Logger } from '../../../base/env/env.ts';
import type { ErrorFields } from './backend-encoder.ts';
import { ProtocolError } from './frontend-decoder.ts';

export function errorFieldsOf(error: unknown, log: Logger): ErrorFields {
  if (error instanceof SqlError) {
    return {
      severity: error.severity,
      sqlState: error.sqlState,
      message: error.message,
      detail: error.detail,
      hint: error.hint,
      position: error.position,
      schema: error.schema,
      table: error.table,
      column: error.column,
      dataType: error.dataType,
      constraint: error.constraint,
      context: error.context,
      internal: error.internal,
      routine: error.routine,
    };
  }
  // Parameters are decoded outside the session, which translates the overflows of statements.
  if (isStackOverflow(error)) return errorFieldsOf(statementTooComplex(), log);
  if (error instanceof ProtocolError) {
    return { severity: 'FATAL', sqlState: error.code, message: error.message };
  }
  const message = error instanceof Error ? error.message : String(error);
  log.error(
    { error: error instanceof Error ? (error.stack ?? message) : message },
    'sql: internal error',
  );
  return { severity: 'ERROR', sqlState: 'XX000', message: `internal error: ${message}` };
}
