/** `npm run bench -- replication` measures replication slots and subscriptions against their benchmark targets. */
import { setTimeout as sleep } from 'node:timers/promises';
import { withSession } from '../driver/measure.ts';
import { BLOBS_PER_MIB, CREATE_BLOBS, MIB, copyBlobs, peakMemory } from '../driver/peak-memory.ts';
import { differences, endpointOf, queryNumber, runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import type { ReplicationBenchFlags } from '../flags/target-flags.ts';
import type { Runner } from '../runner.ts';
import { withRunner } from '../runner.ts';
import type { Group, Sample } from '../targets/benchmark-target.ts';
import { limitedTo } from '../targets/benchmark-target.ts';
import { runAndReport } from '../targets/run-and-report.ts';
import { bulkTargets } from './bulk-targets.ts';
import { createDatabase, createSlot, fromSlot, timeSubscription } from './database.ts';
import { SlotConsumer } from './slot-consumer.ts';
import { slotTargets } from './slot-targets.ts';

/** The name of the databases and of the slot. */
const NAME = 'huge';

/** Moves the transaction into or out of the database, and returns the number of rows that have arrived. */
type Transfer = (database: Target, flags: ReplicationBenchFlags, runner: Runner) => Promise<number>;

export function runReplicationCommand(
  flags: ReplicationBenchFlags,
  args: readonly string[],
): Promise<number> {
  const groups = [slotTargets(flags), bulkTargets(flags), memoryTargets(flags)];
  return runAndReport(groups, flags, ['bench', 'replication', ...args]);
}

/**
 * Measures the peak resident memory of the nodes while one huge transaction waits for a stalled consumer, and while it
 * arrives through a subscription. Each measurement has a new cluster.
 */
function memoryTargets(flags: ReplicationBenchFlags): Group {
  const { memory, write } = flags;
  const transferOn = async (runner: Runner, transfer: Transfer): Promise<Sample> =>
    peakMemory(await runner.quorate({ flags: [`--memory=${memory}MiB`] }), async () => {
      const database = await createDatabase(runner, 'Quorate', NAME, CREATE_BLOBS);
      // The default depends on the memory budget, and can be below the size of the transaction.
      await runSql(database, `ALTER DATABASE ${NAME} SET txn_max_bytes = ${2 * write * MIB}`);
      const rows = await transfer(database, flags, runner);
      return differences('rows of the transaction', rows, write * BLOBS_PER_MIB);
    });
  const target = (name: string, how: string, transfer: Transfer, needs: string[] = []) => {
    const title = `peak memory with ${write} MiB ${how}`;
    const measure = () => withRunner(flags, (runner) => transferOn(runner, transfer));
    const cell = { isMeasuredOnce: true, measure };
    return limitedTo(memory, { name, title, unit: 'MiB', needs }, cell);
  };
  return [
    target('memory-slot', 'for a stalled consumer', toStalledConsumer),
    target('memory-subscription', 'from a publisher', fromPublisher, ['postgres']),
  ];
}

const toStalledConsumer: Transfer = async (database, { write, seconds }, runner) => {
  await createSlot(database, NAME);
  const consumer = await SlotConsumer.start(endpointOf(database), NAME);
  runner.keep({ stop: () => consumer.close() });
  consumer.stall();
  await withSession(database, (session) => copyBlobs(session, 0, write));
  await sleep(seconds * 1000);
  await consumer.readUntil(() => consumer.rows > 0);
  return consumer.rows;
};

const fromPublisher: Transfer = async (database, { write }, runner) => {
  const source = await createDatabase(runner, 'PostgreSQL', NAME, CREATE_BLOBS);
  await createSlot(source, NAME);
  await withSession(source, (session) => copyBlobs(session, 0, write));
  const hasArrived = 'SELECT count(*) = 1 FROM blobs WHERE id = 0';
  await timeSubscription(database, source, fromSlot(NAME), hasArrived);
  return queryNumber(database, 'SELECT count(*) FROM blobs');
};
