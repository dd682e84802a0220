/** Tests that long and large transactions do not conflict with the writers of other rows (TXN-20). */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { Setting } from './setting.ts';

const ROUNDS = 30;

async function start() {
  const setting = await Setting.startUnsealed(1, {}, 1);
  const { world, cluster } = setting;
  const [reader, writer] = await world.settle(
    Promise.all([setting.connect(1), setting.connect(1)]),
  );
  await setting.all(reader, [
    'CREATE TABLE t (id int PRIMARY KEY, n int, pad text); CREATE TABLE counter (id int PRIMARY KEY, n int)',
    'INSERT INTO t SELECT generate_series(1, 20), 0; INSERT INTO counter VALUES (1, 0), (2, 0)',
    'SET transaction_replay = off; SET read_reservations = off',
  ]);
  const { store, mvcc } = must(cluster.at(1).node);
  const checkpoint = async (): Promise<void> => {
    const before = mvcc.freezeCount();
    store.checkpoints.schedule();
    await world.run(3000);
    expect(mvcc.freezeCount()).toBeGreaterThan(before);
  };
  return { setting, reader, writer, checkpoint };
}

it('finds exactly the conflicts among many writes, in memory and on disk', () =>
  withBulkSizes({ filteredVersions: 8 }, async () => {
    const { setting, reader, writer, checkpoint } = await start();
    let state = 1;
    const below = (count: number): number => (state = (state * 48_271) % 2_147_483_647) % count;
    for (let round = 0; round < ROUNDS; round++) {
      await setting.all(reader, [
        'BEGIN; UPDATE counter SET n = n + 1 WHERE id = 2; SELECT sum(n) FROM t WHERE id % 2 = 1',
      ]);
      // The versions of row 7 fill several pages.
      const writes = Array.from(
        { length: 6 },
        () => `UPDATE t SET n = n + 1 - id % 2, pad = repeat('${below(9)}', 20000 * (id = 7)::int)`,
      );
      const conflicts = [
        'UPDATE t SET n = n + 1 WHERE id = 7',
        'UPDATE t SET n = n + 1 WHERE id = 19',
        `INSERT INTO t VALUES (${21 + 2 * round}, 1)`,
      ];
      const conflict = conflicts[below(6)];
      if (conflict !== undefined) writes.splice(below(7), 0, conflict);
      for (const text of writes) {
        await setting.all(writer, [text]);
        if (below(6) < round % 3) await checkpoint();
      }
      await setting.all(writer, ['UPDATE counter SET n = n + 1 WHERE id = 1']);
      const move = below(2) === 0 ? '' : 'SELECT FROM counter WHERE id = 1 FOR UPDATE;';
      const [end] = await setting.all(reader, [`${move} COMMIT`, 'ROLLBACK']);
      expect(end, `round ${round}`).toMatch(conflict === undefined ? /COMMIT$/ : /^40001/);
    }
  }));

it('commits a change of more rows than a read set lists, beside writes between them', async () => {
  const { setting, reader, writer } = await start();
  await setting.all(reader, [
    'INSERT INTO t SELECT generate_series(21, 6000), 0',
    'BEGIN; UPDATE t SET n = n + 1 WHERE id % 10 > 0',
  ]);
  expect(await setting.all(writer, ['UPDATE t SET n = 1 WHERE id % 10 = 0'])).toEqual([
    'UPDATE 600',
  ]);
  expect(await setting.all(reader, ['COMMIT'])).toEqual(['COMMIT']);
});
