/**
 * The error that a client sees: a SQLSTATE, a message, and the optional fields of PostgreSQL's ErrorResponse. All SQL
 * layers throw this class, and the wire protocol only formats it. Where PostgreSQL has the same error, the message uses
 * its wording, because users and tools search for those words.
 */
import { QuorateError } from '../../base/errors.ts';
import type { ErrorFlags, RetryScope } from '../../base/errors.ts';
import { SQLSTATE } from './sqlstate.ts';
import type { SqlState } from './sqlstate.ts';

export type SqlSeverity = 'ERROR' | 'FATAL' | 'PANIC';

/** What an error's texts were made of, for a caller that words it differently. Clients do not receive it. */
type ErrorFacts =
  | { readonly kind: 'near token'; readonly problem: string; readonly token: string }
  | { readonly kind: 'missing key'; readonly key: string }
  | { readonly kind: 'trailing bytes' };

export interface SqlErrorFields {
  readonly severity?: SqlSeverity | undefined;
  /** The 1-based position in the client's query text, counted in code points (see `errorPosition`). */
  readonly position?: number | undefined;
  readonly detail?: string | undefined;
  readonly hint?: string | undefined;
  readonly schema?: string | undefined;
  readonly table?: string | undefined;
  readonly column?: string | undefined;
  readonly dataType?: string | undefined;
  readonly constraint?: string | undefined;
  /** What was being done when the error occurred, such as the line that COPY was reading. */
  readonly context?: string | undefined;
  /** A position in a query that the client did not send, such as a statement in a routine. */
  readonly internal?: { readonly query: string; readonly position: number } | undefined;
  /**
   * The name of the PostgreSQL source function that raises this error. It is set where drivers use it to tell errors
   * apart.
   */
  readonly routine?: string | undefined;
  readonly facts?: ErrorFacts | undefined;
  /** True if a write may be half done, so that only a rollback can recover from the error (plan-dependent.ts). */
  readonly needsRollback?: boolean | undefined;
  readonly cause?: unknown;
}

/** Cardinality violation, data exception, integrity constraint violation, and the errors of PL/pgSQL. */
const UNTRACED_CLASSES = /^(2[123]|P0)/;

/**
 * Gives no stack trace to an error that is caused by a user's data. A statement may catch one for each of its rows,
 * and the trace is the most expensive part of an error. This is a separate class because TypeScript allows no `try`
 * around `super` in a class with fields.
 */
class SelectivelyTracedError extends QuorateError<SqlState> {
  constructor(sqlState: SqlState, message: string, flags: ErrorFlags, cause: unknown) {
    const { stackTraceLimit } = Error;
    // Unlike an assignment, `Reflect.set` does not throw if `Error` is frozen.
    if (UNTRACED_CLASSES.test(sqlState)) Reflect.set(Error, 'stackTraceLimit', 0);
    try {
      super(sqlState, message, flags, cause);
    } finally {
      Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    }
  }
}

export class SqlError extends SelectivelyTracedError {
  override readonly name = 'SqlError';
  readonly severity: SqlSeverity;
  readonly position: number | undefined;
  readonly detail: string | undefined;
  readonly hint: string | undefined;
  readonly schema: string | undefined;
  readonly table: string | undefined;
  readonly column: string | undefined;
  readonly dataType: string | undefined;
  readonly constraint: string | undefined;
  readonly context: string | undefined;
  readonly internal: SqlErrorFields['internal'];
  readonly routine: string | undefined;
  readonly facts: ErrorFacts | undefined;
  readonly needsRollback: boolean;

  constructor(sqlState: SqlState, message: string, fields: SqlErrorFields = {}) {
    const ambiguous = sqlState === SQLSTATE.STATEMENT_COMPLETION_UNKNOWN;
    super(sqlState, message, { retry: retryScopeOf(sqlState), ambiguous }, fields.cause);
    this.severity = fields.severity ?? 'ERROR';
    this.position = fields.position;
    this.detail = fields.detail;
    this.hint = fields.hint;
    this.schema = fields.schema;
    this.table = fields.table;
    this.column = fields.column;
    this.dataType = fields.dataType;
    this.constraint = fields.constraint;
    this.context = fields.context;
    this.internal = fields.internal;
    this.routine = fields.routine;
    this.facts = fields.facts;
    this.needsRollback = fields.needsRollback ?? false;
  }

  get sqlState(): SqlState {
    return this.code;
  }

