/** The client's own errors, and the SQLSTATEs that it acts on. */

/** An error that the client raises. Like the errors of `pg`, it has a SQLSTATE in `code`. */
export class CoordError extends Error {
  override readonly name: string = 'CoordError';
  readonly code: string;

  constructor(code: string, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}

/** A lock or lease could not be released, and stays until it expires. The work that it protected has been done. */
export class ReleaseError extends CoordError {
  override readonly name: string = 'ReleaseError';
  /** What the body of `withLock` returned. */
  readonly result: unknown;

  constructor(message: string, cause: unknown, result?: unknown) {
    super(SQLSTATE.NOT_RELEASED, message, cause);
    this.result = result;
  }
}

export const SQLSTATE = {
  CONNECTION_CLOSED: '08003',
  CONNECTION_FAILURE: '08006',
  NO_TRANSACTION: '25P01',
  FAILED_TRANSACTION: '25P02',
  INVALID_TERMINATION: '2D000',
  OUTCOME_UNKNOWN: '40003',
  DISK_FULL: '53100',
  NOT_RELEASED: '55000',
  LOCK_TIMEOUT: '55P03',
  LEASE_ENDED: '55Q02',
  QUERY_CANCELED: '57014',
  UNAVAILABLE: '58000',
  TOO_OLD: '72000',
} as const;

const CONFLICTS: readonly unknown[] = ['40001', '40P01'];
/** A connection pooler reports a lost server as 08P01. */
const NODE_FAILURES: readonly unknown[] =
  '08000 08001 08006 08P01 53300 57P01 57P02 57P03 57P05 58000'.split(' ');

export function codeOf(error: unknown): unknown {
  return (error as { readonly code?: unknown } | null | undefined)?.code;
}

/** Whether another connection might succeed. */
export function isNodeFailure(error: unknown): boolean {
  return NODE_FAILURES.includes(codeOf(error));
}

/**
 * Whether a transaction that failed before its COMMIT should run again. A range that needs a node with a full disk
 * serves again as soon as another node has restarted.
 */
export function isTransient(error: unknown): boolean {
  const code = codeOf(error);
  return isNodeFailure(error) || CONFLICTS.includes(code) || code === SQLSTATE.DISK_FULL;
}

/** Returns an error from the server unchanged, and turns an error of the socket or the driver into 08006. */
export function fromDriver(error: unknown): Error {
  if (error instanceof Error && 'severity' in error) return error;
  const { message, code } = Object(error) as { message?: string; code?: string };
  const text = `the connection to the database failed: ${message || code}`;
  return new CoordError(SQLSTATE.CONNECTION_FAILURE, text, error);
}
