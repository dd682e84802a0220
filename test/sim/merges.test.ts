/** Two ranges become one (RANGE-3), or stay two, whoever ends in between. */
import { expect, it } from 'vitest';
import { LEFT, RIGHT, Reshaping } from './reshaping.ts';

const SUM = 'select count(*), sum(n) from t';

const isFrozen = (at: Reshaping, id: number): boolean =>
  (at.replica(id, RIGHT)?.state.merges.frozenBy ?? 0) > 0;

it('is not noticed by a transaction that has read the one and locked in the other', async () => {
  const at = await Reshaping.start({ joining: 0 });
  const client = await at.connect(2);
  await at.setting.all(client, ['begin', SUM, 'update t set n = 2 where id = 1']);
  expect(await at.world.settle((await at.beginMerge()).done)).toBeUndefined();
  const said = await at.setting.all(client, [SUM, 'update t set n = 2 where id = 150', 'commit']);
  expect(said).toEqual(['SELECT 1 200 201', 'UPDATE 1', 'COMMIT']);
  await at.checkReplicas();
  expect(at.holders(RIGHT)).toEqual([]);

  // At the same key, with a schema of another version; and all of it again from the log.
  await at.sql(3, 'alter table t add m int');
  await at.sql(3, 'alter table t split at values (100)');
  for (const id of [1, 2, 3]) at.cluster.crash(id);
  for (const id of [1, 2, 3]) await at.boot(id);
  await at.until(() => at.node(3).isReady);
  expect(await at.sql(3, SUM)).toBe('SELECT 1 200 202');
  await at.checkReplicas();
});

it('leaves its fence to a range that was split off the right one, also after a restart', async () => {
  const at = await Reshaping.start({ joining: 0 });
  await at.world.settle(at.node(3).store.checkpoints.takeNext());
  await at.sql(1, 'alter table t split at values (150)');
  expect(await at.world.settle((await at.beginMerge()).done)).toBeUndefined();
  await at.until(() => at.holders(RIGHT).length === 0);
  at.cluster.crash(3, 1);
  await at.boot(3);
  await at.checkReplicas();
});

it('is given up by the next leader, and the right one serves again', async () => {
  const at = await Reshaping.start({ joining: 0 });
  await at.beginMerge();
  await at.until(() => isFrozen(at, 1));
  at.cluster.crash(1);
  expect(await at.sql(2, 'update t set n = 2')).toBe('UPDATE 200');
  await at.boot(1);
  await at.checkReplicas();
  expect(at.holders(RIGHT)).toEqual([1, 2, 3]);
});

it('comes by a snapshot to a replica that has lost the right one', async () => {
  const at = await Reshaping.start({ joining: 0 });
  await at.world.settle(at.node(3).store.checkpoints.take());
  const { done } = await at.beginMerge();
  await at.until(() => at.replica(1, LEFT)?.replica.leaderState?.isSplitting === true);
  at.replica(3, RIGHT)!.data.markBroken();
  expect(await at.world.settle(done)).toBeUndefined();
  await at.checkReplicas();
  await at.lead(LEFT, 3);
  expect(await at.sql(3, SUM)).toBe('SELECT 1 200 200');
});
