/** A superuser or a monitor may log in without a majority, by the roles that the node knows (ACCESS-1). */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SessionContext } from './session-context.ts';

/** Ends the session if the node has learned of newer roles than its unconfirmed login has used. */
export function requireCurrentLogin({
  options,
  shared,
  unconfirmedRoles,
}: Pick<SessionContext, 'options' | 'shared' | 'unconfirmedRoles'>): void {
  if (unconfirmedRoles === undefined || unconfirmedRoles === shared.nodeRoles.newest.version)
    return;
  const message = 'terminating connection because the roles have changed since its login';
  const error = new SqlError(SQLSTATE.ADMIN_SHUTDOWN, message, {
    severity: 'FATAL',
    detail: 'The node had no majority at the login.',
    hint: 'Connect again.',
  });
  options.onFatal(error);
  throw error;
}
