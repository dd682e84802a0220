/**
 * The client's side of PostgreSQL's wire protocol, on any socket: framing, the TLS request, the login, simple and
 * extended queries, and the input of COPY. Every client in the project is built on it. It uses no timers, so each
 * client brings its own time limits.
 *
 * A request is a series of messages that the server ends with one ReadyForQuery. Requests can be pipelined, except
 * during COPY, and are answered in order. Their promises never reject: a failure is in `Answer.error`.
 */
import { serialize } from 'pg-protocol';
import type { BackendMessage, Field } from 'pg-protocol/dist/messages.js';
import { Parser } from 'pg-protocol/dist/parser.js';
import { ByteQueue } from '../../../base/collections/byte-queue.ts';
import type { DialedSocket, DialHandlers } from '../../../base/env/dialer.ts';
import type { Credentials } from './authenticator.ts';
import { Authenticator } from './authenticator.ts';
import type { Row, ServerMessage } from './server-messages.ts';
import { ClientError, malformed, WRONG_PROTOCOL } from './server-messages.ts';

/** The part of the socket port that a connection needs. */
export interface PlainSocket {
  write(bytes: Buffer): void;
  close(): void;
}

export interface TextResult {
  readonly fields: readonly Field[];
  readonly rows: Row[];
  /** The command tag, such as `INSERT 0 1`. */
  tag: string;
}

export interface Answer {
  /** The results of the statements that succeeded, if the request's reader collects them. */
  readonly results: TextResult[];
  /** The server's first error, or else the reason why the connection ended before ReadyForQuery. */
  error: Error | undefined;
}

/** An answer that is still arriving. */
export interface OpenAnswer extends Answer {
  /** The result of the running statement. */
  current: TextResult | undefined;
}

/** Sees each message of an answer before the connection acts on it. */
export type Reader = (message: ServerMessage, answer: OpenAnswer) => void;

/** A statement with an empty name is parsed for every execution, and any other once per connection. */
export interface Statement {
  readonly name: string;
  readonly text: string;
}

export type Execution = readonly [Statement, readonly (string | Buffer | null)[]];

export interface ConnectionHooks {
  /** Returns the error for a connection that the server or the network has ended. */
  readonly lost: (reason: string, cause: Error | undefined) => Error;
  /** Sees every message before the reader does, including those that arrive between requests. */
  readonly onMessage?: (message: ServerMessage, answer: Answer | undefined) => void;
  /** Schedules a write. All requests that are made until then go out together. By default each is written at once. */
  readonly deferWrite?: (write: () => void) => void;
}

interface Request extends OpenAnswer {
  readonly reader: Reader;
  /** The statements whose Parse this request has sent and the server has not confirmed, in order. */
  readonly parsing: Statement[] | undefined;
  readonly resolve: (answer: Answer) => void;
}

/** The type byte and the length. */
const HEADER_BYTES = 5;
/** PostgreSQL sends no longer message. */
const MESSAGE_BYTES_MAX = 1 << 30;
/** As in libpq, only these types may be long: data, descriptions, errors, notices and notifications. */
const LONG_TYPES = new Set(Buffer.from('dDTtENA'));
const SHORT_BYTES_MAX = 30_000;
/** PostgreSQL reports about 15 settings. Further names are ignored. */
const PARAMETERS_MAX = 1000;
/** The input of a COPY that can be on its way in the buffers of kernels and proxies. */
const BUFFERED_BYTES_MAX = 16 << 20;
const NO_FIELDS: readonly Field[] = [];
const DESCRIBE_PORTAL = serialize.describe({ type: 'P' });
const EXECUTE = serialize.execute();
const SYNC = serialize.sync();

/** The default reader. It gathers the rows of each statement into `answer.results`. */
export function collect(message: ServerMessage, answer: OpenAnswer): void {
  if (message.name === 'rowDescription') {
    answer.current = { fields: message.fields, rows: [], tag: '' };
  } else if (message.name === 'dataRow') {
    (answer.current ??= emptyResult()).rows.push(message.fields);
  } else if (message.name === 'commandComplete') {
    const result = answer.current ?? emptyResult();
    result.tag = message.text;
    answer.results.push(result);
    answer.current = undefined;
  }
}

export function emptyResult(): TextResult {
  return { fields: NO_FIELDS, rows: [], tag: '' };
}

