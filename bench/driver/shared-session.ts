/**
 * Multiplexes several clients over shared connections. A client's call is pipelined after the other clients' calls
 * without waiting for their responses. Each call has its own Sync and is its own transaction.
 *
 * This works only for workloads whose operations are single calls, because an open transaction would be shared by all
 * clients of the connection.
 */
import { QuorateError } from '../../base/errors.ts';
import type { Field, Result, Statement } from '../workload.ts';
import type { DriverSession } from './target.ts';

interface Shared {
  readonly session: DriverSession;
  clients: number;
}

export class SharedSessions {
  readonly #count: number;
  readonly #connect: (index: number) => Promise<DriverSession>;
  readonly #open: (Promise<Shared> | undefined)[] = [];

  /** Manages `count` connections. Each is opened with `connect` on first use, and reopened if it is lost. */
  constructor(count: number, connect: (index: number) => Promise<DriverSession>) {
    this.#count = count;
    this.#connect = connect;
  }

  /** Returns a session for a client. Clients are assigned to connections round-robin. */
  async lease(client: number): Promise<DriverSession> {
    const index = client % this.#count;
    const opening = (this.#open[index] ??= this.#openAt(index));
    const shared = await opening;
    if (!shared.session.isClosed) return new Lease(shared);
    // The first client to notice the lost connection clears the slot, so that it is reopened only once.
    if (this.#open[index] === opening) this.#open[index] = undefined;
    return this.lease(client);
  }

  async #openAt(index: number): Promise<Shared> {
    try {
      return { session: await this.#connect(index), clients: 0 };
    } catch (error) {
      this.#open[index] = undefined;
      throw error;
    }
  }
}

class Lease implements DriverSession {
  readonly #shared: Shared;
  #isClosed = false;

  constructor(shared: Shared) {
    this.#shared = shared;
    shared.clients++;
  }

  get isInTransaction(): boolean {
    return this.#shared.session.isInTransaction;
  }

  get isClosed(): boolean {
    return this.#isClosed || this.#shared.session.isClosed;
  }

  execute(statement: Statement, values: readonly Field[]): Promise<Result> {
    return this.#shared.session.execute(statement, values);
  }

  pipeline(calls: readonly (readonly [Statement, readonly Field[]])[]): Promise<Result[]> {
    return this.#shared.session.pipeline(calls);
  }

  query(): Promise<Result[]> {
    return refused();
  }

  copyIn(): Promise<Result> {
    return refused();
  }

  /** The last client to close its lease closes the connection. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (--this.#shared.clients === 0) this.#shared.session.close();
  }
}

function refused(): Promise<never> {
  const why =
    'this workload needs several calls per operation, so its clients cannot share connections; omit --connections';
  return Promise.reject(new QuorateError('config', why));
}
