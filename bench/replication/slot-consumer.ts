/**
 * A consumer of a pgoutput slot that uses little CPU, because it shares the machine with the database. It reads only
 * the type of each message, and acknowledges the last commit on a timer.
 */
import { serialize } from 'pg-protocol';
import type { TcpConnection } from '../../src/app/client/login.ts';
import { CLOSED, logIn } from '../../src/app/client/login.ts';
import { QuorateError } from '../../base/errors.ts';
import type { Endpoint } from '../driver/target.ts';
import { PUBLICATION } from './database.ts';

const ACKNOWLEDGE_MS = 100;
/** The offset of pgoutput's message within XLogData, after a type, two LSNs and a time. */
const PAYLOAD = 25;
const STATUS_BYTES = 34;

const code = (letter: string): number => letter.charCodeAt(0);
const XLOG_DATA = code('w');
const [COMMIT, RELATION] = [code('C'), code('R')];
const [INSERT, UPDATE, DELETE] = [code('I'), code('U'), code('D')];

export class SlotConsumer {
  /** The number of changed rows in complete transactions. */
  rows = 0;
  /** The arrival of each row that was inserted into the watched table, as `performance.now()`. */
  readonly arrivalsMs: number[] = [];
  readonly #connection: TcpConnection;
  readonly #timer: NodeJS.Timeout;
  readonly #watchedName: string | undefined;
  #watchedOid = -1;
  #rowsSeen = 0;
  /** A standby status update with the position of the last commit. */
  readonly #status = Buffer.alloc(STATUS_BYTES);
  #failure: QuorateError | undefined;
  #onProgress: (() => void) | undefined;

  static async start(endpoint: Endpoint, slot: string, watched?: string): Promise<SlotConsumer> {
    const connection = await logIn({ ...endpoint, settings: { replication: 'database' } });
    return new SlotConsumer(connection, slot, watched);
  }

  private constructor(connection: TcpConnection, slot: string, watched: string | undefined) {
    this.#connection = connection;
    this.#watchedName = watched;
    this.#status.write('r');
    const options = `proto_version '1', publication_names '${PUBLICATION}'`;
    void connection
      .query(`START_REPLICATION SLOT ${slot} LOGICAL 0/0 (${options})`, (message) => {
        if (message.name === 'copyData') this.#onCopyData(message.chunk);
        else if (message.name === 'error') this.#fail(message.message);
      })
      .then(({ error }) => this.#fail(error?.message ?? 'the server has ended it'));
    const acknowledge = () => connection.write(serialize.copyData(this.#status));
    this.#timer = setInterval(acknowledge, ACKNOWLEDGE_MS);
  }

  get isBetweenTransactions(): boolean {
    return this.rows === this.#rowsSeen;
  }

  /** Stops reading the socket. Status updates continue, so the server keeps the connection. */
  stall(): void {
    this.#connection.socket.pause();
  }

  /** Reads on until `isDone` returns true. Rejects if the stream fails first. */
  readUntil(isDone: () => boolean): Promise<void> {
    this.#connection.socket.resume();
    return new Promise((resolve, reject) => {
      this.#onProgress = () => {
        if (isDone()) resolve();
        else if (this.#failure !== undefined) reject(this.#failure);
      };
      this.#onProgress();
    });
  }

  close(): void {
    clearInterval(this.#timer);
    this.#connection.close(new Error(CLOSED));
  }

  #fail(reason: string): void {
    this.#failure ??= new QuorateError('bench', `the replication stream failed: ${reason}`);
    this.#onProgress?.();
  }

  #onCopyData(bytes: Buffer): void {
    const kind = bytes[0] === XLOG_DATA ? bytes[PAYLOAD] : undefined;
    if (kind === INSERT) {
      this.#rowsSeen++;
      if (bytes.readUInt32BE(PAYLOAD + 1) === this.#watchedOid)
        this.arrivalsMs.push(performance.now());
    } else if (kind === UPDATE || kind === DELETE) {
      this.#rowsSeen++;
    } else if (kind === COMMIT) {
      this.rows = this.#rowsSeen;
      // The written, flushed and applied positions are all the message's LSN.
      for (let i = 0; i < 24; i++) this.#status[1 + i] = bytes[1 + (i % 8)] ?? 0;
    } else if (kind === RELATION) {
      const [, name] = bytes.toString('utf8', PAYLOAD + 5).split('\0');
      if (name === this.#watchedName) this.#watchedOid = bytes.readUInt32BE(PAYLOAD + 1);
    }
    this.#onProgress?.();
  }
}
