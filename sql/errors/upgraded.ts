/** Keeps new SQL features out of the stored data until a rolling upgrade has finished. */
import { SINCE } from '../../base/version.ts';
import { SqlError } from './sql-error.ts';
import { SQLSTATE } from './sqlstate.ts';

/** Fails while the cluster has a node of the previous release, which would misread what `feature` stores. */
export function requireUpgraded(clusterVersion: number, feature: string): void {
  if (clusterVersion >= SINCE.newerSql) return;
  throw new SqlError(
    SQLSTATE.FEATURE_NOT_SUPPORTED,
    `cannot use ${feature} while a node runs an older release`,
    { hint: 'Finish the upgrade of all nodes first.' },
  );
}
