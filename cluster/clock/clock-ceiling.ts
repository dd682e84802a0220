/**
 * The clock ceiling is a durable upper bound on the timestamps that this node has acknowledged (CLOCK-1). Before the
 * node acknowledges a timestamp (in a reply to a clock round, an append or a vote), a ceiling at or above it must be in
 * the durable log. After a restart the clock starts from that ceiling, so it never falls below a published timestamp.
 * Ceilings are written in advance, so an acknowledgement rarely waits for the disk.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { addMs, maxTimestamp } from '../../base/timestamp.ts';

/**
 * A ceiling is written `AHEAD_MS` above the timestamp that needs it. The next ceiling is written when less than
 * `REFILL_MS` of that margin is left.
 */
const AHEAD_MS = 4000;
const REFILL_MS = 2000;

export interface CeilingLog {
  /** Resolves when the ceiling has been synced to disk. */
  appendCeiling(ceiling: Timestamp): Promise<void>;
}

export class ClockCeiling {
  readonly #log: CeilingLog;
  #durable: Timestamp;
  /** The highest ceiling submitted to the log, synced or not. Never below `#durable`. */
  #requested: Timestamp;
  #writing: Promise<void> | undefined;

  constructor(log: CeilingLog, recovered: Timestamp) {
    this.#log = log;
    this.#durable = recovered;
    this.#requested = recovered;
  }

  get durable(): Timestamp {
    return this.#durable;
  }

  /** Resolves once a ceiling at or above `ts` is durable. Returns synchronously if one already is. */
  ensure(ts: Timestamp): MaybePromise<void> {
    if (isBroken('CLOCK-1')) return undefined;
    if (ts <= this.#durable) {
      // An error can be ignored here: a caller that needs the new ceiling will get it, and a log failure terminates the
      // node.
      if (addMs(ts, REFILL_MS) > this.#requested) this.#write(ts).catch(() => undefined);
      return undefined;
    }
    return this.#ensureSlow(ts);
  }

  /**
   * Returns the ceiling to write in the same log batch as timestamps up to `ts`, or undefined if the durable ceiling
   * already covers them. The caller must call `onSynced` once the batch is synced.
   */
  ceilingForBatch(ts: Timestamp): Timestamp | undefined {
    if (ts <= this.#durable || isBroken('CLOCK-1')) return undefined;
    return addMs(ts, AHEAD_MS);
  }

  onSynced(ceiling: Timestamp): void {
    this.#durable = maxTimestamp(this.#durable, ceiling);
    this.#requested = maxTimestamp(this.#requested, ceiling);
  }

  async #ensureSlow(ts: Timestamp): Promise<void> {
    while (ts > this.#durable) await this.#write(ts);
  }

  #write(need: Timestamp): Promise<void> {
    if (this.#writing !== undefined) return this.#writing;
    const ceiling = addMs(need, AHEAD_MS);
    this.#requested = maxTimestamp(this.#requested, ceiling);
    const written = this.#log.appendCeiling(ceiling).then(() => {
      this.#writing = undefined;
      this.onSynced(ceiling);
    });
    this.#writing = written;
    return written;
  }
}
