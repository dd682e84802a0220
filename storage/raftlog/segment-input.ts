/**
 * Reads whole segments during recovery, reusing one buffer. A segment that was not filled consists mostly of trailing
 * zeros. They are found by scanning backward and are not copied into the buffer, because page faults on untouched
 * memory would dominate the cost.
 */
import type { DiskFile } from '../../base/env/disk.ts';
import { threshold } from '../../base/thresholds.ts';

const PIECE_BYTES = threshold('segment-input.PIECE_BYTES', 1 << 20, 512);
const ZEROS = Buffer.alloc(1 << 16);

export interface SegmentBytes {
  /** The whole file. The buffer is valid until the next segment is read. */
  readonly bytes: Buffer;
  /** Offset just after the last non-zero byte. */
  readonly dataEnd: number;
}

export class SegmentReader {
  #piece = Buffer.alloc(0);
  #bytes = Buffer.alloc(0);
  /** The `dataEnd` of the previous segment. The buffer holds only zeros from here on. */
  #dataEnd = 0;

  async read(file: DiskFile, size: number): Promise<SegmentBytes> {
    if (size > this.#bytes.length) {
      this.#bytes = Buffer.alloc(size);
      this.#piece = Buffer.alloc(Math.min(size, PIECE_BYTES.value));
      this.#dataEnd = 0;
    }
    const dataEnd = await this.#endOfData(file, size);
    const filled = await file.readInto(0, this.#bytes.subarray(0, dataEnd));
    // Zero what is left of the previous segment, so that its bytes cannot stand in for missing ones, even after a short
    // read.
    this.#bytes.fill(0, filled, Math.max(this.#dataEnd, dataEnd));
    this.#dataEnd = dataEnd;
    return { bytes: this.#bytes.subarray(0, size), dataEnd };
  }

  async #endOfData(file: DiskFile, size: number): Promise<number> {
    for (let end = size; end > 0;) {
      const start = Math.max(0, end - PIECE_BYTES.value);
      const piece = this.#piece.subarray(0, end - start);
      const filled = await file.readInto(start, piece);
      const length = lengthWithoutTrailingZeros(piece.subarray(0, filled));
      if (length > 0) return start + length;
      end = start;
    }
    return 0;
  }
}

function lengthWithoutTrailingZeros(bytes: Buffer): number {
  const step = ZEROS.length;
  let end = bytes.length;
  while (end >= step && bytes.compare(ZEROS, 0, step, end - step, end) === 0) end -= step;
  while (end > 0 && bytes[end - 1] === 0) end--;
  return end;
}
