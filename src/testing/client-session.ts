/**
 * One session, with the members of a `pg.PoolClient`. Unlike that, it emits `error` only if there is a listener, so a
 * crash never causes an uncaught exception. It also has the undocumented members through which a real `pg.Pool` manages
 * its clients.
 */
import { EventEmitter } from 'node:events';
import type { Link, Request } from './connection.ts';
import { USER } from './connection.ts';
import type { Call, TypeParsers } from './query-call.ts';
import { dispatchQuery, withCallback } from './query-call.ts';
import { defaultParsers, resultOf } from './results.ts';
import { submit } from './submittable.ts';
import { transactionMethod } from './transaction.ts';
import type { Queryable } from './types.ts';

type Parser = (text: string) => unknown;

/** Drizzle takes any object for a pool if the name of its class contains "Pool", so this name must not. */
export class ClientSession extends EventEmitter implements TypeParsers {
  readonly user = USER;
  readonly database = USER;
  node = 0;
  readonly query = ((...args: unknown[]) =>
    dispatchQuery(args, (call) => this.run(call))) as Queryable['query'];
  readonly transaction = transactionMethod((call) => this.run(call));
  readonly close = (): Promise<void> => {
    this.#link?.close(() => new Error('the session is closed'));
    this.#onEnd(undefined);
    return Promise.resolve();
  };
  /** Sequelize listens here while it connects, and `pg.Pool` destroys the stream when connecting takes too long. */
  readonly connection = Object.assign(new EventEmitter(), { stream: { destroy: this.close } });
  /** Set by the pool for each checkout. */
  release: (destroy?: unknown) => void = () => undefined;
  /** Tells the pool that the session has ended. `error` is undefined if the application closed it. */
  onEnd: ((error: Error | undefined) => void) | undefined;
  readonly #open: () => Promise<Link>;
  readonly #types: TypeParsers | undefined;
  readonly #parsers = new Map<number, Parser>();
  /** The text of each named statement. */
  readonly #statements = new Map<string, string>();
  #link: Link | undefined;
  #hasEnded = false;

  constructor(open: () => Promise<Link>, types?: TypeParsers) {
    super();
    this.#types = types;
    this.#open = open;
  }

  get link(): Link {
    if (this.#link === undefined) throw new Error('the session is not connected');
    return this.#link;
  }

  get processID(): number | null {
    return this.#link?.processId ?? null;
  }

  get _queryable(): boolean {
    return this.#link?.isOpen === true;
  }

  connect(callback?: unknown): Promise<this> | undefined {
    return withCallback(this.#connect(), callback);
  }

  end(callback?: unknown): Promise<void> | undefined {
    return withCallback(this.close(), callback);
  }

  async run(call: Call): Promise<unknown> {
    if ('submit' in call) return submit(this.link, call, this);
    const { results, error } = await this.link.ask(this.#withText(call.request));
    if (error === undefined) return resultOf(results, call, call.types ?? this);
    // As in `pg`, the name of a statement that could not be prepared can be used again.
    if (call.request.name !== undefined && !this.link.hasPrepared(call.request.name)) {
      this.#statements.delete(call.request.name);
    }
    throw error;
  }

  getTransactionStatus(): string {
    return this.link.status;
  }

  getTypeParser(oid: number, format: 'text' | 'binary' = 'text'): Parser {
    return this.#parsers.get(oid) ?? (this.#types ?? defaultParsers()).getTypeParser(oid, format);
  }

  setTypeParser(oid: number, format: string | Parser, parser?: Parser): void {
    if (typeof format === 'function') this.#parsers.set(oid, format);
    else if (format === 'text' && parser !== undefined) this.#parsers.set(oid, parser);
  }

  escapeIdentifier(name: string): string {
    return `"${name.replaceAll('"', '""')}"`;
  }

  escapeLiteral(text: string): string {
    return `${text.includes('\\') ? ' E' : ''}'${text.replace(/['\\]/g, '$&$&')}'`;
  }

  async #connect(): Promise<this> {
    if (this.#link !== undefined) {
      throw new Error('Client has already been connected. You cannot reuse a client.');
    }
    const link = await this.#open();
    this.#link = link;
    this.node = link.node;
    link.listener = {
      onMessage: (message) => emitLater(this, message.name, message),
      onLost: (error) => void Promise.resolve().then(() => this.#onEnd(error)),
    };
    return this;
  }

  #onEnd(error: Error | undefined): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.onEnd?.(error);
    if (error !== undefined) emitLater(this, 'error', error);
    emitLater(this, 'end');
  }

  /** Adds the text to a request that has only the name of an earlier statement. */
  #withText(request: Request): Request {
    const { name = '', text, values } = request;
    if (name === '') return request;
    const known = this.#statements.get(name) ?? text;
    if (text !== '' && text !== known) {
      throw new Error(
        `Prepared statements must be unique - '${name}' was used for a different statement`,
      );
    }
    this.#statements.set(name, known);
    return { text: known, values, name };
  }
}

/** Emits an event outside the current call stack, which may be a node's. An event without a listener is dropped. */
export function emitLater(emitter: EventEmitter, event: string, ...args: unknown[]): void {
  void Promise.resolve().then(
    () => emitter.listenerCount(event) > 0 && emitter.emit(event, ...args),
  );
}
