/**
 * Tests deadlock detection: its message cost, that it finds cycles of any length, and that it aborts no other
 * transactions.
 */
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { silentLogger } from '../../src/app/sim/world.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const lock = (id: number): string => `select 1 from t where id = ${id} for update`;

/** Starts `count` clients, spread over the nodes. Client i has an open transaction that has locked row i. */
async function holders(count: number, nodes = 3): Promise<{ at: Setting; clients: Client[] }> {
  const at = await Setting.start(1);
  const { cluster } = at;
  while (cluster.machines.length < nodes) await cluster.join();
  await at.world.run(30_000, () => cluster.machines.every(({ node }) => node?.isReady === true));
  const clients: Client[] = [];
  for (let i = 0; i < count; i++) {
    clients.push(await at.world.settle(at.connect(1 + (i % nodes), 'quorate', 'u', i + 1)));
  }
  await at.all(must(clients[0]), [
    'create table t (id int primary key)',
    `insert into t select generate_series(0, ${count})`,
  ]);
  for (const [i, client] of clients.entries()) await at.all(client, ['begin', lock(i)]);
  return { at, clients };
}

/** Locks the row and rolls back. Returns the result of the locking statement. */
async function lockAndEnd(client: Client, id: number): Promise<string> {
  const output = await client.run(lock(id));
  await client.run('rollback');
  return output;
}

function messagesSent({ cluster }: Setting): number {
  const counts = cluster.machines.map(({ node }) => must(node).status().counters.netMessagesSent);
  return counts.reduce((sum: number, count) => sum + (count ?? 0), 0);
}

/** Makes the clients wait for each other in a cycle. Returns the indexes of those that were aborted with 40P01. */
async function ring(at: Setting, clients: readonly Client[]): Promise<number[]> {
  const waits = clients.map((client, i) => lockAndEnd(client, (i + 1) % clients.length));
  const output = await at.world.settle(Promise.all(waits));
  return output.flatMap((each, i) => (each === '40P01' ? [i] : []));
}

describe('deadlock detection', () => {
  it('sends no more messages for a long chain of waiters than for a short one', async () => {
    const messagesFor = async (count: number): Promise<number> => {
      const { at, clients } = await holders(count);
      for (let i = 1; i < count; i++) void must(clients[i]).run(lock(i - 1));
      await at.world.run(1000);
      const before = messagesSent(at);
      await at.world.run(3000);
      return messagesSent(at) - before;
    };
    expect(await messagesFor(60)).toBeLessThan(1.5 * (await messagesFor(15)));
  });

  it('sends no more reports to a gateway of 24 nodes than to one of six', async () => {
    const reportsOn = async (nodes: number): Promise<number> => {
      const { at, clients } = await holders(10 * nodes + 1, nodes);
      let reports = 0;
      for (const { node } of at.cluster.machines) {
        must(node).transport.onSent = ({ name, to }) => {
          if (name === 'deadlock.waits' && to === 1) reports++;
        };
      }
      // Every 50 ms, a further transaction begins to wait at each gateway.
      for (const client of clients.slice(1)) {
        void client.run(lock(0));
        await at.world.run(50 / nodes);
      }
      await at.world.run(1000);
      return reports;
    };
    expect(await reportsOn(24)).toBeLessThan(1.2 * (await reportsOn(6)));
  });

  it('breaks a cycle through 24 gateways within a second', async () => {
    const { at, clients } = await holders(24, 24);
    const fromMs = at.world.nowMs;
    const waits = clients.map((client, i) => lockAndEnd(client, (i + 1) % clients.length));
    expect(await at.world.settle(Promise.race(waits))).toBe('40P01');
    expect(at.world.nowMs - fromMs).toBeLessThan(1000);
  });

  it('breaks a cycle with messages linear in its length, by aborting the youngest', async () => {
    const messagesFor = async (count: number): Promise<number> => {
      const { at, clients } = await holders(count);
      const before = messagesSent(at);
      expect(await ring(at, clients)).toEqual([count - 1]);
      return messagesSent(at) - before;
    };
    expect(await messagesFor(80)).toBeLessThan(4.5 * (await messagesFor(20)));
  });

  it('logs a deadlock once and resolves it promptly, however many transactions queue behind it', async () => {
    const { at, clients } = await holders(30);
    const info = vi.spyOn(silentLogger, 'info');
    const behind = clients.slice(2).map((client) => lockAndEnd(client, 0));
    const fromMs = at.world.nowMs;
    const first = lockAndEnd(must(clients[0]), 1);
    expect(await at.world.settle(lockAndEnd(must(clients[1]), 0))).toBe('40P01');
    expect(at.world.nowMs - fromMs).toBeLessThan(400);
    expect(await at.world.settle(Promise.all([first, ...behind]))).not.toContain('40P01');
    expect(
      info.mock.calls.filter(
        ([, text]) => text === 'txn: deadlock detected; aborting one transaction',
      ),
    ).toHaveLength(1);
    info.mockRestore();
  });

  it('aborts all but one of many transactions that upgrade the same shared lock', async () => {
    const { at, clients } = await holders(12);
    for (const client of clients) await at.all(client, ['select 1 from t where id = 12 for share']);
    const output = await at.world.settle(Promise.all(clients.map((each) => lockAndEnd(each, 12))));
    expect(output).toEqual(['SELECT 1 1', ...Array<string>(11).fill('40P01')]);
  });

  it('aborts nothing for a cycle that exists only in a stale report', async () => {
    const { at, clients } = await holders(2);
    const [one, two] = [must(clients[0]), must(clients[1])];
    await at.all(two, ['savepoint s', lock(2)]);
    const waiting = one.run(lock(2));
    await at.world.run(300);
    const { transport } = must(at.cluster.at(1).node);
    const cast = transport.cast.bind(transport);
    transport.cast = (to, method, body) => {
      if (method.name !== 'deadlock.waits') cast(to, method, body);
    };
    await at.all(two, ['rollback to s']);
    await at.world.settle(waiting);
    const second = two.run(lock(0));
    await at.world.run(2000);
    await at.all(one, ['rollback']);
    expect(await at.world.settle(second)).toBe('SELECT 1 1');
  });
});
