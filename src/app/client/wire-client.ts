/**
 * The client of the commands, such as `quorate sql`, and of the end-to-end tests. It runs one query at a time and
 * returns values as text. It has no connection pooling and no type conversion.
 */
import type { DatabaseError } from 'pg-protocol';
import { serialize } from 'pg-protocol';
import { nodeScheduler } from '../../../base/env/node/node-scheduler.ts';
import type { Answer, Reader, TextResult } from './client-connection.ts';
import { collect, emptyResult } from './client-connection.ts';
import type { ConnectOptions, TcpConnection } from './login.ts';
import { cancelQuery, CLOSED, logIn } from './login.ts';
import type { MonitorPorts } from './reply-monitor.ts';
import { ReplyMonitor, SILENT_SERVER } from './reply-monitor.ts';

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
  copyInput(isBinary: boolean): AsyncIterable<Buffer> | Iterable<Buffer>;
}

export class WireClient {
  readonly options: ConnectOptions;
  /** Receives notices and warnings, which have the fields of an error. */
  onNotice: ((notice: DatabaseError) => void) | undefined;
  #connection!: TcpConnection;

  private constructor(options: ConnectOptions) {
    this.options = options;
  }

  static async connect(options: ConnectOptions): Promise<WireClient> {
    const client = new WireClient(options);
    await client.openSession();
    return client;
  }

  /** Connects and logs in. Call it again only after the connection has closed. */
  async openSession(): Promise<void> {
    this.#connection = await logIn(this.options, {
      onMessage: (message) => {
        if (message.name === 'notice') this.onNotice?.(message);
      },
    });
  }

  get parameters(): ReadonlyMap<string, string> {
    return this.#connection.parameters;
  }

  get processId(): number {
    return this.#connection.processId;
  }

  get secretKey(): number {
    return this.#connection.secretKey;
  }

  /** `I` if idle, `T` in a transaction block, and `E` in a failed one. */
  get transactionStatus(): string {
    return this.#connection.status;
  }

  get isOpen(): boolean {
    return this.#connection.failure === undefined;
  }

  /** Runs a simple query and returns one result per statement. Rejects with pg-protocol's `DatabaseError`. */
  query(text: string): Promise<QueryResult[]> {
    return this.copyIn(text, '');
  }

  /** Runs a `COPY FROM STDIN` statement with `data` as its input. */
  copyIn(text: string, data: string): Promise<QueryResult[]> {
    return this.#gather((reader) => this.#connection.query(text, reader), data);
  }

  /** Runs one statement through the extended query protocol, with parameters in text format. */
  async execute(text: string, values: readonly (string | null)[]): Promise<QueryResult> {
    const executions = [[{ name: '', text }, values] as const];
    const [result] = await this.#gather(
      (reader) => this.#connection.execute(executions, true, reader),
      '',
    );
    return result ?? resultOf(emptyResult());
  }

  /** Runs a simple query whose text is already in the client's encoding. Rejects as `query` does. */
  stream(text: Buffer, stream: QueryStream): Promise<void> {
    return this.#stream((reader) => this.#connection.query(text, reader), stream);
  }

  /** Returns the types that the server infers for a statement's parameters and columns, without running it. */
  async describe(
    text: string,
  ): Promise<Pick<QueryResult, 'columns' | 'types'> & { parameterTypes: readonly number[] }> {
    const bytes = Buffer.concat([
      serialize.parse({ text }),
      serialize.describe({ type: 'S' }),
      serialize.sync(),
    ]);
    let parameterTypes: readonly number[] = [];
    let { fields } = emptyResult();
    await this.#ask(() =>
      this.#connection.request(bytes, (message) => {
        if (message.name === 'parameterDescription') parameterTypes = message.dataTypeIDs;
        else if (message.name === 'rowDescription') fields = message.fields;
      }),
    );
    return { ...resultOf({ fields, rows: [], tag: '' }), parameterTypes };
  }

  async parameterTypes(text: string): Promise<readonly number[]> {
    return (await this.describe(text)).parameterTypes;
  }

  cancel(): Promise<void> {
    return cancelQuery(this.options, this.#connection);
  }

  close(): void {
    this.#connection.write(serialize.end());
    this.#connection.socket.end();
    // A server that has stopped answering must not keep the process from exiting.
    this.#connection.socket.unref();
  }

  /** Closes the socket without a Terminate message, like a client that crashes. A running query fails with `error`. */
  destroy(error: Error = new Error(CLOSED)): void {
    this.#connection.close(error);
  }

  async #gather(send: (reader: Reader) => Promise<Answer>, input: string): Promise<QueryResult[]> {
    const results: QueryResult[] = [];
    const copied: string[] = [];
    await this.#stream(send, {
      onResult: (result) => results.push({ ...result, copied: copied.splice(0) }),
      onCopyData: (bytes) => copied.push(bytes.toString()),
      copyInput: () => [Buffer.from(input)],
    });
    return results;
  }

  async #stream(send: (reader: Reader) => Promise<Answer>, stream: QueryStream): Promise<void> {
    let copying: Promise<void> | undefined;
    const reader: Reader = (message, answer) => {
      collect(message, answer);
      if (message.name === 'commandComplete') {
        for (const result of answer.results.splice(0)) stream.onResult(resultOf(result));
      } else if (message.name === 'copyData') stream.onCopyData(message.chunk);
      else if (message.name === 'copyInResponse') {
        const input = stream.copyInput(message.binary);
        copying = this.#connection.copyIn(input, () => 'the client cannot read the input');
        // The failure is reported once the server has answered.
        copying.catch(() => undefined);
      }
    };
    await this.#ask(() => send(reader)).finally(() => copying);
  }

  async #ask(send: () => Promise<Answer>): Promise<void> {
    if (this.#connection.isBusy)
      throw new Error('another query is already running on this connection');
    const monitor = this.options.monitorsReplies === true ? this.#monitor() : undefined;
    const { error } = await send().finally(() => monitor?.cancel());
    if (error !== undefined) throw error;
  }

  #monitor(): ReplyMonitor {
    const ports: MonitorPorts = {
      scheduler: nodeScheduler,
      connect: (onDial) => {
        const settings = { ...this.options.settings, replication: 'false' };
        return logIn({ ...this.options, settings, timeoutMs: undefined }, { onDial });
      },
    };
    return new ReplyMonitor(this.#connection, ports, () => this.destroy(new Error(SILENT_SERVER)));
  }
}

function resultOf({ fields, rows, tag }: TextResult): QueryResult {
  const columns = fields.map((each) => each.name);
  const types = fields.map((each) => [each.dataTypeID, each.dataTypeModifier] as const);
  return { columns, types, rows, copied: [], tag };
}
