/**
 * Transactions that take effect at most once, although they are retried. Each attempt has a name. If the reply to its
 * COMMIT is lost, `coord.transaction_outcome` gives the final answer, and only an aborted attempt is repeated.
 */
import { onAnyConnection, withConnection, type Connection } from './connection.ts';
import { codeOf, CoordError, isNodeFailure, isTransient, SQLSTATE } from './errors.ts';
import type { Fence } from './lease.ts';
import type { CallOptions, Pool, Queryable } from './types.ts';
import { anySignal, GIVE_UP_MS, retry } from './waiting.ts';

const OUTCOME_WAIT_MS = 30_000;

/** Runs `body` in a transaction, and runs it again after a conflict or a node's failure. It commits at most once. */
export function transaction<T>(
  pool: Pool,
  body: (tx: Queryable) => Promise<T>,
  options: CallOptions = {},
): Promise<T> {
  return runTransaction(pool, body, options, undefined);
}

export function runTransaction<T>(
  pool: Pool,
  body: (tx: Queryable) => Promise<T>,
  { signal: given, onRetry }: CallOptions,
  fence: Fence | undefined,
): Promise<T> {
  const signal = anySignal(given);
  return retry({ signal, onRetry, giveUpMs: GIVE_UP_MS, isRetryable: isTransient }, async () => {
    const id = crypto.randomUUID();
    let committing: { readonly result: T } | undefined;
    try {
      return await withConnection(pool, signal, async (connection) => {
        await begin(connection, id, fence);
        const result = await runBody(connection, body);
        committing = { result };
        if (await connection.commit()) return result;
        const message = 'the transaction was rolled back, because one of its statements failed';
        throw new CoordError(SQLSTATE.FAILED_TRANSACTION, message);
      });
    } catch (error) {
      const isUnknown = codeOf(error) === SQLSTATE.OUTCOME_UNKNOWN;
      const isCutOff = isNodeFailure(error) && codeOf(error) !== SQLSTATE.UNAVAILABLE;
      const isInDoubt = isUnknown || isCutOff || error === signal.reason;
      if (committing === undefined || !isInDoubt) throw error;
      if (await hasCommitted(pool, id, onRetry)) return committing.result;
      if (!isUnknown) throw error;
      throw new CoordError(SQLSTATE.CONNECTION_FAILURE, 'the commit did not succeed', error);
    }
  });
}

async function begin(connection: Connection, id: string, fence: Fence | undefined): Promise<void> {
  await connection.begin('READ WRITE');
  await connection.ask('SELECT coord.name_transaction($1)::text', [id]);
  if (fence === undefined) return;
  await connection.ask('SELECT coord.fence($1, $2)::text', [fence.name, `${fence.token}`]);
}

/** A statement that `body` sends too late must not run outside the transaction. */
async function runBody<T>(connection: Connection, body: (tx: Queryable) => Promise<T>): Promise<T> {
  let isOpen = true;
  const query = async (text: string, values?: unknown[]): Promise<unknown> => {
    if (!isOpen) throw new CoordError(SQLSTATE.NO_TRANSACTION, 'the transaction has already ended');
    return connection.use((client) => client.query(text, values));
  };
  try {
    return await body({ query } as Queryable);
  } finally {
    isOpen = false;
  }
}

/** The caller's signal does not cancel the question, because a rejection must mean that nothing was committed. */
async function hasCommitted(
  pool: Pool,
  id: string,
  onRetry: CallOptions['onRetry'],
): Promise<boolean> {
  const options = { signal: AbortSignal.timeout(OUTCOME_WAIT_MS), onRetry };
  try {
    const { rows } = await onAnyConnection(pool, options, (connection) =>
      connection.ask('SELECT coord.transaction_outcome($1)', [id]),
    );
    return rows[0]?.[0] === 'committed';
  } catch (error) {
    const message = `the outcome of the transaction is not known; ask for it with coord.transaction_outcome('${id}')`;
    throw new CoordError(SQLSTATE.OUTCOME_UNKNOWN, message, error);
  }
}
