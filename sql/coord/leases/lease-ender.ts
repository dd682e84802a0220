/**
 * Ends leases outside any client's transaction, for expiry and for etcd's revocation.
 *
 * One commit deletes a lease with its locks, keys and ephemeral rows. The ephemeral rows go by the cascades of their
 * foreign keys, which a user's trigger or constraint can fail. The lease is then marked as ended, and loses only its
 * locks and keys. `cleanUp` deletes the rest later.
 */
import { must } from '../../../base/assert.ts';
import { cancellationOf, untilAborted } from '../../../base/cancellation.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { isAbort, KvError, LeaderChange, ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { Timer } from '../../../base/kv/shared-feed/change-source.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { maxTimestamp, TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import { queryCanceled } from '../../errors/sql-error.ts';
import { KeyTables } from '../keys/key-tables.ts';
import { deleteKeysOfLease } from '../keys/revision-row.ts';
import { releaseLocksOf } from '../locks/lock-queue.ts';
import { deleteRow, putRow } from '../native-rows.ts';
import { leaseRow, readLease, type Lease } from './lease-rows.ts';
import type { LeasePorts, LeaseTables } from './lease-tables.ts';
import { commitOnce, inOwnTransaction, isRetryable, retrying } from './lease-tables.ts';

/**
 * The time limit of one attempt at the cascades. There are two, with and without row locks. A request to an unavailable
 * range fails sooner, and is repeated.
 */
const ATTEMPT_MS = 10_000;
/** Conflicts fail a deletion once there have been `many`, or `few` that together took as long as one attempt may. */
const CONFLICTS = { few: 3, many: 50 };
const LOCK_WAIT_MS = 100;
const WARNING_INTERVAL_MS = 1000;

export interface LeaseTarget {
  readonly id: bigint;
  /** Decides within the transaction. `writtenTs` is the commit timestamp of the lease's last write or renewal. */
  shouldEnd(lease: Lease | undefined, writtenTs: Timestamp, tables: LeaseTables): boolean;
}

export interface CascadeOptions {
  readonly signal: AbortSignal;
  readonly lockTimeoutMs: number;
  readonly skipsRowLocks: boolean;
}

/** Runs one transaction that calls `prepare`, and then deletes the leases that it returns with all their cascades. */
export type Cascade = (
  options: CascadeOptions,
  prepare: (txn: KvTxn) => Steps<readonly bigint[]>,
) => Promise<void>;

interface Limits {
  readonly attemptMs: number;
  readonly signal: AbortSignal;
}

class CascadeFailure extends Error {
  override readonly name = 'CascadeFailure';

  constructor(cause: unknown) {
    super('a cascade failed', { cause });
  }
}

export class LeaseEnder {
  readonly #ports: LeasePorts;
  readonly #cascade: Cascade;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(ports: LeasePorts, cascade: Cascade) {
    this.#ports = ports;
    this.#cascade = cascade;
  }

  /** Ends the leases in one commit, unless a cascade fails. Returns the number of live leases that it ended. */
  end(targets: readonly LeaseTarget[], signal: AbortSignal): Promise<number> {
    return this.#end(targets, signal, this.#ports.env.clock.monotonicMs() + ATTEMPT_MS);
  }

  async #end(
    targets: readonly LeaseTarget[],
    signal: AbortSignal,
    searchUntilMs: number,
  ): Promise<number> {
    try {
      return await this.#delete(targets, { attemptMs: ATTEMPT_MS, signal });
    } catch (error) {
      if (!(error instanceof CascadeFailure)) throw error;
      // Searching the batch for a slow lease would delay all of them several times as long.
      if (targets.length > 1 && this.#ports.env.clock.monotonicMs() < searchUntilMs) {
        const middle = targets.length >> 1;
        const halves = [targets.slice(0, middle), targets.slice(middle)];
        const [first = 0, second = 0] = await Promise.all(
          halves.map((h) => this.#end(h, signal, searchUntilMs)),
        );
        return first + second;
      }
      this.#report(targets, error);
      return inOwnTransaction(this.#ports.database, signal, (txn, tables) =>
        endNatively(txn, tables, targets, 'mark'),
      );
    }
  }

  /** Tries to delete a lease that is marked as ended. */
  async cleanUp(target: LeaseTarget, limitMs: number, signal: AbortSignal): Promise<void> {
    try {
      await this.#delete([target], { attemptMs: Math.max(ATTEMPT_MS, limitMs), signal });
    } catch (error) {
      if (!(error instanceof CascadeFailure)) throw error;
      this.#report([target], error);
    }
  }

  #delete(targets: readonly LeaseTarget[], limits: Limits): Promise<number> {
    const { database, env } = this.#ports;
    const { signal, attemptMs } = limits;
    let [conflicts, conflictsMs] = [0, 0];
    return retrying(database, signal, async (tables) => {
      if (!hasUserCascades(tables))
        return commitOnce(database, signal, (txn) => endNatively(txn, tables, targets, 'delete'));
      const startMs = env.clock.monotonicMs();
      try {
        return await this.#deleteByCascade(tables, targets, limits, false).catch(
          (error: unknown) => {
            if (!(error instanceof CascadeFailure)) throw error;
            // A paused client may hold a lock on one of the rows. It then gets a conflict at its commit.
            return this.#deleteByCascade(tables, targets, limits, true);
          },
        );
      } catch (error) {
        // A trigger that reads a busy table can make every attempt abort.
        if (!isAbort(error) || isUnrelatedToCascade(error, tables, targets)) throw error;
        conflictsMs += env.clock.monotonicMs() - startMs;
        const conflictsMax = conflictsMs < attemptMs ? CONFLICTS.many : CONFLICTS.few;
        throw ++conflicts >= conflictsMax ? new CascadeFailure(error) : error;
      }
    });
  }

  /** One conflict or an unavailable range is no reason to mark a lease, so neither is a `CascadeFailure`. */
  async #deleteByCascade(
    tables: LeaseTables,
    targets: readonly LeaseTarget[],
    { attemptMs, signal }: Limits,
    skipsRowLocks: boolean,
  ): Promise<number> {
    const attempt = new AbortController();
    const cancel = (): void => attempt.abort(signal.reason);
    const state: { timer?: Timer; count: number } = { count: 0 };
    const prepare = (txn: KvTxn): Steps<readonly bigint[]> =>
      prepareCascade(txn, tables, targets, (leases) => {
        state.count = countUnmarked(leases);
        state.timer = this.#ports.env.scheduler.after(attemptMs, () => {
          attempt.abort(queryCanceled('the deletion took too long'));
        });
      });
    signal.throwIfAborted();
    cancellationOf(signal).onCancel(cancel);
    try {
      const lockTimeoutMs = skipsRowLocks ? 0 : LOCK_WAIT_MS;
      const options = { signal: attempt.signal, lockTimeoutMs, skipsRowLocks };
      await untilAborted(this.#cascade(options, prepare), attempt.signal);
      return state.count;
    } catch (error) {
      if (state.timer === undefined || signal.aborted || isRetryable(error)) throw error;
      if (error instanceof KvError && error.code === 'unavailable') throw error;
      throw new CascadeFailure(error);
    } finally {
      state.timer?.cancel();
      cancellationOf(signal).offCancel(cancel);
    }
  }

  #report(targets: readonly LeaseTarget[], { cause }: CascadeFailure): void {
    const { env, warn } = this.#ports;
    env.counters.leaseCascadeFailures++;
    const nowMs = env.clock.monotonicMs();
    if (nowMs - this.#warnedMs < WARNING_INTERVAL_MS) return;
    this.#warnedMs = nowMs;
    const others = targets.length > 1 ? ` and ${targets.length - 1} others` : '';
    const what = `lease ${must(targets[0]).id}${others}`;
    warn(`could not delete the ephemeral rows of ${what}, and will try again`, cause);
  }
}

