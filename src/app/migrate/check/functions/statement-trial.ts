/**
 * Tries statements in Quorate, in a transaction, and rolls back their effects. A statement that PostgreSQL refuses too
 * is broken already, so each error comes with PostgreSQL's verdict.
 */
import { quoteLiteral } from '../../../../../sql/parser/print/print.ts';
import type { Queries, ResultColumn } from '../../server.ts';
import { StatementError } from '../../server.ts';
import type { SourceCompiler, Verdict } from './source-compiler.ts';

export type Outcome =
  | { readonly columns?: readonly ResultColumn[]; readonly error?: undefined }
  | { readonly error: StatementError; readonly inPostgres: Verdict };

/** PostgreSQL reports these errors only when it plans or runs a statement, so its silence proves nothing. */
const REPORTED_LATER = /^(?:42P10|22012|22003|23)/;
const NOT_SUPPORTED = '0A000';
const UNKNOWN_SETTING = '42704';

export class StatementTrial {
  readonly #postgres: SourceCompiler;
  readonly #quorate: Queries;

  constructor(postgres: SourceCompiler, quorate: Queries) {
    this.#postgres = postgres;
    this.#quorate = quorate;
  }

  /** Calls `use` with a search path, and then undoes what it has run. */
  async within<T>(searchPath: string, use: () => Promise<T>): Promise<T> {
    const set = `SELECT pg_catalog.set_config('search_path', ${quoteLiteral(searchPath)}, true)`;
    await this.#quorate.run(`SAVEPOINT body; ${set}; SAVEPOINT statement`);
    const result = await use();
    await this.#quorate.run('ROLLBACK TO body; RELEASE body');
    return result;
  }

  /** Compiles a statement without running it. */
  async compile(sql: string): Promise<Outcome> {
    const columns = await this.#orError(this.#quorate.describe(sql));
    if (!(columns instanceof StatementError)) return { columns };
    if (REPORTED_LATER.test(columns.code)) return {};
    const searchPath = (await this.#quorate.value('SHOW search_path')) ?? '';
    return outcomeOf(columns, await this.#postgres.judge(sql, searchPath, columns.code));
  }

  /** Runs a statement in Quorate only. With `isKept`, the following statements see its effect. */
  async run(sql: string, isKept = false): Promise<Outcome> {
    const script = `${sql}\n; ${isKept ? 'SAVEPOINT' : 'ROLLBACK TO'} statement`;
    const error = await this.#orError(this.#quorate.run(script));
    return error instanceof StatementError ? outcomeOf(error, 'unknown') : {};
  }

  /** Runs a statement that reads or changes a setting. */
  async useSetting(name: string, sql: string): Promise<Outcome> {
    const outcome = await this.run(sql, name === 'search_path');
    const { error } = outcome;
    if (error?.code !== UNKNOWN_SETTING) return outcome;
    return { error, inPostgres: this.#postgres.hasSetting(name) ? 'accepted' : 'refused' };
  }

  async #orError<T>(answer: Promise<T>): Promise<T | StatementError> {
    try {
      return await answer;
    } catch (error) {
      if (!(error instanceof StatementError) || error.isTransient) throw error;
      await this.#quorate.run('ROLLBACK TO statement');
      return error;
    }
  }
}

/** Without an answer from PostgreSQL, only an unsupported feature is certain to be a difference. */
function outcomeOf(error: StatementError, verdict: Verdict): Outcome {
  const isCertain = verdict === 'unknown' && error.code === NOT_SUPPORTED;
  return { error, inPostgres: isCertain ? 'accepted' : verdict };
}
