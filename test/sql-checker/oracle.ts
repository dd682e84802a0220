/**
 * Checks a recorded round against a database that runs one transaction at a time. Each session of the round has its own
 * connection, for its settings and cursors. The oracle gets only simple queries with literals, so it does not depend on
 * the forms of the messages. It goes back to an earlier state by resetting the tables and repeating transactions.
 */
import type { Model, Prefix, TimedTxn } from '../../src/app/sim/serial-order.ts';
import { isReady, searchSerialOrder } from '../../src/app/sim/serial-order.ts';
import type { Endpoint, Reply, Response } from './connection.ts';
import { assignNotices, Connection, formatResponse } from './connection.ts';
import type { Allowed } from './exceptions.ts';
import { ALLOWED, EXCEPTION } from './exceptions.ts';
import type { Step, Txn } from './history.ts';
import { findForbidden, isInterrupted, transactionsOf } from './history.ts';
import { withoutLookup } from './missing-names.ts';
import type { Snapshots, Sources } from './past-reads.ts';
import { exchangeRows, pastReadsOf, snapshotsAfter, sourceRows } from './past-reads.ts';
import type { Recording } from './player.ts';
import { requireSuccess } from './player.ts';
import type { Predecessor } from './precedence.ts';
import { predecessorsOf } from './precedence.ts';
import type { Effect, Fixture, Statement } from './script.ts';
import { withLiterals } from './script.ts';
import { withoutSkipped } from './skipped-rows.ts';

const SCHEMA = 'oracle';
const PREFIXES_MAX = 5000;
/** Functions of the fixtures do not sleep in the oracle. */
const NEW_SESSION =
  "RESET ROLE; CLOSE ALL; DEALLOCATE ALL; DISCARD SEQUENCES; DISCARD TEMP; SET app.naps = 'off'";
/** A write whose command tag may be a prediction, which need only be true if its transaction commits. */
const DEFERRABLE = /^(UPDATE|INSERT .* ON CONFLICT) (?!.*RETURNING)/s;

interface State {
  /** The transactions that lead to this state, without those that changed nothing. */
  readonly order: readonly (Entry & { readonly snapshots: Snapshots })[];
  readonly data: string;
  /** The rows of the append-only tables. */
  readonly appended: readonly string[];
  /** The rows of each session's temporary tables. */
  readonly temporary: readonly string[];
  /** The snapshots whose transactions are still to come. */
  readonly snapshots: Snapshots;
}

interface Execution {
  readonly difference: string | undefined;
  readonly mayHaveCommitted: boolean;
  /** The rows that the entry of a snapshot has noted. */
  readonly noted: Snapshots;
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
  async check(recording: Recording, allowed = ALLOWED): Promise<string | undefined> {
    const forbidden = findForbidden(recording, allowed);
    if (forbidden !== undefined) return forbidden;
    const model = new SerialRun(this, recording, allowed);
    const failed = await searchSerialOrder(model.entries, model, PREFIXES_MAX);
    return failed && `${failed.reason}.\n${await model.describe(failed.longest)}`;
  }

  async query(session: number, sql: string, statements?: readonly Statement[]): Promise<Reply> {
    const connection =
      this.#connections.get(session) ?? (await Connection.open(this.#endpoint, SCHEMA));
    this.#connections.set(session, connection);
    const reply = await connection.query(sql, statements);
    if (reply.status === undefined) requireSuccess(reply, `the oracle: ${sql}`);
    return reply;
  }

  /** Restores the initial state of the tables and of sessions 0 to `sessions`. */
  async reset(fixture: Fixture, sessions: number): Promise<void> {
    const run = async (session: number, ...parts: (string | undefined)[]): Promise<void> => {
      const sql = parts.filter((part) => part !== undefined).join('; ');
      if (sql !== '') requireSuccess(await this.query(session, sql), `the oracle: ${sql}`);
    };
    for (let i = 0; i <= sessions; i++) await run(i, NEW_SESSION);
    if (this.#installed !== fixture) {
      await run(sessions, `DROP SCHEMA IF EXISTS ${SCHEMA} CASCADE`);
      const grant = `GRANT USAGE ON SCHEMA ${SCHEMA} TO PUBLIC`;
      await run(sessions, `CREATE SCHEMA ${SCHEMA}`, grant, fixture.create);
    }
    this.#installed = fixture;
    await run(sessions, fixture.reset);
    for (let i = 0; i <= sessions; i++) await run(i, fixture.login, fixture.recover);
  }

  noteSchemaChange(): void {
    this.#installed = undefined;
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close();
  }
}

