/**
 * Wraps a workload, splitting its table into equal ranges after loading and spreading their leaders over the nodes.
 * Node 1 leads the first range and serves the first client, so a single client is always connected to the leader. The
 * table's keys must be integers starting at 0.
 */
import type { Client, Random, Session, Workload } from '../workload.ts';
import { spreadTable } from '../workloads/ranges.ts';

export interface Placement {
  readonly rows: number;
  readonly ranges: number;
}

export class SplitTable implements Workload {
  readonly name: string;
  readonly summary: string;
  readonly #inner: Workload;
  readonly #placement: Placement;

  constructor(inner: Workload, placement: Placement) {
    this.name = inner.name;
    this.summary = inner.summary;
    this.#inner = inner;
    this.#placement = placement;
  }

  async load(session: Session): Promise<void> {
    await this.#inner.load(session);
    const { rows, ranges } = this.#placement;
    const splits = Array.from({ length: ranges - 1 }, (_, i) =>
      Math.floor((rows / ranges) * (i + 1)),
    );
    await spreadTable(session, 'bench_kv', splits);
  }

  client(index: number, count: number, random: Random): Client {
    return this.#inner.client(index, count, random);
  }

  check(session: Session): Promise<readonly string[]> {
    return this.#inner.check(session);
  }
}
