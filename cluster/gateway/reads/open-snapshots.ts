/**
 * Tracks the snapshots of this gateway's open transactions. Garbage collection must keep every version that the oldest
 * of them can read.
 *
 * Invariant: once `oldest` has returned a timestamp, no current or future transaction of this gateway takes a snapshot
 * below it. To ensure that, a transaction registers before it gathers, at the timestamp published so far. Its gather
 * cannot return less (TXN-1).
 *
 * Historical reads are the exception, because the client chooses their timestamp. It is protected only from then on,
 * and the replica rejects the read if the versions have already been collected.
 */
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { addMs, maxTimestamp, minTimestamp, TS_ZERO } from '../../../base/timestamp.ts';

const SECOND = addMs(TS_ZERO, 1000);

export class OpenSnapshots {
  /** The number of open snapshots in each one-second bucket of timestamps. */
  readonly #counts = new ChurnMap<number, number>();
  /** The highest timestamp that this node knows to be published to a majority of the acceptors. */
  #published = TS_ZERO;

  get published(): Timestamp {
    return this.#published;
  }

  /** Records that `ts` has been published to a majority of the acceptors. */
  notePublished(ts: Timestamp): void {
    this.#published = maxTimestamp(this.#published, ts);
  }

  /** Registers a transaction that is about to take its snapshot. */
  enter(): SnapshotRegistration {
    return new SnapshotRegistration(this.#counts, this.#published);
  }

  /** Returns a lower bound for all current and future snapshots. Open snapshots are rounded down to a whole second. */
  oldest(): Timestamp {
    let oldest = this.#published;
    for (const second of this.#counts.keys()) {
      oldest = minTimestamp(oldest, (second * SECOND) as Timestamp);
    }
    return oldest;
  }
}

/** One transaction's registration in `OpenSnapshots`. */
export class SnapshotRegistration {
  readonly #counts: ChurnMap<number, number>;
  #second: number | undefined;

  constructor(counts: ChurnMap<number, number>, ts: Timestamp) {
    this.#counts = counts;
    this.#enter(ts);
  }

  /** Moves the registration to the snapshot's actual timestamp, once that is known. */
  move(readTs: Timestamp): void {
    if (this.#second === undefined) return;
    this.close();
    this.#enter(readTs);
  }

  /** Removes the registration when the transaction ends. */
  close(): void {
    const second = this.#second;
    if (second === undefined) return;
    this.#second = undefined;
    const count = this.#counts.get(second) ?? 0;
    if (count > 1) this.#counts.set(second, count - 1);
    else this.#counts.delete(second);
  }

  #enter(ts: Timestamp): void {
    const second = Math.floor(ts / SECOND);
    this.#second = second;
    this.#counts.set(second, (this.#counts.get(second) ?? 0) + 1);
  }
}
