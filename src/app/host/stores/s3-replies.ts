/** Interprets the replies of an S3 server: pages of a listing, and errors. */
import { createRequire } from 'node:module';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type * as Saxes from 'saxes';
import type { StoredObject } from '../../../../base/env/object-store.ts';
import type { BackupErrorCode } from '../../../../base/kv/backups.ts';
import type { HttpResponse } from './http-exchange.ts';
import type { S3Credentials } from './secret-files.ts';

const SLICE_CHARS = 32 << 10;
const DEPTH_MAX = 16;
const MESSAGE_CHARS_MAX = 500;

/** A failed attempt. The message is the reason alone, without the location. */
export class S3Failure extends Error {
  readonly code: BackupErrorCode;
  readonly hint: string;
  readonly retry: 'never' | 'briefly' | 'patiently';

  constructor(
    code: BackupErrorCode,
    reason: string,
    hint: string,
    retry: S3Failure['retry'] = 'never',
  ) {
    super(reason);
    this.code = code;
    this.hint = hint;
    this.retry = retry;
  }
}

export const ENDPOINT_HINT =
  'Check that --backup-s3-endpoint names the S3 API of a server that is running.';

export const PROXY_HINT =
  'Check the proxy of --backup-s3-proxy, and that it lets the node reach the endpoint.';

export function invalidReply(what: string): S3Failure {
  return new S3Failure('store_unavailable', `the server sent ${what}`, ENDPOINT_HINT, 'briefly');
}

/** Reports each element when it closes, with a path such as `Error/Code`. Returns false if the XML is malformed. */
async function readXml(
  body: Buffer,
  onElement: (path: string, text: string) => void,
): Promise<boolean> {
  // The library is loaded here, because most nodes never need it.
  const { SaxesParser } = createRequire(import.meta.url)('saxes') as typeof Saxes;
  const parser = new SaxesParser();
  const open: string[] = [];
  let text = '';
  parser.on('opentag', ({ name }) => {
    if (open.push(name.slice(name.indexOf(':') + 1)) > DEPTH_MAX) parser.fail('nested too deeply');
    text = '';
  });
  parser.on('text', (more) => (text += more));
  parser.on('cdata', (more) => (text += more));
  parser.on('closetag', () => {
    onElement(open.join('/'), text);
    open.pop();
  });
  const xml = body.toString();
  try {
    for (let at = 0; at < xml.length; at += SLICE_CHARS) {
      if (at > 0) await nextTurn();
      parser.write(xml.slice(at, at + SLICE_CHARS));
    }
    parser.close();
    return true;
  } catch {
    return false;
  }
}

export interface ListingPage {
  /** The names are whole keys. */
  readonly objects: readonly StoredObject[];
  /** The continuation token, unless this is the last page. */
  readonly next: string | undefined;
}

/** Throws unless the page is complete, because a listing that silently lacks objects would misrepresent a backup. */
export async function parseListing(body: Buffer): Promise<ListingPage> {
  const fields = new Map<string, string>();
  const found: (readonly [key: string | undefined, size: string | undefined])[] = [];
  const take = (path: string): string | undefined => {
    const value = fields.get(`ListBucketResult/${path}`);
    fields.delete(`ListBucketResult/${path}`);
    return value;
  };
  const isWellFormed = await readXml(body, (path, text) => {
    if (path !== 'ListBucketResult/Contents') fields.set(path, text);
    else found.push([take('Contents/Key'), take('Contents/Size')]);
  });
  const isTruncated = take('IsTruncated')?.trim();
  const next = isTruncated === 'false' ? undefined : (take('NextContinuationToken') ?? '');
  if (!isWellFormed || next === '') throw invalidReply('an invalid listing');
  const isEncoded = take('EncodingType') === 'url';
  const objects = found.map(([key, size = '']) => {
    if (key === undefined || !/^\s*\d{1,15}\s*$/.test(size))
      throw invalidReply('an invalid listing');
    return { name: isEncoded ? decodeBytes(key) : key, sizeBytes: Number(size) };
  });
  return { objects, next };
}

