/**
 * A minimal PostgreSQL wire protocol client for an in-memory connection to a node. It sends one request at a time and
 * receives results in text format.
 */
import { serialize } from 'pg-protocol';
import type { Field, DatabaseError as WireError } from 'pg-protocol/dist/messages.js';
import { Parser } from 'pg-protocol/dist/parser.js';
import { DatabaseError } from './database-error.ts';
import type { ClientSocket } from './memory-socket.ts';
import type { WireValue } from './parameters.ts';
import type { ClusterRuntime } from './cluster-runtime.ts';
import { clearRealTimeout, setRealTimeout } from './real-time.ts';

export interface Request {
  readonly text: string;
  readonly values: readonly WireValue[];
  /** The name of the prepared statement. Any name, even an empty one, selects the extended protocol. */
  readonly name?: string;
}

export interface TextResult {
  readonly fields: readonly Field[];
  readonly rows: (string | null)[][];
  /** The command tag, such as `INSERT 0 1`. */
  tag: string;
}

export interface Answer {
  /** Results of the statements that succeeded. */
  readonly results: TextResult[];
  error: Error | undefined;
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

/** The pg-protocol backend messages that this client handles. */
type Message =
  | { readonly name: 'rowDescription'; readonly fields: readonly Field[] }
  | { readonly name: 'dataRow'; readonly fields: (string | null)[] }
  | { readonly name: 'commandComplete'; readonly text: string }
  | { readonly name: 'readyForQuery'; readonly status: string }
  | { readonly name: 'backendKeyData'; readonly processID: number }
  | { readonly name: 'notice' | 'notification' }
  | { readonly name: 'parseComplete' | 'copyInResponse' | 'copyOutResponse' }
  | ({ readonly name: 'error' } & Omit<WireError, 'name'>);

export const USER = 'quorate';

const TIMER_MAX_MS = 2 ** 31 - 1;

export class Connection implements Link {
  readonly node: number;
  listener: LinkListener | undefined;
  processId: number | undefined;
  status = 'I';
  readonly #runtime: ClusterRuntime;
  readonly #socket: ClientSocket;
  #pending: { readonly answer: Answer; readonly resolve: (answer: Answer) => void } | undefined;
  #result: TextResult | undefined;
  #last: Promise<unknown> = Promise.resolve();
  readonly #prepared = new Set<string>();
  /** The statement name in the latest request of the extended protocol. */
  #preparing = '';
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
    const { error } = await connection.#exchange(serialize.startup({ user: USER, database: USER }));
    if (error !== undefined) throw error;
    return connection;
  }

  private constructor(room: ClusterRuntime, node: number) {
    const parser = new Parser();
    this.node = node;
    this.#runtime = room;
    this.#socket = room.connect(node, {
      onData: (bytes) => {
        this.#loan?.borrower.onData(Buffer.from(bytes));
        parser.parse(bytes, (message) => this.#onMessage(message as Message));
        return true;
      },
      onClose: () => {
        const lost = `the connection to node ${node} was lost`;
        this.close(() => room.failure ?? new DatabaseError('08006', lost, { severity: 'FATAL' }));
      },
    });
  }

  get isOpen(): boolean {
    return this.#end === undefined;
  }

  get canServe(): boolean {
    return this.#runtime.canServe(this.node);
  }

  hasPrepared(name: string): boolean {
    return this.#prepared.has(name);
  }

  ask(request: Request): Promise<Answer> {
    const answer = this.#last.then(() => this.#exchange(this.#messagesOf(request)));
    this.#last = answer;
    return answer;
  }

  lend(borrow: Borrow): Promise<void> {
    const returned = this.#last.then(async () => {
      if (this.#end !== undefined) throw this.#end();
      // The borrower is treated like a driver with a socket: real time passes, and the process stays alive.
      const keepAlive = setRealTimeout(() => undefined, TIMER_MAX_MS);
      this.#runtime.timeline.countSocket(1);
      try {
        await new Promise<void>((resolve) => {
          this.#loan = { borrower: borrow((bytes) => this.#socket.send(bytes), resolve), resolve };
        });
      } finally {
        this.#loan = undefined;
        this.#runtime.timeline.countSocket(-1);
        clearRealTimeout(keepAlive);
      }
    });
    this.#last = returned.catch(() => undefined);
    return returned;
  }

  close(why: () => Error): void {
    if (this.#end !== undefined) return;
    this.#end = why;
    this.#socket.close();
    if (this.#pending !== undefined) this.#pending.answer.error ??= why();
    this.#answer();
    this.#loan?.borrower.onLost(why());
    this.#loan?.resolve();
    this.#onClosed?.(this);
    this.listener?.onLost(why());
  }

  #messagesOf({ text, values, name }: Request): Buffer {
    if (values.length === 0 && name === undefined) return serialize.query(text);
    const statement = name ?? '';
    this.#preparing = statement;
    return Buffer.concat([
      ...(this.#prepared.has(statement) ? [] : [serialize.parse({ text, name: statement })]),
      serialize.bind({ statement, values: [...values] }),
      serialize.describe({ type: 'P' }),
      serialize.execute(),
      serialize.sync(),
    ]);
  }

  #exchange(bytes: Buffer): Promise<Answer> {
    if (this.#end !== undefined) return Promise.resolve({ results: [], error: this.#end() });
    const answered = new Promise<Answer>((resolve) => {
      this.#pending = { answer: { results: [], error: undefined }, resolve };
    });
    this.#socket.send(bytes);
    return this.#runtime.timeline.waitFor(answered);
  }

  #answer(): void {
    this.#pending?.resolve(this.#pending.answer);
    this.#pending = undefined;
    this.#result = undefined;
  }

  #onMessage(message: Message): void {
    switch (message.name) {
      case 'rowDescription':
        this.#result = { fields: message.fields, rows: [], tag: '' };
        return;
      case 'dataRow':
        this.#result?.rows.push(message.fields);
        return;
      case 'commandComplete': {
        const { fields = [], rows = [] } = this.#result ?? {};
        this.#pending?.answer.results.push({ fields, rows, tag: message.text });
        this.#result = undefined;
        return;
      }
      case 'parseComplete':
        if (this.#preparing !== '' && this.#loan === undefined) this.#prepared.add(this.#preparing);
        return;
      case 'backendKeyData':
        this.processId = message.processID;
        return;
      case 'notice':
      case 'notification':
        this.listener?.onMessage(message);
        return;
      case 'copyInResponse':
        if (this.#loan !== undefined) return;
        this.#socket.send(
          serialize.copyFail(
            'query() cannot send COPY data; connect a driver to the cluster URL instead',
          ),
        );
        return;
      case 'copyOutResponse':
        this.#onError(
          new DatabaseError(
            '0A000',
            'query() does not support COPY; connect a driver to the cluster URL instead',
          ),
        );
        return;
      case 'error': {
        const error = (): Error =>
          new DatabaseError(message.code ?? 'XX000', message.message, message);
        this.#onError(error());
        if (message.severity === 'FATAL') this.close(error);
        return;
      }
      case 'readyForQuery':
        this.status = message.status;
        this.#answer();
        return;
      default:
        return;
    }
  }

  #onError(error: Error): void {
    if (this.#pending !== undefined) this.#pending.answer.error ??= error;
  }
}
