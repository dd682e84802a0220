/** Ranges of a real cluster merge while its nodes are killed. The merges go on, and no acknowledged row is lost. */
import fs from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ProcessCluster } from '../support/process-cluster.ts';

const ALL = [1, 2, 3];
/** They make more than twelve ranges of 1 MiB. Their ids are multiples of `STRIDE`, and later rows go in between. */
const LOADED_ROWS = 1200;
const STRIDE = 100;

let cluster: ProcessCluster;
/** Of every node, at its next start. */
const flags = ['--range-size', '1MiB'];
const acknowledged: number[] = [];
let writeRounds = 0;

/** The first column. Undefined: the node does not serve, or the statement failed. */
async function ask(id: number, text: string): Promise<(string | null)[] | undefined> {
  const client = await cluster.connect(id).catch(() => undefined);
  const results = await client?.query(text).catch(() => undefined);
  client?.destroy();
  return results?.[0]?.rows.map(([value]) => value ?? null);
}

/** As node 1 has them. Its status is no request to a range, and so keeps none from going idle. */
async function rangeCount(): Promise<number> {
  const status = await cluster.until('the status of node 1', () => cluster.status(1));
  return status.ranges.length;
}

/** One new row in every part of the table, through all nodes at once. */
async function writeEverywhere(): Promise<void> {
  const offset = ++writeRounds;
  const inserts = Array.from({ length: 12 }, async (_, i) => {
    const id = Math.floor((i * LOADED_ROWS) / 12) * STRIDE + offset;
    const done = await ask(1 + (i % 3), `INSERT INTO t VALUES (${id}, '')`);
    if (done !== undefined) acknowledged.push(id);
  });
  await Promise.all(inserts);
}

/** How many merges the nodes have logged the beginning of. */
function mergesBegun(): number {
  const logs = cluster.nodes.map(({ dir }) => fs.readFileSync(path.join(dir, 'log'), 'utf8'));
  return logs.join('').split('and are merged').length - 1;
}

async function restart(...ids: number[]): Promise<void> {
  await Promise.all(ids.map((id) => cluster.kill(id)));
  for (const id of ids) cluster.startNode(id);
  await cluster.whenReady();
}

beforeAll(async () => {
  cluster = await ProcessCluster.start({ prepare: () => Promise.resolve({ prefix: [], flags }) });
  const client = await cluster.connect(1);
  await client.query('CREATE TABLE t (id int PRIMARY KEY, data text)');
  await client.query(
    `INSERT INTO t SELECT g * ${STRIDE}, repeat('x', 10000) FROM generate_series(0, ${LOADED_ROWS - 1}) g`,
  );
  await cluster.until('automatic splits', async () => (await rangeCount()) > 12);
  flags.splice(0, flags.length, '--range-size', '1GiB', '--merge-after', '1');
  await restart(...ALL);
});

afterAll(() => cluster.stop());

it('restarts the node that plans merges, killed as one begins', async () => {
  const leader = await cluster.leaderOf(1);
  const before = mergesBegun();
  await cluster.until('a merge to begin', () => mergesBegun() > before);
  await Promise.all([writeEverywhere(), restart(leader)]);
});

it('restarts all nodes, killed after writes to a range that has just merged', async () => {
  const before = await rangeCount();
  await cluster.until('a merge', async () => (await rangeCount()) < before);
  await writeEverywhere();
  await restart(...ALL);
});

it('goes on merging, and has every acknowledged row at every node', async () => {
  await cluster.until('most ranges merged', async () => (await rangeCount()) <= 6);
  const known = acknowledged.length;
  await writeEverywhere();
  expect(known).toBeGreaterThan(0);
  expect(acknowledged.length).toBeGreaterThan(known);
  for (const id of ALL) {
    const loaded = await ask(id, 'SELECT count(*) FROM t WHERE length(data) = 10000');
    expect(loaded).toEqual([String(LOADED_ROWS)]);
    const written = await ask(id, `SELECT id FROM t WHERE id % ${STRIDE} > 0`);
    expect(written?.map(Number)).toEqual(expect.arrayContaining(acknowledged));
  }
});
