/**
 * S3 credentials from the AWS SDK's default chain: the environment, the shared files, a web identity, and the role of a
 * container or an instance. Only `--backup-s3-credential-source aws` creates this source.
 *
 * The cache is kept here, so that a failed renewal does not matter while the old credentials are valid.
 */
import { createRequire } from 'node:module';
import type * as Sdk from '@aws-sdk/credential-provider-node';
import { untilAborted } from '../../../../base/cancellation.ts';
import { exchange } from './http-exchange.ts';
import type { HttpRoutes } from './http-routes.ts';
import type { CredentialSource } from './s3-client.ts';
import { S3Failure, printableReason } from './s3-replies.ts';
import type { S3Credentials } from './secret-files.ts';

/** Credentials are renewed this long before they expire. The SDK uses the same time. */
const RENEW_AHEAD_MS = 300_000;
const RENEW_PAUSE_MS = 10_000;
const REPLY_BYTES_MAX = 1 << 20;

interface Cached {
  readonly credentials: S3Credentials;
  /** Unix time. Infinity for permanent credentials. */
  readonly expiresAtMs: number;
}

/** The members of the SDK's `HttpRequest` that its calls of STS and SSO use. */
interface SdkRequest {
  readonly method: string;
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

export class AwsCredentials implements CredentialSource {
  readonly #routes: HttpRoutes;
  readonly #idleMs: number;
  #cached: Cached | undefined;
  #loading: Promise<S3Credentials> | undefined;
  #renewedAtMs = -Infinity;
  #hasSucceeded = false;

  constructor(routes: HttpRoutes, idleMs: number) {
    this.#routes = routes;
    this.#idleMs = idleMs;
  }

  async get(): Promise<S3Credentials> {
    const cached = this.#cached;
    const nowMs = Date.now();
    if (cached === undefined || nowMs >= cached.expiresAtMs) return this.#load();
    if (
      nowMs >= Math.max(cached.expiresAtMs - RENEW_AHEAD_MS, this.#renewedAtMs + RENEW_PAUSE_MS)
    ) {
      this.#renewedAtMs = nowMs;
      this.#load().catch(() => undefined);
    }
    return cached.credentials;
  }

  forget(rejected: S3Credentials): void {
    if (this.#cached?.credentials === rejected) this.#cached = undefined;
  }

  #load(): Promise<S3Credentials> {
    return (this.#loading ??= this.#askSdk().finally(() => (this.#loading = undefined)));
  }

  async #askSdk(): Promise<S3Credentials> {
    // The library is loaded here, because most nodes never need it.
    const sdk = createRequire(import.meta.url)('@aws-sdk/credential-provider-node') as typeof Sdk;
    const signal = AbortSignal.timeout(2 * this.#idleMs);
    const provider = sdk.defaultProvider({
      ignoreCache: true,
      clientConfig: {
        requestHandler: { handle: (request: SdkRequest) => this.#send(request, signal) },
      },
    });
    try {
      const { accessKeyId, secretAccessKey, sessionToken, expiration } = await untilAborted(
        provider(),
        signal,
      );
      const token = sessionToken === undefined || sessionToken === '' ? {} : { sessionToken };
      const credentials = { accessKeyId, secretAccessKey, ...token };
      // The error of an invalid header would quote the secret.
      if (!Object.values(credentials).every((value) => /^[ -~]+$/.test(value)))
        throw new Error('they contain a character that is not printable ASCII');
      this.#cached = { credentials, expiresAtMs: expiration?.getTime() ?? Infinity };
      this.#hasSucceeded = true;
      return credentials;
    } catch (error) {
      const reason = `could not get credentials from the AWS SDK: ${printableReason((error as Error).message)}`;
      const hint =
        "Check the node's AWS_* environment variables, its AWS profile, or the role of its container or instance.";
      // A source that has worked before is probably having an outage.
      if (this.#hasSucceeded) throw new S3Failure('store_unavailable', reason, hint, 'patiently');
      throw new S3Failure('store_denied', reason, hint);
    }
  }

  /** Calls of STS and SSO take the same proxy as S3. The SDK contacts metadata services directly. */
  async #send(request: SdkRequest, signal: AbortSignal): Promise<object> {
    const { method, protocol, hostname, port, path, query, headers } = request;
    const url = new URL(`${protocol}//${hostname}${port === undefined ? '' : `:${port}`}${path}`);
    url.search = new URLSearchParams(query).toString();
    const body = request.body === undefined ? [] : [Buffer.from(request.body)];
    const limits = { idleMs: this.#idleMs, partOf: () => ({ offset: 0, length: REPLY_BYTES_MAX }) };
    const route = this.#routes.to(url);
    const reply = await exchange(
      { method, url, headers, body, route, ca: undefined, ...limits },
      signal,
    );
    return { response: { statusCode: reply.status, headers: reply.headers, body: reply.body } };
  }
}
