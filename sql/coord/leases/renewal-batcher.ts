/**
 * Renews leases. The renewals that arrive at a node while one transaction is running share the next one.
 *
 * A renewal reads the lease and writes its row of `coord.lease_renewals` without a lock. It never writes
 * `coord.leases`. So it does not conflict with readers of the lease.
 *
 * TXN-45: a batch belongs to no session, so it does not wait for a table lock. Each of its renewals then waits in a
 * transaction of its caller, which the deadlock detector, `lock_timeout` and a cancel request can end.
 */
import { must } from '../../../base/assert.ts';
import { untilAborted, cancellationOf } from '../../../base/cancellation.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { putRow } from '../native-rows.ts';
import type { LeaseCaller } from './lease-api.ts';
import { isLive, leaseDenied, mayUse, readLease, type Lease } from './lease-rows.ts';
import {
  commitOnce,
  type LeasePorts,
  type LeaseTables,
  retrying,
  spansOfTables,
} from './lease-tables.ts';
import { microsOf } from '../../exec/session-env.ts';
import { delegatedWait } from '../../../base/waits.ts';
import { threshold } from '../../../base/thresholds.ts';

const RENEWAL_BATCH_MAX = threshold('renewal-batcher.RENEWAL_BATCH_MAX', 1000, 1);
/** The shortest `lock_timeout`, because 0 means no limit. */
const NO_WAIT_MS = 1;

interface Renewal {
  readonly id: bigint;
  readonly role: RolePrivileges;
  readonly resolve: (ttlMs: number | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export class RenewalBatcher {
  readonly #ports: LeasePorts;
  readonly #waiting = new Set<Renewal>();
  #isRunning = false;
  /** The tables that the latest batch has used. */
  #tables: LeaseTables | undefined;

  constructor(ports: LeasePorts) {
    this.#ports = ports;
  }

  /** Returns the TTL, or undefined if the lease has ended. */
  async renew(id: bigint, role: RolePrivileges, caller: LeaseCaller): Promise<number | undefined> {
    try {
      return await this.#renewInBatch(id, role, caller.signal);
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'lock_timeout') throw error;
    }
    return new Promise((resolve, reject) => {
      void this.#commit(
        [{ id, role, resolve, reject }],
        caller.signal,
        caller.lockTimeoutMs ?? 0,
      ).catch(reject);
    });
  }

  async #renewInBatch(
    id: bigint,
    role: RolePrivileges,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    let renewal: Renewal | undefined;
    const done = new Promise<number | undefined>((resolve, reject) => {
      this.#waiting.add((renewal = { id, role, resolve, reject }));
    });
    if (!this.#isRunning) void this.#run();
    try {
      return await delegatedWait(
        cancellationOf(signal),
        'lease wait',
        untilAborted(done, signal),
        () => (this.#tables === undefined ? [] : spansOfTables(this.#tables)),
      );
    } finally {
      this.#waiting.delete(must(renewal));
    }
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#waiting.size > 0) {
      const batch: Renewal[] = [];
      for (const renewal of this.#waiting) {
        this.#waiting.delete(renewal);
        if (batch.push(renewal) === RENEWAL_BATCH_MAX.value) break;
      }
      await this.#commit(batch, this.#ports.signal, NO_WAIT_MS).catch((error: unknown) => {
        for (const { reject } of batch) reject(error);
      });
    }
    this.#isRunning = false;
  }

  async #commit(
    batch: readonly Renewal[],
    signal: AbortSignal,
    lockTimeoutMs: number,
  ): Promise<void> {
    const { database, env } = this.#ports;
    const options = { lockTimeoutMs: () => lockTimeoutMs };
    const leases = await retrying(database, signal, (tables) => {
      this.#tables = tables;
      return commitOnce(database, signal, (txn) => this.#write(txn, tables, batch), options);
    });
    for (const [i, { id, role, resolve, reject }] of batch.entries()) {
      const lease = leases[i];
      if (lease === undefined) resolve(undefined);
      else if (!mayUse(role, lease)) reject(leaseDenied(id));
      else {
        env.counters.leaseRenewals++;
        resolve(lease.ttlMs);
      }
    }
  }

  /** Returns the live lease of each renewal. */
  *#write(
    txn: KvTxn,
    { leases, renewals }: LeaseTables,
    batch: readonly Renewal[],
  ): Steps<(Lease | undefined)[]> {
    const keys = batch.map(({ id }) => leases.primaryKey([id]));
    const values = yield* wait(txn.getMany(keys, leases.fence));
    const now = microsOf(this.#ports.env.clock.wallMs());
    const found = values.map((value, i) => {
      const lease = value && readLease(leases, { key: must(keys[i]), value });
      return lease !== undefined && isLive(leases, lease) ? lease : undefined;
    });
    for (const [i, { id, role }] of batch.entries()) {
      const lease = found[i];
      if (lease !== undefined && mayUse(role, lease)) yield* putRow(txn, renewals, [id, now]);
    }
    return found;
  }
}
