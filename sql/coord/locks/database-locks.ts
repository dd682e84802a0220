/**
 * Acquires the locks of one database, in transactions of their own. A waiter holds no transaction. It follows the feed
 * from the snapshot at which it joined the queue, and gets its token from there without another request.
 */
import { must } from '../../../base/assert.ts';
import { type Cancellation, cancellationOf, untilAborted } from '../../../base/cancellation.ts';
import type { KvTxn, TableFence } from '../../../base/kv/kv-txn.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { Timer } from '../../../base/kv/shared-feed/change-source.ts';
import type { SharedFeed } from '../../../base/kv/shared-feed/shared-feed.ts';
import type { Subscription } from '../../../base/kv/shared-feed/subscription.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { LeasePorts, LeaseTables } from '../leases/lease-tables.ts';
import {
  commitOnce,
  inOwnTransaction,
  isDeadlock,
  retrying,
  spansOfTables,
} from '../leases/lease-tables.ts';
import { lockFeed, vacancySpan, waiterSpan, type LockEvent } from './lock-feed.ts';
import type { LockRequest, RequestMode, RequestOutcome } from './lock-queue.ts';
import { grantIfFree, requestLock, withdrawRequest } from './lock-queue.ts';
import { sessionWait, delegatedWait } from '../../../base/waits.ts';
import { LockHolders } from './lock-holders.ts';

/** How long the error of a cancelled call waits for the call to be undone. That then goes on in the background. */
const WITHDRAW_WAIT_MS = 1000;
const WITHDRAW_RETRY_MS = 500;

export interface LockCall extends Omit<LockRequest, 'callId'> {
  /** The version of `coord.locks` whose policies the caller has checked. */
  readonly checked: TableFence;
  readonly signal: AbortSignal;
  /** Limits each wait for a table lock. 0 means no limit. */
  readonly lockTimeoutMs: number;
  /**
   * Called when the wait begins, after the call has taken a snapshot. The returned signal ends the wait. Without this
   * function, the call does not wait.
   */
  readonly beginWait?: (() => MaybePromise<AbortSignal>) | undefined;
  /** Called after each wait. It fails if the caller may no longer take the lock, and else returns its privileges. */
  readonly recheck: () => MaybePromise<LockRequest['role']>;
  /** Makes the call one round of a long poll. Its request stays in the queue, however the call ends. */
  readonly timeoutMs?: number | undefined;
}

interface Caller extends Pick<LockCall, 'lockTimeoutMs'> {
  readonly session: Cancellation;
  /** Aborted when the session no longer waits for the decision, or the node stops. */
  readonly detached: AbortSignal;
}

interface Decision {
  readonly outcome: RequestOutcome;
  readonly tables: LeaseTables;
  readonly snapshotTs: Timestamp;
}

export class DatabaseLocks {
  readonly #ports: LeasePorts;
  readonly #holders = new LockHolders();
  #feed: { readonly prefix: string; readonly shared: SharedFeed<LockEvent> } | undefined;
  /** The running checks of free locks, by name. The waiters of a lock share one. */
  readonly #checks = new Map<string, { readonly ts: Timestamp; readonly done: Promise<void> }>();

  constructor(ports: LeasePorts) {
    this.#ports = ports;
  }

