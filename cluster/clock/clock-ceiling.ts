/**
 * The clock ceiling is a durable upper bound on the timestamps that this node has acknowledged (CLOCK-1). Before the
 * node acknowledges a timestamp (in a reply to a clock round, an append or a vote), a ceiling at or above it must be in
 * the durable log. After a restart the clock starts from that ceiling, so it never falls below a published timestamp.
 * Ceilings are written in advance, so an acknowledgement rarely waits for the disk.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { addMs, maxTimestamp, unixMsOf } from '../../base/timestamp.ts';

/** A ceiling lies a margin above the timestamp that needs it. The next one is written when half of that is left. */
const MARGIN_MAX_MS = 4000;
const MARGIN_MIN_MS = 100;
/**
 * The margin shrinks to keep a ceiling within this distance of the wall time. Otherwise every quick restart would move
 * the clock further ahead. A clock that is ahead almost stands still, so a small margin lasts long.
 */
const AHEAD_OF_WALL_MS = 5000;

export interface CeilingLog {
  /** Resolves when the ceiling has been synced to disk. */
  appendCeiling(ceiling: Timestamp): Promise<void>;
}

export class ClockCeiling {
  readonly #log: CeilingLog;
  readonly #wallMs: () => number;
  #durable: Timestamp;
  /** The highest ceiling submitted to the log, synced or not. Never below `#durable`. */
  #requested: Timestamp;
  #writing: Promise<void> | undefined;

  constructor(log: CeilingLog, recovered: Timestamp, wallMs: () => number) {
    this.#wallMs = wallMs;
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
      if (this.#needsRefill(ts)) this.#write(ts).catch(() => undefined);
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
    return addMs(ts, this.#marginMs(ts));
  }

  onSynced(ceiling: Timestamp): void {
    this.#durable = maxTimestamp(this.#durable, ceiling);
    this.#requested = maxTimestamp(this.#requested, ceiling);
  }

  #needsRefill(ts: Timestamp): boolean {
    // Most calls end here, without reading the wall clocks.
    if (addMs(ts, MARGIN_MAX_MS / 2) <= this.#requested) return false;
    return addMs(ts, this.#marginMs(ts) / 2) > this.#requested;
  }

  #marginMs(ts: Timestamp): number {
    const leftMs = Math.round(this.#wallMs() + AHEAD_OF_WALL_MS - unixMsOf(ts));
    return Math.max(MARGIN_MIN_MS, Math.min(MARGIN_MAX_MS, leftMs));
  }

  async #ensureSlow(ts: Timestamp): Promise<void> {
    while (ts > this.#durable) await this.#write(ts);
  }

  #write(need: Timestamp): Promise<void> {
    if (this.#writing !== undefined) return this.#writing;
    const ceiling = addMs(need, this.#marginMs(need));
    this.#requested = maxTimestamp(this.#requested, ceiling);
    const written = this.#log.appendCeiling(ceiling).then(() => {
      this.#writing = undefined;
      this.onSynced(ceiling);
    });
    this.#writing = written;
    return written;
  }
}
