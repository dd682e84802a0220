/**
 * RANGE-6: the right half of a split must survive even if it has not elected a leader yet and restarts have removed it
 * from memory.
 */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from './reshaping.ts';

const SUM = 'select count(*), sum(n) from t';
const NEWBORN = 4;

/**
 * Splits a range while the given nodes drop all Raft messages for the new range, so that it leaves no trace in their
 * logs. The filter lasts until a node restarts.
 */
async function splitUnheard(at: Reshaping, ids: readonly number[]): Promise<void> {
  for (const id of ids) {
    const { store } = at.node(id);
    const hear = store.onRaftMessage.bind(store);
    store.onRaftMessage = (from, range, bytes) => {
      if (range !== NEWBORN) hear(from, range, bytes);
    };
  }
  void (await at.connect(1)).run('alter table t split at values (150)');
  await at.until(() => [1, 2].every((id) => at.replica(id, NEWBORN) !== undefined));
}

async function start(joining: number, seed = 1): Promise<Reshaping> {
  const at = await Reshaping.start({ joining, seed });
  for (const range of [SYSTEM, LEFT, RIGHT]) await at.lead(range, 1);
  for (const id of [1, 2, 3]) await at.world.settle(at.node(id).store.checkpoints.takeNext());
  return at;
}

describe('whose left half has moved off all its original nodes', () => {
  /** Moves the left half to other nodes, and kills its old nodes before they notice the move. */
  async function movedAway(): Promise<Reshaping> {
    const at = await start(3);
    await splitUnheard(at, [1, 2, 3]);
    await at.move(RIGHT, [4, 5, 6]);
    for (const id of [1, 2, 3]) at.cluster.crash(id);
    return at;
  }

  /** Returns the nodes that have the new range after a restart. The node that sent the snapshots restarts last. */
  function holders(rule?: Rule): Promise<number[]> {
    return withBroken(rule, async () => {
      const at = await movedAway();
      for (const id of [2, 3]) await at.boot(id);
      await at.world.run(10_000);
      await at.boot(1);
      await at.until(() => at.holders(RIGHT).join() === '4,5,6');
      return at.holders(NEWBORN);
    });
  }

  it('RANGE-6: is recreated on each of those nodes before its left replica is removed', async () => {
    expect(await holders()).toEqual([1, 2, 3]);
    expect(await holders('RANGE-6')).toEqual([]);
  });

  it('is shown as missing when the only node that knows of it is lost', async () => {
    const at = await movedAway();
    at.cluster.destroy(1);
    for (const id of [2, 3]) await at.boot(id);
    await at.world.run(10_000);
    expect(at.holders(RIGHT)).toEqual([2, 3, 4, 5, 6]);
    expect((await at.shownRanges(4)).slice(2)).toEqual([
      '2 (100) (150) 4,5,6 -',
      '- (150) <max> - no live replica: node 1 is down',
    ]);
  });

  it('serves its rows', async () => {
    const at = await movedAway();
    for (const id of [1, 2, 3]) await at.boot(id);
    await at.checkReplicas();
    expect(await at.sql(4, SUM)).toBe('SELECT 1 200 200');
  });
});

describe('whose left half is sent as a snapshot', () => {
  /**
   * Destroys node 1, and returns the table's totals, or 'lost' if the new range is gone. Node 2 has the split in its
   * log. Node 3 has only the left half, and its log does not reach back to the split.
   */
  async function rowsLeft(seed: number): Promise<string> {
    const at = await start(0, seed);
    const third = must(at.replica(3, RIGHT));
    at.cutOff([3]);
    third.abandonData();
    await splitUnheard(at, [1, 2, 3]);
    at.cluster.crash(2);
    at.cluster.net.heal();
    await at.until(() => third.hasData);
    await at.sql(1, 'update t set n = 2 where id = 100');
    third.abandonData();
    await at.until(() => third.hasData);
    at.cluster.destroy(1);
    at.cluster.crash(3);
    for (const id of [2, 3]) await at.boot(id);
    await at.world.run(10_000);
    return at.holders(NEWBORN).length === 0 ? 'lost' : at.sql(3, SUM);
  }

  it('RANGE-6: survives the loss of the only node that knows of it', async () => {
    // The order of the messages after the restart matters, and varies with the seed.
    for (let seed = 1; seed <= 8; seed++) {
      expect(await rowsLeft(seed)).toBe('SELECT 1 200 201');
    }
  });
});

it('does not retain a stale replica that missed the split and the later moves', async () => {
  const at = await start(1);
  await splitUnheard(at, [2]);
  at.cluster.crash(2);
  for (const range of [RIGHT, NEWBORN]) await at.move(range, [1, 3, 4]);
  await at.boot(2);
  await at.checkReplicas();
  expect(at.holders(RIGHT)).toEqual([1, 3, 4]);
});
