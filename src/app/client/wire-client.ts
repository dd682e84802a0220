/**
 * A minimal client for the PostgreSQL wire protocol, built on pg-protocol's codec. `quorate sql`, the benchmarks and
 * the end-to-end tests use it. It runs one query at a time and returns values as text. It has no connection pooling and
 * no type conversion.
 */
import net from 'node:net';
import tls from 'node:tls';
import { parse, serialize } from 'pg-protocol';
import type { BackendMessage, DatabaseError, Field } from 'pg-protocol/dist/messages.js';
import { ScramClient } from './scram-client.ts';
import { passwordForms } from '../../base/saslprep.ts';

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

export interface ConnectOptions {
  /** A host name or IP address, or the directory that contains the server's Unix socket. */
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly database: string;
  readonly password?: string | undefined;
  /** If omitted, the connection is not encrypted. */
  readonly tls?: TlsOptions | undefined;
  readonly timeoutMs?: number;
  /** Settings sent in the startup message. They become the session's defaults, which `RESET` restores. */
  readonly settings?: Readonly<Record<string, string>>;
}

export interface TlsOptions {
  /**
   * The trusted CA certificates. If set, the server's certificate and host name are verified. If omitted, any
   * certificate is accepted.
   */
  readonly ca?: string | undefined;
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
  parameterTypes: readonly number[];
  error: DatabaseError | undefined;
  readonly resolve: (answered: Pending) => void;
  readonly reject: (error: Error) => void;
}

export class WireClient {
  readonly #socket: net.Socket;
  #pending: Pending | undefined;
  #closed: Error | undefined;
  readonly parameters = new Map<string, string>();
  #copyInput = '';
  processId = 0;
  secretKey = 0;
  /** Receives notices and warnings, which have the fields of an error. */
  onNotice: ((notice: DatabaseError) => void) | undefined;
  readonly #options: ConnectOptions;
  readonly #scram: ScramClient;

  private constructor(socket: net.Socket, options: ConnectOptions, password: string) {
    this.#socket = socket;
    this.#options = options;
    this.#scram = new ScramClient(password);
  }

  /**
   * Connects and logs in. Older versions normalized some passwords differently. SCRAM allows one attempt per
   * connection, so trying that older form takes a second connection.
   */
  static async connect(options: ConnectOptions): Promise<WireClient> {
    const [password = '', older] = passwordForms(options.password ?? '');
    try {
      return await WireClient.#logIn(options, password);
    } catch (error) {
      if (older === undefined || (error as Partial<DatabaseError>).code !== '28P01') throw error;
      return await WireClient.#logIn(options, older);
    }
  }

  static async #logIn(options: ConnectOptions, password: string): Promise<WireClient> {
    const socket = await connected(options);
    const client = new WireClient(socket, options, password);
    socket.on('error', (error) => client.#onClose(error));
    socket.on('close', () => client.#onClose(new Error('the connection was closed')));
    if (options.timeoutMs !== undefined) {
      socket.setTimeout(options.timeoutMs, () => socket.destroy(new Error('timed out')));
    }
    void parse(socket, (message) => client.#onMessage(message)).catch((error: unknown) => {
      client.#onClose(error instanceof Error ? error : new Error(String(error)));
    });
    const { user, database, settings } = options;
    await client.#exchange(serialize.startup({ user, database, ...settings }));
    socket.setTimeout(0);
    return client;
  }

