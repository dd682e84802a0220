/**
 * A minimal client for the PostgreSQL wire protocol, built on pg-protocol's codec. `quorate sql`, the benchmarks and
 * the end-to-end tests use it. It runs one query at a time and returns values as text. It has no connection pooling and
 * no type conversion.
 */
import type net from 'node:net';
import { parse, serialize } from 'pg-protocol';
import type { BackendMessage, DatabaseError, Field } from 'pg-protocol/dist/messages.js';
import type { ConnectOptions, OpenSession } from './login.ts';
import { logIn, withSocket } from './login.ts';

export interface QueryResult {
  readonly columns: readonly string[];
  /** The type OID and type modifier of each column. A modifier of -1 means none. */
  readonly types: readonly (readonly [oid: number, modifier: number])[];
  readonly rows: readonly (readonly (string | null)[])[];
  /** The output of `COPY TO`, one element per CopyData message. */
  readonly copied: readonly string[];
  /** The command tag, for example `INSERT 0 1`. */
  readonly tag: string;
}

/** Receives the output of a query as it arrives, and supplies the input of its `COPY FROM STDIN`. */
export interface QueryStream {
  onResult(result: QueryResult): void;
  /** The bytes are valid only during the call. */
  onCopyData(bytes: Buffer): void;
  /** The input is read to its end even if the server rejects it earlier. */
  copyInput(isBinary: boolean): AsyncIterable<Buffer>;
}

interface OpenResult {
  readonly columns: string[];
  readonly types: [number, number][];
  readonly rows: (string | null)[][];
  readonly copied: string[];
  tag: string;
}

interface Pending {
  readonly results: OpenResult[];
  readonly stream: QueryStream | undefined;
  parameterTypes: readonly number[];
  error: DatabaseError | undefined;
  readonly resolve: (answered: Pending) => void;
  readonly reject: (error: Error) => void;
}

export class WireClient {
  readonly #socket: net.Socket;
  #pending: Pending | undefined;
  #closed: Error | undefined;
  readonly parameters: Map<string, string>;
  #copyInput = '';
  /** Settles when the input of the latest streamed `COPY` has been read. */
  #copying: Promise<void> | undefined;
  readonly processId: number;
  readonly secretKey: number;
  /** `I` if idle, `T` in a transaction block, and `E` in a failed one. */
  transactionStatus = 'I';
  /** Receives notices and warnings, which have the fields of an error. */
  onNotice: ((notice: DatabaseError) => void) | undefined;
  readonly options: ConnectOptions;

