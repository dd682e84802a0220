/** Plays rounds against the system under test, and records everything that the clients send and receive. */
import { serialize } from 'pg-protocol';
import type { Random } from '../../base/env/env.ts';
import type { Endpoint, Reply } from './connection.ts';
import {
  assignNotices,
  Connection,
  copyInput,
  errorOf,
  isSuccess,
  simpleQuery,
} from './connection.ts';
import type { Fixture, Form, Message, Program, Round, SessionScript, Statement } from './script.ts';
import { changesSchema, control, statementsOf, withLiterals, withParameters } from './script.ts';

/** A cluster under test. */
export interface Target {
  readonly nodes: number;
  /** Whether nodes or links may fail. Otherwise a lost connection is a violation. */
  readonly hasFaults: boolean;
  readonly random: Random;
  endpoint(node: number): Endpoint;
  pause(ms: number): Promise<void>;
  /** The clock from which all nodes take `now()`. Undefined if their clocks can differ. */
  readonly wallMs: (() => number) | undefined;
  /** Called just before a client sends `COMMIT`. */
  onCommit?(node: number): void;
}

/** One Query, or the extended-protocol messages up to one Sync. */
export interface Request {
  readonly session: number;
  readonly form: Form;
  readonly statements: readonly Statement[];
  readonly reply: Reply;
  /** Readings of a counter that orders the round's events in real time. */
  readonly sent: number;
  readonly received: number;
  /** The reading of `Target.wallMs` when the reply was complete. */
  readonly receivedMs?: number | undefined;
}

export interface Recording {
  readonly round: Round;
  readonly hasFaults: boolean;
  /** The last request reads the final data, in a session of its own. */
  readonly requests: readonly Request[];
}

/** Errors that faults cause. All but `40003` mean that the transaction has no effect. */
export const FAULT_ERRORS = ['40003', '57P01', '57P03', '58000'];
/** Errors that concurrency causes. */
export const CONFLICT_ERRORS = ['40001', '40P01', '55P03', '57014'];
const RETRY_MS = 300;
const TRIES_MAX = 100;
const PREPARABLE = /^(SELECT|INSERT|UPDATE|DELETE|MERGE|WITH) /;

/** Runs one round at a time. It keeps its schema between rounds, so that the nodes cache plans and learn reads. */
export class Player {
  readonly #target: Target;
  readonly #name: string;
  #schemaCount = 0;
  /** The fixture that the current schema has. Undefined if the next round needs a new schema. */
  #installed: Fixture | undefined;

  /** `name` is the prefix of the player's schemas. */
  constructor(target: Target, name: string) {
    this.#target = target;
    this.#name = name;
  }

