/**
 * Online schema changes for the network scenario. A fault interrupts the statement, and another session repeats it, as
 * a migration tool would. As soon as either reports success, the change must be in effect, and it must stay so.
 */
import type pg from 'pg';
import type { ProcessCluster } from '../support/process-cluster.ts';
import { until } from '../support/process-cluster.ts';
import { EXPECTED, connect, sqlStateOf } from './clients.ts';

/** More rows than a statement changes in one transaction. */
const ROWS = 10_000;
/** The error of a statement that resumes after a pause, and finds that its repetition has replaced its work. */
const REPLACED = '55000';
const IS_RUNNING = `SELECT FROM pg_stat_progress_create_index UNION ALL SELECT FROM pg_stat_progress_cluster`;

interface Change {
  readonly statement: (table: string) => string;
  /** A query that returns true if the change is in effect and the table has all its rows. */
  readonly check: (table: string) => string;
  /** A write that the changed table must refuse. */
  readonly refused?: { readonly text: (table: string) => string; readonly state: string };
}

const CHANGES: readonly Change[] = [
  {
    statement: (table) => `CREATE UNIQUE INDEX IF NOT EXISTS ${table}_n ON ${table} (n)`,
    check: (table) => `SELECT (SELECT count(*) FROM ${table} WHERE n > 0) = ${ROWS} AND EXISTS (
      SELECT FROM pg_index WHERE indexrelid = to_regclass('${table}_n') AND indisvalid)`,
    refused: { text: (table) => `INSERT INTO ${table} VALUES (0, ${ROWS})`, state: '23505' },
  },
  {
    statement: (table) =>
      `ALTER TABLE ${table} ADD COLUMN IF NOT EXISTS tag uuid DEFAULT gen_random_uuid()`,
    check: (table) => `SELECT count(DISTINCT to_jsonb(t) ->> 'tag') = ${ROWS} FROM ${table} t`,
  },
  {
    statement: (table) => `ALTER TABLE ${table} ALTER COLUMN n TYPE numeric(12, 2)`,
    check: (table) => `SELECT count(*) = ${ROWS} FROM ${table} WHERE n::text = id || '.00'`,
  },
];

/** One change of a table of its own. */
export class SchemaChange {
  readonly text: string;
  readonly #cluster: ProcessCluster;
  readonly #table: string;
  readonly #change: Change;
  readonly #problems: string[];
  readonly #attempts: Promise<unknown>[] = [];

  /** Successive numbers give different kinds of change. Violations are added to `problems`. */
  constructor(cluster: ProcessCluster, number: number, problems: string[]) {
    this.#cluster = cluster;
    this.#table = `changed${number}`;
    this.#change = CHANGES[number % CHANGES.length]!;
    this.#problems = problems;
    this.text = this.#change.statement(this.#table);
  }

  /** Creates the table, and returns its name. */
  async setUp(): Promise<string> {
    const table = this.#table;
    await this.#retry(this.#cluster.first.id, async (client) => {
      await client.query(`DROP TABLE IF EXISTS ${table}`);
      await client.query(`CREATE TABLE ${table} (id int PRIMARY KEY, n int)`);
      await client.query(`INSERT INTO ${table} SELECT i, i FROM generate_series(1, ${ROWS}) i`);
    });
    return table;
  }

  /** Sends the statement. Resolves to true once it is seen to run, or to false if it has ended before that. */
  async start(node: number): Promise<boolean> {
    const observer = await connect(this.#cluster, node);
    const statement = { hasEnded: false };
    const send = (client: pg.Client): Promise<unknown> =>
      client.query(this.text).finally(() => (statement.hasEnded = true));
    const attempt = this.#attempt(node, send, REPLACED);
    this.#track(
      attempt.then(async (isDone) => {
        statement.hasEnded = true;
        if (isDone) await this.verify(node);
      }),
    );
    while (!statement.hasEnded && (await observer.query(IS_RUNNING)).rowCount === 0);
    observer.end().catch(() => undefined);
    return !statement.hasEnded;
  }

  /** Repeats the statement in the background until it succeeds, and then checks its effect. */
  repeat(node: number): void {
    const repeated = this.#retry(node, (client) => client.query(this.text));
    this.#track(repeated.then(() => this.verify(node)));
  }

  /** Waits until the first statement and its repetition have ended. */
  async settle(): Promise<void> {
    await Promise.all(this.#attempts);
  }

  async verify(node: number): Promise<void> {
    const { check, refused } = this.#change;
    const complain = (what: string): void =>
      void this.#problems.push(`"${this.text}" succeeded, but node ${node} ${what}`);
    await this.#retry(node, async (client) => {
      const { rows } = await client.query<unknown[]>({
        text: check(this.#table),
        rowMode: 'array',
      });
      if (rows[0]?.[0] !== true) complain('does not show its effect');
      if (refused === undefined) return;
      try {
        await client.query(refused.text(this.#table));
        complain(`accepts "${refused.text(this.#table)}"`);
      } catch (error) {
        if (sqlStateOf(error) !== refused.state) throw error;
      }
    });
  }

  #track(attempt: Promise<void>): void {
    this.#attempts.push(attempt.catch((error: unknown) => this.#problems.push(String(error))));
  }

  async #retry(node: number, work: (client: pg.Client) => Promise<unknown>): Promise<void> {
    await until(`"${this.text}" through node ${node}`, () => this.#attempt(node, work));
  }

  /** Returns false after an error that a fault explains. Any other error is a violation. */
  async #attempt(
    node: number,
    work: (client: pg.Client) => Promise<unknown>,
    alsoExpected?: string,
  ): Promise<boolean> {
    let client: pg.Client | undefined;
    try {
      client = await connect(this.#cluster, node);
      await work(client);
      return true;
    } catch (error) {
      const state = sqlStateOf(error);
      if (state !== undefined && state !== alsoExpected && !EXPECTED.has(state))
        this.#problems.push(`"${this.text}" through node ${node}: ${state} ${String(error)}`);
      return false;
    } finally {
      client?.end().catch(() => undefined);
    }
  }
}
