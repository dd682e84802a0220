/**
 * A first-in, first-out queue of bytes in one contiguous buffer. It copies what is appended, so its memory does not
 * depend on how a peer fragments its data. Bytes that were taken are never overwritten.
 */
const EMPTY: Buffer = Buffer.alloc(0);

export class ByteQueue {
  #buffer = EMPTY;
  #start = 0;
  #end = 0;

  get length(): number {
    return this.#end - this.#start;
  }

  /** The memory that the queue keeps alive. */
  get allocatedBytes(): number {
    return this.#buffer.length;
  }

  append(bytes: Uint8Array): void {
    if (this.#end + bytes.length > this.#buffer.length) {
      const { length } = this;
      const grown = Buffer.allocUnsafe(Math.max(length + bytes.length, 2 * length));
      if (length > 0) grown.set(this.peek());
      this.#buffer = grown;
      this.#start = 0;
      this.#end = length;
    }
    this.#buffer.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  peek(): Buffer {
    const isWhole = this.length === this.#buffer.length;
    return isWhole ? this.#buffer : this.#buffer.subarray(this.#start, this.#end);
  }

  /** Removes the first `count` bytes. */
  skip(count: number): void {
    this.#start += count;
    if (this.#start < this.#end) return;
    this.#buffer = EMPTY;
    this.#start = this.#end = 0;
  }
}
