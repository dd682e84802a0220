/**
 * A pattern is a transaction as an application sends it: one statement per round trip, and no retry after an error.
 * This file defines patterns and runs them. It needs only a function that executes SQL, so the same patterns run
 * against a server and against `createCluster`.
 */
import { must } from '../../base/assert.ts';
import type { Sql, Value } from '../driver/database.ts';
import { sqlStateOf } from '../driver/database.ts';
import { SeededRandom } from '../driver/random.ts';

export interface Call {
  /** A number that no other operation on the same tables has. */
  readonly serial: number;
  /** The client's index, starting at 0. */
  readonly client: number;
  readonly random: SeededRandom;
}

/**
 * Executes a text with numbered parameters, or a template whose values become parameters. In a template, `$1` repeats
 * the first value.
 */
type Query<Result> = (text: string | TemplateStringsArray, ...values: Value[]) => Promise<Result>;

export interface Queries extends Query<Awaited<ReturnType<Sql>>> {
  /** Returns the first row, or an empty row. */
  readonly row: Query<readonly Value[]>;
  /** Returns the first value, or undefined if there are no rows. */
  readonly value: Query<Value>;
}

export interface Pattern {
  readonly name: string;
  /** Statements that create and fill the tables. */
  readonly setup: string;
  readonly operation: (sql: Queries, call: Call) => Promise<unknown>;
  /** The operation of further clients, each of which uses only rows of its own. */
  readonly bystander?: Pattern['operation'];
  /** A query that returns true if the data is correct. */
  readonly invariant: string;
  /** The number of clients, if the pattern is defined for only one number. */
  readonly clients?: number;
  /** The highest acceptable share of failed operations, if it differs from the general targets. */
  readonly failureTarget?: number;
  /** The lowest acceptable ratio of successful operations per second to PostgreSQL's at an isolation level. */
  readonly rateTarget?: readonly [level: IsolationLevel, ratio: number];
}

export type IsolationLevel = 'read committed' | 'serializable';

export interface Outcome {
  readonly succeeded: number;
  readonly failed: number;
  /** The number of failed operations for each SQLSTATE. An error of COMMIT has the suffix `AT_COMMIT`. */
  readonly errors: Readonly<Record<string, number>>;
}

export const AT_COMMIT = ' at COMMIT';
const commitErrors = new WeakSet<object>();

const SCHEMA = 'bench_no_retry';
export const USE_SCHEMA = `SET search_path = ${SCHEMA}`;

/** One pattern's tables in one database, and the operations that have run on them. */
export class PatternRun {
  readonly #pattern: Pattern;
  readonly #admin: Sql;
  #serial = 0;

  /** `admin` is the connection that creates, checks and drops the tables. */
  constructor(pattern: Pattern, admin: Sql) {
    this.#pattern = pattern;
    this.#admin = admin;
  }

  /** `mode` is the `concurrency_mode` of the tables. */
  async load(mode?: string): Promise<void> {
    await this.drop();
    await this.#admin(`CREATE SCHEMA ${SCHEMA}; ${USE_SCHEMA}`);
    await this.#admin(this.#pattern.setup);
    if (mode === undefined) return;
    const tables = await this.#admin(
      `SELECT quote_ident(tablename) FROM pg_tables WHERE schemaname = '${SCHEMA}'`,
    );
    for (const [table] of tables)
      await this.#admin(`ALTER TABLE ${String(table)} SET (concurrency_mode = ${mode})`);
  }

  async drop(): Promise<void> {
    await this.#admin(`DROP SCHEMA IF EXISTS ${SCHEMA} CASCADE`);
  }

  /** Runs `operations` operations, divided evenly among the clients. The clients stop early once `isOver` is true. */
  run(clients: readonly Sql[], operations: number, isOver = () => false): Promise<Outcome> {
    return this.#repeat(this.#pattern.operation, clients, operations, isOver);
  }

  runBystanders(clients: readonly Sql[], isOver: () => boolean): Promise<Outcome> {
    return this.#repeat(must(this.#pattern.bystander), clients, Infinity, isOver);
  }

  async #repeat(
    operation: Pattern['operation'],
    clients: readonly Sql[],
    operations: number,
    isOver: () => boolean,
  ): Promise<Outcome> {
    const outcome = { succeeded: 0, failed: 0, errors: {} as Record<string, number> };
    const seed = this.#serial;
    const runClient = async (sql: Queries, client: number): Promise<void> => {
      const random = new SeededRandom(seed, client);
      await sql(USE_SCHEMA);
      for (let i = client; i < operations && !isOver(); i += clients.length) {
        try {
          await operation(sql, { serial: this.#serial++, client, random });
          outcome.succeeded++;
        } catch (error) {
          const state = sqlStateOf(error);
          if (state === undefined) throw error;
          outcome.failed++;
          const name = commitErrors.has(error as object) ? state + AT_COMMIT : state;
          outcome.errors[name] = (outcome.errors[name] ?? 0) + 1;
          await sql('ROLLBACK');
        }
      }
    };
    await Promise.all(clients.map(queriesOf).map(runClient));
    return outcome;
  }

  async isInvariantTrue(): Promise<boolean> {
    const value = await queriesOf(this.#admin).value(this.#pattern.invariant);
    return value === true || value === 't';
  }
}

export function queriesOf(sql: Sql): Queries {
  const rows = (text: string | TemplateStringsArray, ...values: Value[]) =>
    sql(
      typeof text === 'string' ? text : text.reduce((all, part, i) => `${all}$${i}${part}`),
      ...values,
    );
  const row: Queries['row'] = async (...call) => (await rows(...call))[0] ?? [];
  const value: Queries['value'] = async (...call) => (await row(...call))[0];
  return Object.assign(rows, { row, value });
}

/** Returns an operation that runs `body` between BEGIN and COMMIT. */
export function inBlock(body: Pattern['operation']): Pattern['operation'] {
  return async (sql, call) => {
    await sql('BEGIN');
    await body(sql, call);
    try {
      await sql('COMMIT');
    } catch (error) {
      commitErrors.add(error as object);
      throw error;
    }
  };
}
