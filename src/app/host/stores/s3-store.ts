/** The store of an `s3://bucket/prefix` location. */
import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ObjectStore, StoredObject } from '../../../base/env/object-store.ts';
import type { BackupLocation } from '../../../base/kv/backup-location.ts';
import {
  checkFolderName,
  checkObjectName,
  isObjectName,
} from '../../../base/kv/backup-location.ts';
import { groupsOf } from './byte-pieces.ts';
import type { S3Client, S3Reply } from './s3-client.ts';
import type { ListingPage } from './s3-replies.ts';
import { failureOf, invalidReply, parseListing } from './s3-replies.ts';

const HASH_STEP_BYTES = 512 << 10;
const READ_BYTES_MAX = 1 << 30;
const PAGE_KEYS = 1000;
const PAGE_BYTES_MAX = 4 << 20;
/** A server may return pages without objects, for example while it skips deleted versions, but not forever. */
const EMPTY_PAGES_MAX = 1000;

export class S3Store implements ObjectStore {
  readonly location: string;
  readonly #client: S3Client;
  readonly #bucket: string;
  /** Empty, or ends with a slash. */
  readonly #prefix: string;

  constructor(location: Extract<BackupLocation, { kind: 's3' }>, client: S3Client) {
    this.location = location.canonical;
    this.#client = client;
    this.#bucket = location.bucket;
    this.#prefix = location.path === '' ? '' : `${location.path}/`;
  }

  /**
   * Some servers ignore `If-None-Match`, so each attempt first checks that the name is free. On those servers, only two
   * uploads of one name that overlap in time can both succeed.
   */
  async create(name: string, parts: readonly Uint8Array[], signal: AbortSignal): Promise<boolean> {
    const path = this.#pathOf(name);
    const checksums = await checksumsOf(parts, signal);
    const put = (headers: Record<string, string>): Promise<S3Reply> =>
      this.#client.send({ method: 'PUT', path, headers, body: parts }, signal);
    return this.#retrying('write', name, signal, async () => {
      if ((await this.#get(path, 0, 1, signal)) !== undefined) return false;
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
    const path = this.#pathOf(name);
    return this.#retrying('read', name, signal, async () => {
      // A range cannot be empty.
      const content = await this.#get(path, offset, Math.max(1, length), signal);
      return content?.subarray(0, length);
    });
  }

  async #get(
    path: string,
    offset: number,
    wantedBytes: number,
    signal: AbortSignal,
  ): Promise<Buffer | undefined> {
    const length = Math.min(wantedBytes, READ_BYTES_MAX);
    const headers = { range: `bytes=${offset}-${offset + length - 1}` };
    // A server that ignores the range sends the whole object with status 200.
    const partOf = (status: number) => ({ offset: status === 206 ? 0 : offset, length });
    const reply = await this.#client.send({ method: 'GET', path, headers, partOf }, signal);
    // A 404 without this code may come from a proxy, and says nothing about the object.
    if (reply.error?.code === 'NoSuchKey') return undefined;
    if (reply.status === 416) return Buffer.alloc(0);
    checkSuccess(reply);
    if (reply.status !== 206) return reply.body;
    const [, first, size] =
      /^bytes (\d+)--?\d+\/(\d+)$/.exec(reply.headers['content-range'] ?? '') ?? [];
    const expectedBytes = Math.min(length, Number(size) - offset);
    if (Number(first) !== offset || reply.body.length !== expectedBytes) {
      throw invalidReply('a different range than was requested');
    }
    return reply.body;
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
    const path = `${this.#bucket}?${query}${rest}`;
    const reply = await this.#client.send({ method: 'GET', path, partOf }, signal);
    checkSuccess(reply);
    return parseListing(reply.body);
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    const path = this.#pathOf(name);
    await this.#retrying('remove', name, signal, async () => {
      const reply = await this.#client.send({ method: 'DELETE', path }, signal);
      if (reply.error?.code !== 'NoSuchKey') checkSuccess(reply);
    });
  }

  #pathOf(name: string): string {
    checkObjectName(this.location, name);
    return `${this.#bucket}/${this.#prefix}${name}`;
  }

  #retrying<T>(
    verb: string,
    name: string,
    signal: AbortSignal,
    attempt: () => Promise<T>,
  ): Promise<T> {
    return this.#client.retrying(`could not ${verb} "${this.location}/${name}"`, signal, attempt);
  }
}

function checkSuccess({ status, error }: S3Reply): void {
  if (error !== undefined) throw failureOf(status, error);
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
