/**
 * A minimal gRPC connection over HTTP/2, for small requests. With `node:http2`, a call costs the client about as much
 * CPU time as it costs three servers, so the client would limit every result on a shared machine.
 *
 * Like etcd's own client, it indexes its request headers, and writes all frames that are ready at once.
 */
import net from 'node:net';
import {
  contentOf,
  DEFAULT_WINDOW_BYTES,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  PREFACE,
  SETTING,
} from '../../src/app/etcd/http2/frames.ts';
import { HpackDecoder } from '../../src/app/etcd/http2/hpack.ts';
import { SqlFailure } from '../workload.ts';
import { messageSplitter, type OnMessage } from './grpc-frames.ts';

/** The receive windows. They are larger than any response here, so flow control never blocks the server. */
const WINDOW_BYTES = 16 << 20;
/** The index of the newest entry in HPACK's dynamic table. */
const NEWEST_INDEX = 62;
const NO_BYTES = Buffer.alloc(0);

export interface GrpcStream {
  write(frame: Buffer): void;
  /** Sends the last message, if there is one. */
  end(frame?: Buffer): void;
}

/** The flow control state of a stream or of the connection. */
interface Windows {
  readonly id: number;
  /** What the server has granted, beyond its initial window, minus what was sent. */
  credit: number;
  receivedBytes: number;
}

interface OpenStream extends Windows {
  readonly onData: (chunk: Buffer) => void;
  readonly onEnd: (error?: Error) => void;
}

export class GrpcConnection {
  readonly #socket: net.Socket;
  readonly #authority: string;
  readonly #decoder = new HpackDecoder();
  /** The headers that were sent, oldest first. They are too few to be evicted from the server's table. */
  readonly #indexed: string[] = [];
  readonly #blocks = new Map<string, Buffer>();
  readonly #streams = new Map<number, OpenStream>();
  readonly #windows: Windows = { id: 0, credit: 0, receivedBytes: 0 };
  /** The DATA frames that wait for a window, in order. */
  readonly #queue: { stream: OpenStream; payload: Buffer; flags: number }[] = [];
  #streamWindow = DEFAULT_WINDOW_BYTES;
  #nextId = 1;
  #input: Buffer = NO_BYTES;
  #output: Buffer[] = [Buffer.from(PREFACE)];
  #isFlushDue = false;

  private constructor(socket: net.Socket, authority: string) {
    this.#socket = socket;
    this.#authority = authority;
    socket.on('data', (chunk: Buffer) => {
      try {
        this.#read(chunk);
      } catch (error) {
        socket.destroy(error as Error);
      }
    });
    socket.on('error', ({ message }) => this.#endAll(message));
    socket.on('close', () => this.#endAll('the connection is closed'));
    const setting = Buffer.concat([Buffer.of(0, SETTING.INITIAL_WINDOW_SIZE), word(WINDOW_BYTES)]);
    this.#frame(FRAME.SETTINGS, 0, 0, setting);
    this.#frame(FRAME.WINDOW_UPDATE, 0, 0, word(WINDOW_BYTES));
  }

  /** Rejects with 08001 if the connection fails. */
  static connect(url: string): Promise<GrpcConnection> {
    const { host, hostname, port } = new URL(url);
    return new Promise((resolve, reject) => {
      const socket = net.connect({ host: hostname, port: Number(port), noDelay: true });
      socket.once('error', ({ message }) => reject(new SqlFailure('08001', message)));
      socket.once('connect', () => resolve(new GrpcConnection(socket, host)));
    });
  }

  /** Starts a call. `onEnd` is called once, with an error unless the status is OK. */
  open(path: string, onMessage: OnMessage, onEnd: (error?: Error) => void): GrpcStream {
    if (this.#socket.destroyed) throw failure('the connection is closed');
    const id = this.#nextId;
    this.#nextId += 2;
    const stream = { id, credit: 0, receivedBytes: 0, onData: messageSplitter(onMessage), onEnd };
    this.#streams.set(id, stream);
    this.#frame(FRAME.HEADERS, FLAG.END_HEADERS, id, this.#blocks.get(path) ?? this.#encode(path));
    return {
      write: (frame) => this.#send(stream, frame, 0),
      end: (frame = NO_BYTES) => this.#send(stream, frame, FLAG.END_STREAM),
    };
  }

  close(): void {
    this.#socket.destroy();
  }

  #encode(path: string): Buffer {
    const headers = {
      ':method': 'POST',
      ':scheme': 'http',
      ':path': path,
      ':authority': this.#authority,
      'content-type': 'application/grpc',
      te: 'trailers',
    };
    const indexed = this.#indexed;
    const countBefore = indexed.length;
    const parts = Object.entries(headers).map(([name, value]) => {
      const literal = `\x40${counted(name)}${counted(value)}`;
      const at = indexed.indexOf(literal);
      if (at >= 0) return String.fromCharCode(0x80 | (NEWEST_INDEX + indexed.length - 1 - at));
      indexed.push(literal);
      return literal;
    });
    const block = Buffer.from(parts.join(''), 'latin1');
    // A new entry shifts all indexes.
    if (indexed.length > countBefore) this.#blocks.clear();
    else this.#blocks.set(path, block);
    return block;
  }

  #send(stream: OpenStream, payload: Buffer, flags: number): void {
    if (payload.length > FRAME_BYTES_MAX) throw failure('the request does not fit into a frame');
    this.#queue.push({ stream, payload, flags });
    this.#sendQueued();
  }

  #sendQueued(): void {
    for (let next = this.#queue[0]; next !== undefined; next = this.#queue[0]) {
      const { stream, payload, flags } = next;
      if (this.#streams.has(stream.id)) {
        if (payload.length > DEFAULT_WINDOW_BYTES + this.#windows.credit) return;
        if (payload.length > this.#streamWindow + stream.credit) return;
        this.#windows.credit -= payload.length;
        stream.credit -= payload.length;
        this.#frame(FRAME.DATA, flags, stream.id, payload);
      }
      this.#queue.shift();
    }
  }

  #frame(type: number, flags: number, id: number, payload: Buffer): void {
    const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES);
    header.writeUInt32BE((payload.length << 8) | type);
    header[4] = flags;
    header.writeUInt32BE(id, 5);
    this.#output.push(header, payload);
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    setImmediate(() => {
      this.#isFlushDue = false;
      if (!this.#socket.destroyed) this.#socket.write(Buffer.concat(this.#output));
      this.#output = [];
    });
  }

  #read(chunk: Buffer): void {
    const bytes = this.#input.length === 0 ? chunk : Buffer.concat([this.#input, chunk]);
    let at = 0;
    while (at + FRAME_HEADER_BYTES <= bytes.length) {
      const head = bytes.readUInt32BE(at);
      const end = at + FRAME_HEADER_BYTES + (head >>> 8);
      if (end > bytes.length) break;
      const payload = bytes.subarray(at + FRAME_HEADER_BYTES, end);
      this.#onFrame(head & 0xff, bytes[at + 4] ?? 0, bytes.readUInt32BE(at + 5), payload);
      at = end;
    }
    this.#input = bytes.subarray(at);
  }

