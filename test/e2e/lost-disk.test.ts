/**
 * Tests that no acknowledged row is lost when a node restarts with an empty data directory and the only other running
 * node is behind (ADR 0018).
 */
import { execFileSync } from 'node:child_process';
import process from 'node:process';
import { afterEach, expect, it } from 'vitest';
import { MAIN, ProcessCluster } from '../support/process-cluster.ts';

let cluster: ProcessCluster;
afterEach(() => cluster.stop());

async function run(id: number, text: string): Promise<string> {
  const client = await cluster.connect(id);
  const results = await client.query(text);
  client.destroy();
  return results.flatMap(({ rows }) => rows.flat()).join(' ');
}

/**
 * Sets up the scenario. Node 2 has only the first row, while nodes 1 and 3 have acknowledged 99 more. All nodes stop,
 * node 3 loses its data, and nodes 2 and 3 restart.
 */
async function lose(): Promise<void> {
  cluster = await ProcessCluster.start();
  await run(1, 'create table acc (id int primary key)');
  await run(1, 'insert into acc values (1)');
  await cluster.kill(2);
  await run(1, 'insert into acc select generate_series(2, 100)');
  await cluster.kill(1, 'SIGTERM');
  await cluster.kill(3, 'SIGTERM');
  cluster.loseData(3);
  cluster.startNode(2);
  cluster.startNode(3);
}

it('waits for the third node and reports why, then recovers all rows', async () => {
  await lose();
  const waitsFor = await cluster.until('node 3 saying what it waits for', async () => {
    const text = (await cluster.status(3))?.waitsFor;
    // Until node 2 has answered, the text names both other nodes.
    return text?.includes('lost data') === true && !text.includes('nodes 1, 2') ? text : undefined;
  });
  expect(waitsFor).toMatch(
    /2 other voting members, and is waiting for node 1;.*quorate accept-loss/,
  );
  const { host, httpPort } = cluster.node(3);
  const health = await fetch(`http://${host}:${httpPort}/health`);
  expect(await health.text()).toContain(waitsFor);
  cluster.startNode(1);
  await cluster.whenReady();
  for (const id of [1, 2, 3]) expect(await run(id, 'select count(*) from acc')).toBe('100');
});

it('continues with the remaining data after accept-loss declares the third node lost', async () => {
  await lose();
  const { dir } = cluster.node(3);
  await cluster.until('node 3 waiting', async () => (await cluster.status(3))?.waitsFor);
  execFileSync(process.execPath, [MAIN, 'accept-loss', '--data', dir]);
  await cluster.whenReady();
  expect(await run(3, 'select count(*) from acc')).toBe('1');
});
