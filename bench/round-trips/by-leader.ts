/**
 * Counts the network round trips of each statement exactly. It runs production nodes in the simulator, where all links
 * have the same latency and disk and CPU take no time. A statement's latency therefore gives the number of sequential
 * messages.
 */
import { must } from '../../base/assert.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { spreadOf } from '../statistics.ts';
import type { Script } from './statements.ts';

interface Place {
  /** Describes which ranges the client's node leads. */
  readonly name: string;
  readonly node: number;
  /** The leader of each of the three ranges, in key order. */
  readonly leaders: readonly number[];
}

export const PLACES: readonly Place[] = [
  { name: 'every range', node: 1, leaders: [1, 1, 1] },
  { name: 'the first two ranges', node: 1, leaders: [1, 1, 2] },
  { name: 'no range', node: 3, leaders: [1, 1, 2] },
];

const SET_UP = [
  'CREATE TABLE t (id int PRIMARY KEY, n int)',
  'INSERT INTO t SELECT i, 0 FROM generate_series(1, 300) AS i',
  'ALTER TABLE t SPLIT AT VALUES (100)',
  'ALTER TABLE t SPLIT AT VALUES (200)',
];
/**
 * Wait after leadership transfers. A new leader's clock starts ahead of the other clocks, and its lease takes a few
 * heartbeats.
 */
const SETTLE_MS = 5000;
/** Unmeasured runs, in which nodes cache range locations and plans. */
const WARM_UP_TIMES = 5;
const TIMES = 5;
/** An odd pause between runs, so that they coincide with different phases of the background traffic. */
const PAUSE_MS = 137;

/** Median milliseconds of each step, keyed by step name, with one value for each entry of `PLACES`. */
export type Costs = ReadonlyMap<string, readonly number[]>;

export async function measureRoundTrips(
  scripts: readonly Script[],
  oneWayMs: number,
): Promise<Costs> {
  const world = new SimWorld(1);
  const cluster = new EmbeddedCluster(world, { size: 3 });
  await cluster.start();
  const admin = await world.settle(SimClient.connect(world, cluster, 1));
  for (const text of SET_UP) await world.settle(admin.query(text));
  cluster.net.faults = {
    lossRate: 0,
    duplicateRate: 0,
    delayMinMs: oneWayMs,
    delayMaxMs: oneWayMs,
  };
  const costs = new Map<string, number[]>();
  for (const { node, leaders } of PLACES) {
    for (const [i, leader] of leaders.entries()) {
      await world.settle(admin.query(`ALTER RANGE ${i + 1} TRANSFER LEADER TO ${leader}`));
    }
    await world.run(SETTLE_MS);
    const runner = new ScriptRunner(cluster, node);
    for (const script of scripts) {
      for (const [name, ms] of await runner.measure(script)) {
        costs.set(name, [...(costs.get(name) ?? []), spreadOf(ms).median]);
      }
    }
  }
  return costs;
}

class ScriptRunner {
  readonly #cluster: EmbeddedCluster;
  readonly #node: number;
  #client: SimClient | undefined;
  #number = 0;

  constructor(cluster: EmbeddedCluster, node: number) {
    this.#cluster = cluster;
    this.#node = node;
  }

  async measure(script: Script): Promise<ReadonlyMap<string, readonly number[]>> {
    const { world } = this.#cluster;
    const taken = new Map<string, number[]>();
    for (let i = 0; i < WARM_UP_TIMES + TIMES; i++) {
      const run = await world.settle(this.#run(script));
      await world.run(PAUSE_MS);
      if (i < WARM_UP_TIMES) continue;
      for (const [name, ms] of run) taken.set(name, [...(taken.get(name) ?? []), ms]);
    }
    return taken;
  }

  async #run({ steps, isNewSession }: Script): Promise<ReadonlyMap<string, number>> {
    const { world } = this.#cluster;
    const taken = new Map<string, number>();
    const number = String(++this.#number);
    let fromMs = world.nowMs;
    if (isNewSession === true) this.#client?.close();
    if (this.#client?.isLost !== false) {
      this.#client = await SimClient.connect(world, this.#cluster, this.#node);
    }
    for (const { name, text } of steps) {
      await must(this.#client).query(text.replaceAll('?', number));
      if (name !== undefined) taken.set(name, world.nowMs - fromMs);
      fromMs = world.nowMs;
    }
    return taken;
  }
}
