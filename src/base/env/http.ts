/** The minimal HTTP interface that a node's status pages and console need. */
import type { MaybePromise } from '../maybe-promise.ts';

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
