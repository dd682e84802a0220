/**
 * The sending half of an HTTP/2 connection. It collects the frames of one event-loop iteration for one socket write.
 * Data that the peer's flow control windows or the socket cannot take waits in a queue of its stream, and the waiting
 * streams take turns. While the socket is congested, nothing is read, so unread replies cannot accumulate.
 */
import type { StreamSocket } from '../../../../base/env/sockets.ts';
import {
  DEFAULT_WINDOW_BYTES,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  Http2Error,
  WINDOW_BYTES_MAX,
} from './frames.ts';
import { OutputQueue } from './output-queue.ts';

/** Output of this size is written without waiting for the end of the iteration. */
const WRITE_BYTES = 128 * 1024;
const BUFFER_BYTES_MIN = 256;
/** A stream with this much queued data reports backpressure. */
const STREAM_QUEUE_BYTES = 16 * 1024;
/** The estimated memory of a stream that has a queue, apart from its data. */
const STREAM_OVERHEAD_BYTES = 1024;
const EMPTY: Buffer = Buffer.alloc(0);
/** Sets the size of HPACK's dynamic table to 0. No later change of the peer's limit then needs an acknowledgement. */
const NO_DYNAMIC_TABLE = Uint8Array.of(0x20);

/** The sender's view of a stream. */
export interface Outgoing {
  readonly id: number;
  /** The stream's window minus the peer's initial window size, which can change at any time. */
  sendCredit: number;
  queue: OutputQueue | undefined;
  /** The header block that ends the stream once its queue is empty. */
  trailers: Uint8Array | undefined;
  onQueueEmpty(): void;
  onTrailersSent(): void;
}

export interface FlushScheduler {
  /** Calls `flush` before the end of this event-loop iteration. */
  flushLater(sender: FrameSender): void;
  /** Reports memory that was allocated for output. */
  onQueued(bytes: number): void;
}

export class FrameSender {
  sentBytes = 0;
  readonly #socket: StreamSocket;
  readonly #scheduler: FlushScheduler;
  #output = EMPTY;
  #length = 0;
  #lastWriteBytes = 0;
  #window = DEFAULT_WINDOW_BYTES;
  #initialWindow = DEFAULT_WINDOW_BYTES;
  #hasInitialWindowChanged = false;
  /** No stream has more credit. It saves a visit of all streams for each setting. */
  #highestCredit = 0;
  readonly #queued = new Set<Outgoing>();
  /** The queued streams whose own window may be open, in the order of their turns. */
  readonly #ready = new Set<Outgoing>();
  #hasSentHeaders = false;
  #isCongested = false;
  #isFlushDue = false;
  #state: 'open' | 'ending' | 'ended' = 'open';

  constructor(socket: StreamSocket, scheduler: FlushScheduler) {
    this.#socket = socket;
    this.#scheduler = scheduler;
  }