  get #schema(): string {
    return `${this.#name}_${this.#schemaCount}`;
  }

  async play(round: Round): Promise<Recording> {
    const { fixture } = round;
    await this.#untilDone('set up the tables', (admin) => this.#setUp(admin, fixture));
    const log = new Log();
    const clients = round.sessions.map((script, i) => new Client(this.#target, log, script, i));
    await Promise.all(clients.map((client) => client.logIn(this.#schema, fixture)));
    await Promise.all(clients.map((client) => client.run(fixture)));
    // A request without a definite outcome may still take effect, which must not disturb a later round.
    if (changesSchema(round) || log.requests.some(({ reply }) => isUndecided(reply)))
      this.#installed = undefined;
    const statements = fixture.dump.map((sql): Statement => ({ sql, effect: 'none' }));
    await this.#untilDone('read the final data', async (admin) => {
      const sent = log.tick();
      const reply = await admin.query(fixture.dump.join('; '));
      if (isTransient(reply)) return false;
      const session = clients.length;
      log.requests.push({ session, form: 'simple', statements, reply, sent, received: log.tick() });
      return true;
    });
    return { round, hasFaults: this.#target.hasFaults, requests: log.requests };
  }

  async #setUp(admin: Connection, fixture: Fixture): Promise<boolean> {
    const isNew = this.#installed !== fixture;
    this.#installed = undefined;
    if (isNew) {
      this.#schemaCount++;
      const schema = this.#schema;
      const create = `CREATE SCHEMA ${schema}; GRANT USAGE ON SCHEMA ${schema} TO PUBLIC; SET search_path = ${schema}`;
      if (!(await succeeds(admin, `${create}; ${fixture.create}`))) return false;
      await this.#split(admin, fixture);
    }
    if (!(await succeeds(admin, fixture.reset))) return false;
    this.#installed = fixture;
    return true;
  }

  /** Splits some tables, and spreads the leaders of the new ranges. */
  async #split(admin: Connection, { splits }: Fixture): Promise<void> {
    const { random } = this.#target;
    for (const split of splits.filter(() => random.next() < 0.5)) {
      await admin.query(`ALTER TABLE ${split}`);
      const shown = await admin.query(`SHOW RANGES FROM TABLE ${split.split(' ')[0]}`);
      const range = shown.responses[0]?.rows.at(-1)?.[0];
      // This fails if the node has no replica of the range.
      await admin.query(`ALTER RANGE ${range} TRANSFER LEADER TO ${this.#anyNode()}`);
    }
  }

  async #untilDone(what: string, work: (admin: Connection) => Promise<boolean>): Promise<void> {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const admin = await Connection.open(this.#target.endpoint(this.#anyNode()), this.#schema);
      if (!admin.isLost && (await work(admin).finally(() => admin.close()))) return;
      await this.#target.pause(RETRY_MS);
    }
    throw new Error(`could not ${what} in ${TRIES_MAX} tries`);
  }

  #anyNode(): number {
    return this.#target.random.int(1, this.#target.nodes);
  }
}

class Log {
  readonly requests: Request[] = [];
  #time = 0;

  tick(): number {
    return ++this.#time;
  }
}

/** One session of a round. */
class Client {
  readonly #target: Target;
  readonly #log: Log;
  readonly #script: SessionScript;
  readonly #index: number;
  /** The names of the prepared statements, by form and text. */
  readonly #names = new Map<string, string>();
  #connection: Connection | undefined;
  #last = '0';
  #status: string | undefined = 'I';

  constructor(target: Target, log: Log, script: SessionScript, index: number) {
    this.#target = target;
    this.#log = log;
    this.#script = script;
    this.#index = index;
  }

