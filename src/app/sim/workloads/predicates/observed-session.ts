/** Sends the statements of one transaction of the `predicates` workload, and records the responses. */
import { SqlError } from '../../../../../sql/errors/sql-error.ts';
import { must } from '../../../../../base/assert.ts';
import type { SimClient } from '../../client.ts';
import type { Result } from '../../collecting-sink.ts';
import type { WorkloadContext } from '../../workload.ts';
import type { Observation } from './history.ts';
import type { Statement } from './statements.ts';
import { RELEASE, ROLLBACK_TO, SAVEPOINT, responseOf } from './statements.ts';

/** The errors that the model predicts. */
export const MODELED_ERRORS = ['22012', '23505', '23514'];
const CONFLICTS = ['40001', '40P01'];
const VALUE = /\{(\d+)\}/g;

export class ObservedSession {
  readonly observations: Observation[] = [];
  readonly #client: SimClient;
  readonly #context: WorkloadContext;
  readonly #pauseMaxMs: number;
  readonly #bindsParameters: boolean;

  /** The client pauses for up to `pauseMaxMs` after each statement. */
  constructor(client: SimClient, context: WorkloadContext, pauseMaxMs: number) {
    this.#client = client;
    this.#context = context;
    this.#pauseMaxMs = pauseMaxMs;
    this.#bindsParameters = context.random.next() < 0.5;
  }

  /** Runs a statement and returns the first value of its result. Throws the statement's error. */
  async run(statement: Statement): Promise<number | undefined> {
    const note = (response: string): void =>
      void this.observations.push({ statement, response, drawn: 0 });
    const { tag = '', rows } = await this.#send(statement.sql).catch((error: unknown) => {
      if (hasState(error, MODELED_ERRORS)) note(`ERROR ${error.sqlState}`);
      throw error;
    });
    note(responseOf(tag, rows, statement.isOrdered));
    const { pause, random } = this.#context;
    if (this.#pauseMaxMs > 0) await pause(random.int(0, this.#pauseMaxMs));
    const value = rows[0]?.[0];
    return typeof value === 'string' ? Number(value) : undefined;
  }

  /**
   * Runs `body` after a savepoint. If it fails with a modeled error or a conflict, the transaction rolls back to the
   * savepoint and continues. Sometimes it also rolls back after a success.
   */
  async inSavepoint(body: () => Promise<unknown>): Promise<void> {
    await this.run(SAVEPOINT);
    let isKept = this.#context.random.next() < 0.8;
    try {
      await body();
    } catch (error) {
      if (!hasState(error, [...MODELED_ERRORS, ...CONFLICTS])) throw error;
      isKept = false;
    }
    await this.run(isKept ? RELEASE : ROLLBACK_TO);
  }

  async #send(sql: string): Promise<Result> {
    if (!this.#bindsParameters) return must((await this.#client.execute(withLiterals(sql)))[0]);
    const values: number[] = [];
    const text = sql.replace(VALUE, (_, value) => `$${values.push(Number(value))}`);
    return this.#client.executeBound(text, values);
  }
}

function withLiterals(sql: string): string {
  return sql.replace(VALUE, '$1');
}

function hasState(error: unknown, states: readonly string[]): error is SqlError {
  return error instanceof SqlError && states.includes(error.sqlState);
}