  /** Runs a simple query and returns one result per statement. Rejects with pg-protocol's `DatabaseError`. */
  async query(text: string): Promise<QueryResult[]> {
    return (await this.#exchange(serialize.query(text))).results;
  }

  /** Returns the type OIDs that the server infers for a statement's parameters. */
  async parameterTypes(text: string): Promise<readonly number[]> {
    const messages = [serialize.parse({ text }), serialize.describe({ type: 'S' })];
    return (await this.#exchange(Buffer.concat([...messages, serialize.sync()]))).parameterTypes;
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
  async cancel(): Promise<void> {
    const socket = await connected(this.#options);
    socket.on('error', () => socket.destroy());
    socket.resume().end(serialize.cancel(this.processId, this.secretKey));
  }

  get isOpen(): boolean {
    return this.#closed === undefined;
  }

  close(): void {
    if (this.#closed === undefined) this.#socket.end(serialize.end());
  }

  /** Closes the socket without a Terminate message, like a client that crashes. */
  destroy(): void {
    this.#socket.destroy();
  }

  #exchange(bytes: Buffer): Promise<Pending> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    if (this.#pending !== undefined)
      return Promise.reject(new Error('another query is already running on this connection'));
    return new Promise((resolve, reject) => {
      this.#pending = { results: [], parameterTypes: [], error: undefined, resolve, reject };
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
      case 'backendKeyData': {
        const data = message as BackendMessage & { processID: number; secretKey: number };
        this.processId = data.processID;
        this.secretKey = data.secretKey;
        return;
      }
      case 'authenticationSASL':
        this.#socket.write(
          serialize.sendSASLInitialResponseMessage('SCRAM-SHA-256', this.#scram.first()),
        );
        return;
      case 'authenticationSASLContinue':
        void this.#scram.final(dataOf(message)).then(
          (answer) => this.#socket.write(serialize.sendSCRAMClientFinalMessage(answer)),
          (error: unknown) => this.#socket.destroy(error as Error),
        );
        return;
      case 'authenticationSASLFinal':
        this.#scram.check(dataOf(message));
        this.#requireServerProof();
        return;
      case 'authenticationOk':
        this.#requireServerProof();
        return;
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
      case 'copyData':
        pending?.results
          .at(-1)
          ?.copied.push((message as BackendMessage & { chunk: Buffer }).chunk.toString());
        return;
      case 'dataRow': {
        const { fields } = message as BackendMessage & { fields: (string | null)[] };
        pending?.results.at(-1)?.rows.push(fields);
        return;
      }
      case 'copyInResponse':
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
        this.#requireServerProof();
        this.#onReady();
        return;
      default:
        return;
    }
  }

  /** Closes the connection if the server began a SCRAM exchange and did not finish it with a correct signature. */
  #requireServerProof(): void {
    if (!this.#scram.isUnfinished) return;
    const message =
      'SCRAM authentication failed: the server did not prove that it knows the password';
    this.#onClose(new Error(message));
    this.#socket.destroy();
  }

  #onComplete(tag: string): void {
    const results = this.#pending?.results;
    const last = results?.at(-1);
    if (last?.tag === '') last.tag = tag;
    else results?.push({ ...openResult(), tag });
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

function dataOf(message: BackendMessage): string {
  return (message as BackendMessage & { readonly data: string }).data;
}

async function connected({ host, port, tls: security }: ConnectOptions): Promise<net.Socket> {
  const address = host.startsWith('/') ? { path: `${host}/.s.PGSQL.${port}` } : { host, port };
  const socket = net.connect({ ...address, noDelay: true });
  await event(socket, 'connect');
  if (security === undefined) return socket;
  socket.write(serialize.requestSsl());
  const [answer] = (await event(socket, 'data')) as [Buffer];
  if (answer.toString('latin1') !== 'S') {
    socket.destroy();
    throw new Error('the server does not support TLS');
  }
  const { ca } = security;
  const isChecked = ca !== undefined;
  const name = net.isIP(host) === 0 ? { servername: host } : {};
  const options = { socket, host, rejectUnauthorized: isChecked, ...name };
  const secured = tls.connect(isChecked ? { ...options, ca } : options);
  await event(secured, 'secureConnect');
  return secured;
}

/** Waits for a socket event and returns its arguments. Rejects if the socket fails or ends first. */
function event(socket: net.Socket, name: string): Promise<unknown[]> {
  return new Promise((resolve, reject) => {
    const fail = (error?: Error): void => reject(error ?? new Error('the connection was closed'));
    const done = (...said: unknown[]): void => {
      socket.off('error', fail).off('end', fail);
      resolve(said);
    };
    socket.once(name, done).once('error', fail).once('end', fail);
  });
}
