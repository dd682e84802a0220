/** `coord.grant_lease`, `coord.renew_lease` and `coord.revoke_lease`. */
import { must } from '../../base/assert.ts';
import { wait, type Steps } from '../../base/steps.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { privilegesOfRole, type RolePrivileges } from '../catalog/roles/role-privileges.ts';
import { coordTable } from '../coord/coord-tables.ts';
import { KeyTables } from '../coord/keys/key-tables.ts';
import { deleteKeysWithoutRevision } from '../coord/keys/revision-row.ts';
import { detachLease, hasUserCascades } from '../coord/leases/lease-ender.ts';
import { leaseEnded, leaseRow, msOf, usableLease, type Lease } from '../coord/leases/lease-rows.ts';
import { leaseTablesIn, type LeaseTables } from '../coord/leases/lease-tables.ts';
import { deleteRow, putRow } from '../coord/native-rows.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { emptyRow } from '../exec/tables/table-writer.ts';
import { deferralOf } from '../exec/triggers/row-triggers.ts';
import type { Datum, Interval } from '../types/datum.ts';
import { lockOptions } from '../session/run/execution.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import type { TransactionBlock } from '../session/transaction/transaction-block.ts';
import type { CoordFunction } from '../session/node/coord-function.ts';
import { tryCascade } from './lease-cascade.ts';
import { writableBlock } from './row-access.ts';
import { REPEATABLE } from '../functions/replay-rules.ts';

export const LEASE_FUNCTIONS: readonly CoordFunction[] = [
  {
    symbol: 'grant_lease',
    rule: REPEATABLE,
    declaration: 'grant_lease(ttl interval) RETURNS bigint',
    *run(ctx, [ttl]) {
      const ttlMs = msOf(required(ttl, 'lease TTL') as Interval);
      const { txn, catalog } = writableBlock(ctx, 'grant_lease');
      const table = yield* coordTable(catalog, 'leases');
      const leases = ctx.shared.coord.leasesOf(catalog.database);
      const owner = ctx.settings.config.user.oid;
      for (;;) {
        const id = ctx.recorder.draw('lease id', () => leases.newId());
        if (yield* leases.insert(txn, table, { id, ttlMs, owner })) return id;
      }
    },
  },
  {
    // A replay may renew the lease once more, which does no harm.
    symbol: 'renew_lease',
    rule: REPEATABLE,
    declaration: 'renew_lease(id bigint) RETURNS boolean',
    *run(ctx, [given]) {
      const id = required(given, 'lease id') as bigint;
      const { catalog } = writableBlock(ctx, 'renew_lease');
      const { user, lockTimeoutMs } = ctx.settings.config;
      const caller = { roleOid: user.oid, signal: ctx.signal, lockTimeoutMs };
      const ttlMs = yield* wait(ctx.shared.coord.leasesOf(catalog.database).renew(caller, id));
      if (ttlMs === undefined) throw leaseEnded(id);
      return true;
    },
  },
  {
    symbol: 'revoke_lease',
    rule: REPEATABLE,
    declaration: 'revoke_lease(id bigint) RETURNS boolean',
    *run(ctx, [given]) {
      const id = required(given, 'lease id') as bigint;
      const { txn, catalog } = writableBlock(ctx, 'revoke_lease');
      const tables = yield* leaseTablesIn(catalog);
      const lease = yield* usableLease(txn, tables.leases, id, yield* currentRole(ctx));
      if (lease !== undefined) yield* revoke(ctx, tables, lease);
      return lease !== undefined;
    },
  },
];

/** The lease loses its locks and keys even if its ephemeral rows cannot be deleted. It is then marked as ended. */
function* revoke(ctx: SessionContext, tables: LeaseTables, lease: Lease): Steps<void> {
  const block = ctx.ensureBlock();
  const { txn } = block;
  const { leases, locks, queue, keys } = tables;
  const { id } = lease;
  yield* wait(txn.lock([leases.primaryKey([id])], leases.fence, lockOptions(ctx)));
  yield* detachLease(txn, tables, id);
  if (yield* deleteKeysWithoutRevision(txn, new KeyTables(tables), id))
    deferRevision(block, keys.table);
  // The calling statement may be about to change one of the deleted rows.
  for (const { table } of [leases, locks, queue, keys]) ctx.triggers.noteWritten(table.id);
  if (!hasUserCascades(tables)) return yield* deleteRow(txn, leases, leaseRow(lease));
  const { isDeleted, hasWrittenKeys } = yield* tryCascade(ctx, id);
  if (hasWrittenKeys) deferRevision(block, keys.table);
  if (isDeleted) return;
  yield* putRow(txn, leases, leaseRow({ ...lease, isEnded: true }));
  const message = `lease ${id} has ended, but its ephemeral rows could not be deleted yet`;
  ctx.warn(SQLSTATE.WARNING, message);
}

/** ETCD-1: queues the trigger of `coord.kv` that writes the revision row at the commit. */
function deferRevision({ deferred }: TransactionBlock, keys: TableDescriptor): void {
  const trigger = must(keys.triggers?.find(({ constraint }) => constraint !== undefined));
  deferred.add(must(deferralOf(keys, trigger, 'delete')), [0, ...emptyRow(keys)]);
}

/** The functions are not strict, because a caller could mistake a NULL result for success. */
export function required(value: Datum | undefined, what: string): Datum {
  if (value !== null && value !== undefined) return value;
  throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, `${what} must not be null`);
}

export function* currentRole(ctx: SessionContext): Steps<RolePrivileges> {
  return privilegesOfRole(yield* ctx.ensureBlock().catalog.roles(), ctx.settings.config.user.oid);
}