  /** Returns the error with its position set to `offset` in `text`, unless it already has a position. */
  at(text: string, offset: number): SqlError {
    const position = errorPosition(text, offset);
    return this.position === undefined ? this.with({ position }) : this;
  }

  /**
   * Translates the error's position to an enclosing `text`, in which the text that it points into starts at `offset`.
   */
  within(text: string, offset: number): SqlError {
    const before = errorPosition(text, offset) - 1;
    return this.position === undefined ? this : this.with({ position: before + this.position });
  }

  /** Returns the error without a position. Use it if the position refers to text that the client did not send. */
  withoutPosition(): SqlError {
    return this.with({ position: undefined });
  }

  with({ message = this.message, ...fields }: SqlErrorFields & { message?: string }): SqlError {
    return new SqlError(this.code, message, {
      severity: this.severity,
      position: this.position,
      detail: this.detail,
      hint: this.hint,
      schema: this.schema,
      table: this.table,
      column: this.column,
      dataType: this.dataType,
      constraint: this.constraint,
      context: this.context,
      internal: this.internal,
      routine: this.routine,
      facts: this.facts,
      needsRollback: this.needsRollback,
      cause: this.cause,
      ...fields,
    });
  }
}

/** Returns what a client may retry. After a serialization failure or deadlock, that is the whole transaction. */
function retryScopeOf(sqlState: SqlState): RetryScope {
  return sqlState === SQLSTATE.SERIALIZATION_FAILURE || sqlState === SQLSTATE.DEADLOCK_DETECTED
    ? 'transaction'
    : 'never';
}

/**
 * Converts a 0-based UTF-16 offset in `text` to the wire protocol's 1-based position in code points. Syntax tree nodes
 * carry offsets. For a Query message with several statements, the session adds the start of the statement.
 */
export function errorPosition(text: string, offset: number): number {
  const end = Math.min(offset, text.length);
  let position = 1;
  for (let i = 0; i < end; i++) {
    // Skip low surrogates, because the high surrogate has already counted the character.
    if ((text.charCodeAt(i) & 0xfc00) !== 0xdc00) position++;
  }
  return position;
}

export function syntaxError(message: string, position?: number, hint?: string): SqlError {
  return new SqlError(SQLSTATE.SYNTAX_ERROR, message, { position, hint });
}

/**
 * Returns a syntax error that quotes a token, or that points to the end of the input if `token` is empty. Quote a
 * statement's text only in this way, because `withoutQuotedPassword` must know the token.
 */
export function syntaxErrorNear(problem: string, token: string, position?: number): SqlError {
  if (token === '') return syntaxError(`${problem} at end of input`, position);
  const facts = { kind: 'near token', problem, token } as const;
  return new SqlError(SQLSTATE.SYNTAX_ERROR, `${problem} at or near "${token}"`, {
    position,
    facts,
  });
}

/** The error for a binary value that continues after its last field. */
export function trailingBytes(): SqlError {
  return new SqlError('22P03', 'incorrect binary data format', {
    facts: { kind: 'trailing bytes' },
  });
}

/** Builds error 0A000. `message` should say what is unsupported, and `hint` what to do instead. */
export function notSupported(message: string, hint?: string, position?: number): SqlError {
  return new SqlError(SQLSTATE.FEATURE_NOT_SUPPORTED, message, { hint, position });
}

export function undefinedTable(name: string, position?: number): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_TABLE, `relation "${name}" does not exist`, { position });
}

export function undefinedColumn(name: string, position?: number): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_COLUMN, `column "${name}" does not exist`, { position });
}

export function ambiguousColumn(name: string, position?: number): SqlError {
  return new SqlError(SQLSTATE.AMBIGUOUS_COLUMN, `column reference "${name}" is ambiguous`, {
    position,
  });
}

/** `signature` must be in PostgreSQL's format, such as `lower(integer)`. */
export function undefinedFunction(signature: string, position?: number): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_FUNCTION, `function ${signature} does not exist`, {
    position,
    hint:
      'No function matches the given name and argument types. ' +
      'You might need to add explicit type casts.',
  });
}

export function ambiguousFunction(signature: string): SqlError {
  return new SqlError(SQLSTATE.AMBIGUOUS_FUNCTION, `function ${signature} is not unique`, {
    hint: 'Could not choose a best candidate function. You might need to add explicit type casts.',
  });
}