  get unsentBytes(): number {
    let bytes =
      this.#output.length +
      this.#socket.bufferedBytes() +
      this.#queued.size * STREAM_OVERHEAD_BYTES;
    for (const { queue } of this.#queued) bytes += queue?.allocatedBytes ?? 0;
    return bytes;
  }

  frame(type: number, flags: number, id: number, payload: Uint8Array): void {
    const { length } = payload;
    const at = this.#length;
    this.#length += FRAME_HEADER_BYTES + length;
    if (this.#length > this.#output.length) this.#grow(at);
    const output = this.#output;
    output[at] = 0;
    output[at + 1] = length >> 8;
    output[at + 2] = length;
    output[at + 3] = type;
    output[at + 4] = flags;
    output.writeInt32BE(id, at + 5);
    output.set(payload, at + FRAME_HEADER_BYTES);
    if (this.#length >= WRITE_BYTES) this.#write();
    this.#flushLater();
  }

  /** Sends a frame whose payload is one 32-bit number. */
  word(type: number, id: number, value: number): void {
    const payload = Buffer.allocUnsafe(4);
    payload.writeUInt32BE(value);
    this.frame(type, 0, id, payload);
  }

  /** `block` must fit into one frame. */
  headers(id: number, block: Uint8Array, flags = 0): void {
    const payload = this.#hasSentHeaders ? block : Buffer.concat([NO_DYNAMIC_TABLE, block]);
    this.#hasSentHeaders = true;
    this.frame(FRAME.HEADERS, FLAG.END_HEADERS | flags, id, payload);
  }

  /**
   * Sends a copy of one buffer, or pieces that never change. Returns false if the caller should wait for
   * `onQueueEmpty`.
   */
  data(stream: Outgoing, bytes: Uint8Array | readonly Uint8Array[]): boolean {
    const isNext = stream.queue === undefined && this.#ready.size === 0;
    if (isNext && bytes instanceof Uint8Array && bytes.length <= this.#roomFor(stream)) {
      this.#dataFrame(stream, bytes);
      return true;
    }
    const queue = (stream.queue ??= new OutputQueue());
    const before = queue.allocatedBytes;
    for (const piece of bytes instanceof Uint8Array ? [Buffer.from(bytes)] : bytes)
      queue.push(piece);
    this.#queued.add(stream);
    this.#ready.add(stream);
    this.#scheduler.onQueued(queue.allocatedBytes - before + STREAM_OVERHEAD_BYTES);
    this.#flushLater();
    return queue.length < STREAM_QUEUE_BYTES;
  }

  /** Ends a stream with a header block, after its queued data. */
  end(stream: Outgoing, trailers: Uint8Array): void {
    if (stream.queue !== undefined) {
      stream.trailers = trailers;
      return;
    }
    this.headers(stream.id, trailers, FLAG.END_STREAM);
    stream.onTrailersSent();
  }

  discard(stream: Outgoing): void {
    if (stream.queue === undefined) return;
    stream.queue = undefined;
    this.#queued.delete(stream);
    this.#ready.delete(stream);
  }

  growConnectionWindow(bytes: number): void {
    this.#window += bytes;
    if (this.#window > WINDOW_BYTES_MAX) throw windowOverflow();
    if (this.#ready.size > 0) this.#flushLater();
  }

  /** Returns false if the window overflows. */
  growStreamWindow(stream: Outgoing, bytes: number): boolean {
    stream.sendCredit += bytes;
    if (this.#initialWindow + stream.sendCredit > WINDOW_BYTES_MAX) return false;
    this.#highestCredit = Math.max(this.#highestCredit, stream.sendCredit);
    if (stream.queue === undefined) return true;
    this.#ready.add(stream);
    this.#flushLater();
    return true;
  }

  setInitialWindow(bytes: number, streams: { values(): Iterable<Outgoing> }): void {
    if (bytes + this.#highestCredit > WINDOW_BYTES_MAX) {
      this.#highestCredit = 0;
      for (const { sendCredit } of streams.values())
        this.#highestCredit = Math.max(this.#highestCredit, sendCredit);
      if (bytes + this.#highestCredit > WINDOW_BYTES_MAX) throw windowOverflow();
    }
    this.#initialWindow = bytes;
    this.#hasInitialWindowChanged = true;
    this.#flushLater();
  }

  onSocketDrain(): void {
    if (!this.#isCongested) return;
    this.#isCongested = false;
    this.#socket.resume();
    this.#flushLater();
  }

  /** Closes the socket after the frames that were sent so far. */
  close(): void {
    if (this.#state === 'open') this.#state = 'ending';
    this.#flushLater();
  }

  flush(): void {
    this.#sendQueued();
    this.#write();
    this.#isFlushDue = false;
    if (this.#state !== 'ending') return;
    this.#state = 'ended';
    this.#socket.end();
  }

  #sendQueued(): void {
    if (this.#hasInitialWindowChanged) for (const stream of this.#queued) this.#ready.add(stream);
    this.#hasInitialWindowChanged = false;
    // The iteration also visits the streams that it adds again.
    for (const stream of this.#ready) {
      if (this.#isCongested || this.#window <= 0) return;
      this.#ready.delete(stream);
      const { queue, trailers } = stream;
      const room = this.#roomFor(stream);
      if (queue === undefined || room <= 0) continue;
      this.#dataFrame(stream, queue.take(room));
      if (queue.length > 0) {
        this.#ready.add(stream);
        continue;
      }
      this.discard(stream);
      if (trailers === undefined) stream.onQueueEmpty();
      else this.end(stream, trailers);
    }
  }

  #roomFor(stream: Outgoing): number {
    if (this.#isCongested) return 0;
    return Math.min(FRAME_BYTES_MAX, this.#window, this.#initialWindow + stream.sendCredit);
  }

  #dataFrame(stream: Outgoing, bytes: Uint8Array): void {
    this.#window -= bytes.length;
    stream.sendCredit -= bytes.length;
    this.frame(FRAME.DATA, 0, stream.id, bytes);
  }

  #grow(usedBytes: number): void {
    const size = Math.max(BUFFER_BYTES_MIN, this.#lastWriteBytes, 2 * this.#length);
    const grown = Buffer.allocUnsafe(size);
    if (usedBytes > 0) this.#output.copy(grown, 0, 0, usedBytes);
    this.#output = grown;
    this.#scheduler.onQueued(size);
  }

  #write(): void {
    if (this.#length === 0) return;
    const bytes = this.#output.subarray(0, this.#length);
    this.#output = EMPTY;
    this.#length = 0;
    this.#lastWriteBytes = bytes.length;
    this.sentBytes += bytes.length;
    if (this.#socket.write(bytes) || this.#isCongested) return;
    this.#isCongested = true;
    this.#socket.pause();
  }

  #flushLater(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#scheduler.flushLater(this);
  }
}

function windowOverflow(): Http2Error {
  return new Http2Error('FLOW_CONTROL_ERROR', 'a flow control window exceeds its maximum');
}
