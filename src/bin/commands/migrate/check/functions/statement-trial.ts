/**
 * Tries statements in Quorate, and asks PostgreSQL about those that Quorate refuses. A statement that both refuse is
 * broken already, so only a difference counts. Both sessions are in a transaction, and all effects are rolled back.
 */
import { quoteLiteral } from '../../../../../../sql/parser/print/print.ts';
import type { Queries, ResultColumn } from '../../server.ts';
import { StatementError } from '../../server.ts';

export interface Outcome {
  /** Undefined if Quorate refuses the statement. */
  readonly columns?: readonly ResultColumn[];
  readonly inQuorate?: StatementError;
  /** Set only if Quorate refuses the statement too. */
  readonly inPostgres?: StatementError | undefined;
}

/** PostgreSQL reports these errors only when it plans or runs a statement, so its silence proves nothing. */
const REPORTED_LATER = /^(?:42P10|22012|22003|23)/;

export class StatementTrial {
  readonly #postgres: Queries;
  readonly #quorate: Queries;

  constructor(postgres: Queries, quorate: Queries) {
    this.#postgres = postgres;
    this.#quorate = quorate;
  }

  /** Calls `use` with a search path, and then undoes what it has run. */
  async within<T>(searchPath: string, use: () => Promise<T>): Promise<T> {
    const set = `SELECT pg_catalog.set_config('search_path', ${quoteLiteral(searchPath)}, true)`;
    await this.#inBoth(`SAVEPOINT body; ${set}; SAVEPOINT statement`);
    const result = await use();
    await this.#inBoth('ROLLBACK TO body; RELEASE body');
    return result;
  }

  /** Compiles a statement without running it. */
  async compile(sql: string): Promise<Outcome> {
    const columns = await orError(this.#quorate, this.#quorate.describe(sql));
    if (!(columns instanceof StatementError)) return { columns };
    if (REPORTED_LATER.test(columns.code)) return {};
    const other = await orError(this.#postgres, this.#postgres.describe(sql));
    return { inQuorate: columns, inPostgres: other instanceof StatementError ? other : undefined };
  }

  /** Runs a statement in both servers. With `isKept`, the following statements see its effect. */
  async run(sql: string, isKept: boolean): Promise<Outcome> {
    const script = `${sql}\n; ${isKept ? 'SAVEPOINT' : 'ROLLBACK TO'} statement`;
    const inQuorate = await orError(this.#quorate, this.#quorate.run(script));
    const inPostgres = await orError(this.#postgres, this.#postgres.run(script));
    return inQuorate ? { inQuorate, inPostgres: inPostgres ?? undefined } : {};
  }

  async #inBoth(sql: string): Promise<void> {
    await Promise.all([this.#postgres.run(sql), this.#quorate.run(sql)]);
  }
}

async function orError<T>(server: Queries, answer: Promise<T>): Promise<T | StatementError> {
  try {
    return await answer;
  } catch (error) {
    if (!(error instanceof StatementError) || error.isTransient) throw error;
    await server.run('ROLLBACK TO statement');
    return error;
  }
}
