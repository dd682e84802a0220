/** Checks that a merge of two ranges either completes or has no effect (RANGE-3), whichever node fails during it. */
import { describe, expect, it } from 'vitest';
import { LedRange } from '../../cluster/membership/led-range.ts';
import { must } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import { nodeId } from '../../base/ids.ts';
import { LEFT, RIGHT, Reshaping } from './reshaping.ts';
import { MESSAGES } from '../../cluster/protocol/peer-messages.ts';

const SUM = 'select count(*), sum(n) from t';

const isFrozen = (at: Reshaping, id: number): boolean =>
  (at.replica(id, RIGHT)?.state.merges.frozenBy ?? 0) > 0;

it('does not affect a transaction that has read one range and holds locks in the other', async () => {
  const at = await Reshaping.start({ joining: 0 });
  const client = await at.connect(2);
  await at.setting.all(client, ['begin', SUM, 'update t set n = 2 where id = 1']);
  expect(await at.world.settle((await at.beginMerge()).done)).toBeUndefined();
  const output = await at.setting.all(client, [SUM, 'update t set n = 2 where id = 150', 'commit']);
  expect(output).toEqual(['SELECT 1 200 201', 'UPDATE 1', 'COMMIT']);
  await at.checkReplicas();
  expect(at.holders(RIGHT)).toEqual([]);

  // Split again at the same key under a new schema version, and then replay everything from the log.
  await at.sql(3, 'alter table t add m int');
  await at.sql(3, 'alter table t split at values (100)');
  for (const id of [1, 2, 3]) at.cluster.crash(id);
  for (const id of [1, 2, 3]) await at.boot(id);
  await at.until(() => at.node(3).isReady);
  expect(await at.sql(3, SUM)).toBe('SELECT 1 200 202');
  await at.checkReplicas();
});

it('keeps the schema fence of a range that was split off the right range, even after a restart', async () => {
  const at = await Reshaping.start({ joining: 0 });
  await at.world.settle(at.node(3).store.checkpoints.takeNext());
  await at.sql(1, 'alter table t split at values (150)');
  expect(await at.world.settle((await at.beginMerge()).done)).toBeUndefined();
  await at.until(() => at.holders(RIGHT).length === 0);
  at.cluster.crash(3, 1);
  await at.boot(3);
  await at.checkReplicas();
});

it('is abandoned by the next leader, and the right range serves again', async () => {
  const at = await Reshaping.start({ joining: 0 });
  await at.beginMerge();
  await at.until(() => isFrozen(at, 1));
  at.cluster.crash(1);
  expect(await at.sql(2, 'update t set n = 2')).toBe('UPDATE 200');
  await at.boot(1);
  await at.checkReplicas();
  expect(at.holders(RIGHT)).toEqual([1, 2, 3]);
});

it('reaches a replica that has lost the right range through a snapshot', async () => {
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

describe('undone by a restart on most nodes, after the left range has moved off them', () => {
  /**
   * Sets up a merge that a restart has undone on nodes 2 and 3. They have the right range again and are partitioned
   * from the other nodes. Also returns the leader that they elect for it.
   */
  async function undone(): Promise<{ at: Reshaping; leader: NodeId }> {
    const at = await Reshaping.start();
    for (const id of [2, 3]) await at.world.settle(at.node(id).store.checkpoints.takeNext());
    expect(await at.world.settle((await at.beginMerge()).done)).toBeUndefined();
    await at.move(LEFT, [1, 4, 5]);
    for (const id of [2, 3]) at.cluster.crash(id);
    at.cutOff([2, 3]);
    for (const id of [2, 3]) await at.boot(id);
    const leads = (id: number): boolean => LedRange.of(at.replica(id, RIGHT)) !== undefined;
    await at.until(() => leads(2) || leads(3));
    return { at, leader: nodeId(leads(2) ? 2 : 3) };
  }

  it('leaves no replica of the right range', async () => {
    const { at } = await undone();
    at.cluster.net.heal();
    await at.checkReplicas();
    expect(at.holders(RIGHT)).toEqual([]);
    expect(await at.sql(3, SUM)).toBe('SELECT 1 200 200');
  });

  it('keeps the right range frozen when a later merge at the same key is abandoned', async () => {
    const { at, leader } = await undone();
    const { state, replica } = must(at.replica(leader, RIGHT));
    const order = {
      kind: 'thaw',
      range: state.descriptor,
      merge: replica.host.hlc.next(),
    } as const;
    const { transport } = at.node(leader === 2 ? 3 : 2);
    const answer = transport.call(leader, MESSAGES.rangeChange, order, { timeoutMs: 2000 });
    expect(await at.world.settle(answer)).toBe('the node no longer leads the range');
    expect(isFrozen(at, leader)).toBe(true);
  });
});
