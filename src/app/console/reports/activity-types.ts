/** The data of the Activity tab. The browser code imports this file too. */

export interface ActivityReport {
  /** The sessions that hold or wait for a contended lock, and the other ones that have been busy for longest. */
  readonly sessions: readonly BusySession[];
  /** The number of busy sessions that the viewer may see, including those that are not listed. */
  readonly busyCount: number;
  /** The number of sessions, busy or not, whose activity the viewer may not see. */
  readonly hiddenCount: number;
  readonly locks: readonly ContendedLock[];
}

export interface FailuresReport {
  /** The most frequent and the most recent errors of the last hour. */
  readonly errors: readonly ClientErrors[];
  /** The statements that have failed most often, and most recently. */
  readonly failing: readonly FailingStatement[];
  /** The conflicts with the most failures. */
  readonly conflicts: readonly StatementConflicts[];
  readonly conflictsByTable: readonly TableConflicts[];
  /** The number of rows that each list lacks because they belong to other roles. */
  readonly hidden: Readonly<Record<'errors' | 'failing' | 'conflicts', number>>;
}

/** Errors that reached SQL clients, with the same SQLSTATE, user and database. */
export interface ClientErrors {
  readonly sqlState: string;
  /** The name of the SQLSTATE, such as `undefined table`. */
  readonly condition: string;
  readonly user: string;
  readonly database: string;
  /** True if the errors ended a login. The names are then only what the client claimed. */
  readonly isLogin: boolean;
  readonly nodes: readonly number[];
  readonly count: number;
  /** The time since the last of them. */
  readonly lastMs: number;
}

/** A row of `pg_stat_queries`. */
export interface FailingStatement {
  readonly query: string;
  readonly user: string;
  readonly database: string;
  readonly failures: number;
  /** Executions that succeeded. */
  readonly calls: number;
  /** The SQLSTATE of the last failure, and the time since then. */
  readonly sqlState: string;
  readonly condition: string;
  readonly lastMs: number;
}

export interface BusySession {
  readonly pid: number;
  readonly node: number;
  /** The login name, and the role that it stands for. They differ if no role has that name. */
  readonly user: string;
  readonly role: string;
  readonly database: string;
  /** Absent if the viewer may not see what the session does. */
  readonly activity?: SessionActivity | undefined;
  /** Process ids of the sessions that block this one. */
  readonly blockedBy: readonly number[];
}

export interface SessionActivity {
  /** Such as `active` or `idle in transaction`. */
  readonly state: string;
  /** The running statement, or the last one if the session is idle. */
  readonly query: string;
  /** The time since that statement began. */
  readonly ms: number;
  readonly transactionMs?: number | undefined;
  readonly application: string;
  /** The `wait_event` of `pg_stat_activity`. */
  readonly wait?: string | undefined;
  /** Set while the statement rewrites, indexes or copies tables online. */
  readonly progress?: StatementProgress | undefined;
  /** The start times of the statement and of the session, as `Signal.startedMs` expects them. */
  readonly queryStartedMs: number;
  readonly sessionStartedMs: number;
}

export interface StatementProgress {
  /** The phase in `pg_stat_progress_cluster` or `pg_stat_progress_create_index`. */
  readonly phase: string;
  /** The rows of the current table that have been scanned. */
  readonly rows: number;
}

/** A lock that a session is waiting for. */
export interface ContendedLock {
  readonly table: string;
  /** The locked row's key. Empty for a table lock, or if the viewer may not see the key. */
  readonly row: string;
  /** Process ids of the sessions that hold the lock. */
  readonly holders: readonly number[];
  readonly waiters: readonly number[];
}

/** Counts of `pg_stat_conflicts`. */
export interface TableConflicts {
  readonly database: string;
  /** Empty if the table is unknown, or is a system catalog. */
  readonly table: string;
  readonly cause: string;
  readonly failures: number;
  /** Automatic retries and replays. */
  readonly retries: number;
  readonly waits: number;
  /** The time since a count last grew. */
  readonly lastMs: number;
}

export interface StatementConflicts extends TableConflicts {
  readonly user: string;
  readonly query: string;
}

/** Cancels a session's statement, or ends the session. */
export interface Signal {
  readonly pid: number;
  /** Ends the session, which rolls back its transaction. */
  readonly terminate?: boolean | undefined;
  /**
   * The start of the statement to cancel or of the session to end, in Unix milliseconds. If set, nothing happens when
   * another one has taken its place.
   */
  readonly startedMs?: number | undefined;
}
