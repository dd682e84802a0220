/** The granted claims of a range, and the memory that those of all ranges of a node use. */
import type { Claim } from './reservation-claims.ts';
import { threshold } from '../../../base/thresholds.ts';
import { assert } from '../../../base/assert.ts';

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
  /** In the order of their grants. */
  readonly list: Claim[] = [];

  constructor(memory: ClaimMemory) {
    this.memory = memory;
  }

  add(claim: Claim): void {
    assert(!isGranted(claim), 'a claim was granted twice');
    const { span, list, filter } = claim;
    // A filter's id is as long as its encoding, and its decoded values take about as much again.
    let bytes = CLAIM_BYTES + span.start.length + span.end.length + 3 * (filter?.id.length ?? 0);
    for (const key of list) bytes += KEY_BYTES + key.length;
    claim.grantedBytes = bytes;
    this.list.push(claim);
    this.memory.charge(bytes);
  }

  deleteIf(isDeleted: (claim: Claim) => boolean): void {
    const { list } = this;
    let kept = 0;
    for (let i = 0; i < list.length; i++) {
      const claim = list[i] as Claim;
      if (isDeleted(claim)) {
        this.memory.charge(-(claim.grantedBytes ?? 0));
        claim.grantedBytes = undefined;
      } else list[kept++] = claim;
    }
    while (list.length > kept) list.pop();
  }
}

export function isGranted(claim: Claim): boolean {
  return claim.grantedBytes !== undefined;
}
