/**
 * The server side of an HTTP/2 connection (RFC 9113), as far as gRPC needs it: there is no server push, and priorities
 * are ignored. This file reads the client's frames. A violation of the protocol or of a limit ends the connection with
 * GOAWAY, or only the stream if the other streams are not affected.
 */
import { ByteQueue } from '../../../../base/collections/byte-queue.ts';
import { ChurnMap } from '../../../../base/collections/churn-map.ts';
import type { HttpConnection } from '../../../../base/env/http.ts';
import type { StreamSocket } from '../../../../base/env/sockets.ts';
import type { FlushScheduler } from './frame-sender.ts';
import { FrameSender } from './frame-sender.ts';
import type { ErrorCode } from './frames.ts';
import {
  DEFAULT_WINDOW_BYTES,
  ERROR_CODE,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  Http2Error,
  PREFACE,
  SETTING,
  checkFrame,
  contentOf,
} from './frames.ts';
import type { HeaderField } from './hpack.ts';
import {
  HEADER_LIST_BYTES_MAX,
  HpackDecoder,
  contentLengthOf,
  headersTooLarge,
  isPseudo,
  isRequest,
} from './hpack.ts';
import type { StreamOwner } from './http2-stream.ts';
import { Http2Stream, STREAM_WINDOW_BYTES } from './http2-stream.ts';

export const STREAMS_MAX = 10_000;
/** The connection's window is replenished at once. The windows of the streams provide the backpressure. */
const CONNECTION_WINDOW_BYTES = 16 * 1024 * 1024;
/** The other frames of a header block are limited by its size. */
const EMPTY_HEADER_FRAMES_MAX = 8;
/**
 * Limit on the frames that carry no request, such as PING and RST_STREAM, between two calls of `resetFloodCount`. It
 * lets a client cancel all its streams at once.
 */
const CONTROL_FRAMES_MAX = 20_000;
/** Clients answer data with PING and WINDOW_UPDATE to measure the bandwidth, so each response allows a few more. */
const CONTROL_FRAMES_PER_RESPONSE = 4;
/** How many streams that this side has reset are remembered, so that frames already on their way are ignored. */
const RECENT_RESETS_MAX = 64;
const SMALL_INCREMENT_BYTES = 1024;
const PRIORITY_BYTES = 5;
const EMPTY: Buffer = Buffer.alloc(0);

export interface Http2Host extends FlushScheduler {
  /** Handles a new request. It must set the stream's handler, or end the stream. */
  onRequest(stream: Http2Stream, fields: readonly HeaderField[]): void;
  onViolation(error: Http2Error): void;
}

/** A header block that CONTINUATION frames have yet to complete. */
interface PartialHeaders {
  readonly id: number;
  readonly flags: number;
  readonly block: ByteQueue;
  emptyFrames: number;
}

export class Http2Connection implements HttpConnection, StreamOwner {
  readonly sender: FrameSender;
  readonly #host: Http2Host;
  readonly #hpack = new HpackDecoder();
  readonly #streams = new ChurnMap<number, Http2Stream>();
  #state: 'preface' | 'settings' | 'open' | 'closed' = 'preface';
  /** The start of a frame that has not arrived completely. */
  #rest = EMPTY;
  #partial: PartialHeaders | undefined;
  #lastId = 0;
  readonly #recentResets: number[] = [];
  /** The last stream id that GOAWAY has promised to serve. A client may safely retry later streams elsewhere. */
  #lastServedId: number | undefined;
  #receivedBytes = 0;
  #controlFrames = 0;

  constructor(socket: StreamSocket, host: Http2Host) {
    this.#host = host;
    this.sender = new FrameSender(socket, host);
    const settings = Buffer.alloc(18);
    settings.writeUInt32BE(STREAMS_MAX, settings.writeUInt16BE(SETTING.MAX_CONCURRENT_STREAMS, 0));
    settings.writeUInt32BE(
      STREAM_WINDOW_BYTES,
      settings.writeUInt16BE(SETTING.INITIAL_WINDOW_SIZE, 6),
    );
    settings.writeUInt32BE(
      HEADER_LIST_BYTES_MAX,
      settings.writeUInt16BE(SETTING.MAX_HEADER_LIST_SIZE, 12),
    );
    this.sender.frame(FRAME.SETTINGS, 0, 0, settings);
    this.sender.word(FRAME.WINDOW_UPDATE, 0, CONNECTION_WINDOW_BYTES - DEFAULT_WINDOW_BYTES);
  }

  get unsentBytes(): number {
    return this.sender.unsentBytes;
  }

  get sentBytes(): number {
    return this.sender.sentBytes;
  }

  /** The memory of a frame and a header block that have not arrived completely. */
  get unparsedBytes(): number {
    return this.#rest.length + (this.#partial?.block.allocatedBytes ?? 0);
  }

