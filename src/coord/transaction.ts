/**
 * Transactions that take effect at most once, although they are retried. Each attempt has a name. If the reply to its
 * COMMIT is lost, `coord.transaction_outcome` gives the final answer, and only an aborted attempt is repeated. The body
 * cannot end the transaction, so all its statements commit with that name or not at all.
 */
import { withConnection, type Connection } from './connection.ts';
import { codeOf, CoordError, isNodeFailure, isTransient, SQLSTATE } from './errors.ts';
import type { Fence } from './lease.ts';
import { hasCommitted, nameTransaction, type NamedTransaction } from './outcome.ts';
import { SilenceMonitor } from './silence-monitor.ts';
import { endsTransaction, isolationLevelOf } from './statement-starts.ts';
import type { CallOptions, Pool, Queryable } from './types.ts';
import { anySignal, GIVE_UP_MS, retry } from './waiting.ts';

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
    let committing: Finished<T> | undefined;
    try {
      return await withConnection(pool, signal, async (connection) => {
        committing = await runBody(connection, SilenceMonitor.of(pool), fence, body);
        if (await connection.commit()) return committing.result;
        const message = 'the transaction was rolled back, because one of its statements failed';
        throw new CoordError(SQLSTATE.FAILED_TRANSACTION, message);
      });
    } catch (error) {
      const isUnknown = codeOf(error) === SQLSTATE.OUTCOME_UNKNOWN;
      const isCutOff = isNodeFailure(error) && codeOf(error) !== SQLSTATE.UNAVAILABLE;
      const isInDoubt = isUnknown || isCutOff || error === signal.reason;
      if (committing === undefined || !isInDoubt) throw error;
      if (await hasCommitted(pool, committing.named, onRetry)) return committing.result;
      if (!isUnknown) throw error;
      throw new CoordError(SQLSTATE.CONNECTION_FAILURE, 'the commit did not succeed', error);
    }
  });
}

interface Finished<T> {
  readonly result: T;
  readonly named: NamedTransaction;
}

async function begin(
  connection: Connection,
  fence: Fence | undefined,
  isolationLevel?: string,
): Promise<NamedTransaction> {
  await connection.begin('READ WRITE', isolationLevel);
  const named = await nameTransaction(connection);
  if (fence === undefined) return named;
  const values = [fence.name, `${fence.token}`];
  await connection.ask('SELECT coord.fence($1, $2)::pg_catalog.text', values);
  return named;
}

/** Begins the transaction and runs `body`. No statement of `body` can run outside the transaction. */
async function runBody<T>(
  connection: Connection,
  monitor: SilenceMonitor,
  fence: Fence | undefined,
  body: (tx: Queryable) => Promise<T>,
): Promise<Finished<T>> {
  // Every statement waits for this promise, which keeps them in order, and ahead of the COMMIT.
  let begun = begin(connection, fence);
  await begun;
  let [isFirst, isOpen] = [true, true];
  let refusal: CoordError | undefined;
  const query = async (statement: string, values?: unknown[]): Promise<unknown> => {
    if (!isOpen) throw new CoordError(SQLSTATE.NO_TRANSACTION, 'the transaction has already ended');
    const text = textOf(statement);
    if (endsTransaction(text)) {
      const message =
        'the body of a transaction cannot end it; return to commit, or throw to roll back';
      refusal ??= new CoordError(SQLSTATE.INVALID_TERMINATION, message);
    }
    if (refusal !== undefined) throw refusal;
    // The level cannot change after a query, and the naming was one.
    const level = isFirst ? isolationLevelOf(text) : undefined;
    isFirst = false;
    if (level !== undefined)
      begun = connection.ask('ROLLBACK').then(() => begin(connection, fence, level));
    return monitor.run(connection, await begun, (client) => client.query(statement, values));
  };
  let result: T;
  let named: NamedTransaction;
  try {
    result = await body({ query } as Queryable);
  } finally {
    isOpen = false;
    named = await begun;
  }
  if (refusal !== undefined) throw refusal;
  return { result, named };
}

/** `pg` also takes an object with the text. */
function textOf(statement: unknown): string {
  if (typeof statement === 'string') return statement;
  const { text } = Object(statement) as { readonly text?: unknown };
  return typeof text === 'string' ? text : '';
}
