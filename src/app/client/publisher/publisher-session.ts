/**
 * A connection to a publisher: its login, queries, `COPY TO` and the replication stream. The reader pulls: the socket
 * is paused while more than `UNREAD_BYTES_MAX` are unread.
 */
import { DatabaseError, serialize } from 'pg-protocol';
import type { Dialer } from '../../../../base/env/dialer.ts';
import type { Scheduler, Timer } from '../../../../base/env/env.ts';
import type {
  PublisherConnection,
  PublisherRow,
  ReplicationStream,
} from '../../../../base/publishers.ts';
import { PublisherError } from '../../../../base/publishers.ts';
import type { Answer } from '../client-connection.ts';
import { ClientConnection } from '../client-connection.ts';
import type { MonitorPorts } from '../reply-monitor.ts';
import { ReplyMonitor, SILENT_SERVER } from '../reply-monitor.ts';
import type { ServerMessage } from '../server-messages.ts';
import { ClientError, WRONG_PROTOCOL } from '../server-messages.ts';
import { threshold } from '../../../../base/thresholds.ts';

export const CONNECTION_FAILURE = '08006';
const PROTOCOL_VIOLATION = '08P01';
const PROGRAM_LIMIT_EXCEEDED = '54000';

/** PostgreSQL's default for `wal_receiver_timeout`. */
const RECEIVE_TIMEOUT_MS = 60_000;
/** Queries only read the publisher's catalogs. */
const RESULT_BYTES_MAX = 64 << 20;
const UNREAD_BYTES_MAX = threshold('publisher-session.UNREAD_BYTES_MAX', 1 << 20, 64);

export interface PublisherPorts {
  readonly dialer: Dialer;
  readonly scheduler: Pick<Scheduler, 'after'>;
}

/** A running command. */
interface Command {
  /** Set once the command has ended. */
  answer: Answer | undefined;
  /** True once the server has reported an error. Only ReadyForQuery can follow. */
  hasFailed: boolean;
}

export class PublisherSession implements PublisherConnection {
  readonly connection: ClientConnection;
  readonly #ports: MonitorPorts;
  readonly #signal: AbortSignal;
  /** The contents of CopyData messages. A failure of the connection is reported after them. */
  #unread: Buffer[] = [];
  /** The bytes that have arrived since the reader last asked for more. */
  #unreadBytes = 0;
  #isPaused = false;
  /** Only a command resumes the socket, so the login must not pause it. */
  #mayPause = false;
  #wake: (() => void) | undefined;

