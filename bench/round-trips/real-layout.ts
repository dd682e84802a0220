/** Measures the round trips of transactions on real processes, which delay the messages between them. */
import type { portsOf } from '../driver/cluster.ts';
import { databaseOf } from '../driver/database.ts';
import type { Layout } from '../layouts/layouts.ts';
import { rangesOf } from '../layouts/layouts.ts';
import { spreadRanges, startWithThreeReplicas } from '../layouts/real-cluster.ts';
import type { Schema, Transaction } from '../layouts/schema.ts';
import { loadSchema } from '../layouts/schema.ts';
import { withRunner } from '../runner.ts';
import { SETTLE_MS, TransactionRunner } from './by-layout.ts';
import type { Counts } from './simulated-layout.ts';

export interface RealCounts {
  readonly counts: ReadonlyMap<Transaction, Counts>;
  /** The number of ranges whose leader or replicas changed during the measurement. */
  readonly movedRanges: number;
}

export async function measureOnProcesses(
  schema: Schema,
  layout: Layout,
  transactions: readonly Transaction[],
  rttMs: number,
  ports: Parameters<typeof portsOf>[0],
): Promise<RealCounts> {
  const { nodes } = layout;
  return withRunner({ ...ports, rtt: String(rttMs) }, async (servers) => {
    const database = databaseOf(await startWithThreeReplicas(servers, nodes));
    const admin = await database.connect(0, nodes);
    await loadSchema(admin.sql, schema, layout.isSplit);
    await spreadRanges(database, admin.sql, nodes);
    const places = async (): Promise<string[]> =>
      (await rangesOf(admin.sql)).map(({ id, leader, replicas }) => [id, leader, replicas].join());
    const before = await places();
    const runner = await TransactionRunner.connect(database, { schema, nodes, rttMs });
    // CPU and disk times only add to a duration, and reach a quarter of a round trip over many steps.
    runner.rounding = 0.1;
    await database.sleep(SETTLE_MS);
    const counts = new Map<Transaction, Counts>();
    for (const transaction of transactions) {
      await runner.warmUp(transaction);
      counts.set(transaction, { trips: await runner.measure(transaction) });
    }
    const movedRanges = (await places()).filter((place) => !before.includes(place)).length;
    runner.close();
    admin.close();
    return { counts, movedRanges };
  });
}
