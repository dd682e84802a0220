/**
 * Counts the commits of a workload's clients, and decides when the clients pause. A node's clients run at full speed
 * while a test waits for their commits. All clients do so around the end of that wait, so the next fault interrupts
 * transactions at every node. Otherwise a light load is enough, and leaves CPU time for other tests.
 */
import { setTimeout as pause } from 'node:timers/promises';

const THINK_MS = 2000;
const POLL_MS = 25;
/** How long full speed continues after the last commits of a wait, and after its end. */
const LINGER_MS = 300;

export class WorkloadPace {
  /** The commits that the current wait still needs from each node. */
  readonly #missing = new Map<number, number>();
  #busyUntilMs = 0;

  committed(node: number): void {
    const missing = this.#missing.get(node);
    if (missing === undefined) return;
    if (missing > 1) this.#missing.set(node, missing - 1);
    else this.#missing.delete(node);
    if (Math.max(...this.#missing.values()) <= 1) this.#busyUntilMs = performance.now() + LINGER_MS;
  }

  /** Pauses a client of the node between two transactions, unless it should run at full speed. */
  async think(node: number): Promise<void> {
    const endMs = performance.now() + THINK_MS;
    for (let now = performance.now(); now < endMs; now = performance.now()) {
      if (now < this.#busyUntilMs || this.#missing.has(node)) return;
      await pause(POLL_MS);
    }
  }

  /**
   * Runs `wait`, which is given a test of whether each of the nodes has had `count` more commits. Only one wait may run
   * at a time.
   */
  async during(
    count: number,
    nodes: readonly number[],
    wait: (isReached: () => boolean) => Promise<unknown>,
  ): Promise<void> {
    for (const node of nodes) this.#missing.set(node, count);
    try {
      await wait(() => this.#missing.size === 0);
    } finally {
      this.#missing.clear();
      this.#busyUntilMs = performance.now() + LINGER_MS;
    }
  }
}
