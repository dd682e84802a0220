/**
 * A pool of in-memory sessions that can stand in for a `pg.Pool`. It has no timers and no sockets, so it behaves
 * deterministically under `explore`.
 *
 * Plain calls to `query` run in order on one shared session. Other calls use that session only if it is idle, and
 * otherwise check out another one. The shared session is replaced when its node goes away, but never inside a
 * transaction, because the caller must notice that the transaction was lost.
 */
import { EventEmitter } from 'node:events';
import { ClientSession, emitLater } from './client-session.ts';
import type { Link } from './connection.ts';
import { DatabaseError } from './database-error.ts';
import { inheritFromPg, loadedPg } from './pg-package.ts';
import type { Call, TypeParsers } from './query-call.ts';
import { dispatchQuery, withCallback } from './query-call.ts';
import type { TransactionBody } from './transaction.ts';
import { transactionMethod } from './transaction.ts';
import type { Queryable } from './types.ts';

/** Sessions that can be checked out at once. Further calls to `connect` wait. It is half of a node's connections. */
const CHECKOUTS_MAX = 500;
const ENDS_WITH_COMMIT = /\b(?:commit|end)[\s;]*$/i;

export interface LinkSource {
  /** Resolves when pending faults and resets have finished. Rejects once the cluster is closed. */
  ready(): Promise<unknown>;
  open(isShared: boolean): Promise<Link>;
  /** Whether an idle session is kept even though its node has no majority. */
  readonly isPinned: boolean;
  /** Whether `transaction` runs on the shared session, and not on a separate one. */
  readonly sharesTransactions: boolean;
  url(): string;
}

