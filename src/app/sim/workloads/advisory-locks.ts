/**
 * A workload that checks the mutual exclusion of advisory locks. A client that has a lock pings its session
 * periodically. Once another session has acquired that lock, the first session must be terminated before it answers
 * another ping.
 */
import type { SimClient } from '../client.ts';
import { ConnectionLost, isExpected } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const NAMES = 2;
/**
 * Grace period for a suspended machine, which learns that it has lost its locks only when it next talks to its peers.
 */
const RESUME_GRACE_MS = 2500;

export function advisoryLocks(): Workload {
  const owners = new Map<number, SimClient>();
  return {
    name: 'advisory-locks',
    clients: 5,

    async setUp(client) {
      await client.query('SELECT 1');
    },

    async step(client, context) {
      const name = context.random.int(1, NAMES);
      const isOfTransaction = context.random.next() < 0.3;
      try {
        if (isOfTransaction) await client.query('BEGIN');
        await client.query(
          `SET ${isOfTransaction ? 'LOCAL ' : ''}lock_timeout = '${context.random.int(1, 15)}s'`,
        );
        const kind = isOfTransaction ? 'xact_lock' : 'lock';
        await client.query(`SELECT pg_advisory_${kind}(${name})`);
        owners.set(name, client);
        await pingWhileLocked(client, name, owners, context);
      } catch (error) {
        if (!(error instanceof ConnectionLost) && !isExpected(error)) throw error;
      }
      if (owners.get(name) === client) owners.delete(name);
      if (client.isLost || context.random.next() < 0.1) client.close();
      else
        await client.query('ROLLBACK; SELECT pg_advisory_unlock_all()').catch(() => client.close());
    },
  };
}

async function pingWhileLocked(
  client: SimClient,
  name: number,
  owners: ReadonlyMap<number, SimClient>,
  { random, pause, fail }: WorkloadContext,
): Promise<void> {
  for (let left = random.int(0, 5); left > 0; left--) {
    await pause(10 ** random.int(1, 3) * random.int(1, 4));
    const isMine = owners.get(name) === client;
    if (!isMine) await pause(RESUME_GRACE_MS);
    await client.query('SELECT 1');
    if (!isMine) fail(`advisory-locks: two sessions hold advisory lock ${name} at the same time`);
  }
}