/** Unlike `decodeURIComponent`, this never fails. Keys that are not ASCII are foreign, and are ignored anyway. */
function decodeBytes(key: string): string {
  return key.replace(/%([0-9a-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(parseInt(hex, 16)),
  );
}

export interface S3ErrorFields {
  /** S3's name for the error, such as `NoSuchKey`. It is empty if the reply has none. */
  readonly code: string;
  readonly message: string;
  readonly region: string | undefined;
}

export function printableReason(text: string): string {
  return text
    .replace(/[^ -~]+/g, ' ')
    .trim()
    .slice(0, MESSAGE_CHARS_MAX);
}

/** The fields are safe to show: a server may quote the request, so the credentials are removed from them. */
export async function parseError(
  { body, headers }: HttpResponse,
  credentials: S3Credentials,
): Promise<S3ErrorFields> {
  const fields = new Map<string, string>();
  await readXml(body, (path, text) => fields.set(path, text));
  const { sessionToken, secretAccessKey, accessKeyId } = credentials;
  const clean = (text = ''): string =>
    printableReason(
      [sessionToken ?? secretAccessKey, secretAccessKey, accessKeyId].reduce(
        (rest, secret) => rest.replaceAll(secret, '***'),
        text,
      ),
    );
  const region = fields.get('Error/Region') ?? String(headers['x-amz-bucket-region'] ?? '');
  return {
    code: /^[A-Za-z][\w.]{0,63}$/.exec(fields.get('Error/Code') ?? '')?.[0] ?? '',
    message: clean(fields.get('Error/Message')),
    region: /^[a-z0-9-]{1,32}$/.exec(region)?.[0],
  };
}

const WRONG_CREDENTIALS =
  /^(InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken|InvalidToken(Id)?|TokenRefreshRequired)$/;
const WRONG_REGION = /^(AuthorizationHeaderMalformed|InvalidRegion)$/;
const WRONG_ADDRESSING = /SecondLevelDomain|PathStyle|virtual.host|third.level.domain/i;
const FULL = /StorageFull|Quota.*Exceeded|InsufficientStorage|cap_?exceeded/i;
const TRANSIENT = /^(RequestTimeout|IncompleteBody|BadDigest|XAmzContentSHA256Mismatch|SlowDown)$/;

export function rejectsCredentials(error: S3ErrorFields | undefined): boolean {
  return error !== undefined && WRONG_CREDENTIALS.test(error.code);
}

export function checkSuccess(reply: {
  readonly status: number;
  readonly error: S3ErrorFields | undefined;
}): void {
  if (reply.error !== undefined) throw failureOf(reply.status, reply.error);
}

function failureOf(status: number, { code, message, region }: S3ErrorFields): S3Failure {
  const label = `${code === '' ? `HTTP ${status}` : code}${message === '' ? '' : `: ${message}`}`;
  const failure = (kind: BackupErrorCode, reason: string, hint: string): S3Failure =>
    new S3Failure(kind, `${reason} (${label})`, hint);
  if (status < 500 && WRONG_ADDRESSING.test(label)) {
    const hint = 'Start every node with --backup-s3-addressing virtual.';
    return failure('not_configured', 'the server requires virtual-host addressing', hint);
  }
  if (status === 407)
    return failure('store_denied', 'the proxy requires a valid login', PROXY_HINT);
  if (code === 'NoSuchBucket') {
    const hint = 'Create the bucket first, or correct its name.';
    return failure('bad_location', 'the bucket does not exist', hint);
  }
  if (code === 'RequestTimeTooSkewed') {
    const hint = 'Synchronize the clocks of the node and the server, for example with NTP.';
    return failure('store_denied', "the node's clock differs too much from the server's", hint);
  }
  if (WRONG_CREDENTIALS.test(code)) {
    const hint =
      'Correct the file of --backup-s3-credentials, or else the AWS variables, profile or role. The node rereads files without a restart.';
    return failure('store_denied', 'the server rejected the credentials', hint);
  }
  if (status === 507 || FULL.test(code)) {
    return failure(
      'store_full',
      'the store is full',
      "Free some space, or raise the bucket's quota.",
    );
  }
  const isRedirect = status >= 300 && status < 400;
  if (isRedirect || WRONG_REGION.test(code)) {
    const reason = isRedirect ? 'the server redirects to another address' : 'the region is wrong';
    const known = region === undefined ? '' : ` The server names the region ${region}.`;
    const hint = `Set --backup-s3-endpoint and --backup-s3-region to those of the bucket.${known}`;
    return failure('not_configured', reason, hint);
  }
  if (status === 401 || status === 403) {
    const hint =
      'The credentials must allow listing the bucket, and getting, putting and deleting its objects.';
    return failure('store_denied', 'access denied', hint);
  }
  // 409 means that a concurrent request for the same key is in progress.
  const isTransient = status >= 500 || [408, 409, 429].includes(status) || TRANSIENT.test(code);
  const isUnsupported = status === 501 || status === 505;
  const retry = isTransient && !isUnsupported ? 'patiently' : 'never';
  return new S3Failure('store_unavailable', `the server answered ${label}`, ENDPOINT_HINT, retry);
}
