/**
 * Counts the commits of a workload's clients, and decides when the clients pause. They run at full speed while a test
 * waits for their progress, and shortly afterwards, so the next fault interrupts transactions at every node. While a
 * node is recovering or the test does something else, a light load is enough and leaves CPU time for other tests.
 */
import { setTimeout as pause } from 'node:timers/promises';

const THINK_MS = 600;
const POLL_MS = 25;
/** How long full speed continues after a wait has ended. */
const LINGER_MS = 300;

export class WorkloadPace {
  readonly #commits = new Map<number, number>();
  /** The nodes that the test waits for, and that have not committed since the wait began. */
  readonly #recovering = new Set<number>();
  #busyUntilMs = 0;

  committed(node: number): void {
    this.#commits.set(node, this.#commitsAt(node) + 1);
    if (this.#recovering.delete(node) && this.#recovering.size === 0) this.#busyUntilMs = Infinity;
  }

  /** Pauses a client of the node between two transactions, unless it should run at full speed. */
  async think(node: number): Promise<void> {
    const endMs = performance.now() + THINK_MS;
    for (let now = performance.now(); now < endMs; now = performance.now()) {
      if (now < this.#busyUntilMs || this.#recovering.has(node)) return;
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
    const marks = nodes.map((node) => ({ node, commits: this.#commitsAt(node) + count }));
    for (const node of nodes) this.#recovering.add(node);
    try {
      await wait(() => marks.every(({ node, commits }) => this.#commitsAt(node) >= commits));
    } finally {
      this.#recovering.clear();
      this.#busyUntilMs = performance.now() + LINGER_MS;
    }
  }

  #commitsAt(node: number): number {
    return this.#commits.get(node) ?? 0;
  }
}
