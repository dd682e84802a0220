/** One request and its response on an HTTP/2 connection. Once the stream is closed, its methods do nothing. */
import type { ExchangeHandler } from '../../../../base/env/http.ts';
import type { FrameSender, Outgoing } from './frame-sender.ts';
import type { ErrorCode } from './frames.ts';
import { FRAME } from './frames.ts';
import type { OutputQueue } from './output-queue.ts';

/** How much a client may send on a stream whose handler has stopped reading. */
export const STREAM_WINDOW_BYTES = 256 * 1024;

export interface StreamOwner {
  readonly sender: FrameSender;
  onStreamClosed(stream: Http2Stream): void;
  sendReset(id: number, code: ErrorCode): void;
  onResponseData(): void;
}

export class Http2Stream implements Outgoing {
  readonly id: number;
  handler: ExchangeHandler | undefined = undefined;
  sendCredit = 0;
  queue: OutputQueue | undefined = undefined;
  trailers: Uint8Array | undefined = undefined;
  readonly #owner: StreamOwner;
  /** Received bytes for which no WINDOW_UPDATE was sent yet. */
  #receivedBytes = 0;
  /** What has yet to arrive of the length that the request has declared. */
  #missingBytes: number | undefined;
  #isReading = true;
  #hasRequestEnded = false;
  #hasResponseEnded = false;
  #isClosed = false;

  constructor(id: number, owner: StreamOwner, contentLength: number | undefined) {
    this.#missingBytes = contentLength;
    this.id = id;
    this.#owner = owner;
  }

  sendHeaders(block: Uint8Array): void {
    if (!this.#hasResponseEnded) this.#owner.sender.headers(this.id, block);
  }

  /**
   * Sends a copy of one buffer, or pieces that never change. Returns false if the caller should wait for the handler's
   * `onDrain`.
   */
  sendData(bytes: Uint8Array | readonly Uint8Array[]): boolean {
    if (this.#hasResponseEnded) return true;
    this.#owner.onResponseData();
    return this.#owner.sender.data(this, bytes);
  }

  /** Ends the response with a header block. The handler is not called afterward. */
  end(block: Uint8Array): void {
    if (this.#hasResponseEnded) return;
    this.#hasResponseEnded = true;
    this.handler = undefined;
    this.#owner.sender.end(this, block);
  }

  /** While the handler is not reading, the client's window is not replenished. */
  setReading(isReading: boolean): void {
    this.#isReading = isReading;
    this.#replenish();
  }

  /** `frameBytes` includes the padding, which counts for flow control. */
  onRequestData(bytes: Buffer | undefined, frameBytes: number, isLast: boolean): void {
    if (this.#isClosed) return;
    this.#receivedBytes += frameBytes;
    const missing =
      this.#missingBytes === undefined ? 0 : (this.#missingBytes -= bytes?.length ?? 0);
    if (this.#hasRequestEnded) this.reset('STREAM_CLOSED');
    else if (this.#receivedBytes > STREAM_WINDOW_BYTES) this.reset('FLOW_CONTROL_ERROR');
    else if (missing < 0 || (isLast && missing > 0)) this.reset('PROTOCOL_ERROR');
    this.#hasRequestEnded = isLast;
    if (bytes !== undefined && bytes.length > 0) this.handler?.onData(bytes);
    if (isLast) this.handler?.onEnd();
    else this.#replenish();
  }

  /** Handles a further header block. Valid trailers end the request, and gRPC has no use for their fields. */
  onRequestTrailers(areValid: boolean): void {
    if (areValid || this.#hasRequestEnded) this.onRequestData(undefined, 0, true);
    else this.reset('PROTOCOL_ERROR');
  }

  onQueueEmpty(): void {
    this.handler?.onDrain();
  }

  onTrailersSent(): void {
    if (this.#hasRequestEnded) this.close();
    else this.reset('NO_ERROR');
  }

  reset(code: ErrorCode): void {
    if (this.#isClosed) return;
    this.#owner.sendReset(this.id, code);
    this.close();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = this.#hasResponseEnded = true;
    const { handler } = this;
    this.handler = undefined;
    this.#owner.sender.discard(this);
    this.#owner.onStreamClosed(this);
    handler?.onAbort();
  }

  #replenish(): void {
    if (this.#receivedBytes < STREAM_WINDOW_BYTES / 2 || !this.#isReading) return;
    if (this.#isClosed || this.#hasRequestEnded) return;
    this.#owner.sender.word(FRAME.WINDOW_UPDATE, this.id, this.#receivedBytes);
    this.#receivedBytes = 0;
  }
}
