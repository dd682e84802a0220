/** Takes backups through SQL, and restores the frozen backups of each format. */
import fs from 'node:fs';
import { brotliDecompressSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { MemoryStores } from '../../../src/app/sim/memory-stores.ts';
import { must } from '../../../base/assert.ts';
import { TABLES_SPAN, indexPrefix } from '../../../base/kv/keyspace.ts';
import { allOf, unpacked } from '../../../base/packed-rows.ts';
import type { Key } from '../../../base/span.ts';
import { linesOf, makeHarness } from '../../support/sql-harness.ts';

const { signal } = new AbortController();

async function start(stores = new MemoryStores()) {
  const harness = makeHarness({}, undefined, stores);
  const session = await harness.open();
  return { ...harness, stores, run: (text: string) => linesOf(session, text) };
}

it('restores a table that was created after the full backup, at the time that BACKUP showed', async () => {
  const { run, stores } = await start();
  await run("BACKUP TO 'file:a' WITH (key = 'k1')");
  await run('CREATE TABLE late (id int PRIMARY KEY); INSERT INTO late VALUES (1)');
  const [, kind, time] = must((await run("BACKUP TO 'file:a' WITH (incremental)"))[0]).split('|');
  expect(kind).toBe('incremental');
  const other = await start(stores);
  await other.run(`RESTORE TABLE late FROM 'file:a' AS OF SYSTEM TIME '${time}' WITH (key = 'k1')`);
  expect(await other.run('SELECT * FROM late')).toEqual(['1']);
});

it('backs up rows that have no descriptor yet, but no dropped index', async () => {
  const { run, kv, backups } = await start();
  await run('CREATE TABLE dropped (id int PRIMARY KEY); INSERT INTO dropped VALUES (1)');
  await run('DROP TABLE dropped');
  const key = `${indexPrefix(99_999, 1)}row\x01` as Key;
  const txn = kv.begin({ txnMaxBytes: 1000, signal });
  await txn.put(key, Buffer.from('loaded'), undefined);
  await txn.commit();
  await run("BACKUP TO 'file:a'");
  const snapshot = await backups.open('file:a', { asOf: undefined, key: undefined, signal });
  const rows = must(await snapshot.read([TABLES_SPAN]).next());
  expect(unpacked(allOf(rows)).map((row) => row.key)).toEqual([key]);
  expect((await backups.jobs(signal)).map((job) => job.kind)).toEqual(['full', 'restore']);
  snapshot.close();
  expect((await backups.jobs(signal)).map((job) => job.kind)).toEqual(['full']);
});

it.each(['VERIFY BACKUP', 'RESTORE TABLE t AS u FROM'])(
  '%s notices a lost last segment',
  async (verb) => {
    const { run, stores } = await start();
    await run('CREATE TABLE t (id int PRIMARY KEY)');
    await run("BACKUP TO 'file:a' WITH (continuous)");
    await run("BACKUP TO 'file:a' WITH (incremental)");
    const lost = must(
      [...stores.objects.keys()].findLast((path) => /manifests.*segment/.test(path)),
    );
    stores.objects.delete(lost);
    const error = { sqlState: 'XX001', message: expect.stringContaining(lost.slice(7)) as string };
    await expect(run(`${verb} 'file:a'`)).rejects.toMatchObject(error);
    await run("CANCEL BACKUP 'file:a'");
  },
);

interface Fixture {
  /** The statements that produced the backups. */
  readonly script: readonly string[];
  /** The objects of the store, in base64. The key is `k1` of `MemoryStores`. */
  readonly objects: Readonly<Record<string, string>>;
}

/** A fixture must never be regenerated. A new format gets one of its own. */
async function startWithFixture(name: string) {
  const packed = fs.readFileSync(new URL(`../../fixtures/backup-${name}.json.br`, import.meta.url));
  const { objects } = JSON.parse(brotliDecompressSync(packed).toString()) as Fixture;
  const { run, stores } = await start();
  for (const [path, text] of Object.entries(objects))
    stores.objects.set(path, Buffer.from(text, 'base64'));
  return run;
}

it.each(['file:plain', 'file:encrypted'])('restores format 1 from %s', async (location) => {
  const run = await startWithFixture('1');
  expect(await run(`VERIFY BACKUP '${location}' WITH (deep)`)).toEqual([
    expect.stringMatching(/^1\|2\|/),
  ]);
  await run(`RESTORE CLUSTER FROM '${location}'`);
  await run("INSERT INTO shop.orders (customer, state, total) VALUES (1, 'new', 5)");
  expect(await run('SELECT * FROM shop.totals ORDER BY 1')).toEqual(['Ann|2|16.50', 'Bo|1|7.00']);
  expect(await run('SELECT min(id), max(id) > 3, shop.twice(21) FROM shop.orders')).toEqual([
    '1|t|42',
  ]);
  expect(await run("SELECT id FROM shop.customers WHERE name = 'Bo'")).toEqual(['2']);
  expect(await run('SELECT body FROM notes')).toEqual(['{"late": true}']);
  expect(await run("SELECT has_table_privilege('clerk', 'shop.orders', 'select')")).toEqual(['t']);
});

it.each([
  ['2', 'file:plain'],
  ['2', 'file:encrypted'],
  ['2-release-8', 'file:plain'],
  ['2-release-8', 'file:encrypted'],
])('restores format %s from %s', async (name, location) => {
  const run = await startWithFixture(name);
  await run(`VERIFY BACKUP '${location}' WITH (deep)`);
  await run(`RESTORE CLUSTER FROM '${location}'`);
  expect(await run('SELECT * FROM files ORDER BY id')).toEqual([
    `1|2|${'a1'.repeat(2000)}|${'b1'.repeat(2000)}`,
    `2|2|${'c'.repeat(5000)}|${'b2'.repeat(2000)}`,
    expect.stringMatching(/^4\|1\|d{6000}\|/),
  ]);
});
