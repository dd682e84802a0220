/** Queries, `COPY TO` and the replication stream on a connection that has logged in to a publisher. */
import { serialize } from 'pg-protocol';
import type { BackendMessage, DataRowMessage } from 'pg-protocol/dist/messages.js';
import type {
  PublisherConnection,
  PublisherRow,
  ReplicationStream,
} from '../../../../base/publishers.ts';
import { PublisherError } from '../../../../base/publishers.ts';
import type { MessageChannel } from './message-channel.ts';
import { CONNECTION_FAILURE, errorOf, wrongProtocol } from './message-channel.ts';

/** PostgreSQL's default for `wal_receiver_timeout`. */
const RECEIVE_TIMEOUT_MS = 60_000;
/** Queries only read the publisher's catalogs. */
const RESULT_BYTES_MAX = 64 << 20;
const PROGRAM_LIMIT_EXCEEDED = '54000';

export class PublisherSession implements PublisherConnection {
  readonly #channel: MessageChannel;
  readonly version: number;

  constructor(channel: MessageChannel, version: number) {
    this.#channel = channel;
    this.version = version;
  }

  async query(
    text: string,
    options?: { readonly mayBlock: boolean },
  ): Promise<readonly PublisherRow[]> {
    const timeoutMs = options?.mayBlock === true ? undefined : RECEIVE_TIMEOUT_MS;
    const rows: PublisherRow[] = [];
    let bytes = 0;
    this.#channel.write(serialize.query(text));
    for (;;) {
      const message = await this.#read(timeoutMs);
      if (Array.isArray(message)) throw this.#closeWith(wrongProtocol());
      if (message.name === 'readyForQuery') return rows;
      if (message.name !== 'dataRow') continue;
      rows.push((message as Readonly<DataRowMessage>).fields as PublisherRow);
      bytes += message.length;
      if (bytes <= RESULT_BYTES_MAX) continue;
      const problem = 'the result of a query on the publisher exceeds 64 MiB';
      throw this.#closeWith(new PublisherError(PROGRAM_LIMIT_EXCEEDED, problem));
    }
  }

  async *copyOut(text: string): AsyncIterable<Buffer> {
    let isComplete = false;
    this.#channel.write(serialize.query(text));
    try {
      while (!isComplete) {
        // A table lock or a selective row filter can keep the publisher silent for any time.
        const message = await this.#read(undefined);
        if (Array.isArray(message)) yield Buffer.concat(message);
        else isComplete = message.name === 'readyForQuery';
      }
    } finally {
      if (!isComplete) this.#channel.close();
    }
  }

  async startReplication(text: string): Promise<ReplicationStream> {
    this.#channel.write(serialize.query(text));
    for (;;) {
      const message = await this.#read(RECEIVE_TIMEOUT_MS);
      if (Array.isArray(message) || message.name === 'readyForQuery') {
        throw this.#closeWith(wrongProtocol());
      }
      if (message.name === 'replicationStart') break;
    }
    return {
      read: () => this.#readStream(),
      send: (message) => this.#channel.write(serialize.copyData(message)),
    };
  }

  close(): void {
    this.#channel.write(serialize.end());
    this.#channel.close();
  }

  async #readStream(): Promise<readonly Buffer[]> {
    for (;;) {
      const message = await this.#channel.read(RECEIVE_TIMEOUT_MS);
      if (Array.isArray(message)) return message;
      if (message.name === 'error') throw this.#closeWith(errorOf(message));
      if (message.name === 'notice' || message.name === 'parameterStatus') continue;
      throw this.#closeWith(
        new PublisherError(CONNECTION_FAILURE, 'the publisher has ended the stream'),
      );
    }
  }

  /** Reads the next part of a query's response. After an error, it reads up to ReadyForQuery and throws the error. */
  async #read(timeoutMs: number | undefined): Promise<Buffer[] | BackendMessage> {
    const message = await this.#channel.read(timeoutMs);
    if (Array.isArray(message) || message.name !== 'error') return message;
    for (;;) {
      // The connection closes after a fatal error, which is the better explanation.
      const next = await this.#channel.read(RECEIVE_TIMEOUT_MS).catch(() => undefined);
      const isOver = next === undefined || (!Array.isArray(next) && next.name === 'readyForQuery');
      if (isOver) throw errorOf(message);
    }
  }

  #closeWith(error: PublisherError): PublisherError {
    this.#channel.close(error);
    return error;
  }
}
