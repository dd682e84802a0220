/**
 * A client of a simulated node. It runs SQL through a real session, without a socket. A node that is killed never
 * answers its pending statements, so the client treats a timeout as a lost connection.
 */
import { processIdOf } from '../../../base/process-ids.ts';
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type { Session } from '../../../sql/session/session-api.ts';
import { INT4 } from '../../../sql/types/sql-type.ts';
import type { Datum } from '../../../sql/types/datum.ts';
import type { EmbeddedCluster } from './cluster.ts';
import type { Result } from './collecting-sink.ts';
import { CollectingSink } from './collecting-sink.ts';
import type { SimProcess, SimWorld } from './world.ts';

export class ConnectionLost extends Error {
  override readonly name = 'ConnectionLost';
}

/** The outcome of a transaction, as far as the client can tell. */
export type ClientOutcome<T> =
  | { readonly kind: 'ok'; readonly value: T }
  /** The transaction has not taken effect, and never will. */
  | { readonly kind: 'fail'; readonly sqlState: string; readonly cause?: unknown }
  | { readonly kind: 'unknown' };

/** Called when a client sends a statement. Returns the callback that receives its result or error. */
export type StatementWatcher = (
  client: SimClient,
  text: string,
) => (answer: readonly Result[] | Error) => void;

interface Connection {
  readonly node: number;
  readonly session: Session;
  readonly process: SimProcess;
  readonly onCommit: () => void;
  readonly onStatement: StatementWatcher | undefined;
  readonly also: readonly string[];
}

const RESPONSE_TIMEOUT_MS = 20_000;
/**
 * Delay added to an error that took no simulated time. Without it, a retry loop would keep the virtual clock from
 * advancing.
 */
const ERROR_DELAY_MS = 10;
/** SQLSTATEs that any client must expect while faults are injected. */
const EXPECTED = ['40001', '40P01', '40003', '55P03', '57P01', '57P03', '58000'];
/** SQLSTATE of a commit whose outcome is unknown. */
const AMBIGUOUS = '40003';

/** A node finds its sessions by their process ids, for example to tell them of a change of the roles. */
const NEXT_SERIALS = new WeakMap<SimProcess, number>();
/** The node's server numbers its own connections from 0. */
const FIRST_SERIAL = 100_000;

export class SimClient {
  /** Id of the node that hosts this client's session. */
  readonly node: number;
  readonly #world: SimWorld;
  readonly #session: Session;
  readonly #process: SimProcess;
  readonly #onCommit: () => void;
  readonly #onStatement: StatementWatcher | undefined;
  readonly #expectedStates: readonly string[];
  /** Names of the statements already prepared in this session. */
  readonly #parsed = new Set<string>();
  /** Rejects the pending request, if any, with `ConnectionLost`. */
  #onLost: (() => void) | undefined;
  #isLost = false;

