/** Errors for date and time values, with PostgreSQL's codes and wording. */
import { SqlError } from '../../errors/sql-error.ts';
import { DatetimeParseError } from './datetime-problem.ts';

/**
 * Converts a parser `DatetimeParseError` to an SQL error such as `invalid input syntax for type date`. Other errors are returned
 * unchanged.
 */
export function badDatetime(typeName: string, text: string, error: unknown): unknown {
  if (!(error instanceof DatetimeParseError)) return error;
  switch (error.kind) {
    case 'invalid':
      return new SqlError('22007', `invalid input syntax for type ${typeName}: "${text}"`);
    case 'out of range':
      return typeName === 'interval'
        ? new SqlError('22015', `interval field value out of range: "${text}"`)
        : fieldOutOfRange(text);
    case 'perhaps another order':
      return fieldOutOfRange(text, 'Perhaps you need a different "datestyle" setting.');
    case 'zone out of range':
      return new SqlError('22009', `time zone displacement out of range: "${text}"`);
  }
}

export function fieldOutOfRange(text: string, hint?: string): SqlError {
  return new SqlError('22008', `date/time field value out of range: "${text}"`, { hint });
}

export function unknownZone(name: string): SqlError {
  return new SqlError('22023', `time zone "${name}" not recognized`);
}

export function timestampOutOfRange(text?: string): SqlError {
  return new SqlError('22008', `timestamp out of range${text === undefined ? '' : `: "${text}"`}`);
}

export function dateOutOfRange(text?: string): SqlError {
  return new SqlError('22008', `date out of range${text === undefined ? '' : `: "${text}"`}`);
}

export function intervalOutOfRange(): SqlError {
  return new SqlError('22008', 'interval out of range');
}
