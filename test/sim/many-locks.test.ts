/**
 * Checks that a transaction that locks many rows one by one does not send its whole read set with each lock request.
 */
import { expect, it } from 'vitest';
import { Setting } from './setting.ts';

const upsert = (from: number, to: number): string =>
  `insert into t select g, 1 from generate_series(${from}, ${to}) g on conflict (id) do update set n = t.n + 1`;

it('an upsert of twice the rows sends twice the bytes, and its reads are still validated', async () => {
  const at = await Setting.startUnsealed(1);
  const [node] = at.others;
  const client = await at.world.settle(at.connect(node));
  const other = await at.world.settle(at.connect(at.leader));
  await at.all(other, ['create table t (id int primary key, n int)']);
  const bytesOf = async (rows: number): Promise<number> => {
    const counted = await at.counted(node, () =>
      at.all(client, ['begin', upsert(1, rows), 'rollback']),
    );
    return counted.netBytesSent ?? 0;
  };
  const few = await bytesOf(150);
  expect(await bytesOf(300)).toBeLessThan(2.5 * few);

  const lock = (id: number): string => `select n from t where id = ${id} for update`;
  await at.all(other, [upsert(501, 503)]);
  await at.all(client, ['begin', 'select n from t where id = 501', upsert(1, 100)]);
  await at.all(other, [upsert(502, 502)]);
  expect(await at.all(client, [lock(502)])).toEqual(['SELECT 1 2']);
  await at.all(other, [upsert(501, 501), upsert(503, 503)]);
  expect(await at.all(client, [lock(503)])).toEqual(['40001']);
});
