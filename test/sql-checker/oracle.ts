/**
 * Checks a recorded round against a database that runs one transaction at a time. Each session of the round has its own
 * connection, for its settings and cursors. The oracle gets only simple queries with literals, so it does not depend on
 * the forms of the messages. It goes back to an earlier state by resetting the tables and repeating transactions.
 */
import type { Model, Prefix } from '../../src/app/sim/serial-order.ts';
import { isReady, searchSerialOrder } from '../../src/app/sim/serial-order.ts';
import type { Endpoint, Reply, Response } from './connection.ts';
import { assignNotices, Connection, formatResponse } from './connection.ts';
import type { Step, Txn } from './history.ts';
import { findForbidden, isInterrupted, transactionsOf } from './history.ts';
import type { Recording } from './player.ts';
import { requireSuccess } from './player.ts';
import type { Effect, Fixture } from './script.ts';
import { withLiterals } from './script.ts';
import { withoutSkipped } from './skipped-rows.ts';

const SCHEMA = 'oracle';
const PREFIXES_MAX = 5000;
/** Functions of the fixtures do not sleep in the oracle. */
const NEW_SESSION = "RESET ROLE; CLOSE ALL; DISCARD SEQUENCES; SET app.naps = 'off'";
/** A write whose command tag may be a prediction, which need only be true if its transaction commits. */
const DEFERRABLE = /^(UPDATE|INSERT .* ON CONFLICT) (?!.*RETURNING)/s;

interface State {
  /** The transactions that lead to this state, without those that changed nothing. */
  readonly order: readonly Txn[];
  readonly data: string;
  /** The rows of the append-only tables. */
  readonly appended: readonly string[];
}

export class Oracle {
  readonly #endpoint: Endpoint;
  readonly #connections = new Map<number, Connection>();
  /** Undefined if the schema must be created again. */
  #installed: Fixture | undefined;

  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint;
  }

  /** Returns a description of the violation, or undefined if the round is strictly serializable. */
  async check(recording: Recording): Promise<string | undefined> {
    const forbidden = findForbidden(recording);
    if (forbidden !== undefined) return forbidden;
    const history = transactionsOf(recording);
    const model = new SerialRun(this, recording, history);
    const failed = await searchSerialOrder(history, model, PREFIXES_MAX);
    return failed && `${failed.reason}.\n${await model.describe(failed.longest)}`;
  }

  async query(session: number, sql: string): Promise<Reply> {
    const connection =
      this.#connections.get(session) ?? (await Connection.open(this.#endpoint, SCHEMA));
    this.#connections.set(session, connection);
    const reply = await connection.query(sql);
    if (reply.status === undefined) requireSuccess(reply, `the oracle: ${sql}`);
    return reply;
  }

  /** Restores the initial state of the tables and of sessions 0 to `sessions`. */
  async reset(fixture: Fixture, sessions: number): Promise<void> {
    const run = async (session: number, ...parts: (string | undefined)[]): Promise<void> => {
      const sql = parts.filter((part) => part !== undefined).join('; ');
      requireSuccess(await this.query(session, sql), `the oracle: ${sql}`);
    };
    for (let i = 0; i <= sessions; i++) await run(i, NEW_SESSION, fixture.login, fixture.recover);
    if (this.#installed !== fixture) {
      await run(sessions, `DROP SCHEMA IF EXISTS ${SCHEMA} CASCADE`);
      const grant = `GRANT USAGE ON SCHEMA ${SCHEMA} TO PUBLIC`;
      await run(sessions, `CREATE SCHEMA ${SCHEMA}`, grant, fixture.create);
    }
    this.#installed = fixture;
    await run(sessions, fixture.reset);
  }

  noteSchemaChange(): void {
    this.#installed = undefined;
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close();
  }
}

/** The oracle as a model for the search in one round. */
class SerialRun implements Model<Txn, State> {
  readonly initial: State = { order: [], data: '', appended: [] };
  readonly #oracle: Oracle;
  readonly #recording: Recording;
  readonly #history: readonly Txn[];
  /** The state that the database is in, if it is one of the search. */
  #current: State | undefined;

