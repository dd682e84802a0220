/**
 * A minimal client for the PostgreSQL wire protocol. It shares the machine with the database, so it is designed to use
 * little CPU. Named statements are parsed once per session, results are text, no Describe is sent, and all calls from
 * one event-loop iteration go out in one write.
 *
 * Calls can be pipelined, except during COPY. Each has its own Sync, and responses arrive in call order. A failed call
 * does not affect later calls. After the connection is lost, every call rejects with 08006. COPY TO and notices are not
 * supported.
 */
import type net from 'node:net';
import process from 'node:process';
import { parse, serialize } from 'pg-protocol';
import type { BackendMessage, DatabaseError } from 'pg-protocol/dist/messages.js';
import type { Field, Result, Statement } from '../workload.ts';
import { SqlFailure } from '../workload.ts';
import type { DriverSession, Endpoint } from './target.ts';
import { logIn } from '../../src/app/client/login.ts';

type Call = readonly [Statement, readonly Field[]];

interface Pending {
  readonly results: Result[];
  rows: Field[][];
  error: SqlFailure | undefined;
  /** Statements for which this call sent a Parse, in order. */
  readonly parsing: readonly Statement[];
  parsedCount: number;
  readonly onCopyIn: (() => void) | undefined;
  readonly resolve: (results: Result[]) => void;
  readonly reject: (error: SqlFailure) => void;
}

const CONNECT_MAX_MS = 10_000;
/** Rows are batched into CopyData messages of about this size. */
const COPY_MESSAGE_BYTES = 32_768;
const NOTHING: readonly Statement[] = [];
const EXECUTE = serialize.execute();
const SYNC = serialize.sync();
const EXECUTE_SYNC = Buffer.concat([EXECUTE, SYNC]);

/**
 * Opens a session. Rejects with 08001 if it cannot connect, or with the server's error if the server refuses the
 * session.
 */
export async function connectSession(endpoint: Endpoint): Promise<WireSession> {
  const { host, port, options } = endpoint;
  const settings = { ...endpoint.settings, ...(options !== undefined && { options }) };
  try {
    return new WireSession(
      (await logIn({ timeoutMs: CONNECT_MAX_MS, ...endpoint, settings })).socket,
    );
  } catch (cause) {
    const error = cause as DatabaseError;
    if (error.severity !== undefined) throw failureOf(error);
    const isLost = ['closed', 'ECONNRESET', 'EPIPE'].includes(error.code ?? '');
    throw new SqlFailure(
      isLost ? '08006' : '08001',
      `cannot connect to ${host}:${port}: ${error.message}`,
    );
  }
}

export class WireSession implements DriverSession {
  readonly #socket: net.Socket;
  /** Statements that are prepared in this session or whose Parse is in flight, by name. */
  readonly #prepared = new Map<string, Statement>();
  /** Calls that are waiting for their responses, in order. */
  #waiting: Pending[] = [];
  /** Messages queued in the current event-loop iteration. */
  #outbox: Buffer[] = [];
  #closed: SqlFailure | undefined;
  /** Transaction status from the last ReadyForQuery: idle (I), in a transaction block (T), or in a failed block (E). */
  #status = 'I';

  constructor(socket: net.Socket) {
    this.#socket = socket;
    socket.on('error', (error) => this.#onClose(error.message));
    socket.on('close', () => this.#onClose('the connection was closed'));
    parse(socket, (message) => this.#onMessage(message)).catch((error: unknown) => {
      this.#onClose(String(error));
    });
  }

  get isInTransaction(): boolean {
    return this.#status !== 'I';
  }

  get isClosed(): boolean {
    return this.#closed !== undefined;
  }

  async execute(statement: Statement, values: readonly Field[]): Promise<Result> {
    const bind = bindOf(statement, values);
    const parsing = this.#isPrepared(statement) ? NOTHING : [statement];
    const parts = [...parsing.map(parseOf), bind, EXECUTE_SYNC];
    const [result] = await this.#exchange(Buffer.concat(parts), parsing);
    return result ?? { rows: [], tag: '' };
  }

  pipeline(calls: readonly Call[]): Promise<Result[]> {
    const parts: Buffer[] = [];
    const parsing: Statement[] = [];
    for (const [statement, values] of calls) {
      if (!this.#isPrepared(statement) && !parsing.includes(statement)) {
        parsing.push(statement);
        parts.push(parseOf(statement));
      }
      parts.push(bindOf(statement, values), EXECUTE);
    }
    parts.push(SYNC);
    return this.#exchange(Buffer.concat(parts), parsing);
  }

  query(text: string): Promise<Result[]> {
    return this.#exchange(serialize.query(text), NOTHING);
  }

  async copyIn(text: string, chunks: Iterable<string>): Promise<Result> {
    const onCopyIn = (): void => void this.#copyAll(chunks);
    const [result] = await this.#exchange(serialize.query(text), NOTHING, onCopyIn);
    return result ?? { rows: [], tag: '' };
  }

  close(): void {
    if (this.#closed !== undefined) return;
    const isBusy = this.#pending !== undefined;
    this.#flush();
    this.#onClose('the driver closed the connection');
    if (isBusy) this.#socket.destroy();
    else this.#socket.end(serialize.end());
  }

  /** Sends the COPY data. It stops early if the server reports an error. */
  async #copyAll(chunks: Iterable<string>): Promise<void> {
    const pending = this.#pending;
    let gathered = '';
    try {
      for (const chunk of chunks) {
        gathered += chunk;
        if (gathered.length < COPY_MESSAGE_BYTES) continue;
        if (!this.#socket.write(serialize.copyData(Buffer.from(gathered)))) await this.#drained();
        gathered = '';
        if (this.#pending !== pending || pending?.error !== undefined) return;
      }
    } catch (error) {
      // Generating the rows failed. Send CopyFail, to which the server responds with an error.
      this.#socket.write(serialize.copyFail(String(error)));
      return;
    }
    if (gathered !== '') this.#socket.write(serialize.copyData(Buffer.from(gathered)));
    this.#socket.write(serialize.copyDone());
  }

  #drained(): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        this.#socket.off('drain', done);
        this.#socket.off('close', done);
        resolve();
      };
      this.#socket.once('drain', done);
      this.#socket.once('close', done);
      if (this.#socket.destroyed) done();
    });
  }

