/**
 * A login first confirms the node's roles with a majority (ACCESS-1). An operator needs the node's status most while
 * there is none, so a user who may monitor is then checked against the roles that the node knows.
 */
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import type { SessionFactory } from '../../../../sql/session/session-api.ts';

/** Returns false if the login may go on unconfirmed. It must then reveal no rows. */
export async function confirmUnlessMonitor(
  sessions: SessionFactory,
  user: string,
): Promise<boolean> {
  try {
    await sessions.confirmRoles();
    return true;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const { isSuperuser, mayMonitor } = await sessions.applicant(user);
    if (!isSuperuser && !mayMonitor) throw error;
    return false;
  }
}