  /**
   * Opens a session on a node. `also` lists additional SQLSTATEs that this client expects. Throws `ConnectionLost` or
   * `SqlError`.
   */
  static async connect(
    world: SimWorld,
    cluster: EmbeddedCluster,
    nodeId: number,
    also: readonly string[] = [],
    database = 'quorate',
  ): Promise<SimClient> {
    const { sessions, process } = cluster.at(nodeId);
    if (sessions === undefined || process === undefined) {
      throw new ConnectionLost(`node ${nodeId} is down`);
    }
    const serial = NEXT_SERIALS.get(process) ?? FIRST_SERIAL;
    NEXT_SERIALS.set(process, serial + 1);
    const fatal: { report?: () => void } = {};
    const opening = new Promise<Session>((resolve, reject) => {
      process.run(() => {
        sessions
          .open({
            user: 'quorate',
            database,
            parameters: cluster.sessionParameters(),
            defaults: cluster.sessionDefaults(),
            processId: processIdOf(nodeId, serial),
            onFatal: () => fatal.report?.(),
          })
          .then(resolve, reject);
      });
    });
    const session = await withResponseTimeout(world, opening);
    const client = new SimClient(world, {
      node: nodeId,
      session,
      process,
      also,
      onCommit: () => cluster.onCommit?.(nodeId),
      onStatement: cluster.onStatement,
    });
    fatal.report = () => (client.#isLost = true);
    return client;
  }

  private constructor(world: SimWorld, connection: Connection) {
    const { node, session, process, onCommit, onStatement, also } = connection;
    this.#world = world;
    this.node = node;
    this.#session = session;
    this.#process = process;
    this.#onCommit = onCommit;
    this.#onStatement = onStatement;
    this.#expectedStates = also;
    process.onLeave.add(this.#onShutdown);
  }

  /** Closes the connection when the node shuts down, as the real server does. */
  readonly #onShutdown = (): void => {
    this.close();
    this.#onLost?.();
  };

  get isLost(): boolean {
    return this.#isLost || !this.#process.isAlive;
  }

  /** Runs `text` and returns the rows of its last statement. Throws `SqlError` or `ConnectionLost`. */
  async query(text: string): Promise<(string | null)[][]> {
    return (await this.execute(text)).at(-1)?.rows ?? [];
  }

  /** Runs `text` and returns the results of all its statements. `copyInput` holds the chunks for `COPY FROM STDIN`. */
  async execute(text: string, copyInput: readonly string[] = []): Promise<readonly Result[]> {
    const sink = new CollectingSink(() => this.#session.format());
    sink.copyInput = copyInput.map((piece) => Buffer.from(piece));
    const onAnswer = this.#onStatement?.(this, text);
    try {
      // The `async` wrapper turns a synchronous throw into a rejection.
      await this.#call(async () => this.#session.simpleQuery(text, sink));
    } catch (error) {
      onAnswer?.(error as Error);
      throw error;
    }
    onAnswer?.(sink.results);
    return sink.results;
  }

  /** Runs one statement through the extended protocol, with parameters of type `integer`. */
  async executeBound(text: string, parameters: readonly number[]): Promise<Result> {
    const session = this.#session;
    const sink = new CollectingSink(() => session.format());
    const types = parameters.map(() => INT4.oid);
    await this.#call(async () => {
      try {
        await session.parse('', text, types);
        session.bind('', '', parameters);
        await session.describePortal('');
        await session.execute('', 0, true, sink);
      } catch (error) {
        session.fail();
        throw error;
      } finally {
        await session.sync();
      }
    });
    return must(sink.results[0]);
  }

