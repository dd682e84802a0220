/** A client that runs transactions with the manual's retry loop, and records what it observes in the history. */
import { serialize } from 'pg-protocol';
import { must } from '../../base/assert.ts';
import type { Response } from '../sql-checker/connection.ts';
import { errorOf } from '../sql-checker/connection.ts';
import type { Attempt, Request, Totals, TraceEvent, Transaction } from './history.ts';
import { NO_REPLY, SLOW_MS, failureOf, isRerun, lengthOf } from './history.ts';
import type { Session, Stage } from './stage.ts';
import { rowsOf } from './stage.ts';

export const TRIES_MAX = 10;

class Failed extends Error {}

export class Client {
  readonly #stage: Stage;
  #session: Session;
  readonly #pauseMs: number;
  readonly #bindsParameters: boolean;
  #second: Client | undefined;

  static async connect(stage: Stage, pauseMs: number): Promise<Client> {
    const node = stage.dice.int(1, stage.application.nodes);
    const connection = await stage.connect(node);
    const pid = Number(await rowsOf(connection, 'SELECT pg_backend_pid()'));
    if (stage.application.isTraced) await rowsOf(connection, 'SET transaction_trace = on');
    const session = { connection, node, pid };
    if (stage.application.isPooled) stage.pool.push(session);
    return new Client(stage, session, pauseMs);
  }

  private constructor(stage: Stage, session: Session, pauseMs: number) {
    this.#stage = stage;
    this.#session = session;
    this.#pauseMs = pauseMs;
    this.#bindsParameters = stage.dice.chance(0.5);
  }

  async run(transaction: Transaction): Promise<void> {
    const { world, history, application, pool, dice } = this.#stage;
    for (let earlier: Attempt[] = []; earlier.length < TRIES_MAX;) {
      if (application.isPooled)
        this.#session = must(pool.splice(dice.int(0, pool.length - 1), 1)[0]);
      const { pid, node } = this.#session;
      const attempt: Attempt = {
        transaction,
        pid,
        node,
        earlier,
        requests: [],
        reruns: 0,
        startMs: world.nowMs,
        endMs: Infinity,
      };
      const rerunsBefore = this.#rerunsOfNode();
      history.attempts.push(attempt);
      await this.#try(attempt);
      attempt.endMs = world.nowMs;
      attempt.reruns = this.#rerunsOfNode() - rerunsBefore;
      const code = failureOf(attempt)?.error?.code;
      const isSlow = attempt.requests.some((request) => lengthOf(request) > SLOW_MS);
      if (application.isTraced && (isSlow || attempt.reruns > 1) && code !== NO_REPLY) {
        attempt.trace = await this.#readTrace();
        attempt.reruns = attempt.trace.filter(isRerun).length;
      }
      if (application.isPooled) pool.push(this.#session);
      if (code !== '40001' && code !== '40P01') return;
      earlier = [...earlier, attempt];
    }
  }

  async #try(attempt: Attempt): Promise<void> {
    const { isBlock, run } = attempt.transaction;
    const stage = this.#stage;
    try {
      if (isBlock) await this.#send(attempt, 'BEGIN');
      const changes = await run({
        sql: async (text) => {
          const response = await this.#send(attempt, text);
          if (isBlock) await stage.sleep(stage.dice.int(0, this.#pauseMs));
          return response;
        },
        aside: async (other) => (this.#second ??= await Client.connect(stage, 0)).run(other),
      });
      if (isBlock) await this.#send(attempt, 'COMMIT');
      for (const [name, change] of Object.entries(changes ?? {}))
        stage.history.totals[name as keyof Totals] += change;
    } catch (error) {
      if (!(error instanceof Failed)) throw error;
      if (isBlock) await this.#session.connection.query('ROLLBACK');
    }
  }

  async #send(attempt: Attempt, text: string): Promise<Response> {
    const { world } = this.#stage;
    const request: Request = { text, sightings: [], startMs: world.nowMs, endMs: Infinity };
    attempt.requests.push(request);
    const message = this.#bindsParameters ? withParameters(text) : serialize.query(text);
    const reply = must((await this.#session.connection.send([message]))[0]);
    request.endMs = world.nowMs;
    request.error =
      reply.status === undefined ? { code: NO_REPLY, message: 'no reply' } : errorOf(reply);
    if (request.error !== undefined) throw new Failed();
    return must(reply.responses[0]);
  }

  /** Reading a trace costs as much as a transaction. These counters tell when it is not needed to count the runs. */
  #rerunsOfNode(): number {
    const { counters } = must(this.#stage.cluster.at(this.#session.node).node).env;
    return counters.statementRestarts + counters.txnRetries + counters.txnReplays;
  }

  async #readTrace(): Promise<TraceEvent[]> {
    const text = 'SELECT event, detail, start_ms, duration_ms FROM quorate_trace';
    return (await rowsOf(this.#session.connection, text)).map(
      ([name, detail, start, duration]) => ({
        name: name ?? '',
        detail: detail ?? '',
        startMs: Number(start),
        durationMs: Number(duration),
      }),
    );
  }
}

/** Encodes a statement for the extended protocol. Each number after an equals sign becomes a parameter. */
function withParameters(statement: string): Buffer {
  const values: string[] = [];
  const text = statement.replaceAll(/(?<= = )-?\d+/g, (value) => `$${values.push(value)}`);
  return Buffer.concat([
    serialize.parse({ text }),
    serialize.bind({ values }),
    serialize.execute(),
    serialize.sync(),
  ]);
}
