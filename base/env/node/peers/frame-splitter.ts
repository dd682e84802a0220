/** Length-prefixed framing for byte streams: each frame is preceded by its length as a four-byte big-endian integer. */

export function withLength(frame: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(4 + frame.length);
  bytes.writeUInt32BE(frame.length);
  bytes.set(frame, 4);
  return bytes;
}

/** Splits a byte stream into frames. A frame that lies within one chunk is returned as a view, without copying. */
export class FrameSplitter {
  #chunks: Buffer[] = [];
  #bytes = 0;

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
  }

  next(lengthMax: number): Buffer | 'bad' | undefined {
    if (this.#bytes < 4) return undefined;
    this.#join(4);
    const first = this.#chunks[0];
    if (first === undefined) return undefined;
    const length = first.readUInt32BE(0);
    if (length > lengthMax) return 'bad';
    if (this.#bytes < 4 + length) return undefined;
    this.#join(4 + length);
    const whole = this.#chunks[0];
    if (whole === undefined) return undefined;
    const frame = whole.subarray(4, 4 + length);
    if (whole.length === 4 + length) this.#chunks.shift();
    else this.#chunks[0] = whole.subarray(4 + length);
    this.#bytes -= 4 + length;
    return frame;
  }

  /** Makes the first chunk at least `count` bytes long. */
  #join(count: number): void {
    const first = this.#chunks[0];
    if (first === undefined || first.length >= count) return;
    this.#chunks = [Buffer.concat(this.#chunks, this.#bytes)];
  }
}