export class ClientConnection<Socket extends PlainSocket = DialedSocket> {
  readonly socket: Socket;
  /** The settings that the server has reported. */
  readonly parameters = new Map<string, string>();
  /** The text of each statement that is prepared or whose Parse is in flight, by name. */
  readonly prepared = new Map<string, string>();
  /** The session's key for cancel requests. Both are 0 before the login. */
  processId = 0;
  secretKey = 0;
  /** From the last ReadyForQuery: `I` if idle, `T` in a transaction block, and `E` in a failed one. */
  status = 'I';
  /** Increases whenever data arrives, or the socket takes input of a COPY. */
  progress = 0;
  /** The bytes that have been sent since data last arrived, and that may not have reached the server yet. */
  unansweredBytes = 0;
  /** True while a COPY waits for its own input, and not for the server. */
  isReadingInput = false;
  readonly #hooks: ConnectionHooks;
  readonly #parser = new Parser();
  /** The start of a message whose end has not arrived. */
  readonly #partial = new ByteQueue();
  readonly #requests: Request[] = [];
  #outbox: Buffer[] = [];
  /** Inspects the next bytes before they are framed. Returns false if they must not be framed. */
  #inspect: ((start: string) => boolean) | undefined;
  #failure: Error | undefined;

  constructor(dial: (handlers: DialHandlers) => Socket, hooks: ConnectionHooks) {
    this.#hooks = hooks;
    this.socket = dial({
      onData: (bytes) => this.#onData(bytes),
      onClose: (reason, cause) => this.close(hooks.lost(reason, cause)),
    });
  }

