/**
 * Borrows connections from the user's pool, for one statement or transaction at a time. A connection that fails, hangs
 * or is abandoned is destroyed, so the pool never gets back a busy one.
 */
import { codeOf, CoordError, fromDriver, isNodeFailure, SQLSTATE } from './errors.ts';
import type { Pool, PoolClient } from './types.ts';
import { pause, retry, untilAborted, withJitter, type RetryOptions } from './waiting.ts';

/** A node without a majority reports that after several seconds. A connection that stays silent for longer is dead. */
const REPLY_TIMEOUT_MS = 10_000;
const RECONNECT_MS = 1000;
/** A watch that times out contacts a majority, so a short wait notices a partitioned node soon. */
const SERVER_WAIT_MAX_SECONDS = 4;
const POLL_MS = 100;

/** Bypasses the user's type parsers. Every result column is cast to text, so the binary format is the same. */
const AS_TEXT = { getTypeParser: () => String };

export type TextRow = readonly (string | null)[];

export interface Reply {
  readonly rows: readonly TextRow[];
  readonly command: string;
}

interface Socket {
  readonly bytesWritten?: number;
  readonly bytesRead?: number;
}

interface ClientOptions {
  readonly password?: unknown;
  readonly connectionTimeoutMillis?: number | undefined;
}

/** The members of a `pg.Pool` with which it opens a connection. */
export interface Opener {
  Client?: new (options: ClientOptions) => PoolClient & {
    connect(): Promise<unknown>;
    end(): Promise<unknown>;
  };
  readonly options?: ClientOptions;
}

const guardedPools = new WeakSet<Pool>();

export class Connection {
  readonly #client: PoolClient;
  /** Aborted when the connection goes back to the pool. */
  readonly #released = new AbortController();
  #isInTransaction = false;

