/**
 * The row locks that the leaders on this node have released recently. An optimistic lock of a locking clause is granted
 * only if its row has been unlocked ever since the transaction's snapshot (TXN-64).
 *
 * A release is dated by its holder's commit, or else by the clock. Keys that are no longer remembered count as released
 * at `#forgottenTs`, which is always safe.
 */
import type { Key } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import { type Timestamp, TS_ZERO } from '../../../base/timestamp.ts';
import type { Hlc } from '../../clock/hlc.ts';

const RELEASES_MAX = threshold('recent-releases.RELEASES_MAX', 512, 2);
/** A release of more keys is forgotten at once. */
const KEYS_MAX = threshold('recent-releases.KEYS_MAX', 64, 2);

export class RecentReleases {
  readonly #hlc: Pick<Hlc, 'next'>;
  /** A ring, whose next slot is `#count` modulo its size. */
  readonly #keys: ReadonlySet<Key>[] = [];
  /** The date of each release, raised to those of the earlier ones, so that a search can stop early. */
  readonly #dates = new Float64Array(RELEASES_MAX.value);
  #count = 0;
  #lastTs: number = TS_ZERO;
  #forgottenTs: number = TS_ZERO;

  constructor(hlc: Pick<Hlc, 'next'>) {
    this.#hlc = hlc;
  }

  /** `keys` must not change afterwards. `commitTs` is `TS_ZERO` if the holder has not committed. */
  add(keys: ReadonlySet<Key>, commitTs: Timestamp = TS_ZERO): void {
    const ts = commitTs === TS_ZERO ? this.#hlc.next() : commitTs;
    if (keys.size > KEYS_MAX.value) {
      this.#forgottenTs = Math.max(this.#forgottenTs, ts);
      return;
    }
    const slot = this.#count++ % this.#dates.length;
    this.#forgottenTs = Math.max(this.#forgottenTs, this.#dates[slot] ?? 0);
    this.#keys[slot] = keys;
    this.#dates[slot] = this.#lastTs = Math.max(this.#lastTs, ts);
  }

  /** Records that any key may have been locked until now. */
  addUnknown(): void {
    this.#forgottenTs = this.#hlc.next();
  }

  isReleasedAfter(key: Key, ts: Timestamp): boolean {
    if (this.#forgottenTs > ts) return true;
    const size = this.#dates.length;
    for (let at = this.#count - 1; at >= 0 && at >= this.#count - size; at--) {
      if ((this.#dates[at % size] ?? 0) <= ts) return false;
      if (this.#keys[at % size]?.has(key) === true) return true;
    }
    return false;
  }
}