  constructor({ socket, options, parameters, processId, secretKey }: OpenSession) {
    this.#socket = socket;
    this.options = options;
    this.parameters = parameters;
    this.processId = processId;
    this.secretKey = secretKey;
    socket.on('error', (error) => this.#onClose(error));
    socket.on('close', () => this.#onClose(new Error('the connection was closed')));
    void parse(socket, (message) => this.#onMessage(message));
  }

  static async connect(options: ConnectOptions): Promise<WireClient> {
    return new WireClient(await logIn(options));
  }

  /** Runs a simple query and returns one result per statement. Rejects with pg-protocol's `DatabaseError`. */
  async query(text: string): Promise<QueryResult[]> {
    return (await this.#exchange(serialize.query(text))).results;
  }

  /** Runs a simple query whose text is already in the client's encoding. Rejects as `query` does. */
  async stream(text: Buffer, stream: QueryStream): Promise<void> {
    const head = Buffer.from('Q\0\0\0\0');
    head.writeInt32BE(text.length + 5, 1);
    this.#copying = undefined;
    await this.#exchange(Buffer.concat([head, text, Buffer.of(0)]), stream).finally(
      () => this.#copying,
    );
  }

  /** Returns the type OIDs that the server infers for a statement's parameters. */
  async parameterTypes(text: string): Promise<readonly number[]> {
    return (await this.#prepare(text)).parameterTypes;
  }

  /** Returns the result columns of a statement without running it. */
  async describe(text: string): Promise<Pick<QueryResult, 'columns' | 'types'>> {
    return (await this.#prepare(text)).results[0] ?? openResult();
  }

  #prepare(text: string): Promise<Pending> {
    const messages = [serialize.parse({ text }), serialize.describe({ type: 'S' })];
    return this.#exchange(Buffer.concat([...messages, serialize.sync()]));
  }

  /** Runs one statement through the extended query protocol, with parameters in text format. */
  async execute(text: string, values: readonly (string | null)[]): Promise<QueryResult> {
    const { results } = await this.#exchange(
      Buffer.concat([
        serialize.parse({ text }),
        serialize.bind({ values: [...values] }),
        serialize.describe({ type: 'P' }),
        serialize.execute(),
        serialize.sync(),
      ]),
    );
    return results[0] ?? openResult();
  }

  /** Runs a `COPY FROM STDIN` statement with `data` as its input. */
  copyIn(text: string, data: string): Promise<QueryResult[]> {
    this.#copyInput = data;
    return this.query(text);
  }

  /** Asks the server, on a new connection, to cancel the running query. The query then fails with 57014. */
  cancel(): Promise<void> {
    return withSocket(this.options, (socket) => {
      socket.on('error', () => socket.destroy());
      // A server that has stopped answering must not keep the process from exiting.
      socket.resume().end(serialize.cancel(this.processId, this.secretKey), () => socket.unref());
      return Promise.resolve();
    });
  }

  get isOpen(): boolean {
    return this.#closed === undefined;
  }

  close(): void {
    if (this.#closed === undefined) this.#socket.end(serialize.end());
  }

  /** Closes the socket without a Terminate message, like a client that crashes. A running query fails with `error`. */
  destroy(error?: Error): void {
    this.#socket.destroy(error);
  }

  #exchange(bytes: Buffer, stream?: QueryStream): Promise<Pending> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    if (this.#pending !== undefined)
      return Promise.reject(new Error('another query is already running on this connection'));
    return new Promise((resolve, reject) => {
      this.#pending = {
        results: [],
        stream,
        parameterTypes: [],
        error: undefined,
        resolve,
        reject,
      };
      this.#socket.write(bytes);
    });
  }

  #onMessage(message: BackendMessage): void {
    const pending = this.#pending;
    switch (message.name) {
      case 'parameterStatus': {
        const status = message as BackendMessage & {
          parameterName: string;
          parameterValue: string;
        };
        this.parameters.set(status.parameterName, status.parameterValue);
        return;
      }
      case 'rowDescription': {
        const { fields } = message as BackendMessage & { fields: readonly Field[] };
        const columns = fields.map((each) => each.name);
        const types = fields.map((each): [number, number] => [
          each.dataTypeID,
          each.dataTypeModifier,
        ]);
        pending?.results.push(openResult(columns, types));
        return;
      }
      case 'parameterDescription':
        if (pending !== undefined) {
          pending.parameterTypes = (
            message as BackendMessage & { dataTypeIDs: readonly number[] }
          ).dataTypeIDs;
        }
        return;
      case 'copyOutResponse':
        pending?.results.push(openResult());
        return;
      case 'copyData': {
        const { chunk } = message as BackendMessage & { chunk: Buffer };
        if (pending?.stream !== undefined) pending.stream.onCopyData(chunk);
        else pending?.results.at(-1)?.copied.push(chunk.toString());
        return;
      }
      case 'dataRow': {
        const { fields } = message as BackendMessage & { fields: (string | null)[] };
        pending?.results.at(-1)?.rows.push(fields);
        return;
      }
      case 'copyInResponse':
        if (pending?.stream !== undefined) {
          const { binary } = message as BackendMessage & { binary: boolean };
          this.#copying = this.#copyFrom(pending.stream.copyInput(binary), pending);
          // `stream` reports a failure once the server has answered.
          this.#copying.catch(() => undefined);
          return;
        }
        this.#socket.write(serialize.copyData(Buffer.from(this.#copyInput)));
        this.#socket.write(serialize.copyDone());
        return;
      case 'commandComplete':
        this.#onComplete((message as BackendMessage & { text: string }).text);
        return;
      case 'error':
        if (pending !== undefined) pending.error ??= message as unknown as DatabaseError;
        return;
      case 'notice':
        this.onNotice?.(message as unknown as DatabaseError);
        return;
      case 'readyForQuery':
        this.transactionStatus = (message as BackendMessage & { status: string }).status;
        this.#onReady();
        return;
      default:
        return;
    }
  }

  async #copyFrom(input: AsyncIterable<Buffer>, pending: Pending): Promise<void> {
    try {
      for await (const bytes of input) {
        if (!this.isOpen) return;
        if (pending.error !== undefined) continue;
        await new Promise((resolve) => this.#socket.write(serialize.copyData(bytes), resolve));
      }
      if (this.isOpen) this.#socket.write(serialize.copyDone());
    } catch (error) {
      if (this.isOpen) this.#socket.write(serialize.copyFail('the client cannot read the input'));
      throw error;
    }
  }

  #onComplete(tag: string): void {
    const results = this.#pending?.results;
    const last = results?.at(-1);
    if (last?.tag === '') last.tag = tag;
    else results?.push({ ...openResult(), tag });
    const stream = this.#pending?.stream;
    if (stream !== undefined) results?.splice(0).forEach((result) => stream.onResult(result));
  }

  #onReady(): void {
    const pending = this.#pending;
    this.#pending = undefined;
    if (pending === undefined) return;
    if (pending.error === undefined) pending.resolve(pending);
    else pending.reject(pending.error);
  }

  #onClose(error: Error): void {
    this.#closed ??= error;
    const pending = this.#pending;
    this.#pending = undefined;
    pending?.reject(pending.error ?? error);
  }
}

function openResult(columns: string[] = [], types: [number, number][] = []): OpenResult {
  return { columns, types, rows: [], copied: [], tag: '' };
}
