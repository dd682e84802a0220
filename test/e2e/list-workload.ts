/**
 * A list-append workload for a real cluster. Clients at every node append to and read lists in several ranges. Their
 * history is recorded and checked for strict serializability.
 */
import { expect } from 'vitest';
import type { Verdict } from '../../src/app/check/check-history.ts';
import { checkTransactions } from '../../src/app/check/check-history.ts';
import type { Operation } from '../../src/app/check/history.ts';
import { TransactionCollector } from '../../src/app/check/history.ts';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import type { Random } from '../../base/env/env.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';
import { sqlStateOf } from './bank-workload.ts';
import { WorkloadPace } from './workload-pace.ts';

const KEYS = 12;
const CLIENTS_PER_NODE = 3;
const VALUES_MAX = 100;
const RECONNECT_MS = 150;

export class ListWorkload {
  readonly #cluster: ProcessCluster;
  readonly #collector = new TransactionCollector();
  readonly #random: Random;
  #isOver = false;
  #runs: Promise<unknown> = Promise.resolve();
  readonly #pace = new WorkloadPace();
  #lastValue = 0;
  #lastProcess = 0;
  /**
   * How often each key has been replaced by a fresh one. A key is retired when its list reaches `VALUES_MAX` values.
   */
  readonly #generations = Array.from({ length: KEYS }, () => 0);
  readonly #lengths = Array.from({ length: KEYS }, () => 0);

  constructor(cluster: ProcessCluster, seed: number) {
    this.#cluster = cluster;
    this.#random = seededRandom(seed);
  }

  async start(): Promise<void> {
    const client = await this.#cluster.connect(1);
    await client.query('CREATE TABLE lists (key integer PRIMARY KEY, items text NOT NULL)');
    await client.query('ALTER TABLE lists SPLIT AT VALUES (4), (8)');
    client.close();
    const runs = this.#cluster.nodes.flatMap(({ id }) =>
      Array.from({ length: CLIENTS_PER_NODE }, () => this.#run(id)),
    );
    this.#runs = Promise.all(runs);
    this.#runs.catch(() => (this.#isOver = true));
  }

  /** Resolves once the clients of each given node have committed `count` more transactions. */
  async progress(count: number, ...ids: readonly number[]): Promise<void> {
    await this.#pace.during(count, ids, (isReached) =>
      this.#cluster.until('transactions', () => this.#isOver || isReached()),
    );
  }

  /** Stops the clients and checks their history for strict serializability. */
  async verdict(): Promise<Verdict> {
    this.#isOver = true;
    await this.#runs;
    return checkTransactions(this.#collector.transactions);
  }

  async #run(node: number): Promise<void> {
    let client: WireClient | undefined;
    while (!this.#isOver) {
      await this.#pace.think(node);
      try {
        client ??= await this.#cluster.connect(node);
      } catch {
        await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
        continue;
      }
      if (!(await this.#transaction(client, node))) {
        client.destroy();
        client = undefined;
      }
    }
    client?.close();
  }

  /** Runs one random transaction and records it. Returns false if the connection is lost. */
  async #transaction(client: WireClient, node: number): Promise<boolean> {
    const process = ++this.#lastProcess;
    const plan = Array.from({ length: this.#random.int(1, 4) }, () => this.#operation());
    this.#note(process, 'invoke', plan);
    let isCommitting = plan.length === 1;
    try {
      const seen: Operation[] = [];
      if (plan.length > 1) await client.query('BEGIN');
      for (const op of plan) seen.push(await execute(client, op));
      isCommitting = true;
      if (plan.length > 1) await client.query('COMMIT');
      this.#note(process, 'ok', seen);
      this.#pace.committed(node);
      return true;
    } catch (error) {
      const state = sqlStateOf(error);
      if (state === undefined && !/connection|closed|ECONN|EPIPE/i.test(String(error))) throw error;
      const isUnknown = isCommitting && (state === undefined || /^(40003|57P01)$/.test(state));
      this.#note(process, isUnknown ? 'info' : 'fail', plan);
      if (state === undefined || state === '57P01') return false;
      expect(['40001', '40P01', '40003', '58000', '57P03']).toContain(state);
      return client.query('ROLLBACK').then(
        () => true,
        () => false,
      );
    }
  }

  #operation(): Operation {
    const k = this.#random.int(0, KEYS - 1);
    const key = `${k + KEYS * (this.#generations[k] ?? 0)}`;
    if (this.#random.next() < 0.5) return ['r', key, null];
    this.#lengths[k] = (this.#lengths[k] ?? 0) + 1;
    if (this.#lengths[k] >= VALUES_MAX) {
      this.#lengths[k] = 0;
      this.#generations[k] = (this.#generations[k] ?? 0) + 1;
    }
    return ['append', key, ++this.#lastValue];
  }

  #note(process: number, type: 'invoke' | 'ok' | 'fail' | 'info', ops: readonly Operation[]): void {
    this.#collector.add({ process, type, time: Math.round(performance.now() * 1000), ops });
  }
}

async function execute(client: WireClient, op: Operation): Promise<Operation> {
  const [kind, key, value] = op;
  if (kind !== 'r') {
    const upsert = `INSERT INTO lists VALUES ($1, $2)
      ON CONFLICT (key) DO UPDATE SET items = lists.items || ',' || excluded.items`;
    await client.execute(upsert, [key, String(value)]);
    return op;
  }
  const { rows } = await client.execute('SELECT items FROM lists WHERE key = $1', [key]);
  return ['r', key, (rows[0]?.[0] ?? '').split(',').filter(Boolean).map(Number)];
}
