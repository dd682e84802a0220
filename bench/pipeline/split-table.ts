/**
 * Wraps a workload, splitting its table into equal ranges after loading and spreading their leaders over the nodes.
 * Node 1 leads the first range and serves the first client, so a single client is always connected to the leader. The
 * table's keys must be integers starting at 0.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../base/errors.ts';
import type { Client, Random, Session, Workload } from '../workload.ts';
import { SqlFailure } from '../workload.ts';

const TABLE = 'bench_kv';
const TRIES_MAX = 20;

export interface Placement {
  readonly rows: number;
  readonly ranges: number;
  readonly nodes: number;
  /** Delay before the leaders are checked again. */
  readonly retryMs: number;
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
    for (let i = 1; i < ranges; i++) {
      const at = Math.floor((rows / ranges) * i);
      await session.query(`ALTER TABLE ${TABLE} SPLIT AT VALUES (${at})`);
    }
    await this.#placeLeaders(session);
  }

  /**
   * Transfers each range's leadership to its assigned node. It retries, because a newly split range or a new leader may
   * refuse the transfer.
   */
  async #placeLeaders(session: Session): Promise<void> {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const misplaced = await this.#misplaced(session);
      if (misplaced.length === 0) return;
      for (const { range, node } of misplaced) {
        try {
          await session.query(`ALTER RANGE ${range} TRANSFER LEADER TO ${node}`);
        } catch (error) {
          if (!(error instanceof SqlFailure)) throw error;
        }
      }
      await sleep(this.#placement.retryMs);
    }
    throw new QuorateError('bench', 'could not transfer the range leaders to the requested nodes');
  }

  /**
   * Returns the ranges whose leader is on the wrong node. SHOW RANGES lists ranges in key order, with `range_id` in the
   * first column and `leader` in the fourth.
   */
  async #misplaced(session: Session): Promise<{ range: string; node: number }[]> {
    const [result] = await session.query(`SHOW RANGES FROM TABLE ${TABLE}`);
    return (result?.rows ?? []).flatMap(([range, , , leader], i) => {
      const node = (i % this.#placement.nodes) + 1;
      return typeof range !== 'string' || leader === String(node) ? [] : [{ range, node }];
    });
  }

  client(index: number, count: number, random: Random): Client {
    return this.#inner.client(index, count, random);
  }

  check(session: Session): Promise<readonly string[]> {
    return this.#inner.check(session);
  }
}