/** Whether an abort came from a failover, or from a renewal or revocation of one of the leases themselves. */
function isUnrelatedToCascade(
  error: unknown,
  { leases, renewals }: LeaseTables,
  targets: readonly LeaseTarget[],
): boolean {
  if (!(error instanceof ReadConflict)) return error instanceof LeaderChange;
  return targets.some(({ id }) =>
    [leases, renewals].some((table) => table.primaryKey([id]) === error.key),
  );
}

/** Does the part of a lease's end that its foreign keys do not: hands over its locks, and deletes its renewal. */
export function* detachLease(txn: KvTxn, tables: LeaseTables, id: bigint): Steps<void> {
  yield* releaseLocksOf(txn, tables, [id]);
  yield* deleteRow(txn, tables.renewals, [id, null]);
}

export function hasUserCascades({ leases, locks, queue, keys }: LeaseTables): boolean {
  const own = [locks, queue, keys].map(({ table }) => table.id);
  const { referencedBy = [] } = leases.table;
  return referencedBy.some(({ tableId }) => !own.includes(tableId));
}

function countUnmarked(leases: readonly Lease[]): number {
  return leases.filter(({ isEnded }) => !isEnded).length;
}

/** Returns the leases that are to end, after handing over their locks and deleting their renewals. */
function* selectAndDetach(
  txn: KvTxn,
  tables: LeaseTables,
  targets: readonly LeaseTarget[],
): Steps<Lease[]> {
  const { leases, renewals } = tables;
  const keys = targets.map(({ id }) => leases.primaryKey([id]));
  const rows = yield* wait(txn.getVersions(keys, leases.fence));
  const renewalKeys = targets.map(({ id }) => renewals.primaryKey([id]));
  const renewed = yield* wait(txn.getVersions(renewalKeys, renewals.fence));
  const selected: Lease[] = [];
  for (const [i, target] of targets.entries()) {
    const [row, renewal] = [rows[i], renewed[i]];
    const lease = row && readLease(leases, { key: must(keys[i]), value: row.value });
    const writtenTs = maxTimestamp(row?.ts ?? TS_ZERO, renewal?.ts ?? TS_ZERO);
    if (!target.shouldEnd(lease, writtenTs, tables)) continue;
    if (renewal !== undefined) yield* deleteRow(txn, renewals, [target.id, null]);
    if (lease !== undefined) selected.push(lease);
  }
  const ids = selected.map(({ id }) => id);
  yield* releaseLocksOf(txn, tables, ids);
  return selected;
}

function* prepareCascade(
  txn: KvTxn,
  tables: LeaseTables,
  targets: readonly LeaseTarget[],
  onPrepared: (leases: readonly Lease[]) => void,
): Steps<readonly bigint[]> {
  const leases = yield* selectAndDetach(txn, tables, targets);
  onPrepared(leases);
  return leases.map(({ id }) => id);
}

function* endNatively(
  txn: KvTxn,
  tables: LeaseTables,
  targets: readonly LeaseTarget[],
  how: 'delete' | 'mark',
): Steps<number> {
  const leases = yield* selectAndDetach(txn, tables, targets);
  const keyTables = new KeyTables(tables);
  for (const lease of leases) {
    yield* deleteKeysOfLease(txn, keyTables, lease.id);
    const row = leaseRow({ ...lease, isEnded: true });
    yield* (how === 'mark' ? putRow : deleteRow)(txn, tables.leases, row);
  }
  return countUnmarked(leases);
}
