/**
 * A client of PostgreSQL's protocol that discards rows without parsing them, so that thousands of clients fit on one
 * core. It can stop reading at any time.
 */
import { once } from 'node:events';
import net from 'node:net';
import { serialize } from 'pg-protocol';
import type { Address } from '../../support/psql.ts';

/** All clients of a thread read into this buffer. */
const INPUT = Buffer.alloc(256 << 10);
const HEADER_BYTES = 5;

export interface Answer {
  /** The tags of the commands that have completed. */
  readonly tags: string[];
  /** The first error, which begins with its SQLSTATE. */
  error?: string;
}

export class CountingClient {
  readonly socket: net.Socket;
  readonly #header = Buffer.alloc(HEADER_BYTES);
  #headerBytes = 0;
  #bodyBytesLeft = 0;
  #body = '';
  #answer: Answer = { tags: [] };
  #pending = Promise.withResolvers<Answer>();

  constructor({ host, sqlPort: port }: Address) {
    const callback = (length: number): boolean => this.#read(INPUT.subarray(0, length));
    this.socket = net.connect({ host, port, noDelay: true, onread: { buffer: INPUT, callback } });
    this.socket.on('error', () => undefined);
    this.socket.on('close', () => {
      this.#answer.error ??= '08006 the connection has closed';
      this.#pending.resolve(this.#answer);
    });
  }

  logIn(user: string): Promise<Answer> {
    return this.request(serialize.startup({ user, database: 'quorate' }));
  }

  /** Resolves with all that arrives up to the next ReadyForQuery. Call it before sending the request. */
  get answer(): Promise<Answer> {
    return this.#pending.promise;
  }

  request(bytes: Buffer): Promise<Answer> {
    this.socket.write(bytes);
    return this.answer;
  }

  /** Resolves when the socket has taken the bytes, or has closed. */
  send(bytes: Buffer): Promise<unknown> {
    return new Promise((resolve) => this.socket.write(bytes, resolve));
  }

  async close(): Promise<void> {
    if (!this.socket.closed) await once(this.socket.destroy(), 'close');
  }

  #read(bytes: Buffer): true {
    for (let at = 0; at < bytes.length;) {
      if (this.#headerBytes < HEADER_BYTES) {
        const copied = bytes.copy(this.#header, this.#headerBytes, at);
        at += copied;
        if ((this.#headerBytes += copied) < HEADER_BYTES) break;
        this.#bodyBytesLeft = this.#header.readInt32BE(1) - 4;
      }
      const type = String.fromCharCode(this.#header[0] ?? 0);
      const length = Math.min(this.#bodyBytesLeft, bytes.length - at);
      if (type === 'C' || type === 'E') this.#body += bytes.toString('latin1', at, at + length);
      at += length;
      if ((this.#bodyBytesLeft -= length) === 0) this.#endMessage(type);
    }
    return true;
  }

  #endMessage(type: string): void {
    const fields = this.#body.split('\0');
    [this.#headerBytes, this.#body] = [0, ''];
    if (type === 'C') this.#answer.tags.push(fields[0] ?? '');
    else if (type === 'E')
      this.#answer.error ??= fields
        .filter((field) => /^[CMD]/.test(field))
        .map((field) => field.slice(1))
        .join(' ');
    else if (type === 'Z') {
      this.#pending.resolve(this.#answer);
      [this.#answer, this.#pending] = [{ tags: [] }, Promise.withResolvers()];
    }
  }
}
