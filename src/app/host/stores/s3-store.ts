/** The store of an `s3://bucket/prefix` location. */
import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ObjectStore, StoredObject } from '../../../../base/env/object-store.ts';
import type { BackupLocation } from '../../../../base/kv/backup-location.ts';
import {
  checkFolderName,
  checkObjectName,
  isObjectName,
} from '../../../../base/kv/backup-location.ts';
import { groupsOf } from './byte-pieces.ts';
import type { S3Client, S3Reply, S3Request } from './s3-client.ts';
import { S3Download } from './s3-download.ts';
import type { ListingPage } from './s3-replies.ts';
import { checkSuccess, invalidReply, parseListing } from './s3-replies.ts';
import type { S3Retries } from './s3-retries.ts';

const HASH_STEP_BYTES = 512 << 10;
const PAGE_KEYS = 1000;
const PAGE_BYTES_MAX = 4 << 20;
/** A server may return pages without objects, for example while it skips deleted versions, but not forever. */
const EMPTY_PAGES_MAX = 1000;

export class S3Store implements ObjectStore {
  readonly location: string;
  readonly #client: S3Client;
  readonly #retries: S3Retries;
  readonly #bucket: string;
  /** Empty, or ends with a slash. */
  readonly #prefix: string;

  constructor(
    location: Extract<BackupLocation, { kind: 's3' }>,
    client: S3Client,
    retries: S3Retries,
  ) {
    this.location = location.canonical;
    this.#client = client;
    this.#retries = retries;
    this.#bucket = location.bucket;
    this.#prefix = location.path === '' ? '' : `${location.path}/`;
  }

  /**
   * Some servers ignore `If-None-Match`, so each attempt first checks that the name is free. On those servers, only two
   * uploads of one name that overlap in time can both succeed.
   */
  async create(name: string, parts: readonly Uint8Array[], signal: AbortSignal): Promise<boolean> {
    const object = this.#objectOf(name);
    const checksums = await checksumsOf(parts, signal);
    const put = (headers: Record<string, string>): Promise<S3Reply> =>
      this.#client.send({ method: 'PUT', ...object, headers, body: parts }, signal);
    return this.#retrying('write', name, signal, async () => {
      if ((await new S3Download(this.#client, object, 0, 1).attempt(signal)) !== undefined)
        return false;
      let reply = await put({ ...checksums, 'if-none-match': '*' });
      if (reply.error?.code === 'NotImplemented') reply = await put(checksums);
      if (reply.status === 412) return false;
      checkSuccess(reply);
      return true;
    });
  }

  async read(
    name: string,
    { offset, length }: { readonly offset: number; readonly length: number },
    signal: AbortSignal,
  ): Promise<Buffer | undefined> {
    const object = this.#objectOf(name);
    // A range cannot be empty.
    const download = new S3Download(this.#client, object, offset, Math.max(1, length));
    const attempt = (): Promise<Buffer | undefined> => download.attempt(signal);
    const content = await this.#retrying('read', name, signal, attempt, () => download.doneBytes);
    return content?.subarray(0, length);
  }

  async *list(folder: string, signal: AbortSignal): AsyncIterable<StoredObject> {
    checkFolderName(this.location, folder);
    const prefix = this.#prefix + folder;
    let token: string | undefined;
    let lastKey = '';
    let emptyPages = 0;
    do {
      const { objects, next } = await this.#retrying('list', folder, signal, async () => {
        const page = await this.#page(prefix, token, signal);
        const own = page.objects.filter(
          ({ name }) => name.startsWith(prefix) && isObjectName(name),
        );
        if (own.some(({ name }, i) => name <= (own[i - 1]?.name ?? lastKey))) {
          throw invalidReply('a listing that is not in the order of the keys');
        }
        if (own.length === 0 && emptyPages === EMPTY_PAGES_MAX) {
          throw invalidReply('a listing that does not end');
        }
        return { objects: own, next: page.next };
      });
      emptyPages = objects.length === 0 ? emptyPages + 1 : 0;
      lastKey = objects.at(-1)?.name ?? lastKey;
      token = next;
      for (const { name, sizeBytes } of objects) {
        yield { name: name.slice(this.#prefix.length), sizeBytes };
      }
    } while (token !== undefined);
  }

  async #page(
    prefix: string,
    token: string | undefined,
    signal: AbortSignal,
  ): Promise<ListingPage> {
    // Without the encoding, a foreign key with a control character would make the XML invalid.
    const query = `list-type=2&encoding-type=url&max-keys=${PAGE_KEYS}&prefix=${encodeURIComponent(prefix)}`;
    const rest = token === undefined ? '' : `&continuation-token=${encodeURIComponent(token)}`;
    const partOf = () => ({ offset: 0, length: PAGE_BYTES_MAX });
    const listing = { bucket: this.#bucket, path: `?${query}${rest}` };
    const reply = await this.#client.send({ method: 'GET', ...listing, partOf }, signal);
    checkSuccess(reply);
    return parseListing(reply.body);
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    const object = this.#objectOf(name);
    await this.#retrying('remove', name, signal, async () => {
      const reply = await this.#client.send({ method: 'DELETE', ...object }, signal);
      if (reply.error?.code !== 'NoSuchKey') checkSuccess(reply);
    });
  }

  #objectOf(name: string): Pick<S3Request, 'bucket' | 'path'> {
    checkObjectName(this.location, name);
    return { bucket: this.#bucket, path: `/${this.#prefix}${name}` };
  }

  #retrying<T>(
    verb: string,
    name: string,
    signal: AbortSignal,
    attempt: () => Promise<T>,
    doneBytes?: () => number,
  ): Promise<T> {
    const what = `could not ${verb} "${this.location}/${name}"`;
    return this.#retries.run(what, signal, attempt, doneBytes);
  }
}

/** The signature covers the SHA-256. Buckets with Object Lock require the MD5, and some servers verify only that. */
async function checksumsOf(
  parts: readonly Uint8Array[],
  signal: AbortSignal,
): Promise<Record<string, string>> {
  const sha256 = createHash('sha256');
  const md5 = createHash('md5');
  for (const group of groupsOf(parts, HASH_STEP_BYTES)) {
    await nextTurn();
    signal.throwIfAborted();
    for (const piece of group) {
      sha256.update(piece);
      md5.update(piece);
    }
  }
  return { 'x-amz-content-sha256': sha256.digest('hex'), 'content-md5': md5.digest('base64') };
}
