/**
 * Counts the network round trips of each statement exactly. It runs production nodes in the simulator, where all links
 * have the same latency and disk and CPU take no time. A statement's latency therefore gives the number of sequential
 * messages.
 */
import { groupBy } from '../../base/collections/group-by.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import type { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { REPLICAS } from '../layouts/layouts.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { spreadOf } from '../statistics.ts';
import { SETTLE_MS } from './by-layout.ts';
import type { Script, Step } from './statements.ts';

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
  const simulated = await SimulatedCluster.start(1, REPLICAS);
  const { cluster } = simulated;
  const { world } = cluster;
  const admin = await world.settle(SimClient.connect(world, cluster, 1));
  for (const text of SET_UP) await world.settle(admin.query(text));
  simulated.setLatency(oneWayMs);
  const costs = new Map<string, number[]>();
  for (const { node, leaders } of PLACES) {
    for (const [i, leader] of leaders.entries()) {
      await world.settle(admin.query(`ALTER RANGE ${i + 1} TRANSFER LEADER TO ${leader}`));
    }
    await world.run(SETTLE_MS);
    const run = scriptRunner(cluster, node);
    for (const script of scripts) {
      const times: StepTime[] = [];
      for (let i = 0; i < WARM_UP_TIMES + TIMES; i++) {
        const taken = await world.settle(run(script));
        await world.run(PAUSE_MS);
        if (i >= WARM_UP_TIMES) times.push(...taken);
      }
      for (const [name, steps] of groupBy(times, (step) => step.name))
        costs.set(name, [...(costs.get(name) ?? []), spreadOf(steps.map(({ ms }) => ms)).median]);
    }
  }
  return costs;
}

type StepTime = Step & { readonly ms: number };

function scriptRunner(
  cluster: EmbeddedCluster,
  node: number,
): (script: Script) => Promise<StepTime[]> {
  const { world } = cluster;
  let client: SimClient | undefined;
  let runs = 0;
  return async ({ steps, isNewSession }) => {
    const times: StepTime[] = [];
    const number = String(++runs);
    let fromMs = world.nowMs;
    if (isNewSession === true) client?.close();
    if (client?.isLost !== false) client = await SimClient.connect(world, cluster, node);
    for (const step of steps) {
      await client.query(step.text.replaceAll('?', number));
      times.push({ ...step, ms: world.nowMs - fromMs });
      fromMs = world.nowMs;
    }
    return times;
  };
}
