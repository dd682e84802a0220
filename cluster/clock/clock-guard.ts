/**
 * CLOCK-4: a guard against a runaway wall clock. Messages carry the sender's wall reading; the wall clock of this
 * node lifts its HLC no further than the median of the acceptors' wall clocks (its own included) last heard, plus
 * `maxAheadMs`, and not at all before a majority of them has been heard. Readings are kept as offsets to the own
 * monotonic clock, so that they stay usable while no message comes. Latency and liveness only: no safety rests on it.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { Clock } from '../../src/env/env.ts';
import type { Hlc } from './hlc.ts';

/** Against a cap that lies `maxAheadMs` ahead, hundreds of them. */
const STILL_MS = 5;

export class ClockGuard {
  readonly #clock: Clock;
  readonly #hlc: Hlc;
  readonly #self: NodeId;
  #acceptors: readonly NodeId[];
  readonly #maxAheadMs: number;
  /** Per node: its wall clock minus our monotonic clock. */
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
    // An acceptor that is alone is its own majority.
    const isAlone = acceptors.length === 1 && acceptors[0] === self;
    if (!isAlone) this.#hlc.setWallCap(Number.NEGATIVE_INFINITY);
  }

  setAcceptors(acceptors: readonly NodeId[]): void {
    this.#acceptors = acceptors;
    this.#renewCap();
  }

  onWallReading(from: NodeId, wallMs: number): void {
    const monotonic = this.#clock.monotonicMs();
    const isNews = this.#note(from, wallMs - monotonic);
    const isOwnNews = this.#note(this.#self, this.#clock.wallMs() - monotonic);
    if (isNews || isOwnNews) this.#renewCap();
  }

  #renewCap(): void {
    const cap = this.#cap();
    if (cap !== undefined) this.#hlc.setWallCap(cap);
  }

  /** Every frame says it: what moves by less than clocks wander is no news, and needs no new median. */
  #note(node: NodeId, offsetMs: number): boolean {
    const before = this.#offsets.get(node);
    if (before !== undefined && Math.abs(offsetMs - before) < STILL_MS) return false;
    this.#offsets.set(node, offsetMs);
    return true;
  }

  /** How far the own wall clock is beyond the cap; 0 or less while it is not. A node beyond it does not lead. */
  aheadMs(): number {
    const cap = this.#cap();
    return cap === undefined ? 0 : this.#clock.wallMs() - this.#clock.monotonicMs() - cap;
  }

  /** As far as is known. */
  isOutside(peer: NodeId): boolean {
    const offset = this.#offsets.get(peer);
    return offset !== undefined && offset > (this.#cap() ?? Infinity);
  }

  /**
   * As an offset; undefined before a majority was heard. The median is that of all acceptors: those not yet heard may be
   * behind all others, or a few that are far ahead would be believed.
   */
  #cap(): number | undefined {
    const count = this.#acceptors.length;
    const sorted = this.#acceptors
      .flatMap((id) => this.#offsets.get(id) ?? [])
      .sort((a, b) => a - b);
    const median = sorted[Math.floor((count - 1) / 2) - (count - sorted.length)];
    return median === undefined ? undefined : median + this.#maxAheadMs;
  }
}
