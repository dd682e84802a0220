/** `coord.grant_lease`, `coord.renew_lease` and `coord.revoke_lease`. */
import { wait, type Steps } from '../../../src/base/steps.ts';
import { privilegesOfRole, type RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { coordTable } from '../../coord/coord-tables.ts';
import { detachLease } from '../../coord/leases/lease-ender.ts';
import { leaseEnded, msOf, usableLease } from '../../coord/leases/lease-rows.ts';
import { leaseTablesIn } from '../../coord/leases/lease-tables.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum, Interval } from '../../types/datum.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { CoordFunction } from './coord-function.ts';
import { deleteLeases } from './internal-statements.ts';
import { writableBlock } from './row-access.ts';

export const LEASE_FUNCTIONS: readonly CoordFunction[] = [
  {
    symbol: 'grant_lease',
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
    declaration: 'renew_lease(id bigint) RETURNS boolean',
    *run(ctx, [given]) {
      const id = required(given, 'lease id') as bigint;
      const { catalog } = writableBlock(ctx, 'renew_lease');
      const caller = { roleOid: ctx.settings.config.user.oid, signal: ctx.signal };
      const ttlMs = yield* wait(ctx.shared.coord.leasesOf(catalog.database).renew(caller, id));
      if (ttlMs === undefined) throw leaseEnded(id);
      return true;
    },
  },
  {
    symbol: 'revoke_lease',
    declaration: 'revoke_lease(id bigint) RETURNS boolean',
    *run(ctx, [given]) {
      const id = required(given, 'lease id') as bigint;
      const { txn, catalog } = writableBlock(ctx, 'revoke_lease');
      const tables = yield* leaseTablesIn(catalog);
      const role = yield* currentRole(ctx);
      if ((yield* usableLease(txn, tables.leases, id, role)) === undefined) return false;
      yield* detachLease(txn, tables, id);
      yield* deleteLeases(ctx, [id]);
      return true;
    },
  },
];

/** The functions are not strict, because a caller could mistake a NULL result for success. */
export function required(value: Datum | undefined, what: string): Datum {
  if (value !== null && value !== undefined) return value;
  throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, `${what} must not be null`);
}

export function* currentRole(ctx: SessionContext): Steps<RolePrivileges> {
  return privilegesOfRole(yield* ctx.ensureBlock().catalog.roles(), ctx.settings.config.user.oid);
}