/** Drizzle checks out a session for a transaction only if the name of this class, or its subclass, contains "Pool". */
export class SessionPool extends EventEmitter {
  readonly query = ((...args: unknown[]) =>
    dispatchQuery(args, (call) => this.#run(call))) as Queryable['query'];
  readonly transaction: <T>(body: TransactionBody<T>) => Promise<T>;
  /**
   * A library with another copy of `pg` does not recognize this object as a pool, and passes it to `new pg.Pool` as the
   * configuration. That pool copies `Client` and `idleTimeoutMillis`, so it opens its sessions here and not at
   * localhost:5432.
   */
  readonly Client: new () => ClientSession;
  readonly idleTimeoutMillis = 0;
  readonly #source: LinkSource;
  readonly #sessions = new Set<ClientSession>();
  readonly #idle: ClientSession[] = [];
  readonly #waiting: (() => void)[] = [];
  #checkoutCount = 0;
  #shared: ClientSession | undefined;
  #sharedCallCount = 0;
  #lastSharedCall: Promise<unknown> = Promise.resolve();
  #state: 'open' | 'ending' | 'ended' = 'open';
  #onEnded: (() => void) | undefined;

  constructor(source: LinkSource) {
    super();
    loadedPg();
    this.#source = source;
    this.transaction = source.sharesTransactions
      ? transactionMethod((call) => this.#runShared(call))
      : (body) => this.#transactionOnCheckout(body);
    this.Client = class extends ClientSession {
      constructor(config?: { readonly types?: TypeParsers }) {
        super(() => source.open(false), config?.types);
      }
    };
  }

  /** `new pg.Client(pool)` reads this, and would otherwise connect to localhost:5432. */
  get connectionString(): string {
    return this.#source.url();
  }

  /** Libraries open further connections from these options. The port is opened only if one of them does. */
  get options(): object {
    const source = this.#source;
    return {
      max: CHECKOUTS_MAX,
      min: 0,
      maxUses: Infinity,
      allowExitOnIdle: true,
      maxLifetimeSeconds: 0,
      idleTimeoutMillis: 0,
      get connectionString(): string {
        return source.url();
      },
    };
  }

  get totalCount(): number {
    return this.#sessions.size;
  }

  get idleCount(): number {
    return (
      this.#idle.length + Number(this.#shared?.link.isOpen === true && this.#sharedCallCount === 0)
    );
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  get expiredCount(): number {
    return 0;
  }

  get ending(): boolean {
    return this.#state !== 'open';
  }

  get ended(): boolean {
    return this.#state === 'ended';
  }

  connect(
    callback?: (
      error: unknown,
      session: ClientSession | undefined,
      release: ClientSession['release'],
    ) => void,
  ): Promise<ClientSession> | undefined {
    if (typeof callback !== 'function') return this.#checkOut();
    this.#checkOut().then(
      (session) => callback(undefined, session, session.release),
      (error: unknown) => callback(error, undefined, () => undefined),
    );
    return undefined;
  }

  /** Waits for running statements and checked-out sessions, and then closes all sessions. The nodes keep running. */
  end(callback?: unknown): Promise<void> | undefined {
    const ended = new Promise<void>((resolve) => {
      if (this.ending) throw new Error('Called end on pool more than once');
      this.#state = 'ending';
      this.#onEnded = resolve;
      this.#finishEnding();
    });
    return withCallback(ended, callback);
  }

  /** Forgets the shared session, so that a transaction on it does not outlive a reset, and undoes `end`. */
  protected reopen(): void {
    this.#shared = undefined;
    this.#onEnded?.();
    this.#state = 'open';
  }

  #checkNotEnding(): void {
    if (this.ending) throw new Error('Cannot use a pool after calling end on the pool');
  }

  #finishEnding(): void {
    if (this.#state !== 'ending' || this.#checkoutCount + this.#sharedCallCount > 0) return;
    for (const session of this.#sessions) void session.close();
    this.#state = 'ended';
    this.#onEnded?.();
  }

  async #run(call: Call): Promise<unknown> {
    if (this.#sharedCallCount === 0 || (!('submit' in call) && call.isPlain))
      return this.#runShared(call);
    const session = await this.#checkOut();
    try {
      return await runWhole(session, call);
    } finally {
      session.release();
    }
  }

  async #transactionOnCheckout<T>(body: TransactionBody<T>): Promise<T> {
    const session = await this.#checkOut();
    try {
      return await session.transaction(body);
    } finally {
      session.release(true);
    }
  }

  async #runShared(call: Call): Promise<unknown> {
    this.#checkNotEnding();
    const run = (): Promise<unknown> => this.#sendOnShared(call);
    const result = this.#sharedCallCount++ === 0 ? run() : this.#lastSharedCall.then(run, run);
    this.#lastSharedCall = result;
    try {
      return await result;
    } finally {
      this.#sharedCallCount--;
      this.#finishEnding();
    }
  }

  async #sendOnShared(call: Call): Promise<unknown> {
    await this.#source.ready();
    let session = this.#shared;
    if (session === undefined || (session.link.status === 'I' && !this.#isUsable(session))) {
      this.#shared = undefined;
      void session?.close();
      session = this.#shared = await this.#openSession(true);
    }
    this.emit('acquire', session);
    try {
      return await runWhole(session, call);
    } finally {
      if (!session.link.isOpen) this.#shared = undefined;
      this.emit('release', undefined, session);
    }
  }

  #isUsable({ link }: ClientSession): boolean {
    return link.isOpen && (this.#source.isPinned || link.canServe);
  }

  async #openSession(isShared: boolean): Promise<ClientSession> {
    const session = new ClientSession(() => this.#source.open(isShared));
    await session.connect();
    this.#sessions.add(session);
    session.onEnd = (error) => this.#remove(session, error);
    this.emit('connect', session);
    return session;
  }

  #remove(session: ClientSession, error: Error | undefined): void {
    const at = this.#idle.indexOf(session);
    if (at >= 0) this.#idle.splice(at, 1);
    this.#sessions.delete(session);
    const wasIdle = at >= 0 || (session === this.#shared && this.#sharedCallCount === 0);
    // A reset or a close is not a failure, and does not end sessions with a `DatabaseError`.
    if (wasIdle && error instanceof DatabaseError) emitLater(this, 'error', error, session);
    emitLater(this, 'remove', session);
  }

  async #checkOut(): Promise<ClientSession> {
    this.#checkNotEnding();
    if (this.#checkoutCount < CHECKOUTS_MAX) this.#checkoutCount++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    let session: ClientSession;
    try {
      await this.#source.ready();
      session = this.#takeIdle() ?? (await this.#openSession(false));
    } catch (error) {
      this.#endCheckout();
      throw error;
    }
    this.#prepareRelease(session);
    this.emit('acquire', session);
    return session;
  }

  #takeIdle(): ClientSession | undefined {
    for (let session = this.#idle.pop(); session !== undefined; session = this.#idle.pop()) {
      if (this.#isUsable(session)) return session;
      void session.close();
    }
    return undefined;
  }

  /** A checkout ends with `release`, or with the end of the session. */
  #prepareRelease(session: ClientSession): void {
    let isReleased = false;
    let hasEnded = false;
    session.onEnd = (error) => {
      hasEnded = true;
      this.#remove(session, error);
      if (!isReleased) this.#endCheckout();
    };
    session.release = (destroy) => {
      if (isReleased)
        throw new Error('Release called on client which has already been released to the pool.');
      isReleased = true;
      this.emit('release', destroy, session);
      if (hasEnded) return;
      if (Boolean(destroy) || !session.link.isOpen) void session.close();
      else this.#idle.push(session);
      this.#endCheckout();
    };
  }

  #endCheckout(): void {
    const next = this.#waiting.shift();
    if (next !== undefined) next();
    else this.#checkoutCount--;
    this.#finishEnding();
  }
}

inheritFromPg(SessionPool, 'Pool');
inheritFromPg(DatabaseError, 'DatabaseError');

/**
 * Runs a call of the pool's `query`. If a text such as `BEGIN; …; COMMIT` fails halfway, its transaction is rolled
 * back. Libraries rely on that, because `pg.Pool` discards the connection after an error.
 */
async function runWhole(session: ClientSession, call: Call): Promise<unknown> {
  const { link } = session;
  const before = link.status;
  try {
    return await session.run(call);
  } catch (error) {
    const isHalfway = before === 'I' && link.status === 'E' && !('submit' in call);
    if (isHalfway && ENDS_WITH_COMMIT.test(call.request.text))
      await link.ask({ text: 'ROLLBACK', values: [] });
    throw error;
  }
}
