/** Checks that temporary tables send no requests to the cluster, and that their memory is limited and released. */
import { expect, it, vi } from 'vitest';
import { CatalogCache } from '../../sql/catalog/store/catalog-cache.ts';
import { NodeMemory } from '../../sql/exec/node-memory.ts';
import { harnessOver, linesOf, makeHarness } from '../support/sql-harness.ts';
import { Setting } from './setting.ts';

const REFUSE_DDL = `CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no'; END $$;
  CREATE EVENT TRIGGER refuse ON ddl_command_start EXECUTE FUNCTION refuse()`;
const LIFE = [
  'CREATE TEMP TABLE t (k serial PRIMARY KEY, v int UNIQUE)',
  'INSERT INTO t (v) SELECT i FROM generate_series(1, 100) i',
  'UPDATE t SET v = 0 WHERE k = 1',
  'TRUNCATE t',
  'DROP TABLE t',
];

it("are created, filled and dropped with no range request, and keep other sessions' plans valid", async () => {
  const at = await Setting.start(1);
  const [node] = at.others;
  const own = await at.world.settle(at.connect(node));
  const other = await at.world.settle(at.connect(node));
  const read = 'SELECT v FROM t WHERE k = 1';
  await at.all(other, [
    'CREATE TABLE t (k int PRIMARY KEY, v int)',
    'INSERT INTO t VALUES (1, 7)',
    read,
  ]);
  const counts = await at.counted(node, async () => {
    for (const text of LIFE) expect(await own.run(text)).toMatch(/^[A-Z]{4}/);
  });
  const requests = Object.entries(counts).filter(
    ([name, count]) => name.startsWith('range') && count > 0,
  );
  expect(requests).toEqual([]);
  expect(await at.counted(node, () => other.run(read))).toMatchObject({ routeLatestRow: 1 });
  expect(await at.all(own, [read])).toEqual(['SELECT 1 7']);
});

it('fire an event trigger that another node has just created', async () => {
  const at = await Setting.start(1);
  const own = await at.world.settle(at.connect(at.others[0]));
  const other = await at.world.settle(at.connect(at.others[1]));
  await at.all(own, ['CREATE TEMP TABLE t ()']);
  await at.all(other, [REFUSE_DDL]);
  expect(await at.all(own, ['DROP TABLE t'])).toEqual(['P0001']);
});

it('are the only objects whose DDL trusts a cached absence of event triggers', async () => {
  const harness = makeHarness();
  const session = await harness.open();
  await linesOf(session, 'CREATE TEMP TABLE t ()');
  const lost = vi.spyOn(CatalogCache.prototype, 'announce').mockReturnValue();
  await linesOf(await harnessOver(harness.kv, harness.time).open(), REFUSE_DDL).finally(() =>
    lost.mockRestore(),
  );
  await linesOf(session, 'DROP TABLE t');
  await expect(linesOf(session, 'CREATE TABLE p ()')).rejects.toMatchObject({ sqlState: 'P0001' });
});

it('are rolled back when the commit aborts with a serialization conflict', async () => {
  const at = await Setting.startUnsealed(2);
  const own = await at.world.settle(at.connect(at.leader));
  const other = await at.world.settle(at.connect(at.others[0]));
  await at.all(own, ['CREATE TABLE p (k int PRIMARY KEY); CREATE TEMP TABLE t (n bigint)']);
  const count = 'INSERT INTO t SELECT count(*) FROM p RETURNING n';
  await at.all(own, ['BEGIN', 'INSERT INTO p VALUES (1)', count]);
  await at.all(other, ['INSERT INTO p SELECT 10 + count(*) FROM generate_series(1, 2)']);
  expect(await at.all(own, ['COMMIT', 'TABLE t'])).toEqual(['40001', 'SELECT 0']);
});

it('share a memory limit across sessions, and release their memory', async () => {
  const { kv, time } = makeHarness();
  const harness = harnessOver(kv, time, new NodeMemory(18 << 20));
  const [one, two] = [await harness.open(), await harness.open()];
  const fill = `CREATE TEMP TABLE t AS SELECT repeat('x', 10000) FROM generate_series(1, 600)`;
  const isFull = {
    sqlState: '53200',
    detail: expect.stringContaining('temporary tables') as string,
  };
  await linesOf(one, fill);
  await expect(linesOf(two, fill)).rejects.toMatchObject(isFull);
  await linesOf(one, 'DELETE FROM t');
  await linesOf(two, fill);
  await expect(
    linesOf(one, 'INSERT INTO t SELECT repeat(i::text, 5000) FROM generate_series(100, 500) i'),
  ).rejects.toMatchObject(isFull);
  two.close();
  await linesOf(one, 'DROP TABLE t');
  expect(await linesOf(one, `${fill}; SELECT count(*) FROM t`)).toEqual(['600']);
});
