/** What travels beside a transaction's opening round: its first lock (TXN-31), and its first reservation. */
import { describe, expect, it } from 'vitest';
import { nodeId } from '../../base/ids.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { addMs } from '../../base/timestamp.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from './reshaping.ts';
import type { Client } from './setting.ts';

const ONE_WAY_MS = 10;
const read = (id: number, how = ''): string => `select n from t where id = ${id} ${how}`;
const set = (id: number, n: number): string => `update t set n = ${n} where id = ${id}`;

/** Node 1 leads `LEFT`. Node 2 leads `RIGHT`, or on five nodes node 4. The last node leads nothing. */
async function start(nodes = 3, settings: Partial<NodeSettings> = {}) {
  const at = await Reshaping.start({ joining: nodes - 3, settings });
  at.setting.unsealed();
  if (nodes > 3) await at.move(RIGHT, [2, 3, 4]);
  await at.lead(SYSTEM, 1);
  await at.lead(LEFT, 1);
  await at.lead(RIGHT, nodes > 3 ? 4 : 2);
  const delays = { delayMinMs: ONE_WAY_MS, delayMaxMs: ONE_WAY_MS };
  at.cluster.net.faults = { lossRate: 0, duplicateRate: 0, ...delays };
  await at.world.run(6000);
  const all = (client: Client, texts: readonly string[]) => at.setting.all(client, texts);
  /** Returns the round trips of the statements in a block, after it has run a few times. */
  const warmTrips = async (client: Client, texts: readonly string[]): Promise<number> => {
    let tookMs = 0;
    for (let run = 0; run < 4; run++) {
      const fromMs = at.world.nowMs;
      await all(client, ['begin', ...texts]);
      tookMs = at.world.nowMs - fromMs;
      expect(await all(client, ['commit'])).toEqual(['COMMIT']);
      await at.world.run(100);
    }
    return Math.round(tookMs / (2 * ONE_WAY_MS));
  };
  return { at, all, warmTrips, client: await at.connect(nodes) };
}

describe('a first lock', () => {
  it.each([
    [3, [read(150, 'for update'), read(10), read(11)], 1, 2],
    [5, [read(150, 'for update')], 1, 2],
  ])('shares a round trip with the snapshot on %i nodes', async (nodes, texts, on, off) => {
    const trips = [];
    for (const shortcutsOff of [[], ['opening-round']] as const) {
      const { client, warmTrips } = await start(nodes, { shortcutsOff });
      trips.push(await warmTrips(client, texts));
    }
    expect(trips).toEqual([on, off]);
  });

  /** The round is slow, and a write with a later clock commits between the lock and the gather. */
  const lockedAndScanned = (broken: Rule | undefined): Promise<string[]> =>
    withBroken(broken, async () => {
      const { at, all, client, warmTrips } = await start(5);
      const writer = await at.connect(4);
      await warmTrips(client, [read(150, 'for key share')]);
      await all(writer, ['begin', set(150, 2)]);
      for (const node of [1, 2, 3]) at.cluster.net.clog(nodeId(5), nodeId(node), 150);
      at.world.after(2 * ONE_WAY_MS, () => void writer.run('commit'));
      const scan = 'select sum(n) from t where id between 150 and 150';
      return (await all(client, ['begin', read(150, 'for key share'), scan])).slice(1);
    });

  it('is repeated if the snapshot is above its reply', async () => {
    expect(await lockedAndScanned(undefined)).toEqual(['SELECT 1 2', 'SELECT 1 2']);
    expect(await lockedAndScanned('TXN-31 first lock')).toEqual(['SELECT 1 1', 'SELECT 1 2']);
  });

  /** The previous holder writes another row, and commits after the gather but before the lock request arrives. */
  const guardedRow = (broken: Rule | undefined): Promise<string | undefined> =>
    withBroken(broken, async () => {
      const { at, all, client, warmTrips } = await start(5);
      const holder = await at.connect(4);
      await warmTrips(client, [read(150, 'for update'), read(151)]);
      await all(holder, ['begin', read(150, 'for update'), set(151, 2)]);
      at.cluster.net.clog(nodeId(5), nodeId(4), 150);
      at.world.after(3 * ONE_WAY_MS, () => {
        const { hlc } = at.node(4);
        hlc.forward(addMs(hlc.read(), 1));
        void holder.run('commit');
      });
      return (await all(client, ['begin', read(150, 'for update'), read(151)])).at(-1);
    });

  it('shows what its previous holder has written', async () => {
    expect(await guardedRow(undefined)).toBe('SELECT 1 2');
    expect(await guardedRow('TXN-31 holders')).toBe('SELECT 1 1');
  });
});

describe('a block that reads rows and writes them back', () => {
  const BLOCK = [read(1), read(10), set(10, 1), read(150), set(150, 1)];

  /** Two blocks read one row, and each adds one to it. Returns how they end, and the row. */
  const twoIncrements = async (otherNode: number): Promise<string[]> => {
    const { at, all, client, warmTrips } = await start();
    const other = await at.connect(otherNode);
    for (const each of [other, client]) await warmTrips(each, BLOCK);
    const increment = async (each: Client): Promise<string> => {
      const n = Number((await each.run(read(10))).split(' ').at(-1));
      await new Promise((resolve) => at.world.after(50, () => resolve(undefined)));
      await each.run(set(10, n + 1));
      return each.run('commit');
    };
    for (const each of [client, other]) await all(each, ['begin', read(1)]);
    const ends = await at.world.settle(Promise.all([other, client].map(increment)));
    return [...ends.sort(), ...(await all(client, [read(10)]))];
  };

  it.each([1, 2, 3])('waits for another such block on node %i', async (node) => {
    expect(await twoIncrements(node)).toEqual(['COMMIT', 'COMMIT', 'SELECT 1 3']);
  });

  it('sees what the previous holder of its first reservation has written, on five nodes', async () => {
    const { at, all, client, warmTrips } = await start(5);
    const holder = await at.connect(4);
    expect(await warmTrips(client, [read(150), set(150, 1)])).toBe(1);
    await all(holder, ['begin', read(150), set(151, 2)]);
    at.world.after(100, () => void holder.run('commit'));
    expect((await all(client, ['begin', read(150), read(151)])).at(-1)).toBe('SELECT 1 2');
  });
});

it('the first reads in several ranges without a replica share one round trip', async () => {
  const { at, all, client, warmTrips } = await start(5);
  await all(client, [
    'create table u (id int primary key, a int references t, b int references t)',
  ]);
  await at.world.run(100);
  expect(await warmTrips(client, ['select n from t where id in (10, 150)'])).toBe(1);
  const insert = 'insert into u values ((random() * 1e9)::int, 10, 150)';
  expect(await warmTrips(client, [insert])).toBe(1);
});

it('a plan that calls a function reads the catalog only once', async () => {
  const { at, all, client } = await start();
  const body = "returns int language sql as 'select $1'";
  await all(client, [`create function f(int) ${body}`, 'select f(1)', 'begin']);
  const fromMs = at.world.nowMs;
  // One round trip confirms the function's version, and one its overloads (SCHEMA-2).
  expect(await all(client, ['select f(2) + 1', 'commit'])).toEqual(['SELECT 1 3', 'COMMIT']);
  expect(Math.round((at.world.nowMs - fromMs) / (2 * ONE_WAY_MS))).toBe(2);
  await all(await at.connect(1), [
    'create schema u',
    "create function u.f(int) returns int language sql as 'select 7'",
  ]);
  expect(await all(client, ['select f(3) - 1'])).toEqual(['SELECT 1 6']);
});
