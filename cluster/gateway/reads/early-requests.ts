/**
 * Decides whether a transaction's first request travels beside its gather (TXN-31). Its rows must be read again if an
 * acceptor answers later than the leader, and has received a newer timestamp meanwhile. That is rare in a quiet cluster
 * and usual in a busy one. The gateway then backs off exponentially: it gathers first, in a round that its transactions
 * share, which takes as many round trips as a second read and half the messages.
 */
import type { Timestamp } from '../../../base/timestamp.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The largest backoff exponent: at least one in `2 ** MISSES_MAX` transactions sends its request early. */
const MISSES_MAX = threshold('early-requests.MISSES_MAX', 5, 1);

export class EarlyRequests {
  /** Rises with each repeated request, and falls with each valid one. */
  #misses = 0;
  #skipped = 0;

  /** Returns whether the next transaction should send its request early. It does if it has no round to share. */
  admits(clock: { readonly hasRounds: boolean }): boolean {
    return this.#misses <= 1 || this.#skipped + 1 >= 2 ** this.#misses || !clock.hasRounds;
  }

  /** Counts a transaction that has followed the answer of `admits`. */
  noteTransaction(clock: { readonly hasRounds: boolean }): void {
    if (clock.hasRounds) this.#skipped = this.admits(clock) ? 0 : this.#skipped + 1;
  }

  /** Records the result of a gather, and the last timestamp at which the reply beside it is valid. */
  note(gathered: Timestamp, validUntil: Timestamp): void {
    const misses = this.#misses + (gathered > validUntil ? 1 : -1);
    this.#misses = Math.max(0, Math.min(MISSES_MAX.value, misses));
  }
}
