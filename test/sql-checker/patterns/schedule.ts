/**
 * Plays a schedule of an application pattern. The oracle cannot judge what depends on sequence numbers, clocks or the
 * catalog, so a pattern has an invariant instead. PostgreSQL keeps it in every schedule, at its default isolation level.
 *
 * A schedule runs one step at a time, until that step has finished or waits. A transaction may abort with a conflict.
 */
import { seededRandom } from '../../../src/app/sim/world.ts';
import type { Endpoint, Response } from '../connection.ts';
import { Connection, errorOf } from '../connection.ts';
import { requireSuccess } from '../player.ts';
import { Dice } from '../themes/theme.ts';

/** Statements that a session sends one after another, while the other sessions send nothing. */
export type Step = string | readonly string[];
/** Gets the rows of each step's last statement, and returns a violation if it has seen one. */
export type Transaction = Generator<Step, string | undefined, Response['rows']>;

export interface Application {
  readonly create: string;
  /** The table for whose rows the sessions compete. Its key is an integer. */
  readonly contended: string;
  /** Statements that run after the contended table has been split. */
  readonly warmUp?: readonly string[];
  readonly sessions: readonly (readonly Transaction[])[];
  /** A query for the rows that violate the invariant in the end. */
  readonly violations: string;
}

export type Pattern = (dice: Dice) => Application;

export interface Server {
  /** The argument is any number from 0. */
  endpoint(node: number): Endpoint;
  /** Resolves when the requests that have no reply yet are all waiting for other sessions. */
  untilBlocked(unanswered: () => number): Promise<void>;
  /** Statements that affect only timing and aborts: for each session, and once for the contended table. */
  readonly sessionTuning: readonly string[];
  tableTuning(table: string, dice: Dice): readonly string[];
}

export interface Outcome {
  readonly committed: number;
  /** The violation, followed by the statements that led to it. */
  readonly failure: string | undefined;
}

const ABORTS = ['40001', '40P01'];

export async function playSchedule(
  server: Server,
  pattern: Pattern,
  seed: number,
): Promise<Outcome> {
  const dice = new Dice(seededRandom(seed));
  const { create, contended, warmUp = [], sessions, violations } = pattern(dice);
  const schema = `${pattern.name}_${seed}`;
  const connect = async (statements: readonly string[]): Promise<Connection> => {
    const connection = await Connection.open(server.endpoint(dice.int(0, 5)), schema);
    for (const sql of statements) requireSuccess(await connection.query(sql), sql);
    return connection;
  };
  const tuning = server.tableTuning(contended, new Dice(seededRandom(seed + 1)));
  const admin = await connect([`CREATE SCHEMA ${schema}`, create, ...tuning, ...warmUp]);
  const log: Log = { lines: [...tuning], violations: [], committed: 0 };
  const clients: Client[] = [];
  for (const [i, transactions] of sessions.entries())
    clients.push(new Client(`s${i}`, await connect(server.sessionTuning), transactions, log));
  while (clients.some(({ isDone }) => !isDone)) {
    const ready = clients.filter(({ isDone, isBusy }) => !isDone && !isBusy);
    if (ready.length > 0) void dice.pick(...ready).step();
    await server.untilBlocked(() => clients.filter(({ isBusy }) => isBusy).length);
  }
  const reply = await admin.query(violations);
  requireSuccess(reply, violations);
  admin.close();
  const found = [
    ...log.violations,
    ...(reply.responses.at(-1)?.rows ?? []).map((row) => row.join(' ')),
  ];
  const failure = found.length > 0 ? [...found, create, ...log.lines].join('\n') : undefined;
  return { committed: log.committed, failure };
}

interface Log {
  readonly lines: string[];
  readonly violations: string[];
  committed: number;
}

class Client {
  isBusy = false;
  isDone = false;
  readonly #steps: AsyncGenerator<void, void>;
  readonly #name: string;
  readonly #connection: Connection;
  readonly #log: Log;

  constructor(
    name: string,
    connection: Connection,
    transactions: readonly Transaction[],
    log: Log,
  ) {
    this.#name = name;
    this.#connection = connection;
    this.#log = log;
    this.#steps = this.#run(transactions);
  }

  async step(): Promise<void> {
    this.isBusy = true;
    this.isDone = (await this.#steps.next()).done === true;
    this.isBusy = false;
  }

  async *#run(transactions: readonly Transaction[]): AsyncGenerator<void, void> {
    for (const transaction of transactions) {
      let next = transaction.next();
      while (next.done !== true) {
        const rows = await this.#send(next.value);
        yield;
        if (rows === undefined) break;
        next = transaction.next(rows);
      }
      if (next.done !== true) continue;
      this.#log.committed++;
      if (next.value !== undefined) this.#log.violations.push(next.value);
    }
    this.#connection.close();
  }

  /** Returns undefined if the transaction has failed. */
  async #send(step: Step): Promise<Response['rows'] | undefined> {
    let rows: Response['rows'] | undefined;
    for (const sql of [step].flat()) {
      this.#log.lines.push(`${this.#name}: ${sql}`);
      const reply = await this.#connection.query(sql);
      const code = reply.status === undefined ? 'no reply' : errorOf(reply)?.code;
      this.#log.lines.push(`${this.#name}:   ${code ?? reply.responses.at(-1)?.tag}`);
      rows = reply.responses.at(-1)?.rows;
      if (code === undefined) continue;
      if (!ABORTS.includes(code)) this.#log.violations.push(`${code} ${errorOf(reply)?.message}`);
      await this.#connection.query('ROLLBACK');
      return undefined;
    }
    return rows;
  }
}
