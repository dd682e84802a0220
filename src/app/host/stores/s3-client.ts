/**
 * Signs and sends requests to the one S3 endpoint that the node is configured with, and retries them. The bucket is
 * always part of the path. As a part of the host name, it would let a statement choose the server.
 */
import http from 'node:http';
import https from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { AwsV4Signer } from 'aws4fetch';
import { untilAborted } from '../../../base/cancellation.ts';
import { withoutNodeAdvice } from '../../../base/env/node/net/node-advice.ts';
import { BackupError } from '../../../base/kv/backups.ts';
import { sizeOfParts } from './byte-pieces.ts';
import { errnoOf } from './file-queue.ts';
import type { HttpRequest, HttpResponse } from './http-exchange.ts';
import { HttpTimeout, exchange } from './http-exchange.ts';
import type { S3ErrorFields } from './s3-replies.ts';
import { ENDPOINT_HINT, S3Failure, parseError } from './s3-replies.ts';
import type { S3Credentials } from './secret-files.ts';

const ATTEMPTS_MAX = 5;
/** A timeout has already taken long, so it is retried only once. */
const TIMEOUTS_MAX = 2;
const ERROR_BYTES_MAX = 64 << 10;
const EMPTY_SHA256 = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855';

export interface S3Timeouts {
  /** How long a request may make no progress. */
  readonly idleMs: number;
  /** The longest pause before the first retry. It doubles with each further one. */
  readonly backoffMs: number;
}

const TIMEOUTS: S3Timeouts = { idleMs: 15_000, backoffMs: 200 };

export interface S3Options {
  readonly endpoint: string;
  readonly region: string;
  /** Called for each request, so that the files can be replaced while the node runs. Rejects with `BackupError`. */
  readonly secrets: () => Promise<{ credentials: S3Credentials; ca: string | undefined }>;
  readonly timeouts: S3Timeouts | undefined;
}

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  /** The bucket, followed by the key or the query. It must not need escaping. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** With a body, the headers must include its `x-amz-content-sha256`. */
  readonly body?: readonly Uint8Array[];
  /** Selects the part of a successful reply to return. */
  readonly partOf?: HttpRequest['partOf'];
}

export interface S3Reply extends HttpResponse {
  /** Undefined if the request succeeded. */
  readonly error: S3ErrorFields | undefined;
}

export class S3Client {
  readonly #options: S3Options;
  readonly #timeouts: S3Timeouts;
  readonly #agent: http.Agent;

  constructor(options: S3Options) {
    this.#options = options;
    this.#timeouts = options.timeouts ?? TIMEOUTS;
    const { Agent } = options.endpoint.startsWith('https:') ? https : http;
    // An idle connection is closed before a server or a firewall is likely to drop it.
    this.#agent = new Agent({ keepAlive: true, maxFreeSockets: 8, timeout: 15_000 });
  }

  /** Repeats `attempt` after transient failures. `what` begins the message of the final error. */
  async retrying<T>(what: string, signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
    for (let count = 1, timeouts = 0; ; count++) {
      signal.throwIfAborted();
      try {
        return await attempt();
      } catch (error) {
        signal.throwIfAborted();
        const { code, message, hint, isTransient } = asFailure(error);
        if (error instanceof HttpTimeout) timeouts++;
        if (!isTransient || count === ATTEMPTS_MAX || timeouts === TIMEOUTS_MAX) {
          throw new BackupError(code, `${what}: ${message}`, hint);
        }
      }
      const pauseMs = this.#timeouts.backoffMs * 2 ** (count - 1) * (0.5 + Math.random() / 2);
      await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
    }
  }

  async send(request: S3Request, signal: AbortSignal): Promise<S3Reply> {
    const { method, path, body = [] } = request;
    const { endpoint, region, secrets } = this.#options;
    const { credentials, ca } = await untilAborted(secrets(), signal);
    const signed = await new AwsV4Signer({
      ...credentials,
      method,
      url: `${endpoint}/${path}`,
      headers: { 'x-amz-content-sha256': EMPTY_SHA256, ...request.headers },
      service: 's3',
      region,
    }).sign();
    const headers = Object.fromEntries(signed.headers);
    if (method === 'PUT') headers['content-length'] = String(sizeOfParts(body));
    const partOf: HttpRequest['partOf'] = (status) =>
      (isSuccess(status) ? request.partOf?.(status) : undefined) ?? {
        offset: 0,
        length: ERROR_BYTES_MAX,
      };
    const { idleMs } = this.#timeouts;
    const response = await exchange(
      { method, url: signed.url, headers, body, agent: this.#agent, ca, idleMs, partOf },
      signal,
    );
    const error = isSuccess(response.status) ? undefined : await parseError(response, credentials);
    return { ...response, error };
  }
}

function isSuccess(status: number): boolean {
  return status >= 200 && status < 300;
}

function asFailure(error: unknown): S3Failure {
  if (error instanceof S3Failure) return error;
  if (error instanceof BackupError) return new S3Failure(error.code, error.message, error.hint);
  const errno = errnoOf(error);
  const message = withoutNodeAdvice((error as Error).message);
  if (/CERT|UNABLE_TO_VERIFY/.test(errno)) {
    const hint = 'If the server uses a private certificate authority, name it with --backup-s3-ca.';
    return new S3Failure('store_unavailable', `the server is not trusted: ${message}`, hint);
  }
  const reason =
    error instanceof HttpTimeout ? message : `the connection failed (${errno || message})`;
  return new S3Failure('store_unavailable', reason, ENDPOINT_HINT, true);
}
