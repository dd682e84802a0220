/** A client of the replication protocol on a simulated node. It can send any bytes, and can stop reading. */
import { serialize } from 'pg-protocol';
import type { QuorateNode } from '../../src/app/node/quorate-node.ts';
import type { SimWorld } from '../../src/app/sim/world.ts';
import type { SocketHandlers, StreamSocket } from '../../base/env/sockets.ts';
import { fieldsOf } from '../e2e/raw-client.ts';

const WAIT_MS = 30_000;

export class ReplicationConsumer {
  /** The XLogData messages, with their payloads as text. */
  readonly changes: { readonly lsn: bigint; readonly text: string }[] = [];
  /** The position of the last keepalive. */
  position = 0n;
  replyRequests = 0;
  receivedBytes = 0;
  processId = 0;
  isClosed = false;
  /** While this is set, the socket reports that it is full. */
  isStalled = false;
  readonly #world: SimWorld;
  #server: SocketHandlers | undefined;
  /** The rows, command tags and SQLSTATEs since the last answer. */
  #answer: string[] = [];
  #isAnswered = false;

  constructor(world: SimWorld, node: QuorateNode) {
    this.#world = world;
    const close = (): void => void (this.isClosed = true);
    const socket: StreamSocket = {
      address: '127.0.0.1',
      remote: '127.0.0.1:1',
      local: '127.0.0.1:2',
      canEncrypt: false,
      encrypt: () => Promise.reject(new Error('no TLS')),
      write: (bytes) => this.#receive(Buffer.from(bytes)),
      bufferedBytes: () => Number(this.isStalled),
      pause: () => undefined,
      resume: () => undefined,
      end: close,
      destroy: close,
      setHandlers: (handlers) => (this.#server = handlers),
    };
    node.accept(socket);
  }

  /** Returns the lines of the answer. The stream's start is the line `CopyBoth`. */
  async request(bytes?: Buffer): Promise<string[]> {
    if (bytes !== undefined) this.send(bytes);
    await this.until(() => this.#isAnswered || this.isClosed);
    this.#isAnswered = false;
    return this.#answer.splice(0);
  }

  login(parameters: Readonly<Record<string, string>> = {}): Promise<string[]> {
    const usual = { user: 'quorate', database: 'quorate', replication: 'database' };
    return this.request(serialize.startup({ ...usual, ...parameters }));
  }

  query(text: string): Promise<string[]> {
    return this.request(serialize.query(text));
  }

  endStream(): Promise<string[]> {
    return this.request(serialize.copyDone());
  }

  send(bytes: Buffer): void {
    this.#server?.onData(bytes);
  }

  acknowledge(lsn: bigint, wantsReply = false): void {
    const update = Buffer.alloc(34, 'r');
    for (const at of [1, 9, 17]) update.writeBigUInt64BE(lsn, at);
    update[33] = Number(wantsReply);
    this.send(serialize.copyData(update));
  }

  resumeReading(): void {
    this.isStalled = false;
    this.#server?.onDrain();
  }

  disconnect(): void {
    this.#server?.onClose();
  }

  async until(isDone: () => boolean, limitMs = WAIT_MS): Promise<void> {
    if (!(await this.#world.run(limitMs, isDone)))
      throw new Error('the consumer timed out waiting for the server');
  }

  /** The server writes whole messages. */
  #receive(bytes: Buffer): boolean {
    this.receivedBytes += bytes.length;
    for (let at = 0; at < bytes.length;) {
      const end = at + 1 + bytes.readInt32BE(at + 1);
      this.#onMessage(bytes.toString('latin1', at, at + 1), bytes.subarray(at + 5, end));
      at = end;
    }
    return !this.isStalled;
  }

  #onMessage(type: string, body: Buffer): void {
    if (type === 'Z' || type === 'W') this.#isAnswered = true;
    if (type === 'W') this.#answer.push('CopyBoth');
    else if (type === 'K') this.processId = body.readInt32BE(0);
    else if (type === 'E') this.#answer.push(fieldsOf(body)['C'] ?? '');
    else if (type === 'C') this.#answer.push(body.toString('utf8', 0, body.length - 1));
    else if (type === 'D') this.#answer.push(valuesOf(body).join(' '));
    else if (type === 'd') this.#onCopyData(body);
  }

  #onCopyData(body: Buffer): void {
    const kind = body.toString('latin1', 0, 1);
    if (kind === 'w')
      this.changes.push({ lsn: body.readBigUInt64BE(1), text: body.toString('utf8', 25) });
    else if (kind === 'k') {
      this.position = body.readBigUInt64BE(1);
      this.replyRequests += body[17] ?? 0;
    } else this.#answer.push(body.toString().trim());
  }
}

function valuesOf(row: Buffer): string[] {
  const values: string[] = [];
  for (let at = 2; at < row.length;) {
    const length = row.readInt32BE(at);
    values.push(length < 0 ? 'NULL' : row.toString('utf8', at + 4, at + 4 + length));
    at += 4 + Math.max(0, length);
  }
  return values;
}
