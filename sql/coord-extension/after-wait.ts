/** A function that waits must not use a privilege that was revoked during the wait. */
import type { Steps } from '../../base/steps.ts';
import { permissionDenied } from '../catalog/roles/denials.ts';
import type { RolePrivileges } from '../catalog/roles/role-privileges.ts';
import { COORD } from '../coord/coord-schema.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import type { CallSite } from '../session/node/coord-function.ts';
import { currentRole } from './lease-functions.ts';

/**
 * Returns the user's current privileges, if it may still call the function. `before` are those from before the wait.
 */
export function* roleAfterWait(
  ctx: SessionContext,
  { routine }: CallSite,
  before: RolePrivileges,
): Steps<RolePrivileges> {
  const newest = yield* ctx.ensureBlock().catalog.newest.byId(routine.id);
  if (newest?.kind !== 'routine') {
    const message = `function ${COORD}.${routine.name} was dropped during the call`;
    throw new SqlError(SQLSTATE.UNDEFINED_FUNCTION, message);
  }
  const role = yield* currentRole(ctx);
  // A call through a view needs no USAGE on the schema.
  if (before.canUse(COORD) && !role.canUse(COORD)) throw permissionDenied('schema', COORD);
  if (!role.has('f', newest, 'X')) throw permissionDenied('function', routine.name);
  return role;
}