  /** Connects, and prepares all named statements, so that they get their parameter types from the initial schema. */
  async logIn(schema: string, { login, recover }: Fixture): Promise<void> {
    const { node, tuning, programs } = this.#script;
    const connection = await Connection.open(this.#target.endpoint(node), schema);
    this.#connection = connection;
    const requests = [...tuning, login, recover].flatMap((sql) =>
      sql === undefined ? [] : serialize.query(sql),
    );
    for (const { form, statements } of programs.flat()) {
      if (form !== 'named' && form !== 'execute') continue;
      for (const { sql, isUnprepared } of statements) {
        const { text } = withParameters(sql);
        if (isUnprepared || !PREPARABLE.test(sql) || this.#names.has(form + text)) continue;
        const name = `p${this.#names.size}`;
        this.#names.set(form + text, name);
        if (form === 'execute') requests.push(serialize.query(`PREPARE ${name} AS ${text}`));
        else requests.push(Buffer.concat([serialize.parse({ name, text }), serialize.sync()]));
      }
    }
    if (requests.length === 0) return;
    for (const reply of await connection.send(requests)) {
      if (isTransient(reply)) connection.close();
      else requireSuccess(reply, `preparing ${statementsOf(this.#script).length} statements`);
    }
  }

  async run({ recover }: Fixture): Promise<void> {
    const recovery = recover?.split('; ').map((sql): Statement => ({ sql, effect: 'session' }));
    for (const program of this.#script.programs) {
      const isClean = await this.#runProgram(program);
      if (isClean || recovery === undefined) continue;
      if (!(await this.#send(immediately(recovery))).every(isSuccess)) break;
    }
    this.#connection?.close();
  }

  /** Returns false if any statement failed or was rolled back. */
  async #runProgram(program: Program): Promise<boolean> {
    let isClean = true;
    for (const message of program) {
      const isRollback = message.statements[0]?.sql.startsWith('ROLLBACK TO') === true;
      if (this.#status === 'E' && !isRollback) continue;
      if (message.pauseMs > 0) await this.#target.pause(message.pauseMs);
      const replies = await this.#send(message);
      const tags = replies.flatMap(({ responses }) => responses.map(({ tag }) => tag));
      isClean &&= replies.every(isSuccess) && !tags.includes('ROLLBACK');
      if (this.#status === 'I' && !replies.every(isSuccess)) break;
    }
    if (this.#status !== 'I') await this.#send(immediately([control('ROLLBACK')]));
    if (this.#status !== 'I') this.#connection?.close();
    return isClean;
  }

  async #send({ form, isPipelined, statements: templates }: Message): Promise<Reply[]> {
    const connection = this.#connection;
    if (connection === undefined || connection.isLost) return [];
    const all = templates.map((each) => ({
      ...each,
      sql: each.sql.replaceAll('{last}', `{${this.#last}}`),
    }));
    const groups = isPipelined ? all.map((statement) => [statement]) : [all];
    if (all[0]?.sql === 'COMMIT') this.#target.onCommit?.(this.#script.node);
    const sent = this.#log.tick();
    const replies = await connection.send(groups.map((group) => this.#encode(form, group)));
    const received = this.#log.tick();
    const receivedMs = this.#target.wallMs?.();
    for (const [i, reply] of replies.entries()) {
      const statements = groups[i] ?? [];
      assignNotices(reply, statements);
      const session = this.#index;
      this.#log.requests.push({ session, form, statements, reply, sent, received, receivedMs });
      this.#status = reply.status;
      for (const { rows } of reply.responses)
        if (/^\d+$/.test(rows[0]?.[0] ?? '')) this.#last = rows[0]?.[0] ?? '';
    }
    // After an unknown outcome, the state of the session is unknown too.
    if (replies.some(isUndecided)) connection.close();
    return replies;
  }

  #encode(form: Form, statements: readonly Statement[]): Buffer {
    const parts = statements.map((statement) => {
      const { sql } = statement;
      const { text, literals } = withParameters(sql);
      return { statement, sql, text, literals, name: this.#names.get(form + text) };
    });
    if (form === 'simple' || form === 'execute') {
      const texts = parts.map(({ sql, literals, name }) => {
        if (name === undefined) return withLiterals(sql);
        return literals.length === 0 ? `EXECUTE ${name}` : `EXECUTE ${name} (${literals.join()})`;
      });
      return simpleQuery(texts.join('; '), statements);
    }
    const messages = parts.flatMap(({ statement, text, literals, name }) => [
      name === undefined ? serialize.parse({ text }) : Buffer.alloc(0),
      serialize.bind({
        statement: name ?? '',
        values: literals.map((literal) => literal.replaceAll("'", '')),
      }),
      serialize.describe({ type: 'P' }),
      serialize.execute(),
      ...copyInput(statement),
    ]);
    return Buffer.concat([...messages, serialize.sync()]);
  }
}

function immediately(statements: readonly Statement[]): Message {
  return { pauseMs: 0, form: 'simple', isPipelined: false, statements };
}

function isUndecided(reply: Reply): boolean {
  return reply.status === undefined || errorOf(reply)?.code === '40003';
}

function isTransient(reply: Reply): boolean {
  const code = errorOf(reply)?.code;
  if (code === undefined) return reply.status === undefined;
  return FAULT_ERRORS.includes(code) || CONFLICT_ERRORS.includes(code);
}

async function succeeds(connection: Connection, sql: string): Promise<boolean> {
  const reply = await connection.query(sql);
  if (isTransient(reply)) return false;
  requireSuccess(reply, sql);
  return true;
}

export function requireSuccess(reply: Reply, what: string): void {
  if (isSuccess(reply)) return;
  const { code = '08006', message = 'the connection was lost' } = errorOf(reply) ?? {};
  throw new Error(`${code} ${message}, in: ${what}`);
}
