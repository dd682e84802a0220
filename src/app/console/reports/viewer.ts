/**
 * Runs the SQL of one report in the session of the person who views it, so that their privileges apply. A query that
 * fails leaves a note for the viewer and does not fail the report.
 */
import type { SqlInspector } from '../../../../sql/monitoring/sql-inspector.ts';
import type { Env, Timer } from '../../../../base/env/env.ts';
import type { PromptClient } from '../prompt/prompt-client.ts';
import type { ResultLimits } from '../prompt/query-outcome.ts';

/** Values in text format. */
export type Row = readonly (string | null)[];

/** Time limit for a whole report, because queries hang on a node that is partitioned from the cluster. */
const REPORT_MAX_MS = 6000;
const REPORT_LIMITS: ResultLimits = { rows: 50_000, size: 16 << 20 };
/** Pins the search path, so that no object created by another role runs with the viewer's privileges. */
const SAFE_SEARCH_PATH = 'SET LOCAL search_path = pg_catalog, pg_temp';
/** A view warns if it lacks a node's rows. The settings of the viewer's role must not suppress that. */
const WITH_WARNINGS = 'SET LOCAL client_min_messages = warning';

export class Viewer {
  readonly #client: PromptClient;
  readonly #inspector: SqlInspector;
  readonly #late = new AbortController();
  readonly #timer: Timer;
  /** Sentences that say what is missing from the report, and why. */
  readonly problems: string[] = [];

  constructor(client: PromptClient, env: Env, inspector: SqlInspector) {
    this.#client = client;
    this.#inspector = inspector;
    this.#timer = env.scheduler.after(REPORT_MAX_MS, () => {
      this.#late.abort();
      client.cancel();
    });
  }

  /** The client learns of a revoked privilege only with its next query, so the node's current roles count too. */
  get isSuperuser(): boolean {
    const role = this.#inspector.session(this.processId)?.role();
    return this.#client.isSuperuser && role?.isSuperuser === true;
  }

  /** The process id of the viewer's session. */
  get processId(): number {
    return this.#client.processId;
  }

  get connection(): PromptClient['connection'] {
    return this.#client.connection;
  }

  /** Aborts when the report's time is up. */
  get signal(): AbortSignal {
    return this.#late.signal;
  }

  /**
   * Runs one statement, and returns its rows. If it fails, returns undefined and notes the error under the title
   * `what`. Warnings are noted too. Calls must not overlap.
   */
  async rows(what: string, sql: string): Promise<readonly Row[] | undefined> {
    const done = this.signal.aborted
      ? undefined
      : await this.#client.queryForReport(
          `${SAFE_SEARCH_PATH}; ${WITH_WARNINGS}; ${sql}`,
          REPORT_LIMITS,
        );
    const result = done?.error === undefined ? done?.results.at(-1) : undefined;
    if (result === undefined) {
      const reason = this.signal.aborted ? undefined : done?.error?.message;
      this.problems.push(`${what}: ${reason ?? 'the query timed out'}`);
    } else if (result.rowsLeftOut > 0) {
      this.problems.push(`${what}: ${result.rowsLeftOut} more rows are not shown`);
    }
    for (const warning of new Set(done?.notices.map(({ message }) => message)))
      this.problems.push(`${what}: ${warning}`);
    return result?.rows;
  }

  /** Returns the answers of the nodes that gave one, and notes the other nodes under the title `what`. */
  answered<Answer>(
    what: string,
    all: readonly { readonly node: number; readonly answer: Answer | undefined }[],
  ): readonly { readonly node: number; readonly answer: Answer }[] {
    const silent = all.filter(({ answer }) => answer === undefined).map(({ node }) => node);
    this.noteSilent(what, silent);
    return all.flatMap(({ node, answer }) => (answer === undefined ? [] : { node, answer }));
  }

  noteSilent(what: string, nodes: readonly number[]): void {
    if (nodes.length > 0) this.problems.push(`${what}: no answer from node ${nodes.join(', ')}`);
  }

  close(): void {
    this.#timer.cancel();
  }
}
