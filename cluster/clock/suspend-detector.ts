/**
 * Detects that the machine was suspended, which invalidates leases (LEASE-4). The monotonic clock stops during a
 * suspension, so a lease measured with it could outlast the followers' election timeout. The boot clock keeps running.
 * Every tick therefore samples the difference between the two clocks, and a lease is invalid if the difference has
 * changed since the lease began.
 */
import type { Clock } from '../../base/env/env.ts';
import { threshold } from '../../base/thresholds.ts';

const SAMPLES_MAX = threshold('suspend-detector.SAMPLES_MAX', 64, 2);

interface Sample {
  readonly monotonicMs: number;
  readonly distanceMs: number;
}

export class SuspendDetector {
  readonly #clock: Clock;
  readonly #toleranceMs: number;
  /** Recent samples, oldest first. */
  #samples: Sample[] = [];

  constructor(clock: Clock, toleranceMs: number) {
    this.#clock = clock;
    this.#toleranceMs = toleranceMs;
  }

  /**
   * Records the difference between the boot clock and the monotonic clock. Called on every tick, which is much shorter
   * than a lease.
   */
  sample(): void {
    const monotonicMs = this.#clock.monotonicMs();
    this.#samples.push({ monotonicMs, distanceMs: this.#clock.bootMs() - monotonicMs });
    if (this.#samples.length > SAMPLES_MAX.value)
      this.#samples = this.#samples.slice(SAMPLES_MAX.value / 2);
  }

  /** Returns whether the machine may have been suspended, or its wall clock set, since the given monotonic time. */
  hasJumpedSince(monotonicMs: number): boolean {
    const before = this.#samples.findLast((sample) => sample.monotonicMs <= monotonicMs);
    if (before === undefined) return true;
    const distanceMs = this.#clock.bootMs() - this.#clock.monotonicMs();
    return Math.abs(distanceMs - before.distanceMs) > this.#toleranceMs;
  }
}
