/**
 * The probes' connections to one node. They are opened in advance and a few at a time, because a burst of TLS
 * handshakes and password checks would itself delay the writes that are measured.
 */
import type pg from 'pg';

const LOGINS_MAX = 2;

export class ProbePool {
  readonly #size: number;
  readonly #connect: () => Promise<pg.Client | undefined>;
  readonly #open = new Set<pg.Client>();
  readonly #idle = new Set<pg.Client>();
  #logins = 0;
  #isClosed = false;

  /** `connect` returns undefined if it fails. */
  constructor(size: number, connect: () => Promise<pg.Client | undefined>) {
    this.#size = size;
    this.#connect = connect;
  }

  get isFull(): boolean {
    return this.#open.size >= this.#size;
  }

  /** Opens connections in the background, until the pool is full or a login fails. */
  fill(): void {
    while (!this.#isClosed && this.#logins < LOGINS_MAX) {
      if (this.#open.size + this.#logins >= this.#size) return;
      void this.#logIn();
    }
  }

  take(): pg.Client | undefined {
    const [client] = this.#idle;
    if (client !== undefined) this.#idle.delete(client);
    return client;
  }

  release(client: pg.Client): void {
    if (this.#open.has(client)) this.#idle.add(client);
  }

  /** Closes a connection, which fails any statement that waits on it. */
  discard(client: pg.Client): void {
    this.#open.delete(client);
    this.#idle.delete(client);
    client.end().catch(() => undefined);
  }

  close(): void {
    this.#isClosed = true;
    for (const client of this.#open) this.discard(client);
  }

  async #logIn(): Promise<void> {
    this.#logins++;
    const client = await this.#connect();
    this.#logins--;
    if (client === undefined) return;
    this.#open.add(client);
    this.#idle.add(client);
    client.once('end', () => this.discard(client));
    if (this.#isClosed) this.discard(client);
    this.fill();
  }
}
