/** Restores the newest backup of an idle cluster into a new cluster of another size, and compares their tables. */
import { reached } from '../../../../base/sim-hooks/probe.ts';
import { EPOCH_UNIX_MS, TICKS_PER_MS } from '../../../../base/timestamp.ts';
import { SimClient } from '../client.ts';
import { EmbeddedCluster } from '../cluster.ts';
import { Violation } from '../workload.ts';
import { SimWorld } from '../world.ts';
import type { Coverage } from './coverage.ts';

/** Returns the rows of each table in the default database, in a canonical form. */
export async function dumpTables(client: SimClient): Promise<Map<string, string>> {
  const tables = new Map<string, string>();
  const names = await client.query("SELECT tablename FROM pg_tables WHERE schemaname = 'public'");
  for (const name of names.map(([each]) => String(each)).sort()) {
    const rows = await client.query(`SELECT * FROM "${name}"`);
    tables.set(
      name,
      rows
        .map((row) => JSON.stringify(row))
        .sort()
        .join(),
    );
  }
  return tables;
}

export async function checkClusterRestore(
  source: EmbeddedCluster,
  { location, newestTs }: Coverage,
  expected: ReadonlyMap<string, string>,
): Promise<void> {
  const { random } = source.world;
  const world = new SimWorld(random.int(1, 1 << 30));
  const size = source.machines.length === 3 ? 1 : 3;
  const cluster = new EmbeddedCluster(world, { size, stores: source.stores, hasScratch: true });
  // The new clocks are up to a minute behind the backup, or ahead of it.
  const wallMs = EPOCH_UNIX_MS + newestTs / TICKS_PER_MS + random.int(-60_000, 60_000);
  for (const { clock } of cluster.machines) clock.skewMs = Math.round(wallMs - clock.wallMs());
  await cluster.start();
  const restore = async (): Promise<Map<string, string>> => {
    const client = await SimClient.connect(world, cluster, 1);
    await client.query(`RESTORE CLUSTER FROM '${location}'`);
    return dumpTables(await SimClient.connect(world, cluster, size));
  };
  const found = await world.settle(restore());
  for (const name of new Set([...expected.keys(), ...found.keys()])) {
    if (found.get(name) === expected.get(name)) continue;
    throw new Violation(
      `after RESTORE CLUSTER, table "${name}" has ${found.get(name)} instead of ${expected.get(name)}`,
    );
  }
  reached('backup: restored a cluster');
}
