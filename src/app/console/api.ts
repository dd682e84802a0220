/**
 * The web console's HTTP API: its routes with their request and response types. This file contains only types, because
 * the browser code imports it too.
 *
 * The page and its static files are under `/console/`. POST bodies are `application/json`. Any response other than 200
 * is a line of plain text that explains the error to the user.
 */
import type { BackupStatus } from '../admin/status.ts';
import type { ClusterHistory, Finding, NodeHealth, Verdict } from './health/health-api.ts';
import type { PackedReplay } from './packed-replay.ts';
import type { ClusterSnapshot } from './cluster-snapshot.ts';
import type { ActivityReport, FailuresReport, Signal } from './reports/activity-types.ts';
import type { DataReport, IndexesReport, TransactionsReport } from './reports/data-types.ts';
import type { BackupsReport } from './reports/backups-types.ts';
import type { ScenarioName } from './replay.ts';
import type { StatementsReport } from './reports/statements-types.ts';

export interface GetRoutes {
  '/console/api/about': About;
  /** The cluster snapshot. `?look=3,4` selects the ranges to show in detail. */
  '/console/api/picture': ClusterSnapshot;
  '/console/api/figures': ClusterMetrics;
  /** The charts of the Health tab. `?window=` is `10m` (the default), `1h`, `6h` or `24h`. */
  '/console/api/history': ClusterHistory;
}

export interface PostRoutes {
  /** Opens a SQL session, with the same authentication as for any SQL client. */
  '/console/api/session': Route<SessionRequest, SessionAnswer>;
  '/console/api/session/query': Route<InSession & { readonly sql: string }, QueryAnswer>;
  /** Continues to wait for a query whose last response had the state `running`. */
  '/console/api/session/wait': Route<InSession, QueryAnswer>;
  /** Cancels the session's running statement, which fails with 57014. */
  '/console/api/session/cancel': Route<InSession, Done>;
  /** Restarts the session's idle time. It runs no statement, so the SQL timeouts still apply. */
  '/console/api/session/keep': Route<InSession, Done>;
  '/console/api/session/close': Route<InSession, Done>;
  /** Computes a report with the session's privileges. The session must be idle, so use a dedicated one. */
  '/console/api/session/report': Route<InSession & ReportRequest, ReportAnswer<keyof Reports>>;
  /** Cancels another session's statement or ends that session, if this session has the privilege to do so. */
  '/console/api/session/cancel-other': Route<InSession & Signal, Done>;
  /** Injects a fault. Returns 403 outside a demo. */
  '/console/api/fault': Route<Fault, Done>;
  /** Runs the simulator. A request by seed returns 403 outside a demo. */
  '/console/api/replay': Route<ReplayRequest, ReplayAnswer>;
}

interface Route<Request, Answer> {
  readonly request: Request;
  readonly answer: Answer;
}

export interface Done {
  /** A sentence that describes what was done. */
  readonly text: string;
}

export interface About {
  /** The node that serves the page. Absent if the demo process serves it, which keeps running when nodes fail. */
  readonly node?: number | undefined;
  readonly isDemo: boolean;
  /** Set on a demo's node: the port on the same host where the demo process serves its own console. */
  readonly demoPort?: number | undefined;
  /** The user authenticated over HTTP. Absent for clients on the node's own machine. */
  readonly user?: string | undefined;
}

/* ---------- the SQL prompt ---------- */

export interface SessionRequest {
  /**
   * The node to connect to. Outside a demo it must be the node that serves the page. Defaults to that node, or to the
   * node that can reach the most others.
   */
  readonly node?: number | undefined;
  /** Defaults to `quorate`. */
  readonly database?: string | undefined;
  /**
   * On the node's own machine the user defaults to `quorate`, and error 28P01 means that a password is required. Remote
   * clients always run as the user authenticated over HTTP.
   */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}

export type SessionAnswer =
  | {
      readonly session: string;
      readonly node: number;
      readonly user: string;
      /** The role that the session runs as. Under the built-in rules, a user name that is no role acts as `postgres`. */
      readonly role: string;
      readonly database: string;
    }
  | { readonly error: SqlProblem };

/**
 * Identifies a session in a request. The response is 410 if the session was closed, was idle for five minutes, or its
 * node has exited. It is 409 if the request needs an idle session and a statement is running.
 */
export interface InSession {
  readonly session: string;
}

export type QueryAnswer = { readonly state: 'running' } | QueryDone;

