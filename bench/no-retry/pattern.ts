/**
 * A pattern is a transaction as an application sends it: one statement per round trip, and no retry after an error.
 * This file defines patterns and runs them. It needs only a function that executes SQL, so the same patterns run
 * against a server and against `createCluster`.
 */
import type { Sql, Value } from '../driver/database.ts';
import { sqlStateOf } from '../driver/database.ts';
import { SeededRandom } from '../driver/random.ts';
import type { Random } from '../workload.ts';

export interface Call {
  /** A number that no other operation on the same tables has. */
  readonly serial: number;
  /** The client's index, starting at 0. */
  readonly client: number;
  readonly random: Random;
}

export interface Pattern {
  readonly name: string;
  /** Statements that create and fill the tables. */
  readonly setup: string;
  operation(sql: Sql, call: Call): Promise<unknown>;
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
  /** The number of failed operations for each SQLSTATE. */
  readonly errors: Readonly<Record<string, number>>;
}

const SCHEMA = 'bench_no_retry';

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
    await this.#admin(`CREATE SCHEMA ${SCHEMA}; SET search_path = ${SCHEMA}`);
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
  async run(clients: readonly Sql[], operations: number, isOver = () => false): Promise<Outcome> {
    const outcome = { succeeded: 0, failed: 0, errors: {} as Record<string, number> };
    const seed = this.#serial;
    const runClient = async (sql: Sql, client: number): Promise<void> => {
      const random = new SeededRandom(seed, client);
      await sql(`SET search_path = ${SCHEMA}`);
      for (let i = client; i < operations && !isOver(); i += clients.length) {
        try {
          await this.#pattern.operation(sql, { serial: this.#serial++, client, random });
          outcome.succeeded++;
        } catch (error) {
          const state = sqlStateOf(error);
          if (state === undefined) throw error;
          outcome.failed++;
          outcome.errors[state] = (outcome.errors[state] ?? 0) + 1;
          await sql('ROLLBACK');
        }
      }
    };
    await Promise.all(clients.map(runClient));
    return outcome;
  }

  async isInvariantTrue(): Promise<boolean> {
    const value = await valueOf(this.#admin(this.#pattern.invariant));
    return value === true || value === 't';
  }
}

/** Returns the first row of a result, or an empty row. */
export async function rowOf(result: ReturnType<Sql>): Promise<readonly Value[]> {
  return (await result)[0] ?? [];
}

/** Returns the first value of a result, or undefined if it has no rows. */
export async function valueOf(result: ReturnType<Sql>): Promise<Value> {
  return (await rowOf(result))[0];
}

/** Returns an operation that runs `body` between BEGIN and COMMIT. */
export function inBlock(body: Pattern['operation']): Pattern['operation'] {
  return async (sql, call) => {
    await sql('BEGIN');
    await body(sql, call);
    await sql('COMMIT');
  };
}
