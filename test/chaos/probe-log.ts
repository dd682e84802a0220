/**
 * The results of the probes of `probes.ts`, and the measurements that derive from them. Times are in milliseconds from
 * `performance.now()`. Results are recorded in the order of their ends.
 */

/** The writes through one node to one range of the table, which is named by its index. */
export interface Route {
  readonly node: number;
  readonly range: number;
}

export interface Write extends Route {
  readonly startMs: number;
  readonly endMs: number;
  /** The SQLSTATE, or the reason why there is none. Undefined if the write committed. */
  readonly error: string | undefined;
}

export class ProbeLog {
  readonly #writes = new Map<string, Write[]>();
  /** The times at which each node's `/ready` returned 503. */
  readonly #unreadyMs = new Map<number, number[]>();

  wrote(write: Write): void {
    const writes = this.#writesOf(write);
    writes.push(write);
    this.#writes.set(keyOf(write), writes);
  }

  wasUnready(node: number, atMs: number): void {
    this.#unreadyMs.getOrInsert(node, []).push(atMs);
  }

  /** Forgets all results, so that a long run needs no more memory than one round. */
  clear(): void {
    this.#writes.clear();
    this.#unreadyMs.clear();
  }

  /** Returns the routes on which no write that started at or after `fromMs` has committed. */
  stalled(routes: readonly Route[], fromMs: number): Route[] {
    return routes.filter((route) => this.resumedMs([route], fromMs) === Infinity);
  }

  /**
   * Returns the time from `fromMs` until every route had committed a write that started at or after `fromMs`, or
   * Infinity if one has not.
   */
  resumedMs(routes: readonly Route[], fromMs: number): number {
    const ends = routes.map(
      (route) => this.#commitsOf(route).find(({ startMs }) => startMs >= fromMs)?.endMs ?? Infinity,
    );
    return Math.max(fromMs, ...ends) - fromMs;
  }

  /** Returns the longest time within the period in which one of the routes committed nothing. */
  longestPauseMs(routes: readonly Route[], fromMs: number, toMs: number): number {
    let longest = 0;
    for (const route of routes) {
      let last = fromMs;
      for (const { endMs } of this.#commitsOf(route)) {
        if (endMs < fromMs || endMs > toMs) continue;
        longest = Math.max(longest, endMs - last);
        last = endMs;
      }
      longest = Math.max(longest, toMs - last);
    }
    return longest;
  }

  /** Returns the writes that have failed since `fromMs`. */
  failures(routes: readonly Route[], fromMs: number): Write[] {
    return routes
      .flatMap((route) => this.#writesOf(route))
      .filter(({ error, endMs }) => error !== undefined && endMs >= fromMs);
  }

  /** Returns the time from `fromMs` until the node's `/ready` returned 503, or Infinity if it has not. */
  unreadyAfterMs(node: number, fromMs: number): number {
    return (this.#unreadyMs.get(node)?.find((atMs) => atMs >= fromMs) ?? Infinity) - fromMs;
  }

  #writesOf(route: Route): Write[] {
    return this.#writes.get(keyOf(route)) ?? [];
  }

  #commitsOf(route: Route): Write[] {
    return this.#writesOf(route).filter(({ error }) => error === undefined);
  }
}

function keyOf({ node, range }: Route): string {
  return `${node} ${range}`;
}