/** An entry of the serial order: a transaction, or the snapshot from which its copies read (past-reads.ts). */
interface Entry extends TimedTxn {
  readonly txn: Txn;
  /** The copies whose snapshot it is. Empty for a transaction. */
  readonly noted: readonly Step[];
  /** The steps that the oracle runs. */
  readonly steps: readonly Step[];
  /** The copies that read the snapshots of earlier entries. */
  readonly pastReads: readonly Step[];
  readonly predecessors: readonly Predecessor[];
  /** The SQLSTATE of a commit that found a key violation in a later state. Some step must fail with it here. */
  readonly violation?: string | undefined;
}

/** The oracle as a model for the search in one round. */
class SerialRun implements Model<Entry, State> {
  readonly initial: State = {
    order: [],
    data: '',
    appended: [],
    temporary: [],
    snapshots: new Map(),
  };
  readonly entries: readonly Entry[];
  readonly #oracle: Oracle;
  readonly #recording: Recording;
  readonly #allowed: Allowed;
  readonly #history: readonly Txn[];
  /** The transactions that have led to the database's present state, if it is one of the search. */
  #current: State['order'] | undefined;

  constructor(oracle: Oracle, recording: Recording, allowed: Allowed) {
    this.#oracle = oracle;
    this.#recording = recording;
    this.#allowed = allowed;
    this.#history = transactionsOf(recording);
    const last = new Map<TimedTxn | undefined, Entry | undefined>();
    this.entries = this.#history.flatMap((txn) => {
      const entries = this.#entriesOf(txn, last.get(txn.follows));
      last.set(txn, entries.at(-1));
      return entries;
    });
  }

  #entriesOf(txn: Txn, follows: Entry | undefined): Entry[] {
    const { begin, commit, end, hasEffect } = txn;
    const steps = checkedSteps(txn, this.#recording, this.#allowed);
    const entries: Entry[] = [];
    const add = (own: Omit<Entry, 'txn' | 'begin' | 'end' | 'predecessors'>): void => {
      const predecessors = predecessorsOf(txn, own.steps, this.#history);
      entries.push({ ...own, txn, begin, end, predecessors, follows: entries.at(-1) ?? follows });
    };
    const groups = pastReadsOf(txn, steps, this.#recording.round, this.#allowed);
    for (const [i, noted] of groups.entries()) {
      const prefix = steps.slice(0, 1 + steps.findLastIndex((step) => noted.includes(step)));
      const sent = prefix.at(-1)?.request.sent ?? begin;
      add({
        steps: prefix,
        noted,
        pastReads: groups.slice(0, i).flat(),
        hasEffect: true,
        commit: sent,
      });
    }
    add({ steps, noted: [], pastReads: groups.flat(), hasEffect, commit });
    const last = txn.steps.at(-1);
    if (
      last !== undefined &&
      !steps.includes(last) &&
      isLateViolation(last.response, this.#allowed)
    )
      add({
        steps: txn.steps,
        noted: [],
        pastReads: [],
        hasEffect,
        commit,
        violation: last.response?.error?.code,
      });
    return entries;
  }

  async run(entry: Entry, state: State): Promise<State | undefined> {
    const after = await this.#append(entry, state);
    return typeof after === 'string' ? undefined : after;
  }

  /** The dump shows neither the schema nor the sessions. They follow from the transactions that changed them. */
  keyOf({ order, data, temporary, snapshots }: State): string {
    const positions = (effect: Effect): number[] =>
      order.filter(({ txn }) => has(txn, effect)).map(({ txn }) => this.#history.indexOf(txn));
    const past = [...snapshots.values()].map(({ txn, rows }) => [this.#history.indexOf(txn), rows]);
    return [positions('schema'), positions('session').sort(), data, temporary, past].join(' ');
  }

  async describe({ state, candidates }: Prefix<Entry, State>): Promise<string> {
    const writers = state.order.map(({ txn }) => nameOf(txn));
    const lines = [`The longest order has the writers [${writers.join(', ')}]. Then:`];
    for (const entry of candidates.filter((each) => isReady(each, candidates))) {
      const after = await this.#append(entry, state);
      const difference = typeof after === 'string' ? after : 'matches, but leads nowhere';
      const what = isSnapshot(entry) ? 'its snapshot' : entry.txn.outcome;
      lines.push(`  ${nameOf(entry.txn)} (${what}): ${difference}`);
    }
    return lines.join('\n');
  }

  /** Returns the next state, or says why the entry cannot come next. */
  async #append(entry: Entry, state: State): Promise<State | string> {
    const { txn, pastReads, predecessors } = entry;
    const missed = predecessors.find((each) => !state.order.some((done) => done.txn === each.txn));
    if (missed !== undefined) return `its ${missed.reason} puts it after ${nameOf(missed.txn)}`;
    if (!pastReads.every((step) => state.snapshots.has(step)))
      return 'its refresh would replace a newer snapshot';
    await this.#restore(state);
    const { difference, mayHaveCommitted, noted } = await this.#execute(entry, state.snapshots);
    const leavesTraces = this.#recording.round.fixture.recover !== undefined;
    const isChanged = (mayHaveCommitted || leavesTraces) && has(txn, 'data', 'session', 'schema');
    if (isChanged) this.#current = undefined;
    if (difference !== undefined) return difference;
    if (isSnapshot(entry)) return { ...state, snapshots: new Map([...state.snapshots, ...noted]) };
    const snapshots = snapshotsAfter(txn, state.snapshots);
    if (!isChanged) return { ...state, snapshots };
    const after = await this.#stateAfter(
      { ...entry, snapshots: state.snapshots },
      { ...state, snapshots },
    );
    if (typeof after !== 'string') this.#current = after.order;
    return after;
  }

  async #restore(state: State): Promise<void> {
    if (this.#current === state.order) return;
    const { fixture, sessions } = this.#recording.round;
    await this.#oracle.reset(fixture, sessions.length);
    for (const entry of state.order) {
      const { difference } = await this.#execute(entry, entry.snapshots);
      if (difference !== undefined) throw new Error(`the oracle is not repeatable: ${difference}`);
    }
    this.#current = state.order;
  }

  /** Returns the state that the database has after `entry`, or says why that state cannot lead to the final data. */
  async #stateAfter(entry: State['order'][number], before: State): Promise<State | string> {
    const { round, requests } = this.#recording;
    const { dump, sessionDump, appendOnly = [], targets = [] } = round.fixture;
    const { responses } = await this.#oracle.query(round.sessions.length, dump.join('; '));
    const appendedIn = (results: readonly Response[]): string[] =>
      appendOnly.flatMap(
        (i) => results[i]?.rows.map((row) => `(${row.join(', ')}) of ${dump[i]}`) ?? [],
      );
    const order = [...before.order, entry];
    const appended = appendedIn(responses);
    const final = appendedIn(requests.at(-1)?.reply.responses ?? []);
    const lost = before.appended.find((row) => final.includes(row) && !appended.includes(row));
    if (lost !== undefined) return `the oracle removes the final row ${lost}`;
    const remaining = this.#history.filter((each) => !order.some(({ txn }) => txn === each));
    const extra = remaining.some(truncates)
      ? undefined
      : appended.find((row) => !final.includes(row));
    if (extra !== undefined) return `the final data lacks the oracle's row ${extra}`;
    const format = (results: readonly Response[]): string[] =>
      results.map((each, i) => formatResponse(dump[i] ?? '', each));
    const [own, last] = [format(responses), format(requests.at(-1)?.reply.responses ?? [])];
    const wrong = targets.findIndex(
      (name, i) => own[i] !== last[i] && !remaining.some((each) => mayChange(each, name)),
    );
    if (wrong >= 0)
      return `${targets[wrong]} ends as ${last[wrong]}, but the oracle gives ${own[wrong]}`;
    const data = own.join();
    const temporary = [...before.temporary];
    if (sessionDump !== undefined) {
      const { session } = entry.txn;
      temporary[session] = String(
        (await this.#oracle.query(session, sessionDump)).responses[0]?.rows,
      );
    }
    return { order, data, appended, temporary, snapshots: before.snapshots };
  }

  /** Runs the entry's steps until a response differs, and ends the transaction. */
  async #execute(entry: Entry, snapshots: Snapshots): Promise<Execution> {
    const { txn, steps, violation } = entry;
    const query = (sql: string): Promise<Reply> => this.#oracle.query(txn.session, sql);
    if (has(txn, 'schema')) this.#oracle.noteSchemaChange();
    // The beginning of an implicit transaction must not commit.
    const isPartial =
      !txn.isBlock && steps.length > 0 && (isSnapshot(entry) || steps.length < txn.steps.length);
    const noted = new Map<Step, Sources>();
    let difference: string | undefined;
    let status = isPartial ? (await query('BEGIN')).status : 'I';
    let mayHaveCommitted = false;
    let isViolated = violation === undefined;
    for (const group of txn.isBlock || isPartial ? steps.map((step) => [step]) : [steps]) {
      const [first] = group;
      if (first === undefined || difference !== undefined) break;
      if (entry.noted.includes(first)) {
        const { responses } = await query(sourceRows(this.#recording.round.fixture.sources ?? []));
        noted.set(first, { txn, rows: responses[0]?.rows[0] ?? [] });
      }
      const reply = await this.#send(group, txn, snapshots);
      status = reply.status;
      const tag = reply.responses.at(-1)?.tag;
      mayHaveCommitted = status === 'I' && tag !== undefined && tag !== 'ROLLBACK';
      // The last statement of an implicit transaction commits it, and so can report an earlier one's key violation.
      const [seen, expected] = [group.at(-1)?.response, reply.responses.at(-1)];
      const isEarlier =
        reply.responses.length < group.length && isLateViolation(seen, this.#allowed);
      const isSame = isEarlier && seen?.error?.message === expected?.error?.message;
      const compared = isSame ? group.slice(0, reply.responses.length - 1) : group;
      for (const [i, step] of violation === undefined ? compared.entries() : [])
        difference ??= differenceOf(step, reply.responses[i]);
      isViolated ||= expected?.error?.code === violation;
      // The statement failed and a savepoint recovered, so the oracle's block must fail too.
      if (isInterrupted(first.response)) await query('SELECT 1 / 0');
    }
    if (status !== 'I') await query('ROLLBACK');
    if (!isViolated) difference = `no statement fails with ${violation}`;
    return { difference, mayHaveCommitted, noted };
  }

  /** Sends the steps as one query, and returns their responses. */
  async #send(group: readonly Step[], txn: Txn, snapshots: Snapshots): Promise<Reply> {
    const texts = group.flatMap((step) => {
      const own = { sql: this.#sqlOf(step, txn), isOwn: true };
      const past = snapshots.get(step)?.rows;
      if (past === undefined) return [own];
      const [replace, undo] = exchangeRows(this.#recording.round.fixture.sources ?? [], past);
      return [{ sql: replace, isOwn: false }, own, { sql: undo, isOwn: false }];
    });
    const statements = group.map(({ statement }) => statement);
    const all = await this.#oracle.query(
      txn.session,
      texts.map(({ sql }) => sql).join('; '),
      statements,
    );
    const responses = all.responses.filter(
      ({ error }, i) => error !== undefined || texts[i]?.isOwn !== false,
    );
    const reply = { ...all, responses };
    assignNotices(reply, statements);
    return reply;
  }

  #sqlOf(step: Step, txn: Txn): string {
    const { sql, reference, isEchoed } = step.statement;
    if (sql === 'COMMIT AND CHAIN') return 'COMMIT';
    if (isEchoed === true) return `SELECT '${step.response?.rows[0]?.[0]}'`;
    const mayMiss = this.#allowed.has(EXCEPTION.missingNames);
    const missed = mayMiss ? withoutLookup(step, txn, this.#history) : undefined;
    if (missed !== undefined) return missed;
    const maySkip = this.#allowed.has(EXCEPTION.skippedRows);
    return withLiterals(
      reference ?? (maySkip ? withoutSkipped(step, txn, this.#history, this.#recording) : sql),
    );
  }
}

function isSnapshot({ noted }: Entry): boolean {
  return noted.length > 0;
}

function nameOf({ session, begin }: Txn): string {
  return `s${session}@${begin}`;
}

function mayChange({ hasEffect, steps }: Txn, relation: string): boolean {
  const target = new RegExp(
    `(INTO|UPDATE|DELETE FROM|TRUNCATE|COPY|TABLE|VIEW|CONCURRENTLY) ${relation}\\b`,
  );
  return (
    hasEffect &&
    steps.some(({ statement }) => statement.effect !== 'none' && target.test(statement.sql))
  );
}

function truncates({ hasEffect, steps }: Txn): boolean {
  return hasEffect && steps.some(({ statement }) => statement.sql.startsWith('TRUNCATE'));
}

function has({ steps }: Txn, ...effects: Effect[]): boolean {
  return steps.some(({ statement }) => effects.includes(statement.effect));
}

/** Whether a commit has reported a key violation of a write that did not wait for the key. */
function isLateViolation(response: Response | undefined, allowed: Allowed): boolean {
  const code = response?.error?.code;
  return (code === '23505' || code === '23503') && allowed.has(EXCEPTION.unawaitedLocks);
}

/**
 * A transaction that aborted must also have read a state of the serial order, until it was interrupted or did something
 * that only a commit verifies.
 */
function checkedSteps(
  { outcome, steps }: Txn,
  { requests }: Recording,
  allowed: Allowed,
): readonly Step[] {
  if (outcome !== 'aborted') return steps;
  // As in PostgreSQL, a REVOKE also applies to the remaining statements of open transactions.
  const mayLosePrivilege =
    allowed.has(EXCEPTION.definitions) &&
    requests.some((each) => each.statements.some(({ sql }) => sql.startsWith('REVOKE')));
  const end = steps.findIndex(
    ({ statement, response }, i) =>
      response === undefined ||
      isInterrupted(response) ||
      (i > 0 &&
        mayLosePrivilege &&
        response.error?.message.startsWith('permission denied') === true) ||
      (statement.sql.startsWith('COMMIT') && isLateViolation(response, allowed)) ||
      (statement.storesDraw !== undefined && allowed.has(statement.storesDraw)) ||
      (allowed.has(EXCEPTION.rowCounts) &&
        DEFERRABLE.test(statement.sql) &&
        response.tag?.endsWith(' 1')),
  );
  return end < 0 ? steps : steps.slice(0, end);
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