  onData(bytes: Buffer): void {
    if (this.#state === 'closed') return;
    try {
      const input = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes]);
      const end = this.#readFrames(input);
      this.#rest = end === input.length ? EMPTY : Buffer.from(input.subarray(end));
    } catch (error) {
      if (!(error instanceof Http2Error)) throw error;
      this.#host.onViolation(error);
      this.#goAway(error.code, error.message);
      this.#close();
    }
  }

  onDrain(): void {
    this.sender.onSocketDrain();
  }

  onEnd(): void {
    this.#close();
  }

  onClose(): void {
    this.#close();
  }

  drain(): void {
    if (this.#state === 'closed' || this.#lastServedId !== undefined) return;
    this.#goAway('NO_ERROR', '');
    if (this.#streams.size === 0) this.#close();
  }

  resetFloodCount(): void {
    this.#controlFrames = 0;
  }

  onStreamClosed({ id }: Http2Stream): void {
    this.#streams.delete(id);
    if (this.#lastServedId !== undefined && this.#streams.size === 0) this.#close();
  }

  sendReset(id: number, code: ErrorCode): void {
    if (this.#recentResets.push(id) > RECENT_RESETS_MAX) this.#recentResets.shift();
    this.sender.word(FRAME.RST_STREAM, id, ERROR_CODE[code]);
  }

  onResponseData(): void {
    this.#controlFrames -= CONTROL_FRAMES_PER_RESPONSE;
  }

  /** Handles the complete frames in `input`, and returns the offset after them. */
  #readFrames(input: Buffer): number {
    let at = 0;
    if (this.#state === 'preface') {
      if (!PREFACE.startsWith(input.toString('latin1', 0, PREFACE.length))) {
        throw violation('the connection preface is invalid');
      }
      if (input.length < PREFACE.length) return 0;
      at = PREFACE.length;
      this.#state = 'settings';
    }
    while (this.#state !== 'closed' && at + FRAME_HEADER_BYTES <= input.length) {
      const first = input.readUInt32BE(at);
      const length = first >>> 8;
      const type = first & 0xff;
      const id = input.readInt32BE(at + 5) & 0x7fffffff;
      checkFrame(type, id, length);
      const start = at + FRAME_HEADER_BYTES;
      if (start + length > input.length) break;
      this.#onFrame(
        type,
        input[at + 4] ?? 0,
        id,
        length === 0 ? EMPTY : input.subarray(start, start + length),
      );
      at = start + length;
    }
    return at;
  }

  #onFrame(type: number, flags: number, id: number, payload: Buffer): void {
    if (this.#state === 'settings') {
      if (type !== FRAME.SETTINGS || (flags & FLAG.ACK) !== 0)
        throw violation('the first frame must be SETTINGS');
      this.#state = 'open';
    }
    if (this.#partial !== undefined || type === FRAME.CONTINUATION) {
      this.#onContinuation(type, flags, id, payload);
    } else if (type === FRAME.HEADERS) {
      const block = contentOf(payload, flags, (flags & FLAG.PRIORITY) === 0 ? 0 : PRIORITY_BYTES);
      if ((flags & FLAG.PRIORITY) !== 0)
        checkPriority(id, payload, (flags & FLAG.PADDED) === 0 ? 0 : 1);
      if ((flags & FLAG.END_HEADERS) !== 0) this.#onHeaders(id, flags, block);
      else
        (this.#partial = { id, flags, block: new ByteQueue(), emptyFrames: 0 }).block.append(block);
    } else if (type === FRAME.DATA) {
      this.#onDataFrame(id, flags, payload);
    } else if (type === FRAME.WINDOW_UPDATE) {
      this.#onWindowUpdate(id, payload.readInt32BE(0) & 0x7fffffff);
    } else {
      this.#onControlFrame(type, flags, id, payload);
    }
  }

  #onContinuation(type: number, flags: number, id: number, payload: Buffer): void {
    const partial = this.#partial;
    if (type !== FRAME.CONTINUATION || partial?.id !== id) {
      throw violation('the frames of a header block must be consecutive');
    }
    const { block } = partial;
    block.append(payload);
    if (payload.length === 0) partial.emptyFrames++;
    if (partial.emptyFrames > EMPTY_HEADER_FRAMES_MAX || block.length > 2 * HEADER_LIST_BYTES_MAX)
      throw headersTooLarge();
    if ((flags & FLAG.END_HEADERS) === 0) return;
    this.#partial = undefined;
    this.#onHeaders(id, partial.flags, block.peek());
  }

  #onHeaders(id: number, flags: number, block: Buffer): void {
    // Even a block that is ignored changes the decoder's table.
    const fields = this.#hpack.decode(block);
    const isLast = (flags & FLAG.END_STREAM) !== 0;
    if (id % 2 === 0) throw violation('a client must use odd stream ids');
    if (id <= this.#lastId) {
      this.#onLaterHeaders(id, fields, isLast);
      return;
    }
    this.#lastId = id;
    const isRefused = this.#lastServedId !== undefined || this.#streams.size >= STREAMS_MAX;
    const length = contentLengthOf(fields);
    if (isRefused || !isRequest(fields) || Number.isNaN(length)) {
      this.#countControlFrame();
      this.sendReset(id, isRefused ? 'REFUSED_STREAM' : 'PROTOCOL_ERROR');
      return;
    }
    const stream = new Http2Stream(id, this, length);
    this.#streams.set(id, stream);
    this.#host.onRequest(stream, fields);
    if (isLast) stream.onRequestData(undefined, 0, true);
  }

  #onLaterHeaders(id: number, fields: readonly HeaderField[], isLast: boolean): void {
    this.#countControlFrame();
    const stream = this.#streams.get(id);
    const isNewRequest = fields.some(isPseudo);
    if (stream !== undefined)
      stream.onRequestTrailers(isLast && !isNewRequest && fields.every(({ isValid }) => isValid));
    else if (isNewRequest && !this.#recentResets.includes(id))
      throw violation(`a new stream cannot have the id ${id} after ${this.#lastId}`);
    else this.#onClosedStream(id);
  }

  #onClosedStream(id: number): void {
    if (!this.#recentResets.includes(id)) this.sendReset(id, 'STREAM_CLOSED');
  }

  #onDataFrame(id: number, flags: number, payload: Buffer): void {
    const stream = this.#streamOf(id);
    const content = contentOf(payload, flags, 0);
    const isLast = (flags & FLAG.END_STREAM) !== 0;
    if (content.length === 0 && (!isLast || stream === undefined)) this.#countControlFrame();
    this.#receivedBytes += payload.length;
    if (this.#receivedBytes >= CONNECTION_WINDOW_BYTES / 4) {
      this.sender.word(FRAME.WINDOW_UPDATE, 0, this.#receivedBytes);
      this.#receivedBytes = 0;
    }
    if (stream === undefined) this.#onClosedStream(id);
    else stream.onRequestData(content, payload.length, isLast);
  }

  #onWindowUpdate(id: number, bytes: number): void {
    if (bytes < SMALL_INCREMENT_BYTES) this.#countControlFrame();
    if (id === 0) {
      if (bytes === 0) throw violation('a window cannot grow by 0 bytes');
      this.sender.growConnectionWindow(bytes);
      return;
    }
    const stream = this.#streamOf(id);
    if (stream === undefined) return;
    if (bytes === 0) stream.reset('PROTOCOL_ERROR');
    else if (!this.sender.growStreamWindow(stream, bytes)) stream.reset('FLOW_CONTROL_ERROR');
  }

  /** GOAWAY and unknown frames need no action. A client that sends GOAWAY closes the connection itself. */
  #onControlFrame(type: number, flags: number, id: number, payload: Buffer): void {
    this.#countControlFrame();
    const isAck = (flags & FLAG.ACK) !== 0;
    if (type === FRAME.RST_STREAM) this.#streamOf(id)?.close();
    else if (type === FRAME.PING && !isAck) this.sender.frame(FRAME.PING, FLAG.ACK, 0, payload);
    else if (type === FRAME.PRIORITY) checkPriority(id, payload, 0);
    else if (type === FRAME.PUSH_PROMISE) throw violation('a client cannot push');
    else if (type === FRAME.SETTINGS && !isAck) this.#onSettings(payload);
    else if (type === FRAME.SETTINGS && payload.length > 0) {
      throw new Http2Error('FRAME_SIZE_ERROR', 'a SETTINGS acknowledgement must be empty');
    }
  }

  #onSettings(payload: Buffer): void {
    for (let at = 0; at < payload.length; at += 6) {
      const setting = payload.readUInt16BE(at);
      const value = payload.readUInt32BE(at + 2);
      if (setting === SETTING.INITIAL_WINDOW_SIZE)
        this.sender.setInitialWindow(value, this.#streams);
      const isInvalid =
        (setting === SETTING.ENABLE_PUSH && value > 1) ||
        (setting === SETTING.MAX_FRAME_SIZE && (value < FRAME_BYTES_MAX || value >= 2 ** 24));
      if (isInvalid) throw violation(`setting ${setting} cannot be ${value}`);
    }
    this.sender.frame(FRAME.SETTINGS, FLAG.ACK, 0, EMPTY);
  }

  /** Returns undefined for a closed stream. */
  #streamOf(id: number): Http2Stream | undefined {
    if (id > this.#lastId || id % 2 === 0) throw violation(`stream ${id} was never opened`);
    return this.#streams.get(id);
  }

  #countControlFrame(): void {
    if (++this.#controlFrames <= CONTROL_FRAMES_MAX) return;
    throw new Http2Error('ENHANCE_YOUR_CALM', 'too many frames carry no request');
  }

  #goAway(code: ErrorCode, reason: string): void {
    const payload = Buffer.concat([Buffer.alloc(8), Buffer.from(reason)]);
    payload.writeUInt32BE((this.#lastServedId ??= this.#lastId), 0);
    payload.writeUInt32BE(ERROR_CODE[code], 4);
    this.sender.frame(FRAME.GOAWAY, 0, 0, payload);
  }

  #close(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    for (const stream of [...this.#streams.values()]) stream.close();
    this.sender.close();
  }
}

function checkPriority(id: number, payload: Buffer, at: number): void {
  if ((payload.readInt32BE(at) & 0x7fffffff) === id)
    throw violation(`stream ${id} depends on itself`);
}

function violation(message: string): Http2Error {
  return new Http2Error('PROTOCOL_ERROR', message);
}
