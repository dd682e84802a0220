/** Decides whether a session may reserve rows of a table (TXN-22), and so delay their writers. */
import type { ReservationRight } from '../../../base/kv/reservations.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { inheritedRowAccessOf } from '../../catalog/roles/row-access.ts';
import { isScriptMember } from '../../objects/extension/members.ts';
import type { SharedState } from '../node/shared-state.ts';

interface ReservingSession {
  readonly shared: Pick<SharedState, 'catalogCache'>;
  readonly clientPrivileges: RolePrivileges | undefined;
}

const ALL_ROWS: ReservationRight = { policyRole: undefined };

/**
 * Returns undefined if the session may reserve nothing. The client's own access counts. A run that reserves all its
 * reads may also reserve the rows that a view or a SECURITY DEFINER function exposes to it (exposure.ts).
 */
export function reservationRightOf(
  { shared: { catalogCache }, clientPrivileges }: ReservingSession,
  tableId: number,
  reservesAll: boolean,
): ReservationRight | undefined {
  // A reservation of a paused client would delay the renewal or the expiry of a lease.
  if (isScriptMember(catalogCache.byId(tableId))) return undefined;
  if (clientPrivileges === undefined) return ALL_ROWS;
  const oid = catalogCache.oidOf(tableId);
  const access = inheritedRowAccessOf(oid, clientPrivileges, catalogCache);
  if (access === 'none' && !(reservesAll && catalogCache.byId(oid)?.kind === 'table'))
    return undefined;
  return access === 'all' ? ALL_ROWS : { policyRole: clientPrivileges.oid };
}
