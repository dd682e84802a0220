/**
 * Locks. Each request has a lease of its own, so two requests of one process exclude each other, and revoking the lease
 * releases the lock or leaves its queue. The place in the queue belongs to the lease, and survives lost connections.
 */
import { longPoll, onAnyConnection, type TextRow } from './connection.ts';
import { codeOf, SQLSTATE } from './errors.ts';
import { grantLease, type Fence, type KeptLease } from './lease.ts';
import { runTransaction } from './transaction.ts';
import type { Lock, LockOptions, Pool } from './types.ts';
import { anySignal, GIVE_UP_MS, untilAborted, type RetryOptions } from './waiting.ts';

const LOCK = 'SELECT coord.lock($1, $2, $3, timeout => $4::interval)::text';

/**
 * A request's progress, as seen by the next request for the same lock on the same pool. These requests join the
 * server's queue in order. Only the first of them can get the lock next, so only the first has to poll.
 */
interface Turn {
  readonly joined: Promise<void>;
  readonly finished: Promise<void>;
}

const lastTurns = new WeakMap<Pool, Map<string, Turn>>();

export interface HeldLock {
  readonly lock: Lock;
  readonly kept: KeptLease;
}

/**
 * Waits for the lock, runs `body`, and releases the lock when `body` has settled. `options.signal` cancels the wait.
 * Later it fires the lock's signal, but the lock stays held until `body` has stopped. If `body` succeeds and
 * the release fails, it rejects with a `ReleaseError` that has the result.
 */
export async function withLock<T>(
  pool: Pool,
  name: string,
  body: (lock: Lock) => T | Promise<T>,
  options: LockOptions = {},
): Promise<T> {
  if (typeof body !== 'function') throw new TypeError('the third argument must be a function');
  const { lock, kept } = await acquire(pool, name, options);
  let result: T;
  try {
    result = await body({ ...lock, signal: anySignal(lock.signal, options.signal) });
  } catch (error) {
    await kept.abandon();
    throw error;
  }
  await kept.release(result);
  return result;
}

/** If the lease is lost during the wait, the request starts again with a new one, at the end of the queue. */
export async function acquire(pool: Pool, name: string, options: LockOptions): Promise<HeldLock> {
  requireName(name);
  for (let giveUpMs = GIVE_UP_MS; ; giveUpMs = Infinity) {
    const { previous, onJoined, onFinished } = takeTurn(pool, name);
    let kept: KeptLease | undefined;
    try {
      kept = await grantLease(pool, options, giveUpMs);
      const waiting = { signal: anySignal(kept.signal, options.signal), onRetry: options.onRetry };
      const values = [name, `${kept.id}`, options.value ?? null];
      await untilAborted(Promise.resolve(previous?.joined), waiting.signal);
      let token = await join(pool, waiting, values);
      onJoined();
      if (token === undefined)
        await untilAborted(Promise.resolve(previous?.finished), waiting.signal);
      const poll = { text: LOCK, values, isEmpty: isWaiting };
      while (token === undefined) token = tokenOf(await longPoll(pool, waiting, poll));
      kept.checkDeadline();
      waiting.signal.throwIfAborted();
      return hold(pool, kept, { name, token }, options);
    } catch (error) {
      await kept?.abandon();
      options.signal?.throwIfAborted();
      if (codeOf(error) !== SQLSTATE.LEASE_ENDED) throw error;
      options.onRetry?.(error as Error);
    } finally {
      onFinished();
    }
  }
}

export function requireName(name: unknown): void {
  if (typeof name !== 'string') throw new TypeError('the name of a lock must be a string');
}

function join(pool: Pool, options: RetryOptions, values: unknown[]): Promise<bigint | undefined> {
  return onAnyConnection(pool, options, async (connection) =>
    tokenOf((await connection.ask(LOCK, [...values, '0 s'])).rows),
  );
}

function tokenOf(rows: readonly TextRow[]): bigint | undefined {
  const token = rows[0]?.[0];
  return typeof token === 'string' ? BigInt(token) : undefined;
}

function isWaiting(rows: readonly TextRow[]): boolean {
  return tokenOf(rows) === undefined;
}

function hold(pool: Pool, kept: KeptLease, fence: Fence, { onRetry }: LockOptions): HeldLock {
  kept.fence = fence;
  const { id: leaseId, signal } = kept;
  const transaction: Lock['transaction'] = (body) => {
    kept.checkDeadline();
    return runTransaction(pool, body, { signal, onRetry }, fence);
  };
  return { kept, lock: { token: fence.token, leaseId, signal, transaction } };
}

function takeTurn(
  pool: Pool,
  name: string,
): { previous: Turn | undefined; onJoined: () => void; onFinished: () => void } {
  const turns = lastTurns.getOrInsertComputed(pool, () => new Map<string, Turn>());
  const previous = turns.get(name);
  const { promise: joined, resolve: onJoined }: PromiseWithResolvers<void> =
    Promise.withResolvers();
  const { promise: finished, resolve: finish }: PromiseWithResolvers<void> =
    Promise.withResolvers();
  const turn = { joined, finished };
  turns.set(name, turn);
  const onFinished = (): void => {
    onJoined();
    finish();
    if (turns.get(name) === turn) turns.delete(name);
  };
  return { previous, onJoined, onFinished };
}
