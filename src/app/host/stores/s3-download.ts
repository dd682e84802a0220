/** Reads a range of an S3 object. An attempt keeps the bytes that it got, and the next one asks only for the rest. */
import type { HttpResponse } from './http-exchange.ts';
import type { S3Client, S3Request } from './s3-client.ts';
import { checkSuccess, invalidReply } from './s3-replies.ts';

const READ_BYTES_MAX = 1 << 30;

export class S3Download {
  readonly #client: S3Client;
  readonly #object: Pick<S3Request, 'bucket' | 'path'>;
  readonly #offset: number;
  readonly #length: number;
  #parts: Buffer[] = [];
  #doneBytes = 0;
  /** Identifies the object from which the parts came. */
  #version: string | undefined;

  constructor(
    client: S3Client,
    object: Pick<S3Request, 'bucket' | 'path'>,
    offset: number,
    length: number,
  ) {
    this.#client = client;
    this.#object = object;
    this.#offset = offset;
    this.#length = Math.min(length, READ_BYTES_MAX);
  }

  get doneBytes(): number {
    return this.#doneBytes;
  }

  /** Returns undefined if the object does not exist. */
  async attempt(signal: AbortSignal): Promise<Buffer | undefined> {
    const offset = this.#offset + this.#doneBytes;
    const length = this.#length - this.#doneBytes;
    const reply = await this.#client.send(
      {
        method: 'GET',
        ...this.#object,
        headers: { range: `bytes=${offset}-${offset + length - 1}` },
        // A server that ignores the range sends the whole object with status 200.
        partOf: (status) => ({ offset: status === 206 ? 0 : offset, length }),
        onInterrupted: (partial) => this.#keep(partial, offset, length),
      },
      signal,
    );
    // A 404 without this code may come from a proxy, and says nothing about the object.
    if (reply.error?.code === 'NoSuchKey') return undefined;
    if (reply.status !== 416) checkSuccess(reply);
    if (this.#isReplaced(reply)) {
      this.#restart();
      return this.attempt(signal);
    }
    if (reply.status === 416) return Buffer.alloc(0);
    const { first, size } = rangeOf(reply);
    if (
      reply.status === 206 &&
      (first !== offset || reply.body.length !== Math.min(length, size - offset))
    )
      throw invalidReply('a different range than was requested');
    return this.#doneBytes === 0 ? reply.body : Buffer.concat([...this.#parts, reply.body]);
  }

  #keep(partial: HttpResponse, offset: number, length: number): void {
    const { status, body } = partial;
    const { first, size } = rangeOf(partial);
    if (status !== 200 && first !== offset) return;
    if (this.#isReplaced(partial)) {
      this.#restart();
      return;
    }
    // The next attempt needs a range that is not empty.
    const kept = body.subarray(
      0,
      Math.max(0, Math.min(length, status === 200 ? length : size - offset) - 1),
    );
    if (kept.length === 0) return;
    // The body is a view of a buffer for the whole range.
    this.#parts.push(Buffer.from(kept));
    this.#doneBytes += kept.length;
    this.#version = versionOf(partial);
  }

  #isReplaced(reply: HttpResponse): boolean {
    return this.#doneBytes > 0 && (reply.status === 416 || versionOf(reply) !== this.#version);
  }

  #restart(): void {
    this.#parts = [];
    this.#doneBytes = 0;
  }
}

/** Some gateways send no ETag. If the time and the size miss a replacement too, the backup's checksums find it. */
function versionOf(reply: HttpResponse): string {
  const { status, headers } = reply;
  const size = status === 206 ? rangeOf(reply).size : headers['content-length'];
  return headers.etag ?? `${headers['last-modified']} ${size}`;
}

/** The fields are NaN if the reply has no valid range. */
function rangeOf({ headers }: HttpResponse): { readonly first: number; readonly size: number } {
  const [, first, size] = /^bytes (\d+)--?\d+\/(\d+)$/.exec(headers['content-range'] ?? '') ?? [];
  return { first: Number(first), size: Number(size) };
}
