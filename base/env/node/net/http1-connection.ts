/**
 * Serves HTTP/1.1 with streaming JSON bodies on a socket that is already accepted. Node.js's server does the parsing.
 * A connection carries one exchange at a time: a client that pipelines requests is disconnected.
 */
import http from 'node:http';
import { Duplex } from 'node:stream';
import { lazy } from '../../../lazy.ts';
import type {
  ExchangeHandler,
  Http1Host,
  HttpConnection,
  HttpExchange,
  ServeHttp1,
} from '../../http.ts';
import type { StreamSocket } from '../../sockets.ts';

const HEADERS_BYTES_MAX = 16 * 1024;
/** A request with more headers is refused. Each header takes far more memory than its text. */
const HEADERS_MAX = 100;
const WRITE_BYTES = 64 * 1024;
const RESPONSE_HEADERS = {
  'content-type': 'application/json',
  'x-content-type-options': 'nosniff',
};

/** This server does not listen, but is handed connections. The caller's timeouts apply instead of its own. */
const parser = lazy(() => {
  const server = http.createServer(
    { maxHeaderSize: HEADERS_BYTES_MAX, keepAliveTimeout: 0 },
    (request, response) => (request.socket as unknown as SocketStream).onRequest(request, response),
  );
  // Above this count, some versions of Node.js answer 431, and others silently drop headers such as `Origin`. With
  // one spare header, `onRequest` can refuse the request on all of them.
  server.maxHeadersCount = HEADERS_MAX + 1;
  return server;
});

export const serveHttp1: ServeHttp1 = (socket, host): HttpConnection => {
  const stream = new SocketStream(socket, host);
  parser().emit('connection', stream);
  return {
    get unsentBytes() {
      return stream.writableLength + socket.bufferedBytes();
    },
    get unparsedBytes() {
      return stream.inputBytes;
    },
    get sentBytes() {
      return stream.sentBytes;
    },
    onData: (bytes) => {
      if (!stream.push(bytes)) socket.pause();
    },
    onDrain: () => stream.onSocketDrain(),
    onEnd: () => void stream.push(null),
    onClose: () => void stream.destroy(),
    drain: () => stream.drain(),
  };
};

/** Presents a `StreamSocket` as the stream that Node.js's server expects. */
class SocketStream extends Duplex {
  sentBytes = 0;
  readonly #socket: StreamSocket;
  readonly #host: Http1Host;
  #exchange: Exchange | undefined;
  /** Continues a write when the socket has room. */
  #onDrain: (() => void) | undefined;

  constructor(socket: StreamSocket, host: Http1Host) {
    super({ autoDestroy: false });
    this.#socket = socket;
    this.#host = host;
    // A 'close' event follows every error.
    this.on('error', () => undefined);
  }

  get inputBytes(): number {
    return this.readableLength + (this.#exchange?.inputBytes ?? 0);
  }

  onRequest(request: http.IncomingMessage, response: http.ServerResponse): void {
    if (this.#exchange?.isOpen === true) this.destroy();
    if (this.destroyed || this.writableEnded) return;
    if (request.rawHeaders.length > 2 * HEADERS_MAX) {
      response.writeHead(431, { connection: 'close', 'content-length': 0 }).end();
      this.end();
      return;
    }
    this.#exchange = new Exchange(request, response, this.#host);
    this.#host.onExchange(this.#exchange);
  }

  onSocketDrain(): void {
    const onDrain = this.#onDrain;
    this.#onDrain = undefined;
    onDrain?.();
  }

  drain(): void {
    if (this.#exchange?.isOpen === true) this.#exchange.afterResponse(() => this.end());
    else if (!this.writableEnded) this.end();
  }

  override _read(): void {
    this.#socket.resume();
  }

  override _writev(chunks: { chunk: Buffer }[], onWritten: () => void): void {
    this.#writeFrom(chunks, 0, onWritten);
  }

  /** Joins small chunks for one write, but never copies a large response as a whole. */
  #writeFrom(chunks: readonly { chunk: Buffer }[], from: number, onWritten: () => void): void {
    for (let at = from; at < chunks.length;) {
      const joined: Buffer[] = [];
      for (let bytes = 0, next; bytes < WRITE_BYTES && (next = chunks[at]); at++) {
        joined.push(next.chunk);
        bytes += next.chunk.length;
      }
      const bytes = Buffer.concat(joined);
      this.sentBytes += bytes.length;
      if (this.#socket.write(bytes)) continue;
      this.#onDrain = () => this.#writeFrom(chunks, at, onWritten);
      return;
    }
    onWritten();
  }

  override _final(onDone: () => void): void {
    this.#socket.end();
    onDone();
  }

  override _destroy(error: Error | null, onDone: (error: Error | null) => void): void {
    this.#socket.destroy();
    this.#exchange?.abort();
    onDone(error);
  }
}

class Exchange implements HttpExchange {
  readonly method: string;
  readonly path: string;
  handler: ExchangeHandler | undefined;
  isOpen = true;
  readonly #request: http.IncomingMessage;
  readonly #response: http.ServerResponse;
  readonly #host: Http1Host;
  #afterResponse: (() => void) | undefined;

  constructor(request: http.IncomingMessage, response: http.ServerResponse, host: Http1Host) {
    this.#request = request;
    this.#response = response;
    this.#host = host;
    this.method = request.method ?? '';
    this.path = request.url?.split('?', 1)[0] ?? '';
    request.on('data', (bytes: Buffer) => this.handler?.onData(bytes));
    request.on('end', () => this.handler?.onEnd());
    response.on('drain', () => this.handler?.onDrain());
  }

  get inputBytes(): number {
    const { rawHeaders, readableLength } = this.#request;
    return rawHeaders.reduce((sum, { length }) => sum + length, readableLength);
  }

  header(name: string): string | undefined {
    return this.#request.headers[name]?.toString();
  }

  setReading(isReading: boolean): void {
    if (isReading) this.#request.resume();
    else this.#request.pause();
  }

  write(pieces: readonly Uint8Array[]): boolean {
    if (!this.isOpen) return true;
    if (!this.#response.headersSent) this.#response.writeHead(200, RESPONSE_HEADERS);
    return this.#writePieces(pieces);
  }

  end(status: number, body: string | readonly Uint8Array[]): void {
    if (!this.isOpen) return;
    this.abort(false);
    const response = this.#response;
    const pieces = typeof body === 'string' ? [Buffer.from(body)] : body;
    if (!response.headersSent) {
      response.writeHead(status, {
        ...RESPONSE_HEADERS,
        'content-length': pieces.reduce((sum, { length }) => sum + length, 0),
      });
    }
    this.#writePieces(pieces);
    response.end(this.#afterResponse);
    // The rest of the request is discarded, so that a client that is still sending gets to read the response.
    this.#request.resume();
  }

  #writePieces(pieces: readonly Uint8Array[]): boolean {
    let hasRoom = true;
    let bytes = 0;
    for (const piece of pieces) {
      hasRoom = this.#response.write(piece);
      bytes += piece.length;
    }
    this.#host.onQueued(bytes);
    return hasRoom;
  }

  afterResponse(action: () => void): void {
    this.#response.shouldKeepAlive = false;
    this.#afterResponse = action;
  }

  abort(notifiesHandler = true): void {
    const { handler } = this;
    this.handler = undefined;
    this.isOpen = false;
    if (notifiesHandler) handler?.onAbort();
  }
}
