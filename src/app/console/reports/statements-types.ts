/**
 * The data of the Statements tab. The browser code imports this file too.
 *
 * The report's argument has the form of a query string. `window=total` selects the totals instead of the recent window,
 * and `database=NAME` selects one database.
 */

export interface StatementsReport {
  /** The statements with the most time, among those that the viewer may see. */
  readonly statements: readonly StatementSummary[];
  /** The number and the time of all statements of the selection, including those that are not listed. */
  readonly count: number;
  readonly totalMs: number;
  /** The number of statements whose text the viewer may not see. */
  readonly hiddenCount: number;
  /** The indexes whose statements took the most time since the last reset. */
  readonly suggestions: readonly IndexSuggestion[];
  readonly databases: readonly string[];
  /** Time since the oldest counts began. */
  readonly collectedMs: number | undefined;
  /** False if collection is turned off for the viewer's session, and so probably for others. */
  readonly isCollecting: boolean;
  readonly mayReset: boolean;
  /** True if the viewer may see only the statements and suggestions of its own roles. */
  readonly hidesOtherRoles: boolean;
}

export interface StatementSummary {
  readonly key: string;
  readonly queryId: string;
  readonly query: string;
  readonly database: string;
  readonly user: string;
  readonly calls: number;
  readonly failures: number;
  readonly lastSqlState: string | undefined;
  /** The name of that SQLSTATE. */
  readonly lastCondition: string | undefined;
  readonly totalMs: number;
  /** The part of `totalMs` that the statement waited. */
  readonly waitMs: number | undefined;
  readonly p50Ms: number | undefined;
  readonly p95Ms: number | undefined;
  readonly p99Ms: number | undefined;
  readonly maxMs: number;
  readonly rows: number;
  readonly rowsRead: number;
  readonly plan: string | undefined;
  readonly planChangedAgoMs: number | undefined;
  /** The CREATE INDEX statements that are suggested for it. */
  readonly commands: readonly string[];
  /** For a COMMIT that has failed, the reads of its role that caused the most serialization failures. */
  readonly conflicts: readonly { readonly query: string; readonly failures: number }[];
}

export interface IndexSuggestion {
  readonly database: string;
  readonly table: string;
  /** The CREATE INDEX statement, without a semicolon. */
  readonly command: string;
  /** The executions that would have used the index, with their time and the rows that they read from the table. */
  readonly calls: number;
  readonly totalMs: number;
  readonly rowsRead: number;
  readonly rowsNeeded: number;
  readonly lastAgoMs: number;
  /** The statements with the most time. Long texts are cut. */
  readonly queries: readonly string[];
  readonly queryCount: number;
}
