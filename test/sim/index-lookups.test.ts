/** The shortcuts of reads through an index keep their isolation. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { LeaderStats } from '../../cluster/placement/leader-stats.ts';
import { Replica } from '../../cluster/replica/replica.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

it('validates skipped index entries, and lookups that bypass the admission of the leader', async () => {
  const setting = await Setting.startUnsealed(4);
  const connect = (i: number): Promise<Client> =>
    setting.world.settle(setting.connect(setting.leader, 'quorate', 'u', i));
  const [reader, writer] = [await connect(1), await connect(2)];
  const ask = (sql: string): Promise<string> => setting.world.settle(reader.run(sql));
  await setting.all(writer, [
    'CREATE TABLE t (id int PRIMARY KEY, k int, v int)',
    'CREATE INDEX ON t (k)',
    'CREATE TABLE log (n int)',
    'INSERT INTO t SELECT i, 2 * i, i FROM generate_series(1, 400) i',
  ]);
  const commitAfter = async (query: string, write: string): Promise<string> => {
    await setting.all(reader, ['BEGIN', 'INSERT INTO log VALUES (1)']);
    const answer = await ask(query);
    await setting.all(writer, [write]);
    expect(await ask(query)).toBe(answer);
    return ask('COMMIT');
  };

  const page = 'SELECT v FROM t ORDER BY k LIMIT 1 OFFSET 10';
  expect(await commitAfter(page, 'UPDATE t SET v = 0 WHERE id = 3')).toBe('COMMIT');
  expect(await commitAfter(page, 'DELETE FROM t WHERE id = 3')).toBe('40001');
  expect(await commitAfter(page, 'INSERT INTO t VALUES (0, 5, 0)')).toBe('40001');

  const lookups = `SELECT sum(v) FROM t WHERE k IN (${Array.from({ length: 60 }, (_, i) => 4 * i).join()})`;
  expect(await commitAfter(lookups, 'INSERT INTO t VALUES (-1, 201, 1)')).toBe('COMMIT');
  expect(await commitAfter(lookups, 'INSERT INTO t VALUES (-2, 200, 1)')).toBe('40001');

  const handle = vi.spyOn(Replica.prototype, 'handle');
  const counted = vi.spyOn(LeaderStats.prototype, 'note');
  onTestFinished(() => void vi.restoreAllMocks());
  const answer = await withBulkSizes({ routedReads: 0 }, () => ask(lookups));
  expect(handle.mock.calls.length).toBeLessThan(10);
  // Placement still sees their load.
  expect(counted.mock.calls.length).toBeGreaterThan(60);
  expect(await withBulkSizes({ routedReads: Infinity }, () => ask(lookups))).toBe(answer);
  expect(handle.mock.calls.length).toBeGreaterThan(60);
});
