/**
 * The checksum of a table's rows in COPY's text format. Each row's SHA-256 is added to one of 4,096 buckets. A sum does
 * not depend on the order of the rows, and unlike XOR it counts duplicates. The command computes it itself, so that it
 * does not rely on the functions of the servers that it compares.
 */
import { hash } from 'node:crypto';

export const BUCKET_COUNT = 4096;
/** A bucket has the number of its rows and four sums, each modulo 2^32. */
const WORDS = 5;
const NEWLINE = 0x0a;

export function digestOf(row: Buffer): Buffer {
  return hash('sha256', row, 'buffer');
}

export function bucketOf(digest: Buffer): number {
  return digest.readUInt16LE(0) % BUCKET_COUNT;
}

export class Checksum {
  rowCount = 0;
  readonly #words = new Uint32Array(BUCKET_COUNT * WORDS);

  add(row: Buffer): void {
    const digest = digestOf(row);
    const start = bucketOf(digest) * WORDS;
    const words = this.#words;
    for (let i = 0; i < WORDS; i++) {
      words[start + i] = (words[start + i] ?? 0) + (i === 0 ? 1 : digest.readUInt32LE(4 * i));
    }
    this.rowCount++;
  }

  differingBuckets(other: Checksum): number[] {
    const buckets = new Set<number>();
    for (let i = 0; i < this.#words.length; i++) {
      if (this.#words[i] !== other.#words[i]) buckets.add(Math.floor(i / WORDS));
    }
    return [...buckets];
  }
}

/** Returns a consumer of COPY data that passes on each row. The protocol lets a message end anywhere. */
export function splitRows(onRow: (row: Buffer) => void): (bytes: Buffer) => void {
  let parts: Buffer[] = [];
  return (bytes) => {
    let start = 0;
    for (let end = bytes.indexOf(NEWLINE); end !== -1; end = bytes.indexOf(NEWLINE, start)) {
      const last = bytes.subarray(start, end);
      onRow(parts.length === 0 ? last : Buffer.concat([...parts, last]));
      if (parts.length > 0) parts = [];
      start = end + 1;
    }
    if (start < bytes.length) parts.push(Buffer.from(bytes.subarray(start)));
  };
}
