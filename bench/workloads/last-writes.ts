/**
 * Tracks which values each register may legally contain, so that checks can detect lost or reverted writes. An
 * acknowledged write is overwritten by any acknowledged write that began after it ended. Every other write may be the
 * last one. A write with an unknown outcome may take effect at any time after it began.
 *
 * All clients run in one event loop, so the order of calls to this class is a real-time order.
 */
export class LastWrites {
  /** For each key, the writes that may be the last one, indexed by value. A missing key still has its initial value. */
  readonly #candidates = new Map<string, Map<string, Write>>();
  #time = 0;

  /** Registers a write. Call it before sending the write. A key's values must never be reused. */
  begin(key: string, value: string): Write {
    const write: Write = { key, value, began: ++this.#time, ended: Infinity };
    this.#of(key).set(value, write);
    return write;
  }

  acknowledged(write: Write): void {
    write.ended = ++this.#time;
    const candidates = this.#of(write.key);
    for (const [value, other] of candidates) {
      if (other.ended < write.began) candidates.delete(value);
    }
  }

  /**
   * Records that a write definitely had no effect. For an unknown outcome, call neither this method nor `acknowledged`.
   */
  failed(write: Write): void {
    this.#of(write.key).delete(write.value);
  }

  isPossibleValue(key: string, value: string): boolean {
    return this.#candidates.get(key)?.has(value) ?? value === FIRST;
  }

  /** Lists the possible values of a key, for error messages. */
  describe(key: string): string {
    return [...this.#of(key).keys()].join(' or ');
  }

  #of(key: string): Map<string, Write> {
    let found = this.#candidates.get(key);
    if (found === undefined) {
      found = new Map([[FIRST, { key, value: FIRST, began: 0, ended: 0 }]]);
      this.#candidates.set(key, found);
    }
    return found;
  }
}

/** The initial value of every register after loading. */
export const FIRST = '0';

export interface Write {
  readonly key: string;
  readonly value: string;
  readonly began: number;
  /** Logical time of the acknowledgement, or Infinity until the write is acknowledged. */
  ended: number;
}