  /** Runs a session call in the node's process. Throws `ConnectionLost` if it gets no response. */
  async #call(call: () => Promise<void>): Promise<void> {
    if (this.isLost) throw new ConnectionLost('the connection is already lost');
    const askedMs = this.#world.nowMs;
    const answer = new Promise<void>((resolve, reject) => {
      this.#process.run(() => {
        call().then(resolve, reject);
      });
      this.#onLost = () => reject(new ConnectionLost('the node stopped during the statement'));
    });
    await withResponseTimeout(this.#world, answer).catch(async (error: unknown) => {
      // A real client would never receive an error that killed the node, such as disk corruption.
      const lost = this.#process.isAlive ? error : new ConnectionLost('the node has exited');
      if (lost instanceof ConnectionLost) this.#isLost = true;
      if (isExpected(lost) && this.#world.nowMs === askedMs) {
        await new Promise<void>((resolve) => this.#world.after(ERROR_DELAY_MS, resolve));
      }
      throw lost;
    });
  }

  /**
   * Runs `body` between `BEGIN` and `COMMIT`. Expected errors become outcomes, and others are thrown. `also` lists
   * additional expected SQLSTATEs.
   */
  async transaction<T>(
    body: () => Promise<T>,
    also: readonly string[] = [],
  ): Promise<ClientOutcome<T>> {
    let isCommitting = false;
    try {
      await this.query('BEGIN');
      const value = await body();
      isCommitting = true;
      this.#onCommit();
      const [result] = await this.execute('COMMIT');
      // `COMMIT` of a failed transaction block returns the tag `ROLLBACK`, as it does in PostgreSQL.
      if (result?.tag === 'ROLLBACK') return { kind: 'fail', sqlState: '25P02' };
      return { kind: 'ok', value };
    } catch (error) {
      const outcome = outcomeOf<T>(error, isCommitting, [...also, ...this.#expectedStates]);
      if (!this.isLost) await this.query('ROLLBACK').catch(() => (this.#isLost = true));
      return outcome;
    }
  }

  /** Runs one statement in autocommit mode. */
  async single(text: string, also: readonly string[] = []): Promise<ClientOutcome<Result>> {
    try {
      const [value] = await this.execute(text);
      return { kind: 'ok', value: value ?? { columns: undefined, rows: [], tag: undefined } };
    } catch (error) {
      return outcomeOf<Result>(error, true, also);
    }
  }

  /**
   * Pipelines a prepared single-row statement once for each parameter list, without waiting for responses in between.
   * Returns the outcome of each execution.
   */
  async pipeline(
    { name, text }: { readonly name: string; readonly text: string },
    parameters: readonly (readonly Datum[])[],
  ): Promise<readonly ClientOutcome<Result>[]> {
    const outcomes: ClientOutcome<Result>[] = [];
    const units = parameters.map((each) => ({ statement: name, parameters: each }));
    let sink: CollectingSink | undefined;
    const answers = {
      begin: (): CollectingSink => {
        sink = new CollectingSink(() => this.#session.format());
        return sink;
      },
      end: (error: unknown): boolean => {
        const [value] = sink?.results ?? [];
        if (error === undefined && value !== undefined) outcomes.push({ kind: 'ok', value });
        else outcomes.push(outcomeOf<Result>(error, true, this.#expectedStates));
        return !this.isLost;
      },
    };
    try {
      await this.#call(async () => {
        if (!this.#parsed.has(name)) await this.#session.parse(name, text, []);
        this.#parsed.add(name);
        await this.#session.describeStatement(name);
      });
      await this.#call(() => this.#session.pipeline(units, answers));
    } catch (error) {
      // Either nothing was sent or the connection was lost. All unanswered executions get the same outcome.
      const rest = outcomeOf<Result>(error, true, this.#expectedStates);
      while (outcomes.length < units.length) outcomes.push(rest);
    }
    return outcomes;
  }

  close(): void {
    this.#process.onLeave.delete(this.#onShutdown);
    if (this.#process.isAlive) this.#process.run(() => this.#session.close());
    this.#isLost = true;
  }
}

export function mapOutcome<T, U>(
  outcome: ClientOutcome<T>,
  map: (value: T) => U,
): ClientOutcome<U> {
  return outcome.kind === 'ok' ? { kind: 'ok', value: map(outcome.value) } : outcome;
}

/**
 * Classifies an error as a definite failure or an unknown outcome, and rethrows unexpected errors. Before `COMMIT` is
 * sent, even a lost connection is a definite failure, because it aborts the transaction.
 */
export function outcomeOf<T>(
  error: unknown,
  isCommitting: boolean,
  also: readonly string[],
): ClientOutcome<T> {
  if (error instanceof ConnectionLost) {
    return isCommitting ? { kind: 'unknown' } : { kind: 'fail', sqlState: '08006' };
  }
  if (!isExpected(error, also)) throw error;
  const { sqlState } = error;
  if (isCommitting && sqlState === AMBIGUOUS) return { kind: 'unknown' };
  return { kind: 'fail', sqlState, cause: error.cause };
}

/** Checks whether an error is one that clients must expect while faults are injected, or has a SQLSTATE in `also`. */
export function isExpected(error: unknown, also: readonly string[] = []): error is SqlError {
  if (!(error instanceof SqlError)) return false;
  return EXPECTED.includes(error.sqlState) || also.includes(error.sqlState);
}

function withResponseTimeout<T>(world: SimWorld, answer: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const event = world.after(RESPONSE_TIMEOUT_MS, () =>
      reject(new ConnectionLost('the node did not respond in time')),
    );
    answer.then(resolve, reject).finally(() => (event.fn = undefined));
  });
}
