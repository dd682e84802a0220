/** Keeps new SQL features out of the stored data until an upgrade is finalized. */
import { SqlError } from './sql-error.ts';
import { SQLSTATE } from './sqlstate.ts';

/** A feature that the releases before `since` would misread or reject. */
export interface Addition {
  /** Completes the message "cannot use ...". */
  readonly what: string;
  readonly since: number;
}

/** Throws 0A000 if the cluster version is below that of the addition. */
export function requireUpgraded(clusterVersion: number, addition: Addition | undefined): void {
  if (addition === undefined || clusterVersion >= addition.since) return;
  throw new SqlError(
    SQLSTATE.FEATURE_NOT_SUPPORTED,
    `cannot use ${addition.what} while a node may run an older release`,
    {
      detail: `It needs cluster version ${addition.since}, and the cluster version is ${clusterVersion}.`,
      hint: 'Upgrade all nodes, and then run "quorate upgrade finalize".',
    },
  );
}
