/**
 * Tells a dead connection from a slow statement, for the statements of a transaction's body, which may take any time.
 * While one gets no data, the monitor asks on another connection whether its session is active. A wrong verdict is
 * safe: it only aborts an attempt that has not sent its COMMIT.
 */
import { withConnection, type Connection, type Opener } from './connection.ts';
import { CoordError, fromDriver, SQLSTATE } from './errors.ts';
import type { NamedTransaction } from './outcome.ts';
import type { Pool, PoolClient } from './types.ts';

const CHECK_MS = 2500;
/** One check is not enough: a reply may be on its way, and a busy node may be missing from `pg_stat_activity`. */
const MISSES_MAX = 3;
/** A session is idle while it receives a statement, so one more miss is allowed for each such amount. */
const SENT_BYTES_PER_MISS = 256 << 10;

const STATES = 'SELECT pid::text, state FROM pg_stat_activity WHERE pid = ANY ($1::int[])';
/** The start time excludes a later session with the same pid. */
const TERMINATE = `
  SELECT pg_terminate_backend(pid)::text FROM pg_stat_activity
  WHERE pid = $1::int AND xact_start <= to_timestamp($2::float8 + 0.001)`;

interface Pending {
  readonly connection: Connection;
  readonly named: NamedTransaction;
  readonly sentBefore: number;
  /** The connection's received bytes at the last check. */
  received: number | undefined;
  misses: number;
}

const monitors = new WeakMap<Pool, SilenceMonitor>();

export class SilenceMonitor {
  readonly #pool: Pool;
  readonly #pending = new Set<Pending>();
  #timer: NodeJS.Timeout | undefined;

  static of(pool: Pool): SilenceMonitor {
    return monitors.getOrInsertComputed(pool, () => new SilenceMonitor(pool));
  }

  private constructor(pool: Pool) {
    this.#pool = pool;
  }

  /** Runs a statement, and destroys its connection if that is found dead. */
  async run<T>(
    connection: Connection,
    named: NamedTransaction,
    send: (client: PoolClient) => Promise<T>,
  ): Promise<T> {
    const sentBefore = connection.traffic.sent;
    const pending = { connection, named, sentBefore, received: undefined, misses: 0 };
    this.#pending.add(pending);
    this.#schedule();
    try {
      return await connection.use(send);
    } finally {
      this.#pending.delete(pending);
    }
  }

  #schedule(): void {
    if (this.#timer !== undefined || this.#pending.size === 0) return;
    this.#timer = setTimeout(() => {
      void this.#check().finally(() => {
        this.#timer = undefined;
        this.#schedule();
      });
    }, CHECK_MS).unref();
  }

  async #check(): Promise<void> {
    const silent = [...this.#pending].filter((pending) => {
      const { received } = pending.connection.traffic;
      if (received === pending.received) return true;
      pending.received = received;
      pending.misses = 0;
      return false;
    });
    if (silent.length === 0) return;
    const side = sidePool(this.#pool, () => silent.forEach((each) => this.#countMiss(each)));
    // A refusal, or a wait in a connection pooler's queue, says nothing about the silent connections.
    await withConnection(side, AbortSignal.timeout(2 * CHECK_MS), (connection) =>
      this.#inspect(connection, silent),
    ).catch(() => undefined);
  }

  async #inspect(connection: Connection, silent: readonly Pending[]): Promise<void> {
    await connection.beginAsLogin('READ ONLY');
    const { rows } = await connection.ask(STATES, [silent.map(({ named }) => named.pid)]);
    const states = new Map(rows.map(([pid, state]) => [pid, state]));
    const dead = silent.filter((pending) => {
      const state = states.get(pending.named.pid);
      if (state === undefined || state?.startsWith('idle') === true)
        return this.#countMiss(pending);
      pending.misses = 0;
      return false;
    });
    // The server may not learn that the connection is closed, and the session's locks would block the next attempt.
    for (const { named } of dead) await connection.ask(TERMINATE, [named.pid, named.startedAt]);
  }

  /** Returns true if it has destroyed the connection. */
  #countMiss(pending: Pending): boolean {
    const { connection, sentBefore } = pending;
    const { sent, received } = connection.traffic;
    if (!this.#pending.has(pending) || received !== pending.received) return false;
    const allowed = MISSES_MAX + Math.floor((sent - sentBefore) / SENT_BYTES_PER_MISS);
    if (++pending.misses < allowed) return false;
    const message =
      'the connection to the database failed: it is silent, and its session is idle or unreachable';
    connection.destroy(new CoordError(SQLSTATE.CONNECTION_FAILURE, message));
    return true;
  }
}

/** Connects beside the pool, whose connections may all be silent. Another kind of pool has to lend a connection. */
function sidePool(pool: Pool, onUnreachable: () => void): Pool {
  const { Client, options } = pool as Opener;
  if (Client === undefined) return pool;
  return {
    async connect() {
      // The pool hides the password from a copy.
      const { password } = options ?? {};
      const client = new Client({ ...options, password, connectionTimeoutMillis: CHECK_MS });
      client.on('error', () => undefined);
      client.release = () => void client.end().catch(() => undefined);
      try {
        await client.connect();
        return client;
      } catch (error) {
        client.release();
        if (fromDriver(error) !== error) onUnreachable();
        throw error;
      }
    },
  };
}
