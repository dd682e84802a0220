/**
 * The node's hybrid logical clock (HLC). `read` returns the current value, `next` returns a new unique timestamp, and
 * `forward` raises the clock to a timestamp received from elsewhere. The clock never goes back. Each node has one, and
 * all its methods are synchronous.
 *
 * The wall clock raises the HLC only up to a cap, which clock-guard.ts derives from the median of the acceptors' wall
 * clocks (CLOCK-4). clock-ceiling.ts keeps the clock from going back across a restart (CLOCK-1).
 */
import { assert } from '../../base/assert.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_MAX, timestampOfUnixMs, unixMsOf } from '../../base/timestamp.ts';
import type { Clock } from '../../base/env/env.ts';

/** Nodes estimate the cap separately, so another node's timestamps may exceed it a little. */
const SET_BACK_MS = 1000;

export class Hlc {
  readonly #clock: Clock;
  /** The highest timestamp that this clock has returned or been forwarded to. */
  #latest: Timestamp;
  #highestSeen: Timestamp;
  /** The wall clock raises the HLC no higher than the monotonic clock plus this offset (CLOCK-4). */
  #wallCapOffsetMs = Number.POSITIVE_INFINITY;
  readonly #leadsMs = new Map<NodeId, number>();
  /** The largest lead, or 0. Every client message needs it, so its cost must not grow with the cluster. */
  #leadMaxMs = 0;

  constructor(clock: Clock, floor: Timestamp) {
    this.#clock = clock;
    this.#latest = this.#highestSeen = floor;
  }

  /**
   * The highest timestamp that this node has assigned or been forwarded to. It covers everything that was published
   * here, but unlike `read` it does not rise with the wall clock (TXN-31).
   */
  get highestSeen(): Timestamp {
    return this.#highestSeen;
  }

  /**
   * Returns the current time, which is at or above every timestamp that this clock has returned or been forwarded to.
   */
  read(): Timestamp {
    const wall = this.wall();
    if (wall > this.#latest) this.#latest = wall;
    return this.#latest;
  }

  /** Returns a timestamp strictly above every timestamp that this clock has returned or been forwarded to. */
  next(): Timestamp {
    const shown = this.#latest;
    const now = this.read();
    if (now === shown) this.#latest = (shown + 1) as Timestamp;
    return (this.#highestSeen = this.#latest);
  }

  /** Returns the wall clock time, limited by the cap that guards against a runaway clock (CLOCK-4). */
  wall(): Timestamp {
    const cap = this.#clock.monotonicMs() + this.#wallCapOffsetMs;
    return timestampOfUnixMs(Math.min(this.#clock.wallMs(), cap));
  }

  /**
   * Raises a reading of the wall clock to this clock, so that it is not older than a reading in a commit that the node
   * knows of. It never passes the fastest wall clock, because a restart or a new leader can put this clock ahead of all
   * of them. A reading is not raised to a clock far beyond the cap either.
   */
  raise(wallMs: number): number {
    const ms = unixMsOf(this.#latest);
    if (ms <= wallMs || !Number.isFinite(this.#wallCapOffsetMs)) return wallMs;
    if (ms > this.#clock.monotonicMs() + this.#wallCapOffsetMs + SET_BACK_MS) return wallMs;
    return Math.min(ms, wallMs + this.#leadMaxMs);
  }

  /** Records how far a node's wall clock is ahead. A delayed message understates that, so the value falls slowly. */
  noteLead(node: NodeId, leadMs: number): void {
    const before = this.#leadsMs.get(node) ?? 0;
    const now = Math.max(leadMs, before - 1);
    this.#leadsMs.set(node, now);
    if (now >= this.#leadMaxMs) this.#leadMaxMs = now;
    else if (before > 0 && before === this.#leadMaxMs)
      this.#leadMaxMs = Math.max(0, ...this.#leadsMs.values());
  }

  forward(ts: Timestamp): void {
    if (ts <= this.#highestSeen) return;
    assert(ts <= TS_MAX, 'timestamp out of range');
    this.#highestSeen = ts;
    if (ts > this.#latest) this.#latest = ts;
  }

  setWallCap(offsetMs: number): void {
    this.#wallCapOffsetMs = offsetMs;
    if (isBroken('CLOCK-4')) this.#wallCapOffsetMs = Number.POSITIVE_INFINITY;
  }
}
