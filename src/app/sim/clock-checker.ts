/**
 * Checks CLOCK-4: a minority of wrong wall clocks must not drag timestamps into the future. No applied entry may have a
 * timestamp above the sum of:
 * - the median of the acceptors' wall clocks, using each clock's largest lead so far
 * - the margin by which a wall clock may be ahead of that median and still be trusted
 * - the jumps that read ceilings, new leaders and restarts add, until the wall clocks catch up
 */
import {
  TICKS_PER_MS,
  TS_ZERO,
  addMs,
  maxTimestamp,
  timestampOfUnixMs,
} from '../../../base/timestamp.ts';
import { acceptorsOf } from '../../../cluster/clock/acceptors.ts';
import type { EmbeddedCluster } from './cluster.ts';
import { Violation } from './workload.ts';
import type { SimWorld } from './world.ts';

/** How far a read ceiling can be ahead of the leader's clock. The next leader's timestamps start there. */
const CEILING_MS = 2100;
/**
 * How far a read ceiling extends beyond timestamps that are already ahead of the wall clock. Each new leader may add
 * this much.
 */
const REFILL_MS = 1050;
/** How far a restart can advance a node's clock, which resumes from its durable clock ceiling. */
const RESTART_MS = 4100;

export class ClockChecker {
  readonly #world: SimWorld;
  readonly #cluster: EmbeddedCluster;
  readonly #maxAheadMs: number;
  /** For each acceptor, the largest lead that its wall clock has had over the simulation's clock, in milliseconds. */
  readonly #ahead: number[];
  #furthest = Number.NEGATIVE_INFINITY;
  /** For each range, the highest term of which an entry has been applied. */
  readonly #terms = new Map<number, number>();
  #limit = TS_ZERO;

  constructor(world: SimWorld, cluster: EmbeddedCluster, maxAheadMs: number, joined = 0) {
    this.#world = world;
    this.#cluster = cluster;
    this.#maxAheadMs = maxAheadMs;
    const founders = cluster.machines.slice(0, cluster.machines.length - joined);
    this.#ahead = acceptorsOf(founders).map(() => Number.NEGATIVE_INFINITY);
  }

  observe(): void {
    const { nowMs } = this.#world;
    const { machines, boots } = this.#cluster;
    for (const [i, before] of this.#ahead.entries()) {
      const wallMs = machines[i]?.clock.wallMs() ?? 0;
      this.#ahead[i] = Math.max(before, wallMs - nowMs);
    }
    const sorted = [...this.#ahead].sort((a, b) => a - b);
    const median = sorted[Math.floor(sorted.length / 2)] ?? 0;
    // Once the set of acceptors has changed, any node's clock may have been the median.
    if (machines.some(({ roster: membership }) => (membership?.acceptors.generation ?? 0) > 0)) {
      const aheads = machines.map(({ clock }) => clock.wallMs() - nowMs);
      this.#furthest = Math.max(this.#furthest, ...this.#ahead, ...aheads);
    }
    const added = this.#maxAheadMs + CEILING_MS + boots * RESTART_MS;
    const byClocks = addMs(timestampOfUnixMs(nowMs + Math.max(median, this.#furthest)), added);
    const limit = addMs(maxTimestamp(this.#limit, byClocks), this.#countNewLeaders() * REFILL_MS);
    this.#limit = limit;
    for (const { id, node } of this.#cluster.alive()) {
      for (const { rangeId, state } of node?.store.groups() ?? []) {
        if (state.maxTs <= limit) continue;
        const aheadMs = Math.round((state.maxTs - limit) / TICKS_PER_MS);
        throw new Violation(
          `node ${id} has applied an entry of range ${rangeId} whose timestamp is ${aheadMs} ms above the limit that the wall clocks allow`,
        );
      }
    }
  }

  #countNewLeaders(): number {
    let count = 0;
    for (const { node } of this.#cluster.alive()) {
      for (const { rangeId, state } of node?.store.groups() ?? []) {
        if (state.appliedTerm <= (this.#terms.get(rangeId) ?? 0)) continue;
        this.#terms.set(rangeId, state.appliedTerm);
        count++;
      }
    }
    return count;
  }
}
