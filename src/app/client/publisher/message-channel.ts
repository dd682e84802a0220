/**
 * A socket to a publisher, read as a sequence of protocol messages. The reader pulls: the socket is paused while the
 * unread messages exceed `UNREAD_BYTES_MAX`.
 */
import type { BackendMessage, DatabaseError } from 'pg-protocol/dist/messages.js';
import { Parser } from 'pg-protocol/dist/parser.js';
import { ByteQueue } from '../../../../base/collections/byte-queue.ts';
import type { ClientTls, DialedSocket, Dialer } from '../../../../base/env/dialer.ts';
import type { Scheduler } from '../../../../base/env/env.ts';
import { PublisherError } from '../../../../base/publishers.ts';

export const CONNECTION_FAILURE = '08006';
const PROTOCOL_VIOLATION = '08P01';

const UNREAD_BYTES_MAX = 1 << 20;
/** PostgreSQL sends no longer message. */
const MESSAGE_BYTES_MAX = 1 << 30;
/** The type byte and the length. */
const HEADER_BYTES = 5;
const COPY_DATA = 'd'.charCodeAt(0);
/** The types of the messages that can be long: CopyData, DataRow, RowDescription, errors and notices. */
const LONG_TYPES = new Set(Buffer.from('dDTEN'));
const SHORT_BYTES_MAX = 30_000;

export interface ChannelPorts {
  readonly dialer: Dialer;
  readonly scheduler: Pick<Scheduler, 'after'>;
}

export class MessageChannel {
  readonly #socket: DialedSocket;
  readonly #scheduler: ChannelPorts['scheduler'];
  readonly #signal: AbortSignal;
  readonly #unread = new ByteQueue();
  readonly #parser = new Parser();
  #wake: (() => void) | undefined;
  /** Why the connection has ended. It is reported after the messages that arrived before. */
  #failure: Error | undefined;
  #isPaused = false;

  constructor(ports: ChannelPorts, address: Parameters<Dialer['dial']>[0], signal: AbortSignal) {
    signal.throwIfAborted();
    this.#scheduler = ports.scheduler;
    this.#signal = signal;
    this.#socket = ports.dialer.dial(address, {
      onData: (bytes) => this.#onData(bytes),
      onClose: (reason) => this.#end(new PublisherError(CONNECTION_FAILURE, reason)),
    });
    signal.addEventListener('abort', this.#onAbort);
  }

  write(bytes: Uint8Array): void {
    if (this.#failure === undefined) this.#socket.write(bytes);
  }

  /** Closes the socket and discards unread messages. Reads then reject with `error`. */
  close(error: Error = new PublisherError(CONNECTION_FAILURE, 'the connection is closed')): void {
    this.#unread.skip(this.#unread.length);
    this.#end(error);
    this.#socket.close();
  }

  /** Reads the answer to an SSLRequest. Returns whether the server has agreed. */
  async readTlsAnswer(): Promise<boolean> {
    while (this.#unread.length === 0) await this.#more(undefined);
    // Any further byte was not encrypted, and must not be taken for a part of the TLS session.
    const answer = this.#unread.peek().toString('latin1', 0, 2);
    if (answer !== 'S' && answer !== 'N') throw wrongProtocol();
    this.#unread.skip(1);
    return answer === 'S';
  }

  encrypt(tls: ClientTls): Promise<Uint8Array | undefined> {
    return this.#socket.encrypt(tls);
  }

  /**
   * Returns the contents of the CopyData messages that come next, or else the next message. It fails if the server is
   * silent for `timeoutMs`.
   */
  async read(timeoutMs: number | undefined): Promise<Buffer[] | BackendMessage> {
    while (!this.#hasMessage()) await this.#more(timeoutMs);
    const bytes = this.#unread.peek();
    const contents: Buffer[] = [];
    let at = 0;
    while (at + HEADER_BYTES <= bytes.length && bytes[at] === COPY_DATA) {
      const end = at + 1 + bytes.readUInt32BE(at + 1);
      if (end > bytes.length || end < at + HEADER_BYTES) break;
      contents.push(bytes.subarray(at + HEADER_BYTES, end));
      at = end;
    }
    if (at === 0) at = 1 + bytes.readUInt32BE(1);
    this.#unread.skip(at);
    if (this.#unread.length < UNREAD_BYTES_MAX) this.#resume();
    return contents.length > 0 ? contents : this.#parse(bytes.subarray(0, at));
  }

  #parse(bytes: Buffer): BackendMessage {
    let parsed: BackendMessage | undefined;
    // pg-protocol does not know CopyBothResponse with its fields, and nothing here needs them.
    if (bytes.toString('latin1', 0, 1) === 'W') return { name: 'replicationStart', length: 0 };
    try {
      this.#parser.parse(bytes, (message) => (parsed = message));
    } catch {
      if (bytes.toString('latin1', 0, 1) !== 'R') throw wrongProtocol();
      throw new PublisherError(CONNECTION_FAILURE, 'the authentication method is not supported', {
        hint: 'Use scram-sha-256, md5, password, cert or trust in pg_hba.conf of the publisher.',
      });
    }
    if (parsed === undefined) throw wrongProtocol();
    return parsed;
  }

  #hasMessage(): boolean {
    if (this.#unread.length < HEADER_BYTES) return false;
    const bytes = this.#unread.peek();
    const length = bytes.readUInt32BE(1);
    const lengthMax = LONG_TYPES.has(bytes.readUInt8(0)) ? MESSAGE_BYTES_MAX : SHORT_BYTES_MAX;
    if (length < 4 || length > lengthMax) throw wrongProtocol();
    return length < bytes.length;
  }

  async #more(timeoutMs: number | undefined): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#resume();
    const expire = (): void => this.close(silence(timeoutMs ?? 0));
    const timer = timeoutMs === undefined ? undefined : this.#scheduler.after(timeoutMs, expire);
    await new Promise<void>((resolve) => (this.#wake = resolve));
    timer?.cancel();
  }

  #onData(bytes: Buffer): void {
    if (this.#failure !== undefined) return;
    this.#unread.append(bytes);
    if (this.#unread.length >= UNREAD_BYTES_MAX && this.#wake === undefined) {
      this.#isPaused = true;
      this.#socket.pause();
    }
    this.#notify();
  }

  #resume(): void {
    if (this.#isPaused) this.#socket.resume();
    this.#isPaused = false;
  }

  #notify(): void {
    this.#wake?.();
    this.#wake = undefined;
  }

  #end(error: Error): void {
    this.#failure ??= error;
    this.#signal.removeEventListener('abort', this.#onAbort);
    this.#notify();
  }

  readonly #onAbort = (): void => this.close(this.#signal.reason as Error);
}

export function errorOf(message: BackendMessage): PublisherError {
  const error = message as unknown as DatabaseError;
  return new PublisherError(error.code ?? PROTOCOL_VIOLATION, error.message, error);
}

export function silence(timeoutMs: number): PublisherError {
  return new PublisherError(CONNECTION_FAILURE, `no answer within ${timeoutMs / 1000} s`);
}

export function wrongProtocol(): PublisherError {
  return new PublisherError(PROTOCOL_VIOLATION, "the server does not speak PostgreSQL's protocol");
}