  /** Returns the token, or undefined if the call does not wait or times out. Only a long poll survives a failure. */
  async acquire(call: LockCall): Promise<bigint | undefined> {
    const { name, lease, value, role, checked, signal, beginWait, timeoutMs, lockTimeoutMs } = call;
    const { env, database } = this.#ports;
    const callId = timeoutMs === undefined ? database.kv.uniqueInt() : null;
    let request = { name, lease, value, role, callId, onHolder: this.#holders.noteGrant };
    const session = cancellationOf(signal);
    const unfollow = this.#holders.follow(name);
    const timedOut = new AbortController();
    let timer: Timer | undefined;
    const detached = new AbortController();
    const detach = (): void => detached.abort();
    const stopping = cancellationOf(this.#ports.signal);
    stopping.onCancel(detach);
    if (stopping.isCancelled) detach();
    const caller = { session, detached: detached.signal, lockTimeoutMs };
    // The caller's signal does not cancel a decision, so that the withdrawal cannot overtake its commit.
    let deciding = this.#decide(caller, request, beginWait === undefined ? 'try' : 'wait', checked);
    try {
      let decision = await untilAborted(deciding, signal);
      if (typeof decision.outcome === 'bigint') return decision.outcome;
      if (beginWait === undefined || timeoutMs === 0) return undefined;
      env.counters.coordLockWaits++;
      let waitSignal = await beginWait();
      if (timeoutMs !== undefined) {
        timer = env.scheduler.after(timeoutMs, () => timedOut.abort());
        waitSignal = AbortSignal.any([waitSignal, timedOut.signal]);
      }
      while (decision.outcome === 'queued') {
        const changed = this.#waitForChange(request, decision, waitSignal);
        const token = await sessionWait(session, 'coord wait', changed, () =>
          this.#holders.blockersOf(name),
        );
        const roleNow = await call.recheck();
        if (token !== undefined && roleNow === request.role) return token;
        // The transaction checks that the role may still use the lease.
        request = { ...request, role: roleNow };
        decision = await untilAborted(
          (deciding = this.#decide(caller, request, 'resume')),
          waitSignal,
        );
      }
      if (decision.outcome === 'not queued') throw removedFromQueue(request);
      return decision.outcome;
    } catch (error) {
      detach();
      if (timedOut.signal.aborted) return undefined;
      if (callId !== null) await this.#withdraw(request, deciding);
      throw error;
    } finally {
      timer?.cancel();
      stopping.offCancel(detach);
      unfollow();
    }
  }

  /** Makes the waiters check their requests again, after the tables have been dropped or replaced. */
  closeFeed(): void {
    this.#feed?.shared.close();
    this.#feed = undefined;
  }

  async #decide(
    { session, detached, lockTimeoutMs }: Caller,
    request: LockRequest,
    mode: RequestMode,
    checked?: TableFence,
  ): Promise<Decision> {
    const { database, signal } = this.#ports;
    const decision = await retrying(database, signal, async (tables) => {
      const { tableId, version } = tables.locks.fence;
      if (checked !== undefined && (checked.tableId !== tableId || checked.version !== version))
        return new SchemaMismatch(checked.tableId, version);
      const work = (txn: KvTxn): Steps<Decision> => decide(txn, tables, request, mode);
      // TXN-45: the session keeps its own locks while this transaction waits for a table lock.
      const owner = { group: session.group, lockTimeoutMs: () => lockTimeoutMs };
      const deciding = commitOnce(database, detached, work, owner).catch((error: unknown) => {
        if (!detached.aborted || signal.aborted) throw error;
        // A wait that stayed in the session's lock group could appear as a deadlock.
        return commitOnce(database, signal, work);
      });
      return delegatedWait(session, 'lease wait', deciding, () => spansOfTables(tables)).catch(
        (error: unknown) => {
          if (isDeadlock(error)) return error;
          throw error;
        },
      );
    });
    // The caller's statement has to restart or fail, so these errors must not be retried above.
    if (decision instanceof KvError) throw decision;
    return decision;
  }

  /** Returns the token, or undefined if a transaction has to find out what has happened. */
  async #waitForChange(
    { name, lease, callId }: LockRequest,
    { tables, snapshotTs }: Decision,
    signal: AbortSignal,
  ): Promise<bigint | undefined> {
    this.#ports.signal.throwIfAborted();
    const feed = this.#feedOf(tables);
    const own = feed.subscribe(waiterSpan(name, lease), snapshotTs);
    const vacancies = feed.subscribe(vacancySpan(name), snapshotTs);
    try {
      const changed = Promise.race([own.next(), this.#fillVacancies(name, vacancies)]);
      const { changes } = await untilAborted(changed, signal);
      const grant = changes.find((change) => change.grant !== undefined)?.grant;
      return grant?.callId === callId ? grant.token : undefined;
    } catch (error) {
      if (error instanceof KvError && !signal.aborted) return undefined;
      throw error;
    } finally {
      own.close();
      vacancies.close();
    }
  }

  #feedOf(tables: LeaseTables): SharedFeed<LockEvent> {
    const prefix = tables.locks.prefix + tables.queue.prefix;
    if (this.#feed?.prefix !== prefix) this.closeFeed();
    return (this.#feed ??= { prefix, shared: lockFeed(this.#ports, tables, this.#holders) }).shared;
  }

  async #fillVacancies(name: string, vacancies: Subscription<LockEvent>): Promise<never> {
    for (;;) {
      const { changes } = await vacancies.next();
      await this.#grantIfFree(name, must(changes.at(-1)).ts);
    }
  }

  #grantIfFree(name: string, freedTs: Timestamp): Promise<void> {
    const running = this.#checks.get(name);
    if (running !== undefined && running.ts >= freedTs) return running.done;
    const { database, signal } = this.#ports;
    const done = inOwnTransaction(database, signal, (txn, tables) =>
      grantIfFree(txn, tables, name),
    ).finally(() => {
      if (this.#checks.get(name)?.done === done) this.#checks.delete(name);
    });
    this.#checks.set(name, { ts: freedTs, done });
    return done;
  }

  async #withdraw(request: LockRequest, deciding: Promise<Decision>): Promise<void> {
    const done = this.#keepWithdrawing(request, deciding);
    await new Promise<void>((resolve) => {
      const timer = this.#ports.env.scheduler.after(WITHDRAW_WAIT_MS, resolve);
      void done.then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  /** Never rejects. */
  async #keepWithdrawing(request: LockRequest, deciding: Promise<Decision>): Promise<void> {
    const { database, signal, env } = this.#ports;
    await deciding.catch(() => undefined);
    while (!signal.aborted) {
      try {
        await inOwnTransaction(database, signal, (txn, tables) =>
          withdrawRequest(txn, tables, request),
        );
        return;
      } catch (error) {
        if (!(error instanceof KvError)) return;
        await new Promise<void>((resolve) => env.scheduler.after(WITHDRAW_RETRY_MS, resolve));
      }
    }
  }
}

function* decide(
  txn: KvTxn,
  tables: LeaseTables,
  request: LockRequest,
  mode: RequestMode,
): Steps<Decision> {
  const outcome = yield* requestLock(txn, tables, request, mode);
  return { outcome, tables, snapshotTs: must(txn.snapshotTs) };
}

function removedFromQueue({ name, lease }: LockRequest): SqlError {
  const message = `lease ${lease} is no longer waiting for lock "${name}"`;
  return new SqlError(SQLSTATE.LOCK_NOT_AVAILABLE, message, {
    detail: 'Another session called coord.unlock(), or cancelled a wait with the same lease.',
    hint: 'Call coord.lock() again to join the end of the queue.',
  });
}