/** `signature` must be in PostgreSQL's format, such as `integer + text`. */
export function undefinedOperator(signature: string, isUnary = false): SqlError {
  const types = isUnary ? 'argument type' : 'argument types';
  const casts = isUnary ? 'an explicit type cast' : 'explicit type casts';
  return new SqlError(SQLSTATE.UNDEFINED_FUNCTION, `operator does not exist: ${signature}`, {
    hint: `No operator matches the given name and ${types}. You might need to add ${casts}.`,
  });
}

export function datatypeMismatch(message: string, position?: number, hint?: string): SqlError {
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, message, { position, hint });
}

/** `typeName` must be PostgreSQL's display name, such as `integer` or `timestamp without time zone`. */
export function invalidTextRepresentation(
  typeName: string,
  text: string,
  position?: number,
): SqlError {
  return new SqlError(
    SQLSTATE.INVALID_TEXT_REPRESENTATION,
    `invalid input syntax for type ${typeName}: "${text}"`,
    { position },
  );
}

export function invalidParameterValue(message: string, fields?: SqlErrorFields): SqlError {
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, fields);
}

export function badCopyFormat(message: string, hint?: string): SqlError {
  return new SqlError(SQLSTATE.BAD_COPY_FILE_FORMAT, message, { hint });
}

/** Builds an error such as `integer out of range`. `what` is usually a type name. */
export function outOfRange(what: string): SqlError {
  return new SqlError(SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE, `${what} out of range`);
}

export function divisionByZero(): SqlError {
  return new SqlError(SQLSTATE.DIVISION_BY_ZERO, 'division by zero');
}

/** The table whose constraint was violated. */
interface Relation {
  readonly schema: string;
  readonly name: string;
}

export function notNullViolation(table: Relation, column: string, detail?: string): SqlError {
  return new SqlError(
    SQLSTATE.NOT_NULL_VIOLATION,
    `null value in column "${column}" of relation "${table.name}" violates not-null constraint`,
    { schema: table.schema, table: table.name, column, detail },
  );
}

export function uniqueViolation(table: Relation, constraint: string, detail?: string): SqlError {
  return new SqlError(
    SQLSTATE.UNIQUE_VIOLATION,
    `duplicate key value violates unique constraint "${constraint}"`,
    { schema: table.schema, table: table.name, constraint, detail },
  );
}

/** Builds the error for a row that violates a view's WITH CHECK OPTION. */
export function viewViolation(view: string, detail: string | undefined): SqlError {
  const message = `new row violates check option for view "${view}"`;
  return new SqlError(SQLSTATE.WITH_CHECK_OPTION_VIOLATION, message, { detail });
}

export function checkViolation(table: Relation, constraint: string, detail?: string): SqlError {
  return new SqlError(
    SQLSTATE.CHECK_VIOLATION,
    `new row for relation "${table.name}" violates check constraint "${constraint}"`,
    { schema: table.schema, table: table.name, constraint, detail },
  );
}

export const RETRY_HINT = 'The transaction might succeed if retried.';

export function serializationFailure(detail?: string, cause?: unknown): SqlError {
  return new SqlError(
    SQLSTATE.SERIALIZATION_FAILURE,
    'could not serialize access due to concurrent update',
    { detail, hint: RETRY_HINT, cause },
  );
}

export function inFailedTransaction(): SqlError {
  return new SqlError(
    SQLSTATE.IN_FAILED_SQL_TRANSACTION,
    'current transaction is aborted, commands ignored until end of transaction block',
  );
}

export function queryCanceled(reason = 'canceling statement due to user request'): SqlError {
  return new SqlError(SQLSTATE.QUERY_CANCELED, reason);
}

export function statementTooComplex(): SqlError {
  return new SqlError(SQLSTATE.STATEMENT_TOO_COMPLEX, 'stack depth limit exceeded', {
    hint: 'Write the statement with less nesting.',
  });
}

/** Checks for a JavaScript stack overflow, which the session reports as a statement that is too complex. */
export function isStackOverflow(error: unknown): boolean {
  return error instanceof RangeError && error.message.includes('call stack');
}

/** Builds error XX000, for a bug that reaches a client. The message should name the expectation that failed. */
export function internalError(message: string, cause?: unknown): SqlError {
  return new SqlError(SQLSTATE.INTERNAL_ERROR, message, { cause });
}

export function isSerializationFailure(error: unknown): error is SqlError {
  return error instanceof SqlError && error.sqlState === SQLSTATE.SERIALIZATION_FAILURE;
}
