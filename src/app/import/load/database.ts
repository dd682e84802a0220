/**
 * The import's database connection. It reconnects when the connection is lost, and retries transactions that abort with
 * a serialization conflict or deadlock.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { WireClient } from '../../client/wire-client.ts';

/** How long to keep reconnecting. A node that was killed is usually back within seconds. */
const RECONNECT_MS_MAX = 60_000;
const RETRY_PAUSE_MS = 500;
const TRIES_MAX = 20;

/** SQLSTATEs for a serialization conflict and a deadlock. */
const CONFLICT_CODES = new Set(['40001', '40P01']);
/** SQLSTATEs that call for a new connection: the node is unavailable, or the outcome of a commit is unknown. */
const RECONNECT_CODES = /^(?:08|57P|40003|53300|58)/;

export class Database {
  readonly #connect: () => Promise<WireClient>;
  readonly #onLost: (error: Error) => void;
  #client: WireClient | undefined;

  /**
   * `client` is the initial connection, and `connect` opens replacements. `onLost` is called with the error when a
   * connection is abandoned.
   */
  constructor(
    client: WireClient,
    connect: () => Promise<WireClient>,
    onLost: (error: Error) => void,
  ) {
    this.#client = client;
    this.#connect = connect;
    this.#onLost = onLost;
  }

  /**
   * Runs `work` with retries. `work` must be idempotent: if a response is lost, it runs again even though it had
   * succeeded.
   */
  async run<T>(work: (client: WireClient) => Promise<T>): Promise<T> {
    const giveUpMs = performance.now() + RECONNECT_MS_MAX;
    for (let tries = 1; ; tries++) {
      try {
        this.#client ??= await this.#connect();
        return await work(this.#client);
      } catch (error) {
        const code = sqlStateOf(error);
        const isGone = this.#client?.isOpen !== true || RECONNECT_CODES.test(code);
        if (isGone) this.#giveUp(error as Error);
        // If the rollback fails, the connection is lost too, which the next try detects.
        else await this.#client?.query('ROLLBACK').catch(() => undefined);
        const mayRepeat = isGone
          ? performance.now() < giveUpMs
          : CONFLICT_CODES.has(code) && tries < TRIES_MAX;
        if (!mayRepeat) throw error;
        await pause(isGone ? RETRY_PAUSE_MS : Math.random() * RETRY_PAUSE_MS);
      }
    }
  }

  #giveUp(error: Error): void {
    if (this.#client !== undefined) this.#onLost(error);
    this.close();
  }

  close(): void {
    this.#client?.close();
    this.#client = undefined;
  }
}

/** Returns the error's SQLSTATE, or an empty string if the error did not come from the server. */
function sqlStateOf(error: unknown): string {
  const { severity, code } = error as { severity?: string; code?: string };
  return severity === undefined ? '' : (code ?? '');
}
