/**
 * Notices that gateways without a replica read a range every few seconds. They cannot use an opening round, so each of
 * these reads would find the read ceiling lapsed, and wait for a log entry (RANGE-1). The leader then keeps the ceiling
 * ahead. A single read or burst does not count, because one large scan would keep all its ranges awake.
 */

/** A read that follows another within these bounds shows that the range is read sparsely. */
const GAP_MIN_MS = 1000;
const GAP_MAX_MS = 15_000;

export class SparseReads {
  #lastMs = Number.NEGATIVE_INFINITY;
  #isSparse = false;

  note(nowMs: number): void {
    const gapMs = nowMs - this.#lastMs;
    if (gapMs >= GAP_MIN_MS) this.#isSparse = gapMs < GAP_MAX_MS;
    this.#lastMs = nowMs;
  }

  areExpected(nowMs: number): boolean {
    return this.#isSparse && nowMs - this.#lastMs < GAP_MAX_MS;
  }
}
