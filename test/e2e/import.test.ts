/**
 * Tests that `quorate import` into a real cluster resumes after the import process is killed, and after the node that
 * it writes to is killed.
 */
import fs from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import { Command } from '../support/command.ts';
import { ProcessCluster } from '../support/process-cluster.ts';

const ROWS = 100_000;

let cluster: ProcessCluster;
let client: WireClient;
let file = '';

beforeAll(async () => {
  cluster = await ProcessCluster.start();
  client = await cluster.connect(2);
  file = path.join(cluster.dir, 'orders.csv');
  const rows = Array.from(
    { length: ROWS },
    (_, i) => `${i};${i},5;${(i % 28) + 1}.02.2024;text ${i}\n`,
  );
  fs.writeFileSync(file, `id;amount;day;note\n${rows.join('')}`);
});

afterAll(() => cluster.stop());

function load(table: string): Command {
  const url = `postgres://quorate@127.0.0.1:${cluster.node(1).sqlPort}/quorate`;
  return new Command(['import', file, '--url', url, '--into', table]);
}

/** Resolves once the import into `table` has committed its first rows. */
async function whenBegun(table: string): Promise<void> {
  await cluster.until(`rows of ${table}`, async () => {
    const [records] = await client.query(`SELECT to_regclass('quorate_imports')`);
    if (records?.rows[0]?.[0] === null) return false;
    const [found] = await client.query(
      `SELECT 1 FROM quorate_imports WHERE target = '${table}' AND row_count > 0`,
    );
    return found?.rows.length === 1;
  });
}

async function expectAll(table: string): Promise<void> {
  const [found] = await client.query(
    `SELECT count(*), count(DISTINCT id), sum(amount)::bigint, max(day) FROM ${table}`,
  );
  const sum = (ROWS * ROWS) / 2;
  expect(found?.rows).toEqual([[`${ROWS}`, `${ROWS}`, `${sum}`, '2024-02-28']]);
}

it('resumes where it stopped after kill -9', async () => {
  const first = load('killed');
  await whenBegun('killed');
  first.child.kill('SIGKILL');
  await first.exit;
  const second = load('killed');
  expect([await second.exit, second.output]).toEqual([
    0,
    expect.stringMatching(/Resuming an interrupted import after \d+ rows\.[^]*Done: 100000 rows/),
  ]);
  await expectAll('killed');
});

it('reconnects after its node restarts', async () => {
  const command = load('cut_off');
  await whenBegun('cut_off');
  await cluster.kill(1);
  cluster.startNode(1);
  expect([await command.exit, command.output]).toEqual([
    0,
    expect.stringContaining('Done: 100000'),
  ]);
  await expectAll('cut_off');
  expect((await client.query(`SELECT to_regclass('quorate_imports')`))[0]?.rows).toEqual([[null]]);
});
