/** The leases of one database at one node: the calls of `Leases`, and the background work that expires them. */
import { must } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Timer } from '../../../base/kv/shared-feed/change-source.ts';
import { LongWork } from '../../../base/long-work.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { privilegesOfRole, type RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import { eachBatch, putRow } from '../native-rows.ts';
import type { LeaseCaller, Leases, LeaseState } from './lease-api.ts';
import { LeaseEnder, type Cascade, type LeaseTarget } from './lease-ender.ts';
import { isTransient, LeaseExpiry } from './lease-expiry.ts';
import { isLive, leaseDenied, leaseRow, mayUse, readLease } from './lease-rows.ts';
import { requireValidTtl, usableLease, type Lease } from './lease-rows.ts';
import { commitOnce, inOwnTransaction, retrying, type LeasePorts } from './lease-tables.ts';
import { RenewalBatcher } from './renewal-batcher.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Every node keeps a few hundred bytes for each lease. */
const LEASES_MAX = 250_000;
const RESTART_MS = 250;
/** Fewer than a session's automatic retries, so that a revocation in autocommit mode succeeds in the end. */
const REVOCATION_TRIES_MAX = 8;
/** A slow attempt counts once for each such period, because automatic retries also have a time limit. */
const TRY_MS = 125;
const COUNTED_REVOCATIONS_MAX = threshold('database-leases.COUNTED_REVOCATIONS_MAX', 1024, 1);

export interface DatabaseLeasesPorts extends LeasePorts {
  readonly cascade: Cascade;
  readonly roles: () => MaybePromise<RolesDescriptor>;
}

export class DatabaseLeases implements Leases {
  readonly #ports: DatabaseLeasesPorts;
  readonly #renewals: RenewalBatcher;
  readonly #ender: LeaseEnder;
  /** How often sessions have tried to delete each lease with its ephemeral rows, oldest first. */
  readonly #revocationTries = new Map<bigint, number>();
  #expiry: LeaseExpiry | undefined;
  #following: AbortController | undefined;
  #restart: Timer | undefined;

  constructor(ports: DatabaseLeasesPorts) {
    this.#ports = ports;
    this.#renewals = new RenewalBatcher(ports);
    this.#ender = new LeaseEnder(ports, ports.cascade);
  }

