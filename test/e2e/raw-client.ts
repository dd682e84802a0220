/**
 * A low-level client of the PostgreSQL protocol, for tests that must misbehave. It can send arbitrary bytes, return the
 * server's messages unparsed, and stop reading.
 */
import net from 'node:net';
import { serialize } from 'pg-protocol';
import { withDeadline } from '../support/process-cluster.ts';
import type { Address } from '../support/psql.ts';

export interface RawMessage {
  readonly type: string;
  readonly body: Buffer;
}

export class RawClient {
  readonly #socket: net.Socket;
  readonly #messages: RawMessage[] = [];
  #buffer: Buffer = Buffer.alloc(0);
  #wake: (() => void) | undefined;
  #isClosed = false;
  processId = 0;
  secretKey = 0;

  /** Opens a connection without sending a startup message. */
  static async open(node: Address): Promise<RawClient> {
    const socket = net.connect({
      host: node.host,
      port: node.sqlPort,
      noDelay: true,
      allowHalfOpen: true,
    });
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve);
      socket.once('error', reject);
    });
    return new RawClient(socket);
  }

  /** Connects and logs in. */
  static async connect(node: Address): Promise<RawClient> {
    const client = await RawClient.open(node);
    client.send(serialize.startup({ user: 'quorate', database: 'quorate' }));
    const messages = await client.until('Z');
    const key = messages.find((message) => message.type === 'K');
    client.processId = key?.body.readInt32BE(0) ?? 0;
    client.secretKey = key?.body.readInt32BE(4) ?? 0;
    return client;
  }

  private constructor(socket: net.Socket) {
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    const onEnd = (): void => {
      this.#isClosed = true;
      socket.end();
      this.#wake?.();
    };
    socket.on('error', onEnd);
    socket.on('close', onEnd);
    socket.on('end', onEnd);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  send(...parts: readonly (Buffer | string)[]): void {
    for (const part of parts) this.#socket.write(part);
  }

  /** Sends a frontend message, framed with its type and length. */
  sendMessage(type: string, body: Buffer | string): void {
    const bytes = Buffer.from(body as string);
    const head = Buffer.alloc(5);
    head.write(type, 0, 'latin1');
    head.writeInt32BE(bytes.length + 4, 1);
    this.send(Buffer.concat([head, bytes]));
  }

  /**
   * Returns the messages up to and including the first one of `types`. If the server closes the connection first,
   * returns all remaining messages.
   */
  until(...types: string[]): Promise<RawMessage[]> {
    return withDeadline(`a message ${types.join(' or ')}`, this.#until(types));
  }

  async #until(types: readonly string[]): Promise<RawMessage[]> {
    const taken: RawMessage[] = [];
    for (;;) {
      for (let next = this.#messages.shift(); next !== undefined; next = this.#messages.shift()) {
        taken.push(next);
        if (types.includes(next.type)) return taken;
      }
      if (this.#isClosed) return taken;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** Reads until ReadyForQuery or the end of the connection, and returns the fields of the first error. */
  async error(): Promise<Readonly<Record<string, string>>> {
    const error = (await this.until('Z')).find((message) => message.type === 'E');
    return error === undefined ? {} : fieldsOf(error.body);
  }

  /** Waits for the server to close the connection, and returns the messages that have not been read yet. */
  async closed(): Promise<RawMessage[]> {
    return this.until('nothing');
  }

  /** Number of received bytes that do not form a complete message. */
  get buffered(): number {
    return this.#buffer.length;
  }

  /**
   * Waits for the server to close the connection, and returns the trailing bytes that do not form a complete message.
   */
  async rest(): Promise<Buffer> {
    await this.closed();
    return this.#buffer;
  }

  /** Half-closes the connection: the client stops sending but keeps reading. */
  endSending(): void {
    this.#socket.end();
  }

  stopReading(): void {
    this.#socket.pause();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #onData(chunk: Buffer): void {
    this.#buffer = this.#buffer.length === 0 ? chunk : Buffer.concat([this.#buffer, chunk]);
    let at = 0;
    while (this.#buffer.length - at >= 5) {
      const end = at + 1 + this.#buffer.readInt32BE(at + 1);
      if (this.#buffer.length < end) break;
      const type = this.#buffer.toString('latin1', at, at + 1);
      this.#messages.push({ type, body: this.#buffer.subarray(at + 5, end) });
      at = end;
    }
    this.#buffer = this.#buffer.subarray(at);
    this.#wake?.();
  }
}

/**
 * Returns the fields of an ErrorResponse by their code letter: C is the SQLSTATE, M the message, P the position, S the
 * severity.
 */
export function fieldsOf(body: Buffer): Record<string, string> {
  const fields: Record<string, string> = {};
  for (const part of body.toString('utf8').split('\0')) {
    if (part !== '') fields[part[0] ?? ''] = part.slice(1);
  }
  return fields;
}
