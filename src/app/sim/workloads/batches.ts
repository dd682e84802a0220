/**
 * A workload that tests atomic commit. Each transaction inserts a batch with one row in each of several ranges. The
 * multi-row INSERT takes no locks, so only the commit protocol keeps a batch together. Clients pause between INSERT and
 * COMMIT, so that faults hit many transactions that are about to commit.
 *
 * A batch must be visible completely or not at all. It must be visible as soon as it is acknowledged, and never if it
 * was aborted.
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const PARTS = 3;
const THINK_MAX_MS = 500;
/** Number of most recent batches that a read checks. */
const RECENT = 40;

interface Ledger {
  readonly acknowledged: Set<number>;
  readonly refused: Set<number>;
  last: number;
}

export function batches(): Workload {
  const ledger: Ledger = { acknowledged: new Set(), refused: new Set(), last: 0 };
  return {
    name: 'batches',
    clients: 16,

    async setUp(client) {
      await client.query('CREATE TABLE batches (part integer, id integer, PRIMARY KEY (part, id))');
      for (let part = 1; part < PARTS; part++) {
        await client.query(`ALTER TABLE batches SPLIT AT VALUES (${part}, 0)`);
      }
    },

    splits: (random) => [
      `ALTER TABLE batches SPLIT AT VALUES (${random.int(0, PARTS - 1)}, ${random.int(0, 500)})`,
    ],

    async step(client, context) {
      if (context.random.next() < 0.75) await add(client, context, ledger);
      else await checkBatches(client, context, ledger, ledger.last - RECENT);
    },

    check: (client, context) => checkBatches(client, context, ledger, 0),
  };
}

async function add(
  client: SimClient,
  { random, pause }: WorkloadContext,
  ledger: Ledger,
): Promise<void> {
  const id = ++ledger.last;
  const rows = Array.from({ length: PARTS }, (_, part) => `(${part}, ${id})`);
  const outcome = await client.transaction(async () => {
    await client.query(`INSERT INTO batches VALUES ${rows.join(', ')}`);
    await pause(random.int(0, THINK_MAX_MS));
  });
  if (outcome.kind === 'ok') ledger.acknowledged.add(id);
  if (outcome.kind === 'fail') ledger.refused.add(id);
}

async function checkBatches(
  client: SimClient,
  { fail }: WorkloadContext,
  ledger: Ledger,
  from: number,
): Promise<void> {
  const due = [...ledger.acknowledged].filter((id) => id >= from);
  const rows = await client.query(`SELECT id FROM batches WHERE id >= ${from}`);
  const counts = new Map<number, number>();
  for (const [text] of rows) counts.set(Number(text), (counts.get(Number(text)) ?? 0) + 1);
  for (const [id, count] of counts) {
    if (count !== PARTS) fail(`batches: batch ${id} has ${count} rows instead of ${PARTS}`);
    if (ledger.refused.has(id))
      fail(`batches: batch ${id} was reported as aborted, but is visible`);
  }
  for (const id of due) {
    if (!counts.has(id)) fail(`batches: batch ${id} was acknowledged, but is missing`);
  }
}
