/**
 * Signs and sends requests to the one S3 endpoint that the node is configured with. A statement chooses only the
 * bucket. That is a part of the path, or with virtual-host addressing a single label in front of the endpoint's host
 * name.
 */
import { AwsV4Signer } from 'aws4fetch';
import { untilAborted } from '../../../../base/cancellation.ts';
import { withoutNodeAdvice } from '../../../../base/env/node/net/node-advice.ts';
import { BackupError } from '../../../../base/kv/backups.ts';
import { sizeOfParts } from './byte-pieces.ts';
import { errnoOf } from './file-queue.ts';
import type { HttpRequest, HttpResponse } from './http-exchange.ts';
import { HttpTimeout, exchange } from './http-exchange.ts';
import type { HttpRoutes } from './http-routes.ts';
import type { S3ErrorFields } from './s3-replies.ts';
import {
  ENDPOINT_HINT,
  PROXY_HINT,
  S3Failure,
  parseError,
  rejectsCredentials,
} from './s3-replies.ts';
import type { S3Credentials } from './secret-files.ts';

const ERROR_BYTES_MAX = 64 << 10;
const CA_HINT = 'If the server uses a private certificate authority, name it with --backup-s3-ca.';
const PROXY_CA_HINT =
  "Name that of an HTTPS proxy with NODE_EXTRA_CA_CERTS in the node's environment.";
const EMPTY_SHA256 = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855';

export interface S3Timeouts {
  /** How long a request may make no progress. */
  readonly idleMs: number;
  /** The longest pause before the first retry. It doubles with each further one. */
  readonly backoffMs: number;
  /** How long a call may keep failing. */
  readonly retryMs: number;
}

export const TIMEOUTS: S3Timeouts = { idleMs: 15_000, backoffMs: 200, retryMs: 300_000 };

export interface CredentialSource {
  /** Called for each request. Rejects with `BackupError` or `S3Failure`. */
  get(): Promise<S3Credentials>;
  /** Drops credentials from a cache after the server has rejected them. */
  forget?(rejected: S3Credentials): void;
}

export interface S3Options {
  readonly endpoint: string;
  readonly region: string;
  readonly isVirtualHosted: boolean;
  readonly routes: HttpRoutes;
  readonly credentials: CredentialSource;
  /** Called for each request, so that the file can be replaced while the node runs. Rejects with `BackupError`. */
  readonly ca: () => Promise<string | undefined>;
  readonly timeouts: S3Timeouts;
}

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  readonly bucket: string;
  /** A slash and the key, or a query that begins with `?`. It must not need escaping. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** With a body, the headers must include its `x-amz-content-sha256`. */
  readonly body?: readonly Uint8Array[];
  /** Selects the part of a successful reply to return. */
  readonly partOf?: HttpRequest['partOf'];
  readonly onInterrupted?: HttpRequest['onInterrupted'];
}

export interface S3Reply extends HttpResponse {
  /** Undefined if the request succeeded. */
  readonly error: S3ErrorFields | undefined;
}

export class S3Client {
  readonly timeouts: S3Timeouts;
  readonly #options: S3Options;
  /** Until S3 has answered once, a failed connection more likely means a wrong setting than an outage. */
  #hasAnswered = false;

  constructor(options: S3Options) {
    this.#options = options;
    this.timeouts = options.timeouts;
  }

  async send(request: S3Request, signal: AbortSignal): Promise<S3Reply> {
    const source = this.#options.credentials;
    const credentials = await untilAborted(source.get(), signal);
    const reply = await this.#sendWith(credentials, request, signal);
    if (source.forget === undefined || !rejectsCredentials(reply.error)) return reply;
    source.forget(credentials);
    return this.#sendWith(await untilAborted(source.get(), signal), request, signal);
  }

