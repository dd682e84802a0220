/** Checks how long commits pause after the crash of a leader. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { medianOf } from '../../base/median.ts';
import { Setting } from './setting.ts';

const RANGES = 6;
const PAUSE_MS = 100;

/** Crashes a leader while a client writes to each range. Returns the longest time between two of a client's commits. */
async function gapAfterCrash(at: Setting, victim: number, isBusy: boolean): Promise<number> {
  const { world, cluster } = at;
  const others = cluster.machines.filter(({ id }) => id !== victim);
  const state = { longestMs: 0, isOver: false };
  const write = async (key: number): Promise<void> => {
    const { id, process } = must(others[key % others.length]);
    const { clock, scheduler } = must(process).env;
    const client = await at.connect(id, 'quorate', 'u', 10 + key);
    await scheduler.sleep(isBusy ? 0 : 5000);
    for (let lastMs = clock.monotonicMs(); !state.isOver;) {
      expect(await client.run(`UPDATE t SET n = n + 1 WHERE id = ${key}`)).toBe('UPDATE 1');
      state.longestMs = Math.max(state.longestMs, clock.monotonicMs() - lastMs);
      lastMs = clock.monotonicMs();
      await scheduler.sleep(PAUSE_MS);
    }
    client.session.close();
  };
  const writing = Promise.all(Array.from({ length: RANGES }, (_, key) => write(key)));
  await world.run((isBusy ? 500 : 4900) + world.random.int(0, PAUSE_MS));
  cluster.crash(victim);
  await world.run(2500);
  state.isOver = true;
  await world.settle(writing);
  await cluster.boot(victim);
  await world.run(3000);
  return state.longestMs;
}

it.each([
  [3, true],
  [3, false],
  [6, true],
])('commits resume within a second on %i nodes (busy ranges: %s)', async (size, isBusy) => {
  const at = await Setting.start(size, {}, size);
  const client = await at.world.settle(at.connect(1));
  await at.all(client, [
    'CREATE TABLE t (id int PRIMARY KEY, n int)',
    `INSERT INTO t SELECT i, 0 FROM generate_series(0, ${RANGES - 1}) i`,
    'ALTER TABLE t SPLIT AT VALUES (1), (2), (3), (4), (5)',
  ]);
  client.session.close();
  await at.world.run(5000);
  const gaps = [];
  for (let round = 0; round < 15; round++) {
    const leaders = at.cluster.machines.filter(({ node }) =>
      must(node)
        .status()
        .ranges.some(({ isLeader }) => isLeader),
    );
    gaps.push(await gapAfterCrash(at, must(leaders[round % leaders.length]).id, isBusy));
  }
  expect(medianOf(gaps)).toBeLessThan(1000);
  expect(Math.max(...gaps)).toBeLessThan(1500);
});