  /** Why the connection has ended, or undefined while it is open. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  get isBusy(): boolean {
    return this.#requests.length > 0;
  }

  /** Returns whether the server agrees to TLS, which the caller must then start. Rejects if the connection fails. */
  async requestTls(): Promise<boolean> {
    let isAgreed = false;
    this.#inspect = (start) => {
      // Any further byte was not encrypted, and must not be taken for a part of the TLS session.
      this.#inspect = () => this.#refuse();
      if (start !== 'S' && start !== 'N') return this.#refuse();
      isAgreed = start === 'S';
      this.#finish();
      return false;
    };
    const { error } = await this.request(serialize.requestSsl());
    if (error !== undefined) throw error;
    return isAgreed;
  }

  /** Sends the startup message, to which pg-protocol adds `client_encoding=UTF8`. A failure closes the connection. */
  logIn(credentials: Credentials, settings: Readonly<Record<string, string>>): Promise<Answer> {
    const authenticator = new Authenticator(credentials);
    const fail = (error: unknown): void => this.close(error as Error);
    this.#inspect = (start) => {
      this.#inspect = undefined;
      // The first message is an authentication request or an error, and its length is below 16 MiB.
      return /^[RE]\0?$/.test(start) || this.#refuse();
    };
    return this.request(serialize.startup({ user: credentials.user, ...settings }), (message) => {
      try {
        if (message.name === 'error') throw message;
        const reply = authenticator.answer(message);
        if (reply !== undefined) Promise.resolve(reply).then((bytes) => this.write(bytes), fail);
      } catch (error) {
        fail(error);
      }
    });
  }

  /** Runs a simple query. A `Buffer` is text in the client's encoding. */
  query(text: string | Buffer, reader?: Reader): Promise<Answer> {
    if (typeof text === 'string') return this.request(serialize.query(text), reader);
    const bytes = Buffer.concat([Buffer.from('Q\0\0\0\0'), text, Buffer.of(0)]);
    bytes.writeInt32BE(bytes.length - 1, 1);
    return this.request(bytes, reader);
  }

  /** Runs statements through the extended protocol, before one Sync. Results have fields only if `describes` is set. */
  execute(executions: readonly Execution[], describes: boolean, reader?: Reader): Promise<Answer> {
    const parts: Buffer[] = [];
    let parsing: Statement[] | undefined;
    for (const [statement, values] of executions) {
      const { name, text } = statement;
      if (name === '' || !(this.prepared.has(name) || parsing?.includes(statement) === true)) {
        (parsing ??= []).push(statement);
        parts.push(serialize.parse({ name, text }));
      }
      parts.push(serialize.bind({ statement: name, values: values as unknown[] }));
      if (describes) parts.push(DESCRIBE_PORTAL);
      parts.push(EXECUTE);
    }
    parts.push(SYNC);
    return this.request(Buffer.concat(parts), reader, parsing);
  }

  /** Sends the messages of one request. `parsing` lists the statements for which they contain a Parse. */
  request(bytes: Buffer, reader: Reader = collect, parsing?: Statement[]): Promise<Answer> {
    if (this.#failure !== undefined) return Promise.resolve({ results: [], error: this.#failure });
    parsing?.forEach(({ name, text }) => name !== '' && this.prepared.set(name, text));
    return new Promise((resolve) => {
      this.#requests.push({
        results: [],
        error: undefined,
        current: undefined,
        reader,
        parsing,
        resolve,
      });
      this.write(bytes);
    });
  }

  /**
   * Answers CopyInResponse. The input is read to its end even if the server rejects it earlier. If reading fails, the
   * server gets `explain`'s reason, and the promise rejects.
   */
  async copyIn(
    this: ClientConnection<Socket & { send(bytes: Buffer): Promise<unknown> }>,
    input: AsyncIterable<Buffer> | Iterable<Buffer>,
    explain: (error: unknown) => string,
  ): Promise<void> {
    const [request] = this.#requests;
    try {
      this.isReadingInput = true;
      for await (const bytes of input) {
        if (this.#failure !== undefined) return;
        if (request?.error !== undefined) continue;
        this.isReadingInput = false;
        this.unansweredBytes = Math.min(this.unansweredBytes, BUFFERED_BYTES_MAX) + bytes.length;
        await this.socket.send(serialize.copyData(bytes));
        this.progress++;
        this.isReadingInput = true;
      }
      this.write(serialize.copyDone());
    } catch (error) {
      this.write(serialize.copyFail(explain(error)));
      throw error;
    } finally {
      this.isReadingInput = false;
    }
  }

  /** Sends messages that have no answer of their own. Does nothing if the connection has ended. */
  write(bytes: Buffer): void {
    const { deferWrite } = this.#hooks;
    if (this.#failure !== undefined) return;
    this.unansweredBytes += bytes.length;
    if (deferWrite === undefined) this.socket.write(bytes);
    else if (this.#outbox.push(bytes) === 1) deferWrite(this.#flush);
  }

  /** Closes the socket. Requests in progress and all later ones fail with `error`. */
  close(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#flush();
    this.#failure = error;
    this.socket.close();
    for (const request of this.#requests) request.error ??= error;
    while (this.isBusy) this.#finish();
  }

  readonly #flush = (): void => {
    const outbox = this.#outbox;
    if (outbox[0] === undefined) return;
    this.#outbox = [];
    this.socket.write(outbox.length === 1 ? outbox[0] : Buffer.concat(outbox));
  };

  #refuse(): false {
    this.close(new ClientError('protocol', WRONG_PROTOCOL));
    return false;
  }

  #onData(chunk: Buffer): void {
    if (this.#failure !== undefined) return;
    this.progress++;
    this.unansweredBytes = 0;
    if (this.#inspect?.(chunk.toString('latin1', 0, 2)) === false) return;
    const partial = this.#partial;
    const isContinued = partial.length > 0;
    if (isContinued) partial.append(chunk);
    const bytes = isContinued ? partial.peek() : chunk;
    let end = 0;
    let isValid = true;
    while (end + HEADER_BYTES <= bytes.length) {
      const length = bytes.readUInt32BE(end + 1);
      const isLong = length > SHORT_BYTES_MAX;
      isValid = isLong
        ? length <= MESSAGE_BYTES_MAX && LONG_TYPES.has(bytes[end] ?? 0)
        : length >= 4;
      if (!isValid || end + length >= bytes.length) break;
      end += 1 + length;
    }
    if (isContinued) partial.skip(end);
    else if (end < bytes.length) partial.append(bytes.subarray(end));
    this.#dispatch(end === bytes.length ? bytes : bytes.subarray(0, end));
    if (!isValid) this.#refuse();
  }

  /** Takes whole messages. The parser then keeps no buffer, so the data of a CopyData message stays valid. */
  #dispatch(bytes: Buffer): void {
    const messages: BackendMessage[] = [];
    let failure: ClientError | undefined;
    try {
      this.#parser.parse(bytes, (message) => void messages.push(message));
    } catch (error) {
      const at = messages.reduce((sum, { length }) => sum + 1 + length, 0);
      failure =
        bytes.toString('latin1', at, at + 1) === 'R'
          ? new ClientError('unknown_method', 'the authentication method is not supported')
          : malformed(error);
    }
    for (const message of messages) {
      if (this.#failure === undefined) this.#onMessage(message as ServerMessage);
    }
    if (failure !== undefined) this.close(failure);
  }

  #onMessage(message: ServerMessage): void {
    const request = this.#requests[0];
    this.#hooks.onMessage?.(message, request);
    request?.reader(message, request);
    switch (message.name) {
      case 'readyForQuery':
        this.status = message.status;
        this.#finish();
        return;
      case 'parseComplete':
        request?.parsing?.shift();
        return;
      case 'error':
        if (request !== undefined) request.error ??= message;
        return;
      case 'parameterStatus':
        if (this.parameters.size >= PARAMETERS_MAX) return;
        this.parameters.set(message.parameterName, message.parameterValue);
        return;
      case 'backendKeyData':
        this.processId = message.processID;
        this.secretKey = message.secretKey;
        return;
      default:
        return;
    }
  }

  #finish(): void {
    const request = this.#requests.shift();
    request?.parsing?.forEach(({ name }) => this.prepared.delete(name));
    request?.resolve(request);
  }
}