  /** Starts to expire leases, unless that is running. `onReplaced` is called if the extension was created again. */
  startExpiry(onReplaced: () => void): void {
    if (this.#following !== undefined) return;
    const following = (this.#following = new AbortController());
    const { signal } = following;
    this.#expiry = new LeaseExpiry({ ...this.#ports, signal }, this.#ender);
    const restart = (delayMs: number): void => {
      if (signal.aborted) return;
      following.abort();
      this.#restart = this.#ports.env.scheduler.after(delayMs, () => {
        this.#following = undefined;
        this.startExpiry(onReplaced);
      });
    };
    this.#expiry.follow().then(
      () => {
        onReplaced();
        restart(0);
      },
      (error: unknown) => {
        if (!signal.aborted && !isTransient(error))
          this.#ports.warn('could not follow the leases', error);
        restart(RESTART_MS);
      },
    );
  }

  stopExpiry(): void {
    this.#following?.abort();
    this.#restart?.cancel();
    this.#following = this.#expiry = undefined;
  }

  /** Returns a random id that is exact as a JavaScript number. */
  newId(): bigint {
    return asBuffer(this.#ports.env.random.bytes(8)).readBigUInt64BE() >> 11n || 1n;
  }

  /** Inserts a lease in the caller's transaction. Returns false if the id is in use. */
  *insert(
    txn: KvTxn,
    leases: TableCodec,
    lease: Pick<Lease, 'id' | 'ttlMs' | 'owner'>,
  ): Steps<boolean> {
    requireValidTtl(lease.ttlMs);
    if ((this.#expiry?.leaseCount ?? 0) >= LEASES_MAX) {
      throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'too many leases in the database', {
        detail: `The limit is ${LEASES_MAX}.`,
        hint: 'Revoke unused leases, or let one lease cover many rows, keys and locks.',
      });
    }
    const row = leaseRow({ ...lease, isEnded: false, tableId: leases.table.id });
    if ((yield* wait(txn.get(leases.primaryKey(row), leases.fence))) !== undefined) return false;
    yield* putRow(txn, leases, row);
    return true;
  }

  async grant(caller: LeaseCaller, ttlMs: number, id?: bigint): Promise<bigint | undefined> {
    const lease = { id: id ?? this.newId(), ttlMs: Math.ceil(ttlMs), owner: caller.roleOid };
    const { database } = this.#ports;
    const { signal } = caller;
    const isInserted = await retrying(database, signal, async ({ leases }) =>
      commitOnce(database, signal, (txn) => this.insert(txn, leases, lease)).catch(
        (error: unknown) => {
          // A retry could not tell its own row from that of another client who chose the same id.
          if (error instanceof KvError && error.ambiguous) return error;
          throw error;
        },
      ),
    );
    if (isInserted instanceof KvError) throw isInserted;
    if (isInserted) return lease.id;
    return id === undefined ? this.grant(caller, ttlMs) : undefined;
  }

  async renew(caller: LeaseCaller, id: bigint): Promise<number | undefined> {
    return this.#renewals.renew(id, await this.#roleOf(caller), caller);
  }

  async revoke(caller: LeaseCaller, id: bigint): Promise<boolean> {
    const role = await this.#roleOf(caller);
    let wasLive = false;
    const target: LeaseTarget = {
      id,
      shouldEnd(lease, _writtenTs, { leases }) {
        if (lease === undefined || !isLive(leases, lease)) return false;
        if (!mayUse(role, lease)) throw leaseDenied(id);
        return (wasLive = true);
      },
    };
    await this.#ender.end([target], caller.signal);
    return wasLive;
  }

  /** Returns false after too many attempts, because another role's trigger or writes can make every one abort. */
  mayCascadeAgain(id: bigint): boolean {
    return (this.#revocationTries.get(id) ?? 0) < REVOCATION_TRIES_MAX;
  }

  /** Counts a session's attempt to delete a lease with its ephemeral rows. */
  noteCascade(id: bigint, elapsedMs: number): void {
    const counts = this.#revocationTries;
    counts.set(id, (counts.get(id) ?? 0) + Math.max(1, elapsedMs / TRY_MS));
    if (counts.size > COUNTED_REVOCATIONS_MAX.value)
      counts.delete(must(counts.keys().next().value));
  }

  async describe(caller: LeaseCaller, id: bigint): Promise<LeaseState | undefined> {
    const role = await this.#roleOf(caller);
    const lease = await inOwnTransaction(this.#ports.database, caller.signal, (txn, { leases }) =>
      usableLease(txn, leases, id, role),
    );
    if (lease === undefined) return undefined;
    const { ttlMs } = lease;
    return { ttlMs, remainingMs: Math.max(0, ttlMs - (this.#expiry?.ageMs(id) ?? 0)) };
  }

  async list(caller: LeaseCaller, onFound?: () => void): Promise<readonly bigint[]> {
    const role = await this.#roleOf(caller);
    return inOwnTransaction(this.#ports.database, caller.signal, (txn, { leases }) =>
      this.#usableIds(txn, leases, role, onFound),
    );
  }

  *#usableIds(
    txn: KvTxn,
    leases: TableCodec,
    role: RolePrivileges,
    onFound?: () => void,
  ): Steps<bigint[]> {
    const ids: bigint[] = [];
    const work = new LongWork(this.#ports.env);
    yield* eachBatch(txn, leases, leases.span, (rows) => {
      for (const lease of rows.map((row) => readLease(leases, row))) {
        if (!isLive(leases, lease) || !mayUse(role, lease)) continue;
        onFound?.();
        ids.push(lease.id);
      }
      return work.yieldNow();
    });
    return ids;
  }

  async #roleOf({ roleOid }: LeaseCaller): Promise<RolePrivileges> {
    return privilegesOfRole(await this.#ports.roles(), roleOid);
  }
}
