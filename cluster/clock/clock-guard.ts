/**
 * Protects the cluster from a wall clock that runs far ahead (CLOCK-4). Every message carries its sender's wall clock
 * reading. This node's wall clock may raise its HLC only up to a cap: the median of the acceptors' wall clocks
 * (including its own, if it is an acceptor) plus `maxAheadMs`. Until a majority of the acceptors has been heard from,
 * the wall clock does not raise the HLC at all.
 *
 * Readings are stored as offsets from the local monotonic clock, so they stay usable while no messages arrive. The
 * guard affects only latency and liveness. Safety does not depend on it.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/env/env.ts';
import type { Hlc } from './hlc.ts';
import { must } from '../../base/assert.ts';

/**
 * Smaller changes of a clock offset are ignored. They are negligible against `maxAheadMs`, which is hundreds of
 * milliseconds.
 */
const JITTER_MS = 5;

export class ClockGuard {
  readonly #clock: Clock;
  readonly #hlc: Hlc;
  readonly #self: NodeId;
  #acceptors: readonly NodeId[];
  readonly #maxAheadMs: number;
  /** For each node, its wall clock minus this node's monotonic clock, in milliseconds. */
  readonly #offsets = new Map<NodeId, number>();

  constructor(
    ports: { clock: Clock; hlc: Hlc },
    self: NodeId,
    acceptors: readonly NodeId[],
    maxAheadMs: number,
  ) {
    this.#clock = ports.clock;
    this.#hlc = ports.hlc;
    this.#self = self;
    this.#acceptors = acceptors;
    this.#maxAheadMs = maxAheadMs;
    // A sole acceptor is a majority on its own, so it can trust its wall clock from the start.
    const isAlone = acceptors.length === 1 && acceptors[0] === self;
    if (!isAlone) this.#hlc.setWallCap(Number.NEGATIVE_INFINITY);
  }

  setAcceptors(acceptors: readonly NodeId[]): void {
    this.#acceptors = acceptors;
    this.#renewCap();
  }

  onWallReading(from: NodeId, wallMs: number): void {
    const monotonic = this.#clock.monotonicMs();
    const ownWallMs = this.#clock.wallMs();
    this.#hlc.noteLead(from, wallMs - ownWallMs);
    const hasChanged = this.#recordOffset(from, wallMs - monotonic);
    const hasOwnChanged = this.#recordOffset(this.#self, ownWallMs - monotonic);
    // Only the acceptors determine the cap.
    if (hasOwnChanged || (hasChanged && this.#acceptors.includes(from))) this.#renewCap();
  }

  #renewCap(): void {
    const cap = this.#cap();
    if (cap !== undefined) this.#hlc.setWallCap(cap);
  }

  /**
   * Records a node's clock offset, and returns whether it changed noticeably. Every frame carries a reading, so
   * ignoring jitter avoids recomputing the median for each frame.
   */
  #recordOffset(node: NodeId, offsetMs: number): boolean {
    const before = this.#offsets.get(node);
    if (before !== undefined && Math.abs(offsetMs - before) < JITTER_MS) return false;
    this.#offsets.set(node, offsetMs);
    return true;
  }

  /**
   * Returns how far this node's wall clock is above the cap, or 0 or less if it is not. A node above the cap gives up
   * its leaderships.
   */
  aheadMs(): number {
    const cap = this.#cap();
    return cap === undefined ? 0 : this.#clock.wallMs() - this.#clock.monotonicMs() - cap;
  }

  get isAcceptor(): boolean {
    return this.#acceptors.includes(this.#self);
  }

  /** Returns the median of the acceptors' wall clocks, or undefined until a majority has been heard from. */
  medianWallMs(): number | undefined {
    const monotonic = this.#clock.monotonicMs();
    const median = this.#medianOffset(this.#clock.wallMs() - monotonic);
    return median === undefined ? undefined : monotonic + median;
  }

  /** Returns whether the peer's wall clock is known to be above the cap. */
  isTooFarAhead(peer: NodeId): boolean {
    const offset = this.#offsets.get(peer);
    return offset !== undefined && offset > (this.#cap() ?? Infinity);
  }

  /**
   * Returns the cap as an offset from the monotonic clock, or undefined until a majority of the acceptors has been
   * heard from. Acceptors without a reading count as the slowest clocks. Otherwise a minority with fast clocks could
   * determine the median.
   */
  #cap(): number | undefined {
    const median = this.#medianOffset(this.#offsets.get(this.#self));
    return median === undefined ? undefined : median + this.#maxAheadMs;
  }

  #medianOffset(own: number | undefined): number | undefined {
    const count = this.#acceptors.length;
    const sorted: number[] = [];
    for (const id of this.#acceptors) {
      const offset = id === this.#self ? own : this.#offsets.get(id);
      if (offset === undefined) continue;
      // Under load, most frames change an offset. An insertion sort of a few values is cheaper than `sort`.
      let at = sorted.length;
      for (; at > 0 && must(sorted[at - 1]) > offset; at--) sorted[at] = must(sorted[at - 1]);
      sorted[at] = offset;
    }
    return sorted[Math.floor((count - 1) / 2) - (count - sorted.length)];
  }
}
