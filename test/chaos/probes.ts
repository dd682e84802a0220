/**
 * Measures when the cluster serves. At a fixed interval, the probes write one row to each range through each node, and
 * ask each node's `/ready`.
 *
 * A waiting write must not hide the moment at which a new one would succeed. So after two intervals the next write
 * starts beside it, on another connection. Each write has its own key and therefore waits for no lock. The probes
 * never back off.
 */
import type pg from 'pg';
import type { ClusterNode, ProcessCluster } from '../support/process-cluster.ts';
import { EXPECTED, TABLE_RANGES, connect, spareKey, sqlStateOf } from './clients.ts';
import type { Route } from './probe-log.ts';
import { ProbeLog } from './probe-log.ts';
import { ProbePool } from './probe-pool.ts';

const WRITE = {
  name: 'probe',
  text: `INSERT INTO lists VALUES ($1, '') ON CONFLICT (key) DO UPDATE SET items = ''`,
};
const OVERLAP_INTERVALS = 2;
/** A write that has waited this long gives up its connection, and counts as unanswered. */
const WAIT_MAX_MS = 6000;
const READY_MAX_MS = 5000;

interface Attempt {
  readonly tick: number;
  readonly client: pg.Client;
  isAbandoned: boolean;
}

export class Probes {
  readonly log = new ProbeLog();
  readonly routes: readonly Route[];
  /** Errors with an unexpected SQLSTATE. */
  readonly surprises = new Set<string>();
  readonly #cluster: ProcessCluster;
  readonly #pools = new Map<number, ProbePool>();
  /** The unanswered writes of each route, oldest first. */
  readonly #waiting = new Map<Route, Attempt[]>();
  readonly #waitingMax: number;
  readonly #timer: NodeJS.Timeout;
  #tick = 0;
  #writeCount = 0;

  constructor(cluster: ProcessCluster, intervalMs: number) {
    this.#cluster = cluster;
    this.#waitingMax = Math.ceil(WAIT_MAX_MS / (OVERLAP_INTERVALS * intervalMs));
    this.routes = cluster.nodes.flatMap(({ id }) =>
      Array.from({ length: TABLE_RANGES }, (_, range) => ({ node: id, range })),
    );
    const size = TABLE_RANGES * (this.#waitingMax + 1);
    for (const { id } of cluster.nodes)
      this.#pools.set(id, new ProbePool(size, () => this.#connect(id)));
    this.#timer = setInterval(() => this.#probe(), intervalMs);
  }

  get isConnected(): boolean {
    return [...this.#pools.values()].every(({ isFull }) => isFull);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const pool of this.#pools.values()) pool.close();
  }

  #probe(): void {
    this.#tick++;
    for (const node of this.#cluster.nodes) void this.#askReady(node);
    for (const route of this.routes) void this.#write(route, this.#pools.get(route.node)!);
    for (const pool of this.#pools.values()) pool.fill();
  }

  async #write(route: Route, pool: ProbePool): Promise<void> {
    const waiting = this.#waiting.getOrInsert(route, []);
    if (this.#tick - (waiting.at(-1)?.tick ?? -Infinity) < OVERLAP_INTERVALS) return;
    const client = pool.take();
    if (client === undefined) return;
    const oldest = waiting.length >= this.#waitingMax ? waiting.shift() : undefined;
    if (oldest !== undefined) {
      oldest.isAbandoned = true;
      pool.discard(oldest.client);
    }
    const attempt: Attempt = { tick: this.#tick, client, isAbandoned: false };
    waiting.push(attempt);
    const startMs = performance.now();
    let error: string | undefined;
    try {
      await client.query({ ...WRITE, values: [spareKey(route.range, this.#writeCount++)] });
    } catch (thrown) {
      error = attempt.isAbandoned ? 'no answer' : this.#classify(thrown);
    }
    this.log.wrote({ ...route, startMs, endMs: performance.now(), error });
    if (!attempt.isAbandoned) waiting.splice(waiting.indexOf(attempt), 1);
    pool.release(client);
  }

  /** A failed login counts as a failed write to the first range. */
  async #connect(node: number): Promise<pg.Client | undefined> {
    const startMs = performance.now();
    try {
      return await connect(this.#cluster, node);
    } catch (thrown) {
      const error = /timeout/.test(String(thrown)) ? 'no answer' : this.#classify(thrown);
      this.log.wrote({ node, range: 0, startMs, endMs: performance.now(), error });
      return undefined;
    }
  }

  #classify(thrown: unknown): string {
    const state = sqlStateOf(thrown);
    if (state !== undefined && !EXPECTED.has(state))
      this.surprises.add(`${state} ${String(thrown)}`);
    return state ?? 'no connection';
  }

  async #askReady({ id, host, httpPort }: ClusterNode): Promise<void> {
    try {
      const signal = AbortSignal.timeout(READY_MAX_MS);
      const answer = await fetch(`http://${host}:${httpPort}/ready`, { signal });
      if (answer.status === 503) this.log.wasUnready(id, performance.now());
      await answer.text();
    } catch {
      // The node is killed or paused.
    }
  }
}
