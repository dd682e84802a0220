/** A report is the data behind a tab of the console. It is computed for one viewer, with that viewer's privileges. */
import type { Key } from '../../../base/span.ts';
import type { SqlInspector } from '../../../../sql/session/activity/sql-inspector.ts';
import type { BackupJob, RangeLoad } from '../api.ts';
import type { Viewer } from './viewer.ts';

export interface LedRange extends Omit<RangeLoad, 'table' | 'from'> {
  readonly start: Key;
}

/** Sources that check no privileges. A report that uses one must filter for its viewer. */
export interface ReportPorts {
  readonly inspector: SqlInspector;
  /** Returns the busiest and largest ranges of all nodes that respond. */
  readonly notableRanges: () => Promise<readonly LedRange[]>;
  readonly backupJobs: () => readonly BackupJob[] | undefined;
}

/** `argument` comes from the request unchecked. Its meaning is up to the report. */
export type Report<Data> = (
  viewer: Viewer,
  ports: ReportPorts,
  argument: string | undefined,
) => Promise<Data>;