  #isPrepared(statement: Statement): boolean {
    const known = this.#prepared.get(statement.name);
    if (known === undefined) return false;
    if (known.text === statement.text) return true;
    throw new Error(`two statements are named ${statement.name}`);
  }

  #exchange(
    bytes: Buffer,
    parsing: readonly Statement[],
    onCopyIn?: () => void,
  ): Promise<Result[]> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    const isCopying = this.#waiting.at(-1)?.onCopyIn !== undefined;
    if (isCopying || (onCopyIn !== undefined && this.#pending !== undefined)) {
      throw new Error('another call is already running in this session');
    }
    for (const statement of parsing) this.#prepared.set(statement.name, statement);
    return new Promise((resolve, reject) => {
      this.#waiting.push({
        results: [],
        rows: [],
        error: undefined,
        parsing,
        parsedCount: 0,
        onCopyIn,
        resolve,
        reject,
      });
      // Flush on the next tick, so that calls from other clients go out in the same write.
      if (this.#outbox.length === 0) process.nextTick(() => this.#flush());
      this.#outbox.push(bytes);
    });
  }

  #flush(): void {
    const [first, ...others] = this.#outbox;
    if (first === undefined) return;
    this.#outbox = [];
    this.#socket.write(others.length === 0 ? first : Buffer.concat([first, ...others]));
  }

  get #pending(): Pending | undefined {
    return this.#waiting[0];
  }

  #onMessage(message: BackendMessage): void {
    const pending = this.#pending;
    if (pending === undefined) {
      // With no call pending, the server sends only notices or a fatal error before it disconnects.
      if (message.name === 'error') this.#onClose((message as unknown as DatabaseError).message);
      return;
    }
    switch (message.name) {
      case 'dataRow':
        pending.rows.push((message as BackendMessage & { fields: Field[] }).fields);
        return;
      case 'commandComplete':
        pending.results.push({
          rows: pending.rows,
          tag: (message as BackendMessage & { text: string }).text,
        });
        pending.rows = [];
        return;
      case 'emptyQuery':
        pending.results.push({ rows: [], tag: '' });
        return;
      case 'parseComplete':
        pending.parsedCount++;
        return;
      case 'error':
        pending.error ??= failureOf(message as unknown as DatabaseError);
        return;
      case 'readyForQuery':
        this.#onReady(pending, (message as BackendMessage & { status: string }).status);
        return;
      case 'copyInResponse':
        pending.onCopyIn?.();
        return;
      default:
        return;
    }
  }

  #onReady(pending: Pending, status: string): void {
    this.#status = status;
    this.#waiting.shift();
    for (const { name } of pending.parsing.slice(pending.parsedCount)) this.#prepared.delete(name);
    if (pending.error === undefined) pending.resolve(pending.results);
    else pending.reject(pending.error);
  }

  #onClose(why: string): void {
    this.#closed ??= new SqlFailure('08006', why);
    this.#status = 'I';
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#outbox = [];
    for (const pending of waiting) pending.reject(pending.error ?? this.#closed);
  }
}

function parseOf({ name, text }: Statement): Buffer {
  return serialize.parse({ name, text });
}

function bindOf({ name }: Statement, values: readonly Field[]): Buffer {
  return serialize.bind({ statement: name, values: values as Field[] });
}

function failureOf({ code, message, detail }: DatabaseError): SqlFailure {
  return new SqlFailure(code ?? 'XX000', detail === undefined ? message : `${message}: ${detail}`);
}
