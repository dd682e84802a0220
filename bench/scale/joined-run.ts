/**
 * Measures the layout that placement finds automatically, after nodes have joined a loaded cluster of three.
 *
 * Five simulated minutes at full load would take an hour. Placement decides by request rates, so during those minutes
 * the load and the threshold for a busy range are both divided by `SLOWDOWN`. The layout is then measured at full load.
 */
import { DEFAULT_SETTINGS } from '../../src/app/node/config.ts';
import { sqlOf } from '../driver/database.ts';
import { REPLICAS } from '../layouts/layouts.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { ClosedLoop } from '../machines/closed-loop.ts';
import { Machines } from '../machines/machines.ts';
import type { Client, Random } from '../workload.ts';
import type { DataSet, Scenario } from './data-sets.ts';
import type { ClusterResult, RunOptions } from './simulated-run.ts';
import { SETTLE_MS, measureAll, partsOf } from './simulated-run.ts';

const PLACEMENT_MS = 300_000;
const SLOWDOWN = 100;
const CLIENTS_PER_NODE = 2;

export interface Growth {
  readonly nodes: number;
  readonly scenario: Scenario;
  /** The scenario's transactions per second at full load. */
  readonly rate: number;
}

export async function simulateJoins(
  data: DataSet,
  growth: Growth,
  options: RunOptions,
): Promise<ClusterResult> {
  const settings = { autovacuum: false, busyRequests: DEFAULT_SETTINGS.busyRequests / SLOWDOWN };
  const simulated = await SimulatedCluster.start(1, REPLICAS, settings);
  const machines = new Machines(simulated);
  const { nodes, scenario } = growth;
  const parts = partsOf(nodes);
  const session = await simulated.run(machines.connect(1));
  await simulated.run(data.load(session, parts, 'partitioned'));
  await simulated.grow(nodes);
  const endMs = simulated.nowMs() + PLACEMENT_MS;
  const loop = pacedLoop(machines, growth);
  await loop.runUntil(() => simulated.nowMs() >= endMs);
  simulated.stopPlacement();
  await loop.stop();
  await simulated.run(simulated.sleep(SETTLE_MS));
  const ranges =
    scenario.isAtLeader === true ? await simulated.run(data.partRanges(sqlOf(session), parts)) : [];
  return measureAll(machines, data, [scenario], ranges, options);
}

/** The clients connect to all nodes, because the leaders are still moving. */
function pacedLoop(machines: Machines, { nodes, scenario, rate }: Growth): ClosedLoop {
  const clients = CLIENTS_PER_NODE * nodes;
  const meanPauseMs = Math.round((1000 * clients * SLOWDOWN) / rate);
  const client = (index: number, random: Random): Client => {
    const paced = (scenario.baseline ?? scenario).client(index, random, partsOf(nodes));
    return {
      run: async (session) => {
        await machines.simulated.sleep(random.between(0, 2 * meanPauseMs));
        return paced.run(session);
      },
    };
  };
  return new ClosedLoop(machines, { clients, client });
}
