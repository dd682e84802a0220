/**
 * Smoke test of the built program on three real processes: a transaction over two ranges survives `kill -9` of a
 * leader.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { quorate } from '../support/command-line.ts';
import { ProcessCluster } from '../support/process-cluster.ts';

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.start();
});

afterAll(() => cluster.stop());

it('reports the version of its package', async () => {
  const { host, httpPort, dir } = cluster.node(1);
  const [result] = await (await cluster.connect(1)).query('SELECT version()');
  const metrics = await (await fetch(`http://${host}:${httpPort}/metrics`)).text();
  expect(result?.rows[0]?.[0]).toContain(`(Quorate ${manifest.version})`);
  expect(metrics).toContain(`quorate_build_info{version="${manifest.version}"} 1`);
  expect((await quorate('status', '--data', dir)).stdout).toContain(`quorate ${manifest.version}`);
  expect((await quorate('--version')).stdout).toBe(`quorate ${manifest.version}\n`);
});

it('keeps committed rows when a leader is killed and comes back', async () => {
  const client = await cluster.connect(1);
  await client.query('CREATE TABLE account (id int PRIMARY KEY, balance int)');
  await client.query('INSERT INTO account VALUES (1, 100), (20, 0)');
  await client.query('ALTER TABLE account SPLIT AT VALUES (10)');
  await client.query(
    `BEGIN; UPDATE account SET balance = balance - 30 WHERE id = 1;
     UPDATE account SET balance = balance + 30 WHERE id = 20; COMMIT`,
  );
  const balancesAt = async (id: number) => {
    const [result] = await (
      await cluster.connect(id)
    ).query('SELECT balance FROM account ORDER BY id');
    return result?.rows.flat();
  };

  const leader = await cluster.leaderOf(1);
  await cluster.kill(leader);
  await cluster.leaderOf(1);
  expect(await balancesAt((leader % 3) + 1)).toEqual(['70', '30']);

  cluster.startNode(leader);
  await cluster.whenReady(leader);
  expect(await balancesAt(leader)).toEqual(['70', '30']);
});
