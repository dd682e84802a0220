/** A simulated cluster on which most of the data is remote from every gateway. */
import { spreadLeaders } from '../layouts/layouts.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { SETTLE_MS } from '../round-trips/by-layout.ts';

export const NODES = 6;

/** Runs `setUp`, which loads and splits the tables, and then spreads the replicas and leaders evenly. */
export async function startSplitCluster(setUp: readonly string[]): Promise<SimulatedCluster> {
  const simulated = await SimulatedCluster.start(1, NODES, { autovacuum: false });
  simulated.stopPlacement();
  const arrange = async (): Promise<void> => {
    const admin = await simulated.connect(0);
    for (const text of setUp) await admin.sql(text);
    await simulated.spreadReplicas(admin.sql);
    await spreadLeaders(simulated, admin.sql, NODES);
    admin.close();
    await simulated.sleep(SETTLE_MS);
  };
  await simulated.run(arrange());
  return simulated;
}
