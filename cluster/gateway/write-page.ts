/**
 * Writes of a transaction in ascending key order, packed as a chunk has them (write-chunk.ts), so that what is staged is a
 * copy of bytes. Beside them their sequence numbers, and where each begins. Of one key the versions come oldest first.
 * Never changed.
 */
import { must } from '../../src/base/assert.ts';
import { ByteWriter } from '../../src/base/bytes.ts';
import type { Key } from '../../src/base/span.ts';
import type { ChunkBuilder, EncodedRows } from '../../storage/codec/write-chunk.ts';
import { encodeWrite, firstAtOrAbove, keyAt, valueAt } from '../../storage/codec/write-chunk.ts';

/** Of a sequence number and an offset. */
const WRITE_OVERHEAD_BYTES = 12;
const INITIAL_WRITES = 64;

export class WritePage {
  readonly #bytes: Buffer;
  readonly #offsets: Uint32Array;
  readonly #seqs: Float64Array;

  constructor(bytes: Buffer, offsets: Uint32Array, seqs: Float64Array) {
    this.#bytes = bytes;
    this.#offsets = offsets;
    this.#seqs = seqs;
  }

  /** Of what `encode` has made, in memory of its own. */
  static decode({ buffer, length }: Uint8Array, count: number): WritePage {
    const start = count * WRITE_OVERHEAD_BYTES;
    return new WritePage(
      Buffer.from(buffer, start, length - start),
      new Uint32Array(buffer, count * 8, count),
      new Float64Array(buffer, 0, count),
    );
  }

  /** For this process only: numbers are in the machine's byte order. */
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

  /** The last version of the key at `index`. */
  lastOf(index: number, key: Key): number {
    let last = index;
    while (last + 1 < this.count && this.keyOf(last + 1) === key) last++;
    return last;
  }

  /** The last version of the key; null: deleted, undefined: not here. */
  get(key: Key): Buffer | null | undefined {
    const index = this.lowerBound(key);
    if (index === this.count || this.keyOf(index) !== key) return undefined;
    return this.valueOf(this.lastOf(index, key));
  }

  /** As they lie there. */
  copyTo(chunk: ChunkBuilder, from: number, to: number): void {
    const writes = this.#bytes.subarray(this.#offsets[from], this.#offsets[to]);
    chunk.addPacked(writes, to - from, this.keyOf(to - 1));
  }
}

export class PageBuilder {
  readonly #out = new ByteWriter();
  #offsets = new Uint32Array(INITIAL_WRITES);
  #seqs = new Float64Array(INITIAL_WRITES);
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
   * Of writes that `encodeRows` has made, those from `from` on, one at least, until it has about `bytesMax`. Their numbers rise
   * from `seq` on. Returns the first that is left.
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

  /** What has been appended so far, without a copy. */
  view(): WritePage {
    const { count } = this;
    return new WritePage(
      this.#out.view(),
      this.#offsets.subarray(0, count),
      this.#seqs.subarray(0, count),
    );
  }

  /** What views showed is overwritten. */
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
