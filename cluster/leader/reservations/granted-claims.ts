/** The granted claims of a range, and the memory that those of all ranges of a node use. */
import type { Claim } from './reservation-claims.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The part of the node's memory for transactions that claims may use, unless it is less than `BYTES_MIN`. */
const MEMORY_FRACTION = 1 / 2;
const BYTES_MIN = threshold('granted-claims.BYTES_MIN', 4 << 20, 1000);
/** The memory of a claim and of each key, apart from their text. */
const CLAIM_BYTES = 512;
const KEY_BYTES = 64;

export class ClaimMemory {
  readonly #room: { freeBytes: number };
  #bytesLeft: number;

  /** `room` is the node's memory for transactions, still unused. Write buffers spill when it is exhausted. */
  constructor(room = { freeBytes: Infinity }) {
    this.#room = room;
    this.#bytesLeft = Math.max(BYTES_MIN.value, room.freeBytes * MEMORY_FRACTION);
  }

  get isFull(): boolean {
    return this.#bytesLeft <= 0;
  }

  charge(bytes: number): void {
    this.#bytesLeft -= bytes;
    this.#room.freeBytes -= bytes;
  }
}

export class GrantedClaims {
  readonly memory: ClaimMemory;
  readonly #bytes = new Map<Claim, number>();

  constructor(memory: ClaimMemory) {
    this.memory = memory;
  }

  get size(): number {
    return this.#bytes.size;
  }

  [Symbol.iterator](): IterableIterator<Claim> {
    return this.#bytes.keys();
  }

  has(claim: Claim): boolean {
    return this.#bytes.has(claim);
  }

  add(claim: Claim): void {
    const { span, keys, filter } = claim;
    // A filter's id is as long as its encoding, and its decoded values take about as much again.
    let bytes = CLAIM_BYTES + span.start.length + span.end.length + 3 * (filter?.id.length ?? 0);
    for (const key of keys?.keys() ?? []) bytes += KEY_BYTES + key.length;
    this.#bytes.set(claim, bytes);
    this.memory.charge(bytes);
  }

  delete(claim: Claim): void {
    this.memory.charge(-(this.#bytes.get(claim) ?? 0));
    this.#bytes.delete(claim);
  }
}
