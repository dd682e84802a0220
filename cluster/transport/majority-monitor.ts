/**
 * Detects that this node has been partitioned from a majority of the quorum clock's acceptors for some time. No
 * transaction can begin or commit through such a node, so waiting requests fail fast and clients can try another node.
 *
 * This is only a hint for when to give up. Safety does not depend on it.
 */
import type { ResponsiveClock } from '../../base/responsive-clock.ts';

/** Time allowed for a lost connection to come back, or for a starting cluster to connect. */
const GRACE_MS = 1000;

export class MajorityMonitor {
  readonly #clock: ResponsiveClock;
  readonly #hasMajority: () => boolean;
  /** Responsive time at which the majority was lost, or undefined while a majority is reachable. */
  #majorityLostAtMs: number | undefined;

  constructor(clock: ResponsiveClock, hasMajority: () => boolean) {
    this.#clock = clock;
    this.#hasMajority = hasMajority;
    this.onChange();
  }

  /** Must be called when a peer goes up or down, or when the set of acceptors changes. */
  onChange(): void {
    if (this.#hasMajority()) this.#majorityLostAtMs = undefined;
    else this.#majorityLostAtMs ??= this.#clock.nowMs();
  }

  get isPartitioned(): boolean {
    const sinceMs = this.#majorityLostAtMs;
    return sinceMs !== undefined && this.#clock.nowMs() - sinceMs > GRACE_MS;
  }
}
