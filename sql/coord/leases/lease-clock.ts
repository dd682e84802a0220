/**
 * The time against which a node counts TTLs. It follows the monotonic clock while the feed of the leases advances.
 * When the feed stands still, holders may be unable to renew, so that time does not count.
 */

/** A healthy feed advances twice a second, and sometimes misses one turn. */
const STALL_MS = 1250;
/** What a stall counts for, so that leases still expire in a cluster that is always slow. */
const STALL_CREDIT_MS = 100;

export class LeaseClock {
  readonly #clock: { monotonicMs(): number };
  /** The monotonic time and the counted time at the feed's last progress. */
  #progressMs: number;
  #countedMs = 0;

  constructor(clock: { monotonicMs(): number }) {
    this.#clock = clock;
    this.#progressMs = clock.monotonicMs();
  }

  /**
   * Never runs faster than the monotonic clock between a call of `noteProgress` and any later time. It falls back when
   * a pause of the feed turns out to be a stall.
   */
  nowMs(): number {
    const elapsedMs = this.#clock.monotonicMs() - this.#progressMs;
    return this.#countedMs + (elapsedMs > STALL_MS ? STALL_CREDIT_MS : elapsedMs);
  }

  get isStalled(): boolean {
    return this.#clock.monotonicMs() - this.#progressMs > STALL_MS;
  }

  noteProgress(): void {
    this.#countedMs = this.nowMs();
    this.#progressMs = this.#clock.monotonicMs();
  }
}
