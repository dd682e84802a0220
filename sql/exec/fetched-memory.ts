/**
 * Charges input that a statement keeps beside its batches, also while it waits for its client: the stored rows of a
 * scan, large values, and the data of a COPY. The charge only grows, so work that has begun is seldom failed by work
 * that begins later.
 */
import { bulkSizes } from '../../base/bulk-sizes.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import type { PackedPart } from '../../base/packed-rows.ts';
import { threshold } from '../../base/thresholds.ts';
import { type StatementMemory, nodeIsFull } from './node-memory.ts';

/** Memory is reserved in steps of this size. The first step is free, so that short scans run on a full node. */
const STEP_BYTES = threshold('fetched-memory.STEP_BYTES', 64 << 10, 4096);
/** A larger row keeps its large values outside itself. Those are fetched in pieces, and charged with their batch. */
const VALUE_BYTES_MAX = bulkSizes.rowBytesMax.usual;
const PEAK_FRACTION_MAX = 1 / 2;

export class FetchedMemory {
  readonly #memory: StatementMemory;
  #takenBytes = 0;

  constructor(memory: StatementMemory) {
    this.#memory = memory;
  }

  coverRows(rows: readonly KvRow[]): void {
    let bytes = 0;
    for (const { key, value } of rows)
      bytes += key.length + Math.min(value.length, VALUE_BYTES_MAX);
    this.cover(bytes, 'next rows of a scan');
  }

  /** The decoded columns of a page can be as large as its rows, and stay alive if the cache evicts it. */
  coverParts(parts: readonly PackedPart[]): void {
    let bytes = 0;
    for (const { rows, from, to } of parts)
      bytes += 2 * Math.min(rows.sizeOf(from, to), (to - from) * VALUE_BYTES_MAX);
    this.cover(bytes, 'next rows of a scan');
  }

  release(): void {
    this.#memory.giveBack(this.#takenBytes);
    this.#takenBytes = 0;
  }

  /** Throws unless `bytes` in all are charged. `what` names them in the error. */
  cover(bytes: number, what: string): void {
    if (!this.tryCover(bytes, false)) throw nodeIsFull(this.#memory.node, what);
  }

  tryCoverPeak(bytes: number): boolean {
    const bytesMax = this.#memory.node.bytesMax * PEAK_FRACTION_MAX;
    return this.tryCover(Math.min(bytes, bytesMax), false);
  }

  /** Optional input is refused as soon as operators spill. */
  tryCover(bytes: number, isOptional: boolean): boolean {
    const more = Math.floor(bytes / STEP_BYTES.value) * STEP_BYTES.value - this.#takenBytes;
    if (more <= 0) return true;
    if ((isOptional && this.#memory.node.shouldSpill(more)) || !this.#memory.take(more))
      return false;
    this.#takenBytes += more;
    return true;
  }
}
