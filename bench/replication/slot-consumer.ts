/**
 * A consumer of a pgoutput slot that uses little CPU, because it shares the machine with the database. It reads only
 * the type of each message, and acknowledges the last commit on a timer.
 */
import type net from 'node:net';
import { serialize } from 'pg-protocol';
import { logIn } from '../../src/app/client/login.ts';
import { QuorateError } from '../../base/errors.ts';
import type { Endpoint } from '../driver/target.ts';
import { PUBLICATION } from './database.ts';

const ACKNOWLEDGE_MS = 100;
/** The type and the length of a protocol message. */
const HEADER_BYTES = 5;
/** The offset of pgoutput's message within XLogData, after a type, two LSNs and a time. */
const PAYLOAD = 25;
const STATUS_BYTES = 34;
const NOTHING = Buffer.alloc(0);

const code = (letter: string): number => letter.charCodeAt(0);
const [COPY_DATA, ERROR, XLOG_DATA] = [code('d'), code('E'), code('w')];
const [COMMIT, RELATION] = [code('C'), code('R')];
const [INSERT, UPDATE, DELETE] = [code('I'), code('U'), code('D')];

export class SlotConsumer {
  /** The number of changed rows in complete transactions. */
  rows = 0;
  /** The arrival of each row that was inserted into the watched table, as `performance.now()`. */
  readonly arrivalsMs: number[] = [];
  readonly #socket: net.Socket;
  readonly #timer: NodeJS.Timeout;
  readonly #watchedName: string | undefined;
  #watchedOid = -1;
  #rowsSeen = 0;
  /** A standby status update with the position of the last commit. */
  readonly #status = Buffer.alloc(STATUS_BYTES);
  /** The start of a message whose end has not arrived. */
  #rest: Buffer = NOTHING;
  #failure: QuorateError | undefined;
  #onProgress: (() => void) | undefined;

  static async start(endpoint: Endpoint, slot: string, watched?: string): Promise<SlotConsumer> {
    const { socket } = await logIn({ ...endpoint, settings: { replication: 'database' } });
    const options = `proto_version '1', publication_names '${PUBLICATION}'`;
    socket.write(serialize.query(`START_REPLICATION SLOT ${slot} LOGICAL 0/0 (${options})`));
    return new SlotConsumer(socket, watched);
  }

  private constructor(socket: net.Socket, watched: string | undefined) {
    this.#socket = socket;
    this.#watchedName = watched;
    this.#status.write('r');
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('error', (error) => this.#fail(error.message));
    socket.on('close', () => this.#fail('the connection was closed'));
    this.#timer = setInterval(() => socket.write(serialize.copyData(this.#status)), ACKNOWLEDGE_MS);
  }

  get isBetweenTransactions(): boolean {
    return this.rows === this.#rowsSeen;
  }

  /** Stops reading the socket. Status updates continue, so the server keeps the connection. */
  stall(): void {
    this.#socket.pause();
  }

  /** Reads on until `isDone` returns true. Rejects if the stream fails first. */
  readUntil(isDone: () => boolean): Promise<void> {
    this.#socket.resume();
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
    this.#socket.destroy();
  }

  #fail(reason: string): void {
    this.#failure ??= new QuorateError('bench', `the replication stream failed: ${reason}`);
    this.#onProgress?.();
  }

  #onData(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (at + HEADER_BYTES <= bytes.length) {
      const end = at + 1 + bytes.readUInt32BE(at + 1);
      if (end > bytes.length) break;
      const body = at + HEADER_BYTES;
      if (bytes[at] === COPY_DATA) this.#onCopyData(bytes, body, end);
      else if (bytes[at] === ERROR)
        this.#fail(/\0M([^\0]*)/.exec(bytes.toString('utf8', body, end))?.[1] ?? 'unknown error');
      at = end;
    }
    this.#rest = bytes.subarray(at);
    this.#onProgress?.();
  }

  #onCopyData(bytes: Buffer, start: number, end: number): void {
    if (bytes[start] !== XLOG_DATA) return;
    const payload = start + PAYLOAD;
    const kind = bytes[payload];
    if (kind === INSERT) {
      this.#rowsSeen++;
      if (bytes.readUInt32BE(payload + 1) === this.#watchedOid)
        this.arrivalsMs.push(performance.now());
    } else if (kind === UPDATE || kind === DELETE) {
      this.#rowsSeen++;
    } else if (kind === COMMIT) {
      this.rows = this.#rowsSeen;
      // The written, flushed and applied positions are all the message's LSN.
      for (let i = 0; i < 24; i++) this.#status[1 + i] = bytes[start + 1 + (i % 8)] ?? 0;
    } else if (kind === RELATION) {
      const [, name] = bytes.toString('utf8', payload + 5, end).split('\0');
      if (name === this.#watchedName) this.#watchedOid = bytes.readUInt32BE(payload + 1);
    }
  }
}