  constructor(client: PoolClient) {
    this.#client = client;
    client.on('error', this.#onError);
  }

  /** The bytes so far, or zeros if the driver does not show its socket. */
  get traffic(): { readonly sent: number; readonly received: number } {
    const { connection } = this.#client as { readonly connection?: { readonly stream?: Socket } };
    const { bytesWritten: sent = 0, bytesRead: received = 0 } = connection?.stream ?? {};
    return { sent, received };
  }

  /** Runs one of the client's own statements. */
  async ask(text: string, values: unknown[] = [], timeoutMs = REPLY_TIMEOUT_MS): Promise<Reply> {
    const timer = setTimeout(() => this.#onError(`no reply within ${timeoutMs} ms`), timeoutMs);
    const config = { text, values, rowMode: 'array', types: AS_TEXT };
    try {
      return (await this.use((client) => client.query(config))) as Reply;
    } catch (error) {
      this.#released.signal.throwIfAborted();
      const failure = fromDriver(error);
      if (isNodeFailure(failure) || codeOf(failure) === SQLSTATE.OUTCOME_UNKNOWN)
        this.destroy(failure);
      throw failure;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Rejects as soon as the connection is destroyed, with the reason for that. */
  async use<T>(send: (client: PoolClient) => Promise<T>): Promise<T> {
    const { signal } = this.#released;
    signal.throwIfAborted();
    return untilAborted(send(this.#client), signal);
  }

  async begin(mode: 'READ ONLY' | 'READ WRITE', isolationLevel?: string): Promise<void> {
    this.#isInTransaction = true;
    const level = isolationLevel === undefined ? '' : `, ISOLATION LEVEL ${isolationLevel}`;
    await this.ask(`BEGIN ${mode}${level}`);
  }

  /** Begins a transaction that ignores the role and the search path that the connection has been left with. */
  async beginAsLogin(mode: 'READ ONLY' | 'READ WRITE'): Promise<void> {
    await this.begin(mode);
    await this.ask(
      'SET LOCAL search_path = pg_catalog, pg_temp; SET LOCAL SESSION AUTHORIZATION DEFAULT; SET LOCAL ROLE NONE',
    );
  }

  /** Returns false if the transaction had already failed, so that COMMIT rolled it back. */
  async commit(): Promise<boolean> {
    const { command } = await this.ask('COMMIT');
    this.#isInTransaction = false;
    return command === 'COMMIT';
  }

  destroy(reason: unknown): void {
    this.#giveBack(true, reason);
  }

  async release(): Promise<void> {
    if (this.#isInTransaction)
      await this.ask('ROLLBACK').catch((error: unknown) => this.destroy(error));
    this.#giveBack(false, 'released');
  }

  #giveBack(shouldDestroy: boolean, reason: unknown): void {
    if (this.#released.signal.aborted) return;
    this.#released.abort(reason);
    // A destroyed connection keeps the listener, because it can still report errors.
    if (!shouldDestroy) this.#client.removeListener('error', this.#onError);
    this.#client.release(shouldDestroy);
  }

  readonly #onError = (error: Error | string): void => {
    this.destroy(fromDriver(typeof error === 'string' ? new Error(error) : error));
  };
}

/** Runs `work` on a connection, and rolls back a transaction that it leaves open. */
export async function withConnection<T>(
  pool: Pool,
  signal: AbortSignal | undefined,
  work: (connection: Connection) => Promise<T>,
): Promise<T> {
  const connection = new Connection(await connect(pool, signal));
  const abort = (): void => connection.destroy(signal?.reason);
  signal?.addEventListener('abort', abort);
  try {
    signal?.throwIfAborted();
    return await work(connection);
  } catch (error) {
    if (isNodeFailure(error)) connection.destroy(error);
    throw error;
  } finally {
    await connection.release();
    signal?.removeEventListener('abort', abort);
  }
}

/** Runs `work`, which must be safe to repeat, until it succeeds on some connection. */
export function onAnyConnection<T>(
  pool: Pool,
  options: RetryOptions,
  work: (connection: Connection, isRetry: boolean) => Promise<T>,
): Promise<T> {
  return retry(options, (isRetry) =>
    withConnection(pool, options.signal, (connection) => work(connection, isRetry)),
  );
}

export interface Poll {
  /** The statement's last parameter is the interval for which the server may wait. */
  readonly text: string;
  readonly values: readonly unknown[];
  readonly isEmpty: (rows: readonly TextRow[]) => boolean;
}

/**
 * Runs one round of a long poll. It waits at the server only if the pool has another connection left, and otherwise
 * pauses without one. So watches and lock waits never take the last connection from renewals or the application.
 */
export async function longPoll(
  pool: Pool,
  options: RetryOptions,
  { text, values, isEmpty }: Poll,
): Promise<readonly TextRow[]> {
  const { rows, seconds } = await onAnyConnection(pool, options, async (connection, isRetry) => {
    // A retry does not wait, so the poll also advances under a short statement_timeout.
    const seconds = isRetry ? 0 : Math.min(spareConnections(pool), SERVER_WAIT_MAX_SECONDS);
    const timeoutMs = 1000 * seconds + REPLY_TIMEOUT_MS;
    const { rows } = await connection.ask(text, [...values, `${seconds} s`], timeoutMs);
    return { rows, seconds };
  });
  if (seconds === 0 && isEmpty(rows)) await pause(withJitter(POLL_MS), options);
  return rows;
}

function spareConnections(pool: Pool): number {
  const { options, totalCount = Infinity, idleCount = 0, waitingCount = 0 } = pool;
  return Math.max(0, (options?.max ?? 0) - totalCount + idleCount - waitingCount);
}

/** A connection attempt to a dead host can hang, so this starts further attempts while the pool has no queue. */
async function connect(pool: Pool, signal: AbortSignal | undefined): Promise<PoolClient> {
  guard(pool);
  signal?.throwIfAborted();
  return new Promise((resolve, reject) => {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
      clearInterval(timer);
      signal?.removeEventListener('abort', abort);
    };
    const fail = (error: Error): void => {
      settle();
      reject(error);
    };
    const abort = (): void => fail(signal?.reason as Error);
    const attempt = async (): Promise<void> => {
      try {
        const client = await pool.connect();
        if (isSettled) client.release();
        else resolve(client);
        settle();
      } catch (error) {
        fail(pool.ending === true ? poolEnded(error) : fromDriver(error));
      }
    };
    const timer = setInterval(() => {
      if (pool.ending === true) fail(poolEnded());
      else if (pool.waitingCount === 0) void attempt();
    }, RECONNECT_MS).unref();
    signal?.addEventListener('abort', abort);
    void attempt();
  });
}

function poolEnded(cause?: unknown): CoordError {
  return new CoordError(SQLSTATE.CONNECTION_CLOSED, 'the pool has been ended', cause);
}

/** Prepares a pool for failures of the network. */
function guard(pool: Pool): void {
  if (guardedPools.has(pool)) return;
  if (typeof pool.connect !== 'function' || 'connectionParameters' in pool)
    throw new TypeError('the first argument must be a pg.Pool');
  guardedPools.add(pool);
  // A pool reports the loss of an idle connection as an 'error' event, which ends the process if it has no listener.
  pool.on?.('error', () => undefined);
  limitConnectTime(pool as Opener);
}

/**
 * Attempts that hang would fill the pool for good. The limit is given to the pool's clients, because the pool's own
 * option would also limit the wait for a free connection.
 */
function limitConnectTime(pool: Opener): void {
  const { Client, options } = pool;
  if (Client === undefined || options?.connectionTimeoutMillis !== undefined) return;
  pool.Client = class extends Client {
    constructor(given: ClientOptions) {
      // The pool hides the password from a copy.
      const { password, connectionTimeoutMillis = REPLY_TIMEOUT_MS } = given;
      super({ ...given, password, connectionTimeoutMillis });
    }
  };
}
