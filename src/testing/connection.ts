/** An in-memory connection to a node. It sends one request at a time and receives results in text format. */
import { serialize } from 'pg-protocol';
import type { Answer, PlainSocket } from '../app/client/client-connection.ts';
import { ClientConnection } from '../app/client/client-connection.ts';
import type { ServerMessage } from '../app/client/server-messages.ts';
import { DatabaseError } from './database-error.ts';
import type { WireValue } from './parameters.ts';
import type { ClusterRuntime } from './cluster-runtime.ts';
import { RealTimer } from './real-time.ts';

export type { Answer, TextResult } from '../app/client/client-connection.ts';

export interface Request {
  readonly text: string;
  readonly values: readonly WireValue[];
  /** The name of the prepared statement. Any name, even an empty one, selects the extended protocol. */
  readonly name?: string;
}

export interface LinkListener {
  onMessage(message: { readonly name: 'notice' | 'notification' }): void;
  /** Called once, when the connection closes. */
  onLost(error: Error): void;
}

/** Code that has temporarily taken over the byte stream of a connection. */
export interface Borrower {
  onData(bytes: Buffer): void;
  onLost(error: Error): void;
}

type Borrow = (send: (bytes: Buffer) => void, giveBack: () => void) => Borrower;

/** What a session needs from its connection. `explore` has its own implementation, which holds requests back. */
export interface Link {
  listener: LinkListener | undefined;
  readonly node: number;
  readonly processId: number | undefined;
  readonly isOpen: boolean;
  /** Whether the node is connected to a majority. */
  readonly canServe: boolean;
  /** The status in the last ReadyForQuery message: `I` when idle, `T` in a transaction, or `E` in a failed one. */
  readonly status: string;
  hasPrepared(name: string): boolean;
  /** Sends a request. The promise never rejects: failures are returned in `Answer.error`. */
  ask(request: Request): Promise<Answer>;
  /** Hands the byte stream to a borrower after all earlier requests. Later requests wait until it is given back. */
  lend(borrow: Borrow): Promise<void>;
  /** Closes the connection. `why` creates the error for the pending request and for all later ones. */
  close(why: () => Error): void;
}

export const USER = 'quorate';

const TIMER_MAX_MS = 2 ** 31 - 1;
const USE_A_DRIVER = 'connect a driver to the cluster URL instead';

export class Connection implements Link {
  readonly node: number;
  listener: LinkListener | undefined;
  readonly #runtime: ClusterRuntime;
  readonly #connection: ClientConnection<PlainSocket>;
  #last: Promise<unknown> = Promise.resolve();
  #loan: { readonly borrower: Borrower; readonly resolve: () => void } | undefined;
  #onClosed: ((connection: Connection) => void) | undefined;
  /** Set once the connection is closed. Creates the error for pending and later requests. */
  #end: (() => Error) | undefined;

  /** Connects to a node and completes the startup exchange. Rejects with `DatabaseError` on failure. */
  static async open(
    room: ClusterRuntime,
    node: number,
    onClosed?: (connection: Connection) => void,
  ): Promise<Connection> {
    const connection = new Connection(room, node);
    connection.#onClosed = onClosed;
    const { error } = await room.timeline.waitFor(
      connection.#connection.logIn({ user: USER, password: undefined }, { database: USER }),
    );
    if (error !== undefined) throw error;
    return connection;
  }

  private constructor(room: ClusterRuntime, node: number) {
    const lost = (): Error =>
      room.failure ??
      new DatabaseError('08006', `the connection to node ${node} was lost`, { severity: 'FATAL' });
    this.node = node;
    this.#runtime = room;
    this.#connection = new ClientConnection(
      (handlers) => {
        const socket = room.connect(node, {
          skipsPassword: true,
          onData: (bytes) => {
            this.#loan?.borrower.onData(Buffer.from(bytes));
            handlers.onData(bytes);
            const { failure } = this.#connection;
            if (failure !== undefined) this.close(() => failure);
            return true;
          },
          onClose: () => this.close(lost),
        });
        return { write: (bytes) => socket.send(bytes), close: () => socket.close() };
      },
      { lost, onMessage: (message, answer) => this.#onMessage(message, answer) },
    );
  }

  get processId(): number {
    return this.#connection.processId;
  }

  get status(): string {
    return this.#connection.status;
  }

  get isOpen(): boolean {
    return this.#end === undefined;
  }

  get canServe(): boolean {
    return this.#runtime.canServe(this.node);
  }

  hasPrepared(name: string): boolean {
    return this.#connection.prepared.has(name);
  }

  ask(request: Request): Promise<Answer> {
    const answer = this.#last.then(() => this.#send(request));
    this.#last = answer;
    return answer;
  }

  lend(borrow: Borrow): Promise<void> {
    const returned = this.#last.then(async () => {
      if (this.#end !== undefined) throw this.#end();
      // The borrower is treated like a driver with a socket: real time passes, and the process stays alive.
      const keepAlive = new RealTimer(TIMER_MAX_MS, () => undefined);
      this.#runtime.timeline.countSocket(1);
      try {
        await new Promise<void>((resolve) => {
          this.#loan = {
            borrower: borrow((bytes) => this.#connection.write(bytes), resolve),
            resolve,
          };
        });
      } finally {
        this.#loan = undefined;
        this.#runtime.timeline.countSocket(-1);
        keepAlive.cancel();
      }
    });
    this.#last = returned.catch(() => undefined);
    return returned;
  }

  close(why: () => Error): void {
    if (this.#end !== undefined) return;
    this.#end = why;
    this.#connection.close(why());
    this.#loan?.borrower.onLost(why());
    this.#loan?.resolve();
    this.#onClosed?.(this);
    this.listener?.onLost(why());
  }

  #send({ text, values, name }: Request): Promise<Answer> {
    if (this.#end !== undefined) return Promise.resolve({ results: [], error: this.#end() });
    return this.#runtime.timeline.waitFor(
      values.length === 0 && name === undefined
        ? this.#connection.query(text)
        : this.#connection.execute([[{ name: name ?? '', text }, values]], true),
    );
  }

  /** `answer` is undefined between requests, and while a borrower reads the messages. */
  #onMessage(message: ServerMessage, answer: Answer | undefined): void {
    if (message.name === 'notice' || message.name === 'notification') {
      this.listener?.onMessage(message);
    } else if (message.name === 'error') {
      const error = (): Error =>
        new DatabaseError(message.code ?? 'XX000', message.message, message);
      if (answer !== undefined) answer.error ??= error();
      if (message.severity === 'FATAL') this.close(error);
    } else if (answer !== undefined && message.name === 'copyInResponse') {
      this.#connection.write(serialize.copyFail(`query() cannot send COPY data; ${USE_A_DRIVER}`));
    } else if (answer !== undefined && message.name === 'copyOutResponse') {
      answer.error ??= new DatabaseError('0A000', `query() does not support COPY; ${USE_A_DRIVER}`);
    }
  }
}
