/** A report is the data behind a tab of the console. It is computed for one viewer, with that viewer's privileges. */
import type { FeedStatus, KeptHistory } from '../../../../base/kv/feed-status.ts';
import type { MaybePromise } from '../../../../base/maybe-promise.ts';
import type { PasswordClient } from '../../pgwire/login/password-login.ts';
import type { Key } from '../../../../base/span.ts';
import type { SqlInspector } from '../../../../sql/monitoring/sql-inspector.ts';
import type { RecentError } from '../../pgwire/client-statistics.ts';
import type { BackupJob } from '../api.ts';
import type { Viewer } from './viewer.ts';

export interface LedRange {
  readonly id: number;
  readonly start: Key;
  readonly end: Key;
  readonly leader?: number | undefined;
  readonly bytes: number;
  readonly requestsPerSecond: number;
}

export interface NodeAnswer<Answer> {
  readonly node: number;
  /** Undefined if the node did not respond in time. */
  readonly answer: Answer | undefined;
}

/** Sources that check no privileges. A report that uses one must filter for its viewer. */
export interface ReportPorts {
  readonly inspector: SqlInspector;
  /** Returns the busiest and largest ranges of all nodes that respond. `onSilent` receives the remaining nodes. */
  readonly notableRanges: (onSilent: (node: number) => void) => Promise<readonly LedRange[]>;
  /** Returns a test for the databases that the authentication rules admit a client of `ownDatabase` to. */
  readonly rulesAdmit: (
    client: Omit<PasswordClient, 'password'>,
    ownDatabase: string,
  ) => Promise<(database: string) => boolean>;
  readonly nowMs: () => number;
  /** Yields to the event loop if long work has used up its time slice. */
  readonly yieldIfDue: () => MaybePromise<void>;
  readonly backupJobs: () => readonly BackupJob[] | undefined;
  readonly keptHistory: () => readonly KeptHistory[];
  readonly recentErrors: () => Promise<readonly NodeAnswer<readonly RecentError[]>[]>;
  readonly feeds: () => Promise<readonly NodeAnswer<readonly FeedStatus[]>[]>;
}

/** `argument` comes from the request unchecked. Its meaning is up to the report. */
export type Report<Data> = (
  viewer: Viewer,
  ports: ReportPorts,
  argument: string | undefined,
) => Promise<Data>;
