/** Implements the public `transaction` method on top of a session's `query`. */
import { DatabaseError } from './database-error.ts';
import type { Call } from './query-call.ts';
import { dispatchQuery } from './query-call.ts';
import type { Queryable } from './types.ts';

const ATTEMPTS_MAX = 10;
/** SQLSTATEs after which a transaction is retried: serialization failure and deadlock. */
const RETRYABLE = ['40001', '40P01'];

export type TransactionBody<T> = (tx: Queryable) => Promise<T>;
type Run = (call: Call) => Promise<unknown>;

/** Returns the `transaction` method of the session that `run` sends to. */
export function transactionMethod(run: Run): <T>(body: TransactionBody<T>) => Promise<T> {
  let isInTransaction = false;
  return async (body) => {
    if (isInTransaction) throw new Error('this session is already in a transaction');
    isInTransaction = true;
    try {
      return await withRetries(run, body);
    } finally {
      isInTransaction = false;
    }
  };
}

async function withRetries<T>(run: Run, body: TransactionBody<T>): Promise<T> {
  if (typeof body !== 'function')
    throw new TypeError('the argument of transaction() must be a function');
  for (let attempt = 1; ; attempt++) {
    try {
      return await once(run, body);
    } catch (error) {
      const isRetryable = error instanceof DatabaseError && RETRYABLE.includes(error.code);
      if (!isRetryable || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

async function once<T>(run: Run, body: TransactionBody<T>): Promise<T> {
  let isOver = false;
  const session = queryableOver(run);
  const tx = queryableOver((call) =>
    isOver ? Promise.reject(new Error('the transaction has ended')) : run(call),
  );
  await session.query('BEGIN');
  let value: T;
  try {
    value = await Promise.resolve(body(tx)).finally(() => (isOver = true));
  } catch (error) {
    await session.query('ROLLBACK').catch(() => undefined);
    throw error;
  }
  if ((await session.query('COMMIT')).command === 'COMMIT') return value;
  throw new DatabaseError(
    '25P02',
    'the transaction was rolled back because one of its statements failed',
  );
}

function queryableOver(run: Run): Queryable {
  return { query: (...args: unknown[]) => dispatchQuery(args, run) } as Queryable;
}
