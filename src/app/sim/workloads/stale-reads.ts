/**
 * Workloads that detect stale reads from a deposed leader. Clients at every node read and write one row in quick
 * autocommit statements. Some clients only read, because a write would block on the quorum that such a leader has lost.
 *
 * In `stale-reads`, a client is read-only for one burst. In `many-readers`, it is read-only for its whole connection,
 * and there are more clients, so every node keeps active readers while the writers are blocked.
 */
import type { Operation } from '../../check/history.ts';
import type { SimClient } from '../client.ts';
import { mapOutcome } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const BURST = 50;
const READER_SHARE = 0.6;

export const staleReads: Workload = oneRow(
  'stale-reads',
  'fresh',
  8,
  (_, { random }) => random.next() < READER_SHARE,
);

export function manyReaders(): Workload {
  const readers = new Map<SimClient, boolean>();
  return oneRow('many-readers', 'crowd', 24, (client, { random }) =>
    readers.getOrInsertComputed(client, () => random.next() < READER_SHARE),
  );
}

/** Creates a workload on the single row of `table`. */
function oneRow(
  name: string,
  table: string,
  clients: number,
  isReader: (client: SimClient, context: WorkloadContext) => boolean,
): Workload {
  return {
    name,
    clients,

    async setUp(client) {
      await client.query(`CREATE TABLE ${table} (key integer PRIMARY KEY, value integer NOT NULL)`);
      await client.query(`INSERT INTO ${table} VALUES (0, 0)`);
    },

    async step(client, context) {
      const readsOnly = isReader(client, context);
      for (let left = BURST; left > 0 && !client.isLost; left--) {
        await context.pause(context.random.int(1, 20));
        if (readsOnly || context.random.next() < 0.3) await read(table, client, context);
        else await write(table, client, context);
      }
    },
  };
}

async function read(table: string, client: SimClient, { history }: WorkloadContext): Promise<void> {
  await history.run([['r', table, null]], async () => {
    const found = await client.single(`SELECT value FROM ${table} WHERE key = 0`);
    return mapOutcome(found, ({ rows }) => {
      const value = Number(rows[0]?.[0] ?? 0);
      return [['r', table, value === 0 ? null : value]];
    });
  });
}

async function write(
  table: string,
  client: SimClient,
  { history }: WorkloadContext,
): Promise<void> {
  const op: Operation = ['w', table, history.value()];
  await history.run([op], async () => {
    const done = await client.single(`UPDATE ${table} SET value = ${op[2]} WHERE key = 0`);
    return mapOutcome(done, () => [op]);
  });
}
