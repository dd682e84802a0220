/** Counts the rows read and the round trips of an application's statements on six simulated nodes. */
import type { Application } from './application.ts';
import { loadScript, sessionSetUp } from './application.ts';
import type { Observed } from './execution.ts';
import { durationOf, observe } from './execution.ts';
import { startSplitCluster } from './split-cluster.ts';

export interface Counted extends Observed {
  /** The round trips in a row, without a write's commit. */
  readonly trips: number;
}

/** No range has a replica on all of these nodes. */
const GATEWAYS = [1, 3, 5];
const RTT_MS = 10;

/** Returns the counts by the statement's name, each from the gateway that needed the most round trips. */
export async function countOnCluster(
  application: Application,
  rows: number,
  gateways = GATEWAYS,
): Promise<Map<string, Counted>> {
  const splits = Object.entries(application.splits(rows)).map(
    ([table, key]) => `ALTER TABLE ${table} SPLIT AT VALUES (${key})`,
  );
  const simulated = await startSplitCluster([...loadScript(application, rows), ...splits]);
  simulated.setLatency(RTT_MS / 2);
  const count = async (): Promise<Map<string, Counted>> => {
    const counts = new Map<string, Counted>();
    for (const node of gateways) {
      const { sql } = await simulated.connect(node - 1);
      await sql(sessionSetUp(application, rows));
      for (const [name, query] of Object.entries(application.statements)) {
        // This run also fills the gateway's caches of the catalog and the ranges.
        const observed = await observe(sql, 'quorate', query);
        const trips = Math.round((await durationOf(sql, query, simulated)) / RTT_MS);
        if (trips >= (counts.get(name)?.trips ?? 0)) counts.set(name, { ...observed, trips });
      }
    }
    return counts;
  };
  return simulated.run(count());
}
