/** The rows of `coord.leases`, and the rules for when and by which role a lease can be used. */
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { denied } from '../../catalog/roles/denials.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import type { Interval, Row } from '../../types/datum.ts';
import type { RowTxn } from '../../../base/kv/row-programs.ts';

const TTL_MIN_MS = 2000;
/** etcd accepts no longer TTL either. */
const TTL_MAX_MS = 9_000_000_000_000;
const MS_PER_DAY = 86_400_000;

export interface Lease {
  readonly id: bigint;
  readonly ttlMs: number;
  readonly owner: number;
  /** True if the lease's locks and keys are gone, but its ephemeral rows could not be deleted yet. */
  readonly isEnded: boolean;
  /** The id of `coord.leases` at the grant. It differs after a restore, and in a copy of the database. */
  readonly tableId: number;
}

export function readLease(leases: TableCodec, stored: KvRow): Lease {
  const [id, ttl, owner, isEnded, tableId] = leases.readRow(stored);
  return {
    id: id as bigint,
    ttlMs: msOf(ttl as Interval),
    owner: Number(owner),
    isEnded: isEnded as boolean,
    tableId: Number(tableId),
  };
}

export function leaseRow({ id, ttlMs, owner, isEnded, tableId }: Lease): Row {
  const ttl: Interval = { months: 0, days: 0, micros: BigInt(ttlMs) * 1000n };
  return [id, ttl, owner, isEnded, BigInt(tableId)];
}

export function isLive(leases: TableCodec, { isEnded, tableId }: Lease): boolean {
  return !isEnded && tableId === leases.table.id;
}

/** Whether a role may renew, revoke or lock with the lease. */
export function mayUse(role: RolePrivileges, { owner }: Lease): boolean {
  return role.hasPrivilegesOf(owner);
}

export function* liveLease(txn: RowTxn, leases: TableCodec, id: bigint): Steps<Lease | undefined> {
  const key = leases.primaryKey([id]);
  const [value] = yield* wait(txn.getMany([key], leases.fence));
  const lease = value && readLease(leases, { key, value });
  return lease !== undefined && isLive(leases, lease) ? lease : undefined;
}

/** Returns undefined if the lease has ended. Fails with 42501 if the role may not use it. */
export function* usableLease(
  txn: KvTxn,
  leases: TableCodec,
  id: bigint,
  role: RolePrivileges,
): Steps<Lease | undefined> {
  const lease = yield* liveLease(txn, leases, id);
  if (lease !== undefined && !mayUse(role, lease)) throw leaseDenied(id);
  return lease;
}

/** Rounds up, so that a lease never lasts less than its holder asked for. */
export function msOf({ months, days, micros }: Interval): number {
  return (months * 30 + days) * MS_PER_DAY + Number((micros + 999n) / 1000n);
}

export function requireValidTtl(ttlMs: number): void {
  if (ttlMs >= TTL_MIN_MS && ttlMs <= TTL_MAX_MS) return;
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'lease TTL is out of range', {
    hint: `Choose a TTL from ${TTL_MIN_MS / 1000} to ${TTL_MAX_MS / 1000} seconds.`,
  });
}

export function leaseDenied(id: bigint): SqlError {
  return denied(`permission denied for lease ${id}`).with({
    hint: 'Only a role with the privileges of the role that was granted the lease can use it.',
  });
}

export function leaseEnded(id: bigint): SqlError {
  return new SqlError(SQLSTATE.LEASE_ENDED, `lease ${id} has ended or does not exist`, {
    hint: 'Stop the work that the lease protected. Then call coord.grant_lease(), and commit that transaction.',
  });
}
