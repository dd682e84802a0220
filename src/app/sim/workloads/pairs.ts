/**
 * A workload that checks snapshot consistency. The two rows of a pair are always written together. A transaction reads
 * one row, pauses, and reads the other. It must see the same value in both, even if the leader changes in between
 * (TXN-2, RANGE-1).
 *
 * The first row is read with a lock, after a pause in which other clients have written it. This advances the snapshot
 * to the clock of the row's leader (TXN-13), a timestamp that no other node may have seen. The values are compared
 * directly instead of through the history: a transaction that loses its lock aborts, but it still must not have seen an
 * inconsistent pair.
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const PAIRS = 24;
const BURST = 40;
/**
 * Bounds of the pause before the locking read. They span an election and the time that a partitioned leader needs to
 * notice the partition.
 */
const [LOCK_AFTER_MIN_MS, LOCK_AFTER_MAX_MS] = [1000, 2500];
/** Longest pause between the two reads. It is enough for a new leader to be elected and to write. */
const HOLD_MAX_MS = 4000;

export const pairs: Workload = {
  name: 'pairs',
  clients: 16,

  async setUp(client) {
    await client.query('CREATE TABLE pairs (id integer PRIMARY KEY, value integer NOT NULL)');
    const rows = Array.from({ length: 2 * PAIRS + 1 }, (_, id) => `(${id}, 0)`);
    await client.query(`INSERT INTO pairs VALUES ${rows.join(', ')}`);
  },

  splits: (random) => [`ALTER TABLE pairs SPLIT AT VALUES (${random.int(1, 2 * PAIRS)})`],

  async step(client, context) {
    if (context.random.next() < 0.5) await readPair(client, context);
    else
      for (let left = BURST; left > 0 && !client.isLost; left--) await writePair(client, context);
  },
};

async function writePair(client: SimClient, context: WorkloadContext): Promise<void> {
  const { random, history, pause } = context;
  await pause(random.int(1, 30));
  const first = 1 + 2 * random.int(0, PAIRS - 1);
  await client.single(
    `UPDATE pairs SET value = ${history.value()} WHERE id IN (${first}, ${first + 1})`,
  );
}

async function readPair(client: SimClient, context: WorkloadContext): Promise<void> {
  const { random, pause, fail } = context;
  const first = 1 + 2 * random.int(0, PAIRS - 1);
  const select = (id: number): string => `SELECT value FROM pairs WHERE id = ${id}`;
  await client.transaction(async () => {
    // This read takes the snapshot. No client writes row 0.
    await client.query(select(0));
    await pause(random.int(LOCK_AFTER_MIN_MS, LOCK_AFTER_MAX_MS));
    const [[one] = []] = await client.query(`${select(first)} FOR SHARE`);
    await pause(random.int(0, HOLD_MAX_MS));
    const [[other] = []] = await client.query(select(first + 1));
    if (one !== other) {
      fail(
        `pairs: one snapshot read ${one} in row ${first} and ${other} in row ${first + 1}, but they must be equal`,
      );
    }
  });
}