  async #sendWith(
    credentials: S3Credentials,
    request: S3Request,
    signal: AbortSignal,
  ): Promise<S3Reply> {
    const { method, body = [], onInterrupted } = request;
    const { region, routes } = this.#options;
    const ca = await untilAborted(this.#options.ca(), signal);
    const { url, headers: signed } = await new AwsV4Signer({
      ...credentials,
      method,
      url: this.#urlOf(request),
      headers: { 'x-amz-content-sha256': EMPTY_SHA256, ...request.headers },
      service: 's3',
      region,
    }).sign();
    const headers = Object.fromEntries(signed);
    if (method === 'PUT') headers['content-length'] = String(sizeOfParts(body));
    const partOf: HttpRequest['partOf'] = (status) =>
      (isSuccess(status) ? request.partOf?.(status) : undefined) ?? {
        offset: 0,
        length: ERROR_BYTES_MAX,
      };
    const { idleMs } = this.timeouts;
    const agent = routes.agentFor(url);
    const response = await exchange(
      { method, url, headers, body, agent, ca, idleMs, partOf, onInterrupted },
      signal,
    );
    const error = isSuccess(response.status) ? undefined : await parseError(response, credentials);
    this.#hasAnswered ||= error?.code !== '';
    return { ...response, error };
  }

  /** A bucket with a dot stays in the path, because it would name a deeper domain, which no certificate covers. */
  #urlOf({ bucket, path }: S3Request): string {
    const { endpoint, isVirtualHosted } = this.#options;
    if (!isVirtualHosted || bucket.includes('.')) return `${endpoint}/${bucket}${path}`;
    return `${endpoint.replace('://', `://${bucket}.`)}${path}`;
  }

  /** Explains what an attempt has thrown, and says whether to repeat it. */
  failureOf(error: unknown): S3Failure {
    if (error instanceof S3Failure) return error;
    if (error instanceof BackupError) return new S3Failure(error.code, error.message, error.hint);
    const errno = errnoOf(error);
    const message = withoutNodeAdvice((error as Error).message);
    if (/CERT|UNABLE_TO_VERIFY/.test(errno)) {
      const hint = this.#options.routes.mayUseProxy ? `${CA_HINT} ${PROXY_CA_HINT}` : CA_HINT;
      return new S3Failure('store_unavailable', `the server is not trusted: ${message}`, hint);
    }
    // A load balancer without a healthy server accepts connections, and then resets them.
    const retry = this.#hasAnswered || errno === 'ECONNRESET' ? 'patiently' : 'briefly';
    if (errno === 'ERR_PROXY_TUNNEL') return tunnelFailure(error as TunnelError, retry);
    const reason =
      error instanceof HttpTimeout ? message : `the connection failed (${errno || message})`;
    const hint = this.#options.routes.mayUseProxy
      ? `${ENDPOINT_HINT} ${PROXY_HINT}`
      : ENDPOINT_HINT;
    return new S3Failure('store_unavailable', reason, hint, retry);
  }
}

/** The error of Node's agent for a failed CONNECT. It has a status if the proxy has answered. */
interface TunnelError {
  readonly statusCode?: number;
  readonly proxyTunnelTimeout?: number;
}

/** Node's message is not used, because it quotes the proxy's status line, which could repeat the login. */
function tunnelFailure(error: TunnelError, retry: S3Failure['retry']): S3Failure {
  const { statusCode, proxyTunnelTimeout } = error;
  if (statusCode !== undefined) {
    const reason = `the proxy refused the connection (HTTP ${statusCode})`;
    return new S3Failure(
      'store_unavailable',
      reason,
      PROXY_HINT,
      statusCode < 500 ? 'never' : retry,
    );
  }
  if (proxyTunnelTimeout !== undefined)
    return new S3Failure('store_unavailable', 'the proxy did not respond', PROXY_HINT, retry);
  // Like a reset, this is what a load balancer without a healthy proxy does.
  return new S3Failure(
    'store_unavailable',
    'the proxy closed the connection',
    PROXY_HINT,
    'patiently',
  );
}

function isSuccess(status: number): boolean {
  return status >= 200 && status < 300;
}
