/**
 * Adapts a workload's client and its session to the load generator's `Worker` interface. After a failure, it rolls back
 * any open transaction, and reconnects if the connection was lost.
 */
import type { Client } from '../workload.ts';
import { SqlFailure } from '../workload.ts';
import type { Worker } from './load.ts';
import type { SeededRandom } from './random.ts';
import type { DriverSession } from './target.ts';

export class SessionWorker implements Worker {
  readonly #client: Client;
  readonly #random: SeededRandom;
  readonly #connect: () => Promise<DriverSession>;
  #session: DriverSession;
  #isClosing = false;

  constructor(
    client: Client,
    random: SeededRandom,
    session: DriverSession,
    connect: () => Promise<DriverSession>,
  ) {
    this.#client = client;
    this.#random = random;
    this.#session = session;
    this.#connect = connect;
  }

  async run(): Promise<string> {
    if (this.#session.isClosed) {
      this.#session = await this.#connect();
      // The run may have ended while the connection was being opened.
      if (this.#isClosing) this.close();
    }
    this.#random.mark();
    try {
      const kind = await this.#client.run(this.#session);
      if (!this.#session.isInTransaction) return kind;
    } catch (error) {
      if (this.#session.isInTransaction) await this.#rollback();
      throw error;
    }
    throw new Error('an operation ended inside a transaction block');
  }

  rewind(): void {
    this.#random.rewind();
  }

  /** Closes the session. An operation in progress rejects. */
  close(): void {
    this.#isClosing = true;
    this.#session.close();
  }

  /** Rolls back the open transaction. If that fails, the session is unusable and is closed. */
  async #rollback(): Promise<void> {
    await this.#session.query('ROLLBACK').catch((error: unknown) => {
      if (!(error instanceof SqlFailure)) throw error;
    });
    if (this.#session.isInTransaction) this.#session.close();
  }
}
