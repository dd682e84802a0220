/**
 * Whether this node has been without a majority of the clock's acceptors for a while: then no transaction begins or ends
 * through it, and who waits for that is better told at once, to ask another node.
 *
 * Only a hint, for when to give up: nothing safe rests on it.
 */
import type { Clock } from '../../src/env/env.ts';

/** A connection that was lost comes back, and a cluster that starts is connected, within this time. */
const GRACE_MS = 1000;

export class MajorityWatch {
  readonly #clock: Clock;
  readonly #hasMajority: () => boolean;
  /** Undefined while there is a majority. */
  #aloneSinceMs: number | undefined;

  constructor(clock: Clock, hasMajority: () => boolean) {
    this.#clock = clock;
    this.#hasMajority = hasMajority;
    this.onChange();
  }

  /** A peer has come or gone, or the acceptors are others. */
  onChange(): void {
    if (this.#hasMajority()) this.#aloneSinceMs = undefined;
    else this.#aloneSinceMs ??= this.#clock.monotonicMs();
  }

  get isCutOff(): boolean {
    const sinceMs = this.#aloneSinceMs;
    return sinceMs !== undefined && this.#clock.monotonicMs() - sinceMs > GRACE_MS;
  }
}
