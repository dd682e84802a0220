/**
 * Adds up the errors that the SQL clients of all nodes have recently received. As in `pg_stat_activity`, a viewer sees
 * the roles whose privileges it has. Other roles and failed logins require the privileges of `pg_read_all_stats`.
 */
import { describeCondition } from '../../../../sql/errors/condition-names.ts';
import type { ClientErrors } from './activity-types.ts';
import type { ReportPorts } from './report.ts';
import type { Viewer } from './viewer.ts';

const WINDOW_MS = 3_600_000;
const OWN_ROLES = "SELECT rolname FROM pg_roles WHERE pg_has_role(oid, 'usage')";

export async function clientErrors(
  viewer: Viewer,
  { recentErrors }: ReportPorts,
): Promise<{ readonly visible: readonly ClientErrors[]; readonly hiddenCount: number }> {
  const answers = viewer.answered('Errors', await recentErrors());
  const rows = viewer.isSuperuser ? [] : await viewer.rows('Errors', OWN_ROLES);
  const roles = new Set(rows?.map(([name]) => name));
  const seesAll = viewer.isSuperuser || roles.has('pg_read_all_stats');
  const sums = new Map<string, ClientErrors>();
  for (const { node, answer } of answers) {
    for (const { sqlState, user, database, isLogin, count, ageMs } of answer) {
      if (ageMs > WINDOW_MS) continue;
      const key = JSON.stringify([sqlState, user, database, isLogin]);
      const sum = sums.get(key);
      sums.set(key, {
        sqlState,
        condition: describeCondition(sqlState),
        user,
        database,
        isLogin,
        nodes: [...new Set([...(sum?.nodes ?? []), node])],
        count: count + (sum?.count ?? 0),
        lastMs: Math.min(ageMs, sum?.lastMs ?? Infinity),
      });
    }
  }
  const visible = [...sums.values()].filter(
    ({ isLogin, user }) => seesAll || (!isLogin && roles.has(user)),
  );
  return { visible, hiddenCount: sums.size - visible.length };
}