  constructor(oracle: Oracle, recording: Recording, history: readonly Txn[]) {
    this.#oracle = oracle;
    this.#recording = recording;
    this.#history = history;
  }

  async run(txn: Txn, state: State): Promise<State | undefined> {
    await this.#restore(state);
    const { difference, mayHaveCommitted } = await this.#execute(txn);
    const leavesTraces = this.#recording.round.fixture.recover !== undefined;
    const isChanged = (mayHaveCommitted || leavesTraces) && has(txn, 'data', 'session', 'schema');
    if (!isChanged) return difference === undefined ? state : undefined;
    this.#current = undefined;
    if (difference !== undefined) return undefined;
    const after = await this.#stateAfter(txn, state);
    if (typeof after !== 'string') this.#current = after;
    return this.#current;
  }

  /** The dump shows neither the schema nor the sessions. They follow from the transactions that changed them. */
  keyOf({ order, data }: State): string {
    const positions = (effect: Effect): number[] =>
      order.filter((txn) => has(txn, effect)).map((txn) => this.#history.indexOf(txn));
    return `${positions('schema').join()} ${positions('session').sort().join()} ${data}`;
  }

  async describe({ state, candidates }: Prefix<Txn, State>): Promise<string> {
    const nameOf = ({ session, begin }: Txn): string => `s${session}@${begin}`;
    const lines = [
      `The longest order has the writers [${state.order.map(nameOf).join(', ')}]. Then:`,
    ];
    for (const txn of candidates.filter((each) => isReady(each, candidates))) {
      await this.#restore(state);
      const after = (await this.#execute(txn)).difference ?? (await this.#stateAfter(txn, state));
      const difference = typeof after === 'string' ? after : 'matches, but leads nowhere';
      this.#current = undefined;
      lines.push(`  ${nameOf(txn)} (${txn.outcome}): ${difference}`);
    }
    return lines.join('\n');
  }

  async #restore(state: State): Promise<void> {
    if (this.#current === state) return;
    const { fixture, sessions } = this.#recording.round;
    await this.#oracle.reset(fixture, sessions.length);
    for (const txn of state.order) {
      const { difference } = await this.#execute(txn);
      if (difference !== undefined) throw new Error(`the oracle is not repeatable: ${difference}`);
    }
    this.#current = state;
  }

  /** Returns the state that the database has after `txn`, or says why that state cannot lead to the final data. */
  async #stateAfter(txn: Txn, before: State): Promise<State | string> {
    const { round, requests } = this.#recording;
    const { dump, appendOnly = [] } = round.fixture;
    const { responses } = await this.#oracle.query(round.sessions.length, dump.join('; '));
    const appendedIn = (results: readonly Response[]): string[] =>
      appendOnly.flatMap(
        (i) => results[i]?.rows.map((row) => `(${row.join(', ')}) of ${dump[i]}`) ?? [],
      );
    const order = [...before.order, txn];
    const appended = appendedIn(responses);
    const final = appendedIn(requests.at(-1)?.reply.responses ?? []);
    const lost = before.appended.find((row) => final.includes(row) && !appended.includes(row));
    if (lost !== undefined) return `the oracle removes the final row ${lost}`;
    const mayTruncate = this.#history.some((each) => truncates(each) && !order.includes(each));
    const extra = mayTruncate ? undefined : appended.find((row) => !final.includes(row));
    if (extra !== undefined) return `the final data lacks the oracle's row ${extra}`;
    const data = responses.map((each, i) => formatResponse(dump[i] ?? '', each)).join();
    return { order, data, appended };
  }

  /** Runs the transaction until a response differs, and ends it. */
  async #execute(txn: Txn): Promise<{ difference: string | undefined; mayHaveCommitted: boolean }> {
    if (has(txn, 'schema')) this.#oracle.noteSchemaChange();
    const steps = checkedSteps(txn, this.#recording);
    let difference: string | undefined;
    let status: string | undefined = 'I';
    let mayHaveCommitted = false;
    for (const group of txn.isBlock ? steps.map((step) => [step]) : [steps]) {
      if (group.length === 0 || difference !== undefined) break;
      const sql = group.map((step) => this.#sqlOf(step, txn)).join('; ');
      const reply = await this.#oracle.query(txn.session, sql);
      assignNotices(
        reply,
        group.map(({ statement }) => statement),
      );
      status = reply.status;
      const tag = reply.responses.at(-1)?.tag;
      mayHaveCommitted = status === 'I' && tag !== undefined && tag !== 'ROLLBACK';
      // The last statement of an implicit transaction commits it, and so can report an earlier one's key violation.
      const [seen, expected] = [group.at(-1)?.response, reply.responses.at(-1)];
      const isEarlier = reply.responses.length < group.length && isKeyViolation(seen);
      const isSame = isEarlier && seen?.error?.message === expected?.error?.message;
      const compared = isSame ? group.slice(0, reply.responses.length - 1) : group;
      for (const [i, step] of compared.entries())
        difference ??= differenceOf(step, reply.responses[i]);
      // The statement failed and a savepoint recovered, so the oracle's block must fail too.
      if (isInterrupted(group[0]?.response)) await this.#oracle.query(txn.session, 'SELECT 1 / 0');
    }
    if (status !== 'I') await this.#oracle.query(txn.session, 'ROLLBACK');
    return { difference, mayHaveCommitted };
  }

  #sqlOf(step: Step, txn: Txn): string {
    const { sql, reference } = step.statement;
    if (sql === 'COMMIT AND CHAIN') return 'COMMIT';
    return withLiterals(reference ?? withoutSkipped(step, txn, this.#history, this.#recording));
  }
}

function isKeyViolation(response: Response | undefined): boolean {
  return response?.error?.code === '23505' || response?.error?.code === '23503';
}

function truncates({ hasEffect, steps }: Txn): boolean {
  return hasEffect && steps.some(({ statement }) => statement.sql.startsWith('TRUNCATE'));
}

function has({ steps }: Txn, ...effects: Effect[]): boolean {
  return steps.some(({ statement }) => effects.includes(statement.effect));
}

/**
 * A transaction that aborted must also have read a state of the serial order, until it was interrupted or did something
 * that only a commit verifies.
 */
function checkedSteps({ outcome, steps, isBlock }: Txn, { requests }: Recording): readonly Step[] {
  if (outcome !== 'aborted') return steps;
  // As in PostgreSQL, a REVOKE also applies to the remaining statements of open blocks.
  const mayLosePrivilege =
    isBlock && requests.some((each) => each.statements.some(({ sql }) => sql.startsWith('REVOKE')));
  const end = steps.findIndex(
    ({ statement, response }) =>
      response === undefined ||
      isInterrupted(response) ||
      (mayLosePrivilege && response.error?.message.startsWith('permission denied') === true) ||
      // A replay has found a key violation, in a later state than the one that the statements have read.
      (statement.sql.startsWith('COMMIT') && isKeyViolation(response)) ||
      statement.storesDraw === true ||
      (isBlock && DEFERRABLE.test(statement.sql) && response.tag?.endsWith(' 1')),
  );
  return end < 0 ? steps : steps.slice(0, isBlock ? end : 0);
}

function differenceOf({ statement, response }: Step, actual?: Response): string | undefined {
  if (response === undefined) return undefined;
  const sql = withLiterals(statement.sql);
  const seen = formatResponse(sql, response);
  const expected = actual === undefined ? 'nothing' : formatResponse(sql, actual);
  // Even an interrupted statement can tell the client something about the data.
  const isSame = isInterrupted(response)
    ? response.notices.every((notice, i) => notice === actual?.notices[i]) &&
      !(statement.locksFoundRows && response.error?.code === '55P03' && actual?.tag === 'SELECT 0')
    : seen === expected;
  return isSame ? undefined : `${sql} gave ${seen}, but the oracle gives ${expected}`;
}