  #onFrame(type: number, flags: number, id: number, payload: Buffer): void {
    const stream = this.#streams.get(id);
    const isAck = (flags & FLAG.ACK) !== 0;
    if (type === FRAME.DATA) {
      this.#replenish(this.#windows, payload.length);
      if (stream !== undefined) this.#replenish(stream, payload.length);
      stream?.onData(contentOf(payload, flags, 0));
    } else if (type === FRAME.HEADERS) {
      const fields = this.#decoder.decode(contentOf(payload, flags, 0));
      if ((flags & FLAG.END_STREAM) === 0) return;
      const valueOf = (wanted: string): string | undefined =>
        fields.find(({ name }) => name === wanted)?.value;
      const status = valueOf('grpc-status');
      this.#end(stream, status === '0' ? undefined : `${valueOf('grpc-message')} (${status})`);
    } else if (type === FRAME.WINDOW_UPDATE) {
      const windows = id === 0 ? this.#windows : stream;
      if (windows !== undefined) windows.credit += payload.readUInt32BE();
      this.#sendQueued();
    } else if (type === FRAME.SETTINGS && !isAck) this.#applySettings(payload);
    else if (type === FRAME.PING && !isAck) this.#frame(FRAME.PING, FLAG.ACK, 0, payload);
    else if (type === FRAME.RST_STREAM) this.#end(stream, 'the server has reset the stream');
  }

  #applySettings(payload: Buffer): void {
    for (let at = 0; at < payload.length; at += 6) {
      if (payload.readUInt16BE(at) === SETTING.INITIAL_WINDOW_SIZE)
        this.#streamWindow = payload.readUInt32BE(at + 2);
    }
    this.#frame(FRAME.SETTINGS, FLAG.ACK, 0, NO_BYTES);
    this.#sendQueued();
  }

  #replenish(windows: Windows, bytes: number): void {
    windows.receivedBytes += bytes;
    if (windows.receivedBytes < WINDOW_BYTES / 2) return;
    this.#frame(FRAME.WINDOW_UPDATE, 0, windows.id, word(windows.receivedBytes));
    windows.receivedBytes = 0;
  }

  #end(stream: OpenStream | undefined, problem: string | undefined): void {
    if (stream === undefined) return;
    this.#streams.delete(stream.id);
    stream.onEnd(problem === undefined ? undefined : failure(problem));
  }

  #endAll(problem: string): void {
    for (const stream of this.#streams.values()) this.#end(stream, problem);
  }
}

export function failure(why: string): SqlFailure {
  return new SqlFailure('08006', `etcd: ${why}`);
}

/** Returns an HPACK string, which must be shorter than 127 bytes. */
function counted(text: string): string {
  return String.fromCharCode(text.length) + text;
}

function word(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
