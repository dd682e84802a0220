/** The minimal HTTP interfaces that a node's status pages, its console and etcd's API need. */
import type { MaybePromise } from '../maybe-promise.ts';
import type { SocketHandlers, StreamSocket } from './sockets.ts';

export interface HttpEncryption {
  /** The TLS version, such as `TLSv1.3`. */
  readonly version: string;
  readonly cipher: string;
}

export interface HttpRequest {
  readonly method: string;
  /** The URL's path, without the query string. */
  readonly path: string;
  /** The query string, without the question mark. */
  readonly query: string;
  /** The client's IP address. */
  readonly address: string;
  /** True if only a program on this machine can have sent the request. */
  readonly isOwnMachine: boolean;
  readonly isEncrypted: boolean;
  readonly encryption: HttpEncryption | undefined;
  /** Returns a request header. `name` must be in lowercase. */
  header(name: string): string | undefined;
  /**
   * Reads the body, which is not collected before this call. Call it at most once. Resolves to undefined if the body
   * exceeds `bytesMax` or the connection breaks.
   */
  body(bytesMax: number): Promise<string | undefined>;
}

export interface HttpAnswer {
  readonly status: number;
  readonly type:
    | 'application/json'
    | 'text/plain'
    | 'text/plain; version=0.0.4'
    | 'text/html'
    | 'text/javascript'
    | 'text/css'
    | 'image/svg+xml';
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export type HttpHandler = (request: HttpRequest) => MaybePromise<HttpAnswer>;

/** Receives the events of one request whose body and response are streams. */
export interface ExchangeHandler {
  onData(bytes: Buffer): void;
  /** The request's body is complete. */
  onEnd(): void;
  /** There is room for more of the response. */
  onDrain(): void;
  /** The client has cancelled the request or disconnected. Nothing is called afterward. */
  onAbort(): void;
}

/** One HTTP/1.1 request and its JSON response. */
export interface HttpExchange extends Pick<HttpRequest, 'method' | 'path' | 'header'> {
  handler: ExchangeHandler | undefined;
  setReading(isReading: boolean): void;
  /** Sends a part of a response with the status 200. Returns false if the caller should wait for `onDrain`. */
  write(pieces: readonly Uint8Array[]): boolean;
  /** Ends the response. `status` is ignored after `write`. The handler is not called afterward. */
  end(status: number, body: string | readonly Uint8Array[]): void;
}

/** The HTTP side of a connection. Its owner passes on the events of the socket. */
export interface HttpConnection extends SocketHandlers {
  /** The memory of the output that the client has not read yet. */
  readonly unsentBytes: number;
  /** The memory of the input that no handler has received yet, and of the headers that the connection keeps. */
  readonly unparsedBytes: number;
  /** All output that has been passed to the socket so far. */
  readonly sentBytes: number;
  /** Takes no more requests, and closes the connection after the current responses. */
  drain(): void;
}

export interface Http1Host {
  /** Handles a new request. It must set the exchange's handler, or end the exchange. */
  onExchange(exchange: HttpExchange): void;
  /** Reports output that may have to wait in memory. */
  onQueued(bytes: number): void;
}

export type ServeHttp1 = (socket: StreamSocket, host: Http1Host) => HttpConnection;