export interface QueryDone {
  readonly state: 'done';
  /** One result for each statement that succeeded. */
  readonly results: readonly StatementResult[];
  readonly notices: readonly SqlProblem[];
  readonly error?: SqlProblem | undefined;
  readonly transaction: 'idle' | 'open' | 'failed';
  readonly ms: number;
}

export interface StatementResult {
  /** The command tag, such as `SELECT 3` or `BEGIN`. */
  readonly tag: string;
  readonly columns: readonly { readonly name: string; readonly isNumber: boolean }[];
  /** Values in text format. All results of a query together are limited to 1,000 rows and 1 MiB. */
  readonly rows: readonly (readonly (string | null)[])[];
  readonly rowsLeftOut: number;
}

export interface SqlProblem {
  readonly severity: string;
  /** The SQLSTATE code. */
  readonly code: string;
  readonly message: string;
  readonly detail?: string | undefined;
  readonly hint?: string | undefined;
  /** The error's position in the query, in characters, starting at 1. */
  readonly position?: number | undefined;
}

/* ---------- faults ---------- */

export type Fault =
  | { readonly kind: 'cut' | 'mend'; readonly a: number; readonly b: number }
  /**
   * Partitions these nodes from all others, for example to isolate one node or to split five nodes into two and three.
   */
  | { readonly kind: 'cutOff'; readonly nodes: readonly number[] }
  /** Restores all network links. */
  | { readonly kind: 'heal' }
  /** Controls a node's process. A killed node stays down until `restart`. */
  | { readonly kind: 'pause' | 'resume' | 'kill' | 'restart'; readonly node: number }
  /**
   * Offsets a node's wall clock from the true time by up to an hour in either direction. An offset of 0 ends the fault.
   */
  | { readonly kind: 'clock'; readonly node: number; readonly offsetMs: number }
  /** Delays each disk sync by up to 2,000 ms. A delay of 0 ends the fault. */
  | { readonly kind: 'disk'; readonly node: number; readonly delayMs: number }
  /** Delays every message between nodes by 250 ms. */
  | { readonly kind: 'slowMotion'; readonly isOn: boolean }
  /**
   * Kills the range's leader right after it sends its next prepare record (a two-phase commit vote) to its followers.
   */
  | { readonly kind: 'killAtVote'; readonly range: number }
  /**
   * Grows the cluster to five nodes and replicates every range to all of them. Progress shows in the cluster snapshot.
   */
  | { readonly kind: 'fiveNodes' }
  /** Ends all faults and restarts the nodes that are down. */
  | { readonly kind: 'reset' };

/* ---------- the simulator ---------- */

export type ReplayRequest = { readonly scenario: ScenarioName } | { readonly seed: number };

/** `running` means that this or another replay is being computed, and the client should repeat the request. */
export type ReplayAnswer =
  | { readonly state: 'running' }
  | { readonly state: 'done'; readonly replay: PackedReplay };

/* ---------- reports ---------- */

/** The reports by name. */
export interface Reports {
  readonly activity: ActivityReport;
  readonly backups: BackupsReport;
  readonly data: DataReport;
  readonly failures: FailuresReport;
  readonly indexes: IndexesReport;
  readonly statements: StatementsReport;
  readonly transactions: TransactionsReport;
}

export interface ReportRequest {
  readonly name: keyof Reports;
  /** Selects what the report covers, for reports that offer a choice. */
  readonly argument?: string | undefined;
}

export type ReportAnswer<Name extends keyof Reports> = Reports[Name] & {
  /** Sentences that say what is missing from the report, and why. */
  readonly problems: readonly string[];
};

/* ---------- monitoring ---------- */

/** The cluster's metrics and health at one moment. */
export interface ClusterMetrics {
  readonly atMs: number;
  /** The metrics of each node that responded, under their `/metrics` names. Metrics with labels are left out. */
  readonly nodes: readonly {
    readonly id: number;
    readonly metrics: Readonly<Record<string, number>>;
  }[];
  /** The texts of the findings that are more severe than a notice. */
  readonly warnings: readonly string[];
  readonly verdict: Verdict;
  /** The most severe first. */
  readonly findings: readonly Finding[];
  readonly members: readonly NodeHealth[];
}

/** A backup job or a running restore. */
export interface BackupJob extends BackupStatus {
  readonly nodeId?: number | undefined;
  /** The newest restorable point, as `RESTORE ... AS OF SYSTEM TIME` accepts it. */
  readonly restorableTo?: string | undefined;
  /** Progress of a running full backup or restore. The total is an estimate. */
  readonly doneBytes: number;
  readonly totalBytes: number;
  readonly error?: string | undefined;
}
