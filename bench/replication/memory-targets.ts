/**
 * Measures the peak resident memory of the nodes while one huge transaction waits for a stalled consumer, and while it
 * arrives through a subscription. Each measurement has a new cluster.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReplicationBenchFlags } from '../flags/target-flags.ts';
import { BLOBS_PER_MIB, CREATE_BLOBS, MIB, PeakMemory, copyBlobs } from '../driver/peak-memory.ts';
import { whyNoPostgres } from '../peers/postgres.ts';
import type { Part, Sample } from '../targets/benchmark-target.ts';
import { joined, limitedTo } from '../targets/benchmark-target.ts';
import type { Resources } from '../targets/resources.ts';
import { Database, differences, fromSlot, targetOf } from './database.ts';
import { SlotConsumer } from './slot-consumer.ts';

/** The name of the databases and of the slot. */
const NAME = 'huge';

/** Moves the transaction into or out of the database, and returns the number of rows that have arrived. */
type Transfer = (
  database: Database,
  flags: ReplicationBenchFlags,
  resources: Resources,
) => Promise<number>;

export function memoryTargets(flags: ReplicationBenchFlags): Part {
  const target = (
    name: string,
    how: string,
    transfer: Transfer,
    missing: () => string | undefined,
  ): Part =>
    limitedTo(
      flags.memory,
      { name, title: `peak memory with ${flags.write} MiB ${how}`, unit: 'MiB', missing },
      { isMeasuredOnce: true, measure: (resources) => peakMemory(resources, flags, transfer) },
    );
  return joined(
    target('memory-slot', 'for a stalled consumer', toStalledConsumer, () => undefined),
    target('memory-subscription', 'from a publisher', fromPublisher, whyNoPostgres),
  );
}

const toStalledConsumer: Transfer = async (database, { write, seconds }) => {
  await database.createSlot(NAME);
  const consumer = await SlotConsumer.start(database.endpoint(0), NAME);
  try {
    consumer.stall();
    await database.withSession(0, (session) => copyBlobs(session, 0, write));
    await sleep(seconds * 1000);
    await consumer.readUntil(() => consumer.rows > 0);
    return consumer.rows;
  } finally {
    consumer.close();
  }
};

const fromPublisher: Transfer = async (database, { write }, resources) => {
  const source = await Database.create(await targetOf(resources, 'PostgreSQL'), NAME, CREATE_BLOBS);
  await source.createSlot(NAME);
  await source.withSession(0, (session) => copyBlobs(session, 0, write));
  await database.timeSubscription(
    source,
    fromSlot(NAME),
    'SELECT count(*) = 1 FROM blobs WHERE id = 0',
  );
  return Number((await database.run('SELECT count(*) FROM blobs'))[0]);
};

async function peakMemory(
  resources: Resources,
  flags: ReplicationBenchFlags,
  transfer: Transfer,
): Promise<Sample> {
  const cluster = await resources.startQuorate(['--memory', `${flags.memory}MiB`]);
  const peaks = new PeakMemory(cluster.target);
  try {
    const database = await Database.create(cluster.target, NAME, CREATE_BLOBS);
    // The default depends on the memory budget, and can be below the size of the transaction.
    await database.run(`ALTER DATABASE ${NAME} SET txn_max_bytes = ${2 * flags.write * MIB}`);
    const rows = await transfer(database, flags, resources);
    const mibs = peaks.mibOfNodes();
    return {
      value: Math.max(...mibs),
      failed: 0,
      violations: differences('rows of the transaction', rows, flags.write * BLOBS_PER_MIB),
      details: Object.fromEntries(mibs.map((mib, i) => [`node ${i + 1}, MiB`, mib])),
    };
  } finally {
    peaks.stop();
    await cluster.stop();
  }
}
