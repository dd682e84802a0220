/**
 * An immutable page of a transaction's writes, in ascending key order. The writes are encoded as in a chunk
 * (write-chunk.ts), so staging them only copies bytes. Two arrays hold the offset and the sequence number of each
 * write. Versions of the same key are ordered oldest first.
 */
import { must } from '../../../base/assert.ts';
import { ByteWriter } from '../../../base/bytes.ts';
import type { Key } from '../../../base/span.ts';
import type { ChunkBuilder, EncodedRows } from '../../../storage/codec/write-chunk.ts';
import { encodeWrite, firstAtOrAbove, keyAt, valueAt } from '../../../storage/codec/write-chunk.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The bytes per write for its sequence number (8) and its offset (4). */
const WRITE_OVERHEAD_BYTES = 12;
const INITIAL_WRITES = threshold('write-page.INITIAL_WRITES', 64, 1);

export class WritePage {
  readonly #bytes: Buffer;
  readonly #offsets: Uint32Array;
  readonly #seqs: Float64Array;

  constructor(bytes: Buffer, offsets: Uint32Array, seqs: Float64Array) {
    this.#bytes = bytes;
    this.#offsets = offsets;
    this.#seqs = seqs;
  }

  /** Wraps the output of `encode` without copying. The bytes must start at offset 0 of their `ArrayBuffer`. */
  static decode({ buffer, length }: Uint8Array, count: number): WritePage {
    const start = count * WRITE_OVERHEAD_BYTES;
    return new WritePage(
      Buffer.from(buffer, start, length - start),
      new Uint32Array(buffer, count * 8, count),
      new Float64Array(buffer, 0, count),
    );
  }

  /** Serializes the page for use by this process only. Numbers are in the machine's byte order. */
  encode(): Buffer {
    const { count } = this;
    const out = Buffer.allocUnsafeSlow(count * WRITE_OVERHEAD_BYTES + this.#bytes.length);
    const copy = WritePage.decode(out, count);
    copy.#bytes.set(this.#bytes);
    copy.#offsets.set(this.#offsets);
    copy.#seqs.set(this.#seqs);
    return out;
  }

  copy(): WritePage {
    return WritePage.decode(this.encode(), this.count);
  }

  get count(): number {
    return this.#offsets.length;
  }

  keyOf(index: number): Key {
    return keyAt(this.#bytes, must(this.#offsets[index]));
  }

  valueOf(index: number): Buffer | null {
    return valueAt(this.#bytes, must(this.#offsets[index]));
  }

  seqOf(index: number): number {
    return must(this.#seqs[index]);
  }

  lowerBound(key: Key, from = 0): number {
    return firstAtOrAbove(this.#bytes, this.#offsets, key, { from, to: this.count });
  }

  /** Returns the index of the newest version of `key`, given the index of one of its versions. */
  lastOf(index: number, key: Key): number {
    let last = index;
    while (last + 1 < this.count && this.keyOf(last + 1) === key) last++;
    return last;
  }

  /** Returns the newest value of the key: null if it was deleted, and undefined if it is not in this page. */
  get(key: Key): Buffer | null | undefined {
    const index = this.lowerBound(key);
    if (index === this.count || this.keyOf(index) !== key) return undefined;
    return this.valueOf(this.lastOf(index, key));
  }

  /** Copies the writes from index `from` up to `to` (exclusive) into the chunk, without decoding them. */
  copyTo(chunk: ChunkBuilder, from: number, to: number): void {
    const writes = this.#bytes.subarray(this.#offsets[from], this.#offsets[to]);
    chunk.addPacked(writes, to - from, this.keyOf(to - 1));
  }
}

export class PageBuilder {
  readonly #out = new ByteWriter();
  #offsets = new Uint32Array(INITIAL_WRITES.value);
  #seqs = new Float64Array(INITIAL_WRITES.value);
  count = 0;
  seqMin = Infinity;
  seqMax = 0;

  get sizeBytes(): number {
    return this.#out.length + this.count * WRITE_OVERHEAD_BYTES;
  }

  append(key: Key, value: Uint8Array | null, seq: number): void {
    this.#begin(this.#out.length, seq);
    encodeWrite(this.#out, key, value);
  }

  /**
   * Appends rows that `encodeRows` has encoded, starting at index `from`, until the page has about `bytesMax` bytes.
   * Appends at least one row. Sequence numbers count up from `seq`. Returns the index of the first row that was not
   * appended.
   */
  appendEncoded(
    { bytes, offsets }: EncodedRows,
    from: number,
    seq: number,
    bytesMax: number,
  ): number {
    const start = offsets[from] ?? 0;
    const shift = this.#out.length - start;
    let to = from;
    do {
      this.#begin(shift + (offsets[to] ?? 0), seq + to - from);
      to++;
    } while (to + 1 < offsets.length && this.sizeBytes + (offsets[to] ?? 0) - start < bytesMax);
    this.#out.raw(bytes.subarray(start, offsets[to]));
    return to;
  }

  /** Returns the writes appended so far as a page that shares the builder's memory. */
  view(): WritePage {
    const { count } = this;
    return new WritePage(
      this.#out.view(),
      this.#offsets.subarray(0, count),
      this.#seqs.subarray(0, count),
    );
  }

  /** Empties the builder. Its memory is reused, so pages returned by `view` become invalid. */
  reset(): void {
    this.#out.reset();
    this.count = 0;
    this.seqMin = Infinity;
    this.seqMax = 0;
  }

  #begin(offset: number, seq: number): void {
    if (this.count === this.#offsets.length) this.#grow();
    this.#offsets[this.count] = offset;
    this.#seqs[this.count++] = seq;
    if (seq < this.seqMin) this.seqMin = seq;
    if (seq > this.seqMax) this.seqMax = seq;
  }

  #grow(): void {
    const offsets = new Uint32Array(this.count * 2);
    const seqs = new Float64Array(this.count * 2);
    offsets.set(this.#offsets);
    seqs.set(this.#seqs);
    this.#offsets = offsets;
    this.#seqs = seqs;
  }
}
