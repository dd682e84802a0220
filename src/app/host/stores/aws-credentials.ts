/**
 * S3 credentials from the AWS SDK's default chain: the environment, the shared files, a web identity, and the role of a
 * container or an instance. Only `--backup-s3-credential-source aws` creates this source.
 *
 * The node keeps one identity. The SDK's chain passes over a profile that fails, so a profile that names credentials is
 * used alone. The source that first succeeds stays until the node restarts.
 *
 * The cache is kept here, and each renewal gets a new provider, because the SDK's cache would wait forever for a call
 * that hangs. If a renewal fails, the old credentials are used until S3 rejects them.
 */
import http from 'node:http';
import os from 'node:os';
import type { fromIni as FromIni } from '@aws-sdk/credential-provider-ini';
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
/** A profile with one of these settings names a source of credentials. */
const SOURCE_SETTINGS = [
  'aws_access_key_id',
  'credential_process',
  'credential_source',
  'login_session',
  'source_profile',
  'sso_session',
  'sso_start_url',
  'web_identity_token_file',
];
const WITHOUT_PROFILES = { filepath: os.devNull, configFilepath: os.devNull };

type Identity = Awaited<ReturnType<ReturnType<typeof FromIni>>>;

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
  readonly #region: string;
  readonly #idleMs: number;
  #cached: Cached | undefined;
  #loading: Promise<S3Credentials> | undefined;
  #renewedAtMs = -Infinity;
  /** Undefined until credentials have been found. */
  #usesProfile: boolean | undefined;
  #isFailing = false;

  /** `region` is where STS is called, unless `AWS_REGION` or the profile names one. */
  constructor(routes: HttpRoutes, region: string, idleMs: number) {
    this.#routes = routes;
    this.#region = region;
    this.#idleMs = idleMs;
  }

  async get(): Promise<S3Credentials> {
    const cached = this.#cached;
    const nowMs = Date.now();
    if (cached === undefined) return this.#load();
    if (nowMs >= cached.expiresAtMs && !this.#isFailing)
      return this.#load().catch(() => cached.credentials);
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
    const signal = AbortSignal.timeout(2 * this.#idleMs);
    try {
      const { identity, usesProfile } = await untilAborted(this.#resolve(signal), signal);
      const { accessKeyId, secretAccessKey, sessionToken, expiration } = identity;
      const token = sessionToken === undefined || sessionToken === '' ? {} : { sessionToken };
      const credentials = { accessKeyId, secretAccessKey, ...token };
      // The error of an invalid header would quote the secret.
      if (!Object.values(credentials).every((value) => /^[ -~]+$/.test(value)))
        throw new Error('they contain a character that is not printable ASCII');
      this.#cached = { credentials, expiresAtMs: expiration?.getTime() ?? Infinity };
      this.#usesProfile = usesProfile;
      this.#isFailing = false;
      return credentials;
    } catch (error) {
      this.#isFailing = true;
      const reason = `could not get credentials from the AWS SDK: ${printableReason((error as Error).message)}`;
      const hint =
        "Check the node's AWS_* environment variables, its AWS profile, or the role of its container or instance.";
      // A source that has worked before is probably having an outage.
      if (this.#usesProfile !== undefined)
        throw new S3Failure('store_unavailable', reason, hint, 'patiently');
      throw new S3Failure('store_denied', reason, hint);
    }
  }

  async #resolve(signal: AbortSignal): Promise<{ identity: Identity; usesProfile: boolean }> {
    // The SDK is loaded here, because most nodes never need it.
    const { fromIni } = await import('@aws-sdk/credential-provider-ini');
    const { defaultProvider } = await import('@aws-sdk/credential-provider-node');
    const { getProfileName, parseKnownFiles } = await import('@smithy/core/config');
    // The SDK calls an instance's metadata service through the global agent, which NODE_USE_ENV_PROXY gives a proxy.
    // The proxy would read the credentials, or return those of its own instance.
    http.globalAgent = new http.Agent();
    const profile = (await parseKnownFiles({ ignoreCache: true }))[getProfileName({})] ?? {};
    const { AWS_PROFILE, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION } = process.env;
    const usesVariables = !AWS_PROFILE && Boolean(AWS_ACCESS_KEY_ID && AWS_SECRET_ACCESS_KEY);
    const usesProfile =
      this.#usesProfile ?? (!usesVariables && SOURCE_SETTINGS.some((name) => name in profile));
    const requestHandler = { handle: (request: SdkRequest) => this.#send(request, signal) };
    const options = {
      ignoreCache: true,
      clientConfig: { requestHandler },
      // A web identity in a profile gets only this configuration.
      parentClientConfig: { requestHandler, region: AWS_REGION || profile.region || this.#region },
    };
    const provider = usesProfile
      ? fromIni(options)
      : defaultProvider({ ...options, ...WITHOUT_PROFILES });
    return { identity: await provider(), usesProfile };
  }

  /** Calls of STS and SSO take the same proxy as S3. The SDK contacts metadata services directly. */
  async #send(request: SdkRequest, signal: AbortSignal): Promise<object> {
    const { method, protocol, hostname, port, path, query, headers, body: content = '' } = request;
    const url = new URL(`${protocol}//${hostname}${port === undefined ? '' : `:${port}`}${path}`);
    url.search = new URLSearchParams(query).toString();
    const body = [typeof content === 'string' ? Buffer.from(content) : content];
    const limits = { idleMs: this.#idleMs, partOf: () => ({ offset: 0, length: REPLY_BYTES_MAX }) };
    const agent = this.#routes.agentFor(url);
    const reply = await exchange(
      { method, url, headers, body, agent, ca: undefined, ...limits },
      signal,
    );
    return { response: { statusCode: reply.status, headers: reply.headers, body: reply.body } };
  }
}
