/** Tests a cluster whose nodes run only in short bursts, as on a machine with many more busy processes than cores. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { CALM_MS, STRETCH_MAX } from '../../base/responsive-clock.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { Setting } from './setting.ts';

const ALL = [1, 2, 3];

/** Lets the nodes run for up to 60 ms at a time. One stall in ten is long. Returns a function that ends this. */
function starve({ world, cluster }: Setting, ids: readonly number[], seed = 1): () => void {
  const random = seededRandom(seed);
  let isOver = false;
  const stall = (id: number): void => {
    if (isOver) return;
    cluster.at(id).process?.pause();
    world.after(random.next() < 0.1 ? random.int(1500, 4000) : random.int(20, 600), () => {
      cluster.at(id).process?.resume();
      world.after(random.int(5, 60), () => stall(id));
    });
  };
  for (const id of ids) stall(id);
  return () => (isOver = true);
}

function elections({ cluster }: Setting): number {
  return cluster.alive().reduce((sum, { node }) => sum + must(node).env.counters.raftElections, 0);
}

function stretches({ cluster }: Setting): (number | undefined)[] {
  return cluster.alive().map(({ node }) => node?.status().counters.timeoutStretchNow);
}

async function pauseFor({ world, cluster }: Setting, ids: readonly number[], ms: number) {
  for (const id of ids) cluster.at(id).process?.pause();
  await world.run(ms);
  for (const id of ids) cluster.at(id).process?.resume();
}

/** Returns the simulated time until another node leads. */
async function failoverMs(at: Setting, fail: (leader: number) => void): Promise<number> {
  const [before, startMs] = [elections(at), at.world.nowMs];
  const { leader } = at;
  const own = must(at.cluster.at(leader).node).env.counters.raftElections;
  fail(leader);
  const lost = at.cluster.at(leader).node === undefined ? own : 0;
  expect(await at.world.run(60_000, () => elections(at) + lost > before)).toBe(true);
  return at.world.nowMs - startMs;
}

it.each([1, 2, 3])('keeps its leaders while a client loads five tables (seed %i)', async (seed) => {
  const at = await Setting.start(seed);
  const client = await at.world.settle(at.connect(seed));
  starve(at, ALL, seed);
  await at.world.run(3000);
  const before = elections(at);
  for (let table = 0; table < 5; table++) {
    // The node cannot retry a block, so any lost lock or timeout would show.
    const steps = [
      [`CREATE TABLE t${table} (id int PRIMARY KEY, n int)`, 'CREATE TABLE'],
      [`ALTER TABLE t${table} SPLIT AT VALUES (100)`, 'ALTER TABLE'],
      ['BEGIN', 'BEGIN'],
      [`INSERT INTO t${table} SELECT i, i FROM generate_series(1, 200) i`, 'INSERT 0 200'],
      [`SELECT n FROM t${table} WHERE id = 7 FOR UPDATE`, 'SELECT 1 7'],
      ['COMMIT', 'COMMIT'],
    ] as const;
    for (const [text, tag] of steps)
      expect(await at.world.settle(client.run(text), 300_000), text).toBe(tag);
  }
  expect(elections(at)).toBe(before);
});

it('fails no statement when the whole machine stalls for longer than every timeout', async () => {
  const at = await Setting.start(1);
  const client = await at.world.settle(at.connect(at.others[0]));
  await at.all(client, [
    'CREATE TABLE t (id int PRIMARY KEY)',
    'BEGIN',
    'INSERT INTO t VALUES (1)',
  ]);
  const committing = client.run('COMMIT');
  await pauseFor(at, ALL, 20_000);
  expect(await at.world.settle(committing)).toBe('COMMIT');
  await at.world.run(3000);
  expect([elections(at), stretches(at)]).toEqual([0, [1, 1, 1]]);
});

it('replaces a killed leader as fast as ever, and a hung one within the stretched timeout', async () => {
  const stretched = async (): Promise<Setting> => {
    const at = await Setting.start(1);
    for (let stalls = 0; stalls < 2; stalls++) {
      await pauseFor(at, ALL, 3000);
      await at.world.run(500);
    }
    expect(stretches(at)).toEqual(ALL.map(() => STRETCH_MAX));
    return at;
  };
  const killed = await stretched();
  expect(await failoverMs(killed, (id) => killed.cluster.crash(id))).toBeLessThan(2000);
  const hung = await stretched();
  const hungMs = await failoverMs(hung, (id) => hung.cluster.at(id).process?.pause());
  expect(hungMs).toBeGreaterThan(CALM_MS - 500);
  expect(hungMs).toBeLessThan(CALM_MS + 2000);
});

it('returns to the usual timeouts once the stalls have ended', async () => {
  const at = await Setting.start(1);
  const end = starve(at, ALL);
  await at.world.run(10_000);
  end();
  await at.world.run(CALM_MS + 5000);
  expect(stretches(at)).toEqual([1, 1, 1]);
  expect(await failoverMs(at, (id) => at.cluster.at(id).process?.pause())).toBeLessThan(2000);
});

it.each([
  { stallsMs: [12_000, 700], withinMs: 3200 },
  { stallsMs: [700, 700], withinMs: 3200 + CALM_MS },
])('is not ready soon after stalls of $stallsMs ms and a cut', async ({ stallsMs, withinMs }) => {
  const at = await Setting.start(1);
  const { id, node } = at.cluster.at(must(at.others[0]));
  for (const ms of stallsMs) {
    await pauseFor(at, [id], ms);
    await at.world.run(500);
  }
  expect(must(node).isReady).toBe(true);
  at.cluster.net.isolate(id);
  expect(await at.world.run(withinMs, () => !must(node).isReady)).toBe(true);
});

it('NODE-3: counts a stall against the lease of the stalled leader', async () => {
  const readAfterStall = async (): Promise<string | undefined> => {
    const at = await Setting.start(1, { usesLeases: true });
    const { leader, others } = at;
    const [reader, writer] = [
      await at.world.settle(at.connect(leader)),
      await at.world.settle(at.connect(others[0])),
    ];
    const read = 'SELECT n FROM t WHERE id = 1';
    await at.all(reader, [
      'CREATE TABLE t (id int PRIMARY KEY, n int)',
      'INSERT INTO t VALUES (1, 0)',
    ]);
    await at.all(reader, [read]);
    at.cluster.at(leader).process?.pause();
    at.cluster.net.isolate(at.cluster.at(leader).id);
    await at.world.run(3000);
    expect(await at.all(writer, ['UPDATE t SET n = 1'])).toEqual(['UPDATE 1']);
    at.cluster.at(leader).process?.resume();
    return (await at.all(reader, [read]))[0];
  };
  expect(await readAfterStall()).toBe('58000');
  expect(await withBroken('NODE-3', readAfterStall)).toBe('SELECT 1 0');
});
