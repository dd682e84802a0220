/**
 * One session of a client in an `explore` run. Its requests are held back until the plan releases them, and its
 * connection is opened with the first one. The link of a client's shared session replaces a lost connection between
 * transactions, never inside one. Any other link ends with its connection, as a checked-out `pg` client does.
 */
import type { ClusterRuntime } from '../cluster-runtime.ts';
import type { Answer, Link, LinkListener, Request } from '../connection.ts';
import { Connection } from '../connection.ts';
import { DatabaseError } from '../database-error.ts';
import type { Exchange, HistoryEvent } from './history.ts';
import { isTransientError } from './history.ts';

const BEGINS = /^\s*(begin|start)\b/i;
const ENDS = /^\s*(commit|end|abort|rollback(?!.*\bto\b))\b/is;

export interface LinkContext {
  readonly room: ClusterRuntime;
  readonly history: HistoryEvent[];
  readonly client: string;
  /** Resolves after the plan has released the request and `send` has been answered. */
  hold(link: ClientLink, request: Request): Promise<Answer>;
}

export class ClientLink implements Link {
  listener: LinkListener | undefined;
  node: number;
  readonly #context: LinkContext;
  /** Numbers the client's sessions. The shared one is 0. */
  readonly #session: number;
  #connection: Connection | undefined;
  #end: (() => Error) | undefined;

  constructor(context: LinkContext, session: number, node: number) {
    this.#context = context;
    this.#session = session;
    this.node = node;
  }

  get isOpen(): boolean {
    return this.#end === undefined;
  }

  get canServe(): boolean {
    return this.#isShared || (this.#connection?.canServe ?? true);
  }

  get status(): string {
    return this.#connection?.status ?? 'I';
  }

  get processId(): number | undefined {
    return this.#connection?.processId;
  }

  get #isShared(): boolean {
    return this.#session === 0;
  }

  hasPrepared(name: string): boolean {
    return this.#connection?.hasPrepared(name) === true;
  }

  ask(request: Request): Promise<Answer> {
    return this.#context.hold(this, request);
  }

  lend(): Promise<void> {
    return Promise.reject(
      new Error('the clients of explore() cannot use cursor objects or COPY streams'),
    );
  }

  close(why: () => Error): void {
    this.#end ??= why;
    this.#disconnect();
  }

  async open(): Promise<Connection> {
    const connection = await Connection.open(this.#context.room, this.node);
    this.#connection = connection;
    if (this.#end !== undefined) this.#disconnect();
    connection.listener = {
      onMessage: (message) => this.listener?.onMessage(message),
      onLost: (error) => this.#onLost(error),
    };
    return connection;
  }

  /** Sends a request that the plan has released, and records it in the history. */
  async send(request: Request): Promise<Answer> {
    const { room, history, client } = this.#context;
    const old = this.#connection;
    const canReplace = old?.status === 'I' || BEGINS.test(request.text);
    if (this.#isShared && old?.isOpen === false && canReplace) this.#disconnect();
    if (this.#connection === undefined && (this.#isShared || !room.canServe(this.node))) {
      this.node = room.bestNode();
    }
    const session = this.#session;
    const exchange: Exchange = {
      client,
      session,
      node: this.node,
      request,
      answer: undefined,
      isLast: false,
    };
    history.push({ kind: 'sent', exchange });
    const answer = await this.#answerTo(request);
    const { isOpen = false, status = 'I' } = this.#connection ?? {};
    exchange.answer = answer;
    exchange.isLast = !isOpen || status === 'I';
    history.push({ kind: 'answered', exchange });
    const isBetween = status === 'I' || (!isOpen && ENDS.test(request.text));
    const isPartitioned = isTransientError(answer.error) && !room.canServe(this.node);
    if (this.#isShared && isBetween && (!isOpen || isPartitioned)) this.#disconnect();
    return answer;
  }

  async #answerTo(request: Request): Promise<Answer> {
    if (this.#end !== undefined) return { results: [], error: this.#end() };
    try {
      return await (this.#connection ?? (await this.open())).ask(request);
    } catch (error) {
      this.#onLost(error as Error);
      return { results: [], error: error as Error };
    }
  }

  #onLost(error: Error): void {
    if (this.#isShared || this.#end !== undefined) return;
    this.#end = () => error;
    this.listener?.onLost(error);
  }

  /** A statement that is still running may yet commit, so it fails like one whose connection was lost. */
  #disconnect(): void {
    this.#connection?.close(() => new DatabaseError('08003', 'the client has closed the session'));
    this.#connection = undefined;
  }
}
