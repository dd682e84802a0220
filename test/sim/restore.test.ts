/** Tests the loading of rows in a cluster: its range splits, the caches of other nodes, and the failure of its node. */
import { expect, it } from 'vitest';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { Planner } from '../../sql/plan/planner.ts';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { must } from '../../base/assert.ts';
import { bulkSizes } from '../../base/bulk-sizes.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import type { HistoryOptions } from '../support/local-backups.ts';
import { backupsOf } from '../support/local-backups.ts';
import { linesOf, makeHarness } from '../support/sql-harness.ts';
import { Setting } from './setting.ts';

const SMALL = { partBytes: 128 << 10 };
const ROWS = 1000;
const COUNT = 'SELECT count(*), sum(k) FROM t; SELECT k FROM t WHERE v = 14';
const COUNTED = 'SELECT 1 1000 500500; SELECT 1 7';

/** Starts to restore a table that fills one and a half ranges of the loader. */
async function startRestore(
  at: Setting,
  node: number,
  history: HistoryOptions = {},
): Promise<{ done: Promise<unknown> }> {
  const source = makeHarness({ wallMs: () => 0 });
  const bytes = Math.ceil((48 * bulkSizes.partBytes.value) / ROWS);
  await linesOf(
    await source.open(),
    `CREATE ROLE ann; CREATE TABLE t (k int PRIMARY KEY, v int UNIQUE, pad text);
     INSERT INTO t SELECT i, 2 * i, repeat('x', ${bytes}) FROM generate_series(1, ${ROWS}) i`,
  );
  const options = { planner: new Planner(), backups: backupsOf(source.kv, history) };
  const { env } = must(at.cluster.at(node).process);
  const factory = new SqlSessionFactory(must(at.cluster.kv(node)), env, options);
  const login = { user: 'u', database: 'quorate', parameters: new Map(), processId: 99 };
  const session = await at.world.settle(factory.open({ ...login, onFatal: () => undefined }));
  return { done: linesOf(session, "RESTORE CLUSTER FROM 'file:b'") };
}

it.each([
  ['keeps a small database in one range', {}, 1],
  ['splits ahead of the rows of a large one', { rangeBytes: SMALL.partBytes }, 3],
])('%s, and shows the result on all nodes at once', (_, settings, rangeCount) =>
  withBulkSizes(SMALL, async () => {
    const at = await Setting.start(1, settings);
    const [gateway, other] = at.others;
    const reader = await at.world.settle(at.connect(other));
    const tables = "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'";
    expect(await at.all(reader, [COUNT, tables, 'SET ROLE ann'])).toEqual([
      '42P01',
      'SELECT 1 0',
      '22023',
    ]);
    await at.world.settle((await startRestore(at, gateway)).done);
    const insert = 'INSERT INTO t VALUES (0, 0), (2000, 2000)';
    expect(await at.all(reader, [COUNT, tables, insert, 'SET ROLE ann'])).toEqual([
      COUNTED,
      'SELECT 1 1',
      '23505',
      'SET',
    ]);
    const { signal } = new AbortController();
    const ranges = await at.world.settle(
      must(at.cluster.kv(other)).listRanges(TABLES_SPAN, signal),
    );
    expect(ranges).toHaveLength(rangeCount);
  }),
);

it('removes the rows of a restore whose node has crashed', () =>
  withBulkSizes(SMALL, async () => {
    const at = await Setting.start(1, { historyMs: 1000 });
    const { leader } = at;
    const [gateway, other] = at.others;
    const kv = must(at.cluster.kv(leader));
    const size = (): Promise<number> => at.world.settle(kv.sizeOf(TABLES_SPAN));
    let parts = 0;
    const { promise: midway, resolve: reached }: PromiseWithResolvers<void> =
      Promise.withResolvers();
    const stall = (): Promise<void> => new Promise(() => reached());
    await startRestore(at, gateway, { beforeRows: () => (++parts === 10 ? stall() : undefined) });
    await at.world.settle(midway);
    at.cluster.crash(gateway);
    await at.world.settle(at.cluster.boot(gateway));
    expect(await size()).toBeGreaterThan(bulkSizes.partBytes.value);
    const sweeper = new GarbageSweeper(kv, must(at.cluster.at(leader).process).env);
    for (let i = 0; i < 4; i++) {
      await at.world.run(5000);
      await at.world.settle(sweeper.sweep());
    }
    expect(await size()).toBeLessThan(bulkSizes.partBytes.value);
    await at.world.settle((await startRestore(at, other)).done);
    expect(await at.all(await at.world.settle(at.connect(gateway)), [COUNT])).toEqual([COUNTED]);
  }));