  constructor(
    ports: PublisherPorts & MonitorPorts,
    address: Parameters<Dialer['dial']>[0],
    signal: AbortSignal,
  ) {
    signal.throwIfAborted();
    this.#ports = ports;
    this.#signal = signal;
    this.connection = new ClientConnection(
      (handlers) =>
        ports.dialer.dial(address, {
          onData: (bytes) => {
            handlers.onData(bytes);
            this.#onBytes(bytes.length);
          },
          onClose: (reason) => {
            signal.removeEventListener('abort', this.#onAbort);
            handlers.onClose(reason);
          },
        }),
      {
        lost: failure,
        onMessage: (message, answer) => {
          // Between commands, an error is the server's reason for disconnecting.
          if (answer === undefined && message.name === 'error') this.connection.close(message);
        },
      },
    );
    signal.addEventListener('abort', this.#onAbort);
  }

  get version(): number {
    return Number.parseInt(this.connection.parameters.get('server_version') ?? '0', 10);
  }

  async query(
    text: string,
    options?: { readonly mayBlock: boolean },
  ): Promise<readonly PublisherRow[]> {
    const rows: PublisherRow[] = [];
    let bytes = 0;
    const command = this.#start(text, (message) => {
      if (message.name === 'copyData') this.abort(wrongProtocol());
      if (message.name !== 'dataRow') return;
      rows.push(message.fields);
      bytes += message.length;
      if (bytes <= RESULT_BYTES_MAX) return;
      const problem = 'the result of a query on the publisher exceeds 64 MiB';
      this.abort(new PublisherError(PROGRAM_LIMIT_EXCEEDED, problem));
    });
    while (await this.#more(command, options?.mayBlock === true));
    return rows;
  }

  async *copyOut(text: string): AsyncIterable<Buffer> {
    const command = this.#start(text, (message) => {
      if (message.name === 'copyData') this.#unread.push(message.chunk);
    });
    let isComplete = false;
    try {
      do {
        while (this.#unread.length > 0) yield Buffer.concat(this.#take());
        // A table lock or a selective row filter can keep the publisher silent for any time.
      } while (await this.#more(command, true));
      isComplete = true;
    } finally {
      if (!isComplete) this.abort();
    }
  }

  async startReplication(text: string): Promise<ReplicationStream> {
    const stream = { hasStarted: false };
    const command = this.#start(text, (message) => {
      const { name } = message;
      if (!stream.hasStarted) {
        stream.hasStarted = name === 'replicationStart';
        if (name === 'copyData') this.abort(wrongProtocol());
      } else if (name === 'copyData') this.#unread.push(message.chunk);
      else if (name === 'error') this.connection.close(message);
      else if (name !== 'notice' && name !== 'parameterStatus')
        this.connection.close(failure('the publisher has ended the stream'));
    });
    const more = async (): Promise<void> => {
      if (!(await this.#more(command, false))) throw this.abort(wrongProtocol());
    };
    while (!stream.hasStarted) await more();
    return {
      read: async () => {
        while (this.#unread.length === 0) await more();
        return this.#take();
      },
      send: (message) => this.connection.write(serialize.copyData(message)),
    };
  }

  close(): void {
    this.connection.write(serialize.end());
    this.abort();
  }

  /** Closes the socket and discards unread data. Calls then reject with `error`, which is returned. */
  abort(error: Error = failure('the connection is closed')): Error {
    this.#unread = [];
    this.#signal.removeEventListener('abort', this.#onAbort);
    this.connection.close(error);
    return error;
  }

  #start(text: string, onMessage: (message: ServerMessage) => void): Command {
    const command: Command = { answer: undefined, hasFailed: false };
    this.#mayPause = true;
    const answered = this.connection.query(text, (message) => {
      command.hasFailed ||= message.name === 'error';
      onMessage(message);
    });
    void answered.then((answer) => {
      command.answer = answer;
      this.#notify();
    });
    return command;
  }

  /** Waits for more bytes or for the end of the command. Returns false if it had already ended, or throws its error. */
  async #more({ answer, hasFailed }: Command, mayBlock: boolean): Promise<boolean> {
    if (answer?.error !== undefined) throw publisherErrorOf(answer.error);
    this.#resume();
    if (answer !== undefined) return false;
    const timer = this.#limitSilence(mayBlock && !hasFailed);
    await new Promise<void>((resolve) => (this.#wake = resolve));
    timer.cancel();
    return true;
  }

  #limitSilence(mayBlock: boolean): Timer {
    if (mayBlock)
      return new ReplyMonitor(this.connection, this.#ports, () =>
        this.abort(failure(SILENT_SERVER)),
      );
    const expire = (): void => void this.abort(silence(RECEIVE_TIMEOUT_MS));
    return this.#ports.scheduler.after(RECEIVE_TIMEOUT_MS, expire);
  }

  #take(): Buffer[] {
    this.#resume();
    return this.#unread.splice(0);
  }

  #onBytes(count: number): void {
    this.#unreadBytes += count;
    if (this.#mayPause && this.#unreadBytes >= UNREAD_BYTES_MAX.value && this.#wake === undefined) {
      this.#isPaused = true;
      this.connection.socket.pause();
    }
    this.#notify();
  }

  #resume(): void {
    if (this.#isPaused) this.connection.socket.resume();
    this.#isPaused = false;
    this.#unreadBytes = 0;
  }

  #notify(): void {
    this.#wake?.();
    this.#wake = undefined;
  }

  readonly #onAbort = (): void => void this.abort(this.#signal.reason as Error);
}

/** Translates the errors of the server and of the protocol. */
export function publisherErrorOf(error: unknown): unknown {
  if (error instanceof DatabaseError) {
    return new PublisherError(error.code ?? PROTOCOL_VIOLATION, error.message, error);
  }
  if (!(error instanceof ClientError)) return error;
  if (error.code === 'protocol' || error.code === 'malformed') return wrongProtocol();
  if (error.code !== 'unknown_method') return error;
  return new PublisherError(CONNECTION_FAILURE, error.message, {
    hint: 'Use scram-sha-256, md5, password, cert or trust in pg_hba.conf of the publisher.',
  });
}

export function failure(message: string): PublisherError {
  return new PublisherError(CONNECTION_FAILURE, message);
}

export function silence(timeoutMs: number): PublisherError {
  return failure(`no answer within ${timeoutMs / 1000} s`);
}

function wrongProtocol(): PublisherError {
  return new PublisherError(PROTOCOL_VIOLATION, WRONG_PROTOCOL);
}
