/** Tests the shortcuts that save round trips of a commit, and shows that each of their rules is needed. */
import { describe, expect, it } from 'vitest';
import { nodeId } from '../../base/ids.ts';
import type { Shortcut } from '../../base/shortcuts.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { addMs } from '../../base/timestamp.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { withProbes } from '../../src/app/sim/probes.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from './reshaping.ts';
import type { Client } from './setting.ts';

const ONE_WAY_MS = 20;
const UPDATE = 'update t set n = n + 1 where id = 1';
const READ = 'select n from t where id = 1';
const TRANSFER = ['begin', UPDATE, 'update t set n = n + 1 where id = 101'];

/** Three nodes. Node 1 leads row 1, and node 2 leads row 101. */
async function threeNodes(
  shortcutsOff: readonly Shortcut[] = [],
  usesLeases = false,
): Promise<Reshaping> {
  const at = await Reshaping.start({
    joining: 0,
    rows: 110,
    settings: { shortcutsOff, usesLeases },
  });
  await at.lead(SYSTEM, 1);
  await at.lead(LEFT, 1);
  await at.lead(RIGHT, 2);
  return delayed(at);
}

/** Six nodes, of which 1 to 3 are the acceptors. Node 4 leads row 1 on nodes 4 to 6, and node 5 leads row 101. */
async function sixNodes(shortcutsOff: readonly Shortcut[] = []): Promise<Reshaping> {
  const at = await Reshaping.start({ joining: 3, rows: 110, settings: { shortcutsOff } });
  await at.move(LEFT, [4, 5, 6]);
  await at.move(RIGHT, [1, 2, 5]);
  await at.lead(SYSTEM, 1);
  await at.lead(LEFT, 4);
  await at.lead(RIGHT, 5);
  return delayed(at);
}

/** Delays the messages from some nodes to others, for less than an election timeout. */
function clog(at: Reshaping, from: readonly number[], to: readonly number[]): void {
  for (const [a, b] of from.flatMap((one) => to.map((other) => [one, other] as const)))
    at.cluster.net.clog(nodeId(a), nodeId(b), 300);
}

/** Sets a node's clock ahead of all others, and returns it. */
function leap(at: Reshaping, id: number): Timestamp {
  const ts = addMs(at.node(id).hlc.read(), 1500);
  at.node(id).hlc.forward(ts);
  return ts;
}

async function delayed(at: Reshaping): Promise<Reshaping> {
  const delay = { delayMinMs: ONE_WAY_MS, delayMaxMs: ONE_WAY_MS };
  at.cluster.net.faults = { lossRate: 0, duplicateRate: 0, ...delay };
  await at.world.run(3000);
  return at;
}

/** Connects a client whose node has cached the ranges, their leaders and the statements. */
async function warm(at: Reshaping, id: number): Promise<Client> {
  const client = await at.connect(id);
  await at.setting.all(client, [...TRANSFER, 'commit', READ, UPDATE, UPDATE]);
  await at.world.run(1000);
  return client;
}

/**
 * Runs the statements from each node in turn, and returns the round trips of the last one, in which `?` is the node.
 */
async function roundTrips(at: Reshaping, texts: readonly string[]): Promise<number[]> {
  const counts: number[] = [];
  for (const { id } of at.cluster.machines) {
    const client = await warm(at, id);
    await at.setting.all(client, texts.slice(0, -1));
    const fromMs = at.world.nowMs;
    const ended = client
      .run(texts.at(-1)?.replaceAll('?', String(id)) ?? '')
      .then(() => at.world.nowMs);
    counts.push(Math.round(((await at.world.settle(ended)) - fromMs) / ONE_WAY_MS) / 2);
  }
  return counts;
}

/** Runs the scenario with the rule intact and broken. */
async function bothWays<T>(
  rule: Rule,
  start: () => Promise<Reshaping>,
  scenario: (at: Reshaping, broken: <R>(run: () => Promise<R>) => Promise<R>) => Promise<T>,
): Promise<{ intact: T; broken: T }> {
  return {
    intact: await scenario(await start(), (run) => run()),
    broken: await scenario(await start(), (run) => withBroken(rule, run)),
  };
}

describe('early replies (TXN-32)', () => {
  it('commit in one round trip from every gateway', async () => {
    const [on, off] = [await threeNodes(), await threeNodes(['early-reply'])];
    expect(await roundTrips(on, [...TRANSFER, 'commit'])).toEqual([1, 1, 1]);
    expect(await roundTrips(off, [...TRANSFER, 'commit'])).toEqual([2, 2, 2]);
    // The leader's own row program needs a gather first.
    expect(await roundTrips(on, [UPDATE])).toEqual([2, 1, 1]);
    expect(await roundTrips(off, [UPDATE])).toEqual([2, 2, 2]);
  });

  it('acknowledge nothing that only the leader has synced', async () => {
    const increase = await bothWays('TXN-32', threeNodes, async (at, broken) => {
      const client = await warm(at, 3);
      const before = Number((await at.sql(1, READ)).split(' ').at(-1));
      at.cluster.net.cut(nodeId(1), nodeId(2));
      at.cluster.at(3).syncDelayMs = () => 50;
      await broken(async () => {
        const done = client.run(UPDATE).then(() => [1, 3].forEach((id) => at.cluster.crash(id)));
        await at.world.settle(done);
      });
      await at.boot(3);
      await at.leaderOf(LEFT);
      return Number((await at.sql(2, READ)).split(' ').at(-1)) - before;
    });
    expect(increase).toEqual({ intact: 1, broken: 0 });
  });

  it('still answer a gateway whose disk has stalled, which then asks for ordinary replies', async () => {
    const at = await threeNodes();
    const client = await warm(at, 3);
    const before = Number((await at.sql(1, READ)).split(' ').at(-1));
    at.cluster.at(3).syncDelayMs = () => 1500;
    const outputs: string[] = [];
    const requests: (number | undefined)[] = [];
    for (let i = 0; i < 2; i++) {
      const run = async (): Promise<unknown> =>
        outputs.push(await client.run(`${UPDATE} returning n - ${before}`));
      requests.push((await at.setting.counted(3, run))['rangeOthersRemote']);
    }
    expect(outputs).toEqual(['UPDATE 1 1', 'UPDATE 1 2']);
    expect(requests).toEqual([1, 0]);
  });

  it.each([
    ['nowait', 'SELECT 1 2', '55P03'],
    ['skip locked', 'SELECT 1 2', 'SELECT 0'],
  ])('let %s have a row that an acknowledged commit had locked', async (clause, intact, broken) => {
    const outputs = await bothWays('TXN-32 nowait', threeNodes, async (at, withMutant) => {
      const [first, second] = [await warm(at, 3), await warm(at, 1)];
      const lock = 'select id from t where id = 2 for update';
      await at.setting.all(second, ['begin', 'select n from t where id = 2']);
      await at.setting.all(first, ['begin', lock, UPDATE]);
      const next = (): Promise<string> => second.run(`${lock} ${clause}`);
      return withMutant(() => at.world.settle(first.run('commit').then(next)));
    });
    expect(outputs).toEqual({ intact, broken });
  });
});

describe('publishing during replication (CLOCK-6)', () => {
  it('commits in at most two round trips if the voters are not the acceptors', async () => {
    const [on, off] = [await sixNodes(), await sixNodes(['early-publish'])];
    expect(await roundTrips(on, ['begin', UPDATE, 'commit'])).toEqual([2, 2, 2, 1, 2, 2]);
    expect(await roundTrips(on, [...TRANSFER, 'commit'])).toEqual([2, 2, 2, 2, 2, 2]);
    expect(Math.max(...(await roundTrips(off, [...TRANSFER, 'commit'])))).toBeGreaterThan(2);
  });

  it('acknowledges a commit only when the acceptors have its timestamp', async () => {
    const isSeen = await bothWays('CLOCK-6', sixNodes, async (at, broken) => {
      const client = await warm(at, 4);
      await at.setting.all(client, ['begin', UPDATE]);
      clog(at, [4, 5, 6], [1, 2, 3]);
      const ts = leap(at, 4);
      const gather = (): Promise<Timestamp> => at.node(1).clock.gather();
      return (await broken(() => at.world.settle(client.run('commit').then(gather)))) > ts;
    });
    expect(isSeen).toEqual({ intact: true, broken: false });
  });

  it('does not count the replies to a round for the one that overlaps it', async () => {
    const isSeen = await bothWays('CLOCK-6 overlap', sixNodes, async (at, broken) => {
      const { clock } = at.node(4);
      void clock.gather();
      await at.world.run(ONE_WAY_MS + 5);
      clog(at, [4, 5, 6], [1, 2, 3]);
      const ts = leap(at, 4);
      const gather = (): Promise<Timestamp> => at.node(1).clock.gather();
      return (await broken(() => at.world.settle(clock.publish(ts).then(gather)))) >= ts;
    });
    expect(isSeen).toEqual({ intact: true, broken: false });
  });
});

/** Publishes a timestamp at nodes 2 and 3, of which the other nodes hear only later. */
async function publishAside(at: Reshaping): Promise<Timestamp> {
  clog(at, [2, 3], [1, 4, 5, 6]);
  await at.world.run(ONE_WAY_MS + 1);
  const ts = leap(at, 2);
  await at.world.settle(at.node(2).clock.publish(ts));
  return ts;
}

describe('a relayed gather (CLOCK-7)', () => {
  it('saves half a round trip of a commit without a snapshot', async () => {
    const [on, off] = [await sixNodes(), await sixNodes(['relayed-gather'])];
    expect(await roundTrips(on, [UPDATE])).toEqual([2.5, 2.5, 2.5, 2, 2.5, 2.5]);
    expect(await roundTrips(on, [READ, UPDATE])).toEqual([2.5, 2.5, 2.5, 2, 2.5, 2.5]);
    expect(await roundTrips(off, [UPDATE])).toEqual([3, 3, 3, 2, 3, 3]);
    // An insert into two ranges has no snapshot either, so one of its participants gathers.
    const insert = 'insert into t values (?0), (?000)';
    await on.sql(4, 'delete from t where id between 10 and 60');
    expect(await roundTrips(on, [insert])).toEqual([2.5, 2.5, 2.5, 2, 2, 2.5]);
  });

  it('orders the commit after everything that was published', async () => {
    const isLater = await bothWays('CLOCK-7', sixNodes, async (at, broken) => {
      const client = await warm(at, 1);
      const ts = await publishAside(at);
      await broken(() => at.world.settle(client.run(UPDATE)));
      return at.node(4).mvcc.highestTs() > ts;
    });
    expect(isLater).toEqual({ intact: true, broken: false });
  });

  it("is replaced by the leader's own gather if it is lost", async () => {
    const at = await sixNodes();
    const client = await warm(at, 5);
    for (const id of [1, 2, 3]) at.cluster.net.cut(nodeId(5), nodeId(id));
    const reached = new Set<Probe>();
    expect(await withProbes(reached, () => at.world.settle(client.run(UPDATE)))).toBe('UPDATE 1');
    expect(reached).toContain('clock: a relayed gather was overdue');
  });
});

describe('a write after a latest read (TXN-5)', () => {
  it('needs no gather if the read came before its transaction', async () => {
    const [on, off] = [await threeNodes(), await threeNodes(['covered-reads'])];
    expect(await roundTrips(on, [READ, UPDATE])).toEqual([2, 1, 1]);
    expect(await roundTrips(on, [READ, ...TRANSFER, 'commit'])).toEqual([1, 1, 1]);
    expect(await roundTrips(off, [READ, UPDATE])).toEqual([2, 2, 2]);
  });

  it.each([
    [READ, true],
    ['select n from t where id between 1 and 3', true],
    ['select n from t where id = 2', false],
  ])('gathers if `%s` came during its transaction: %s', async (text, intact) => {
    // The reply to a confirmation would bring the leader the published timestamp.
    const withLeases = () => threeNodes([], true);
    const isLater = await bothWays('TXN-5 own gather', withLeases, async (at, broken) => {
      const [writer, reader] = [await warm(at, 1), await warm(at, 1)];
      await at.setting.all(writer, ['begin', UPDATE]);
      const ts = await publishAside(at);
      await at.setting.all(reader, [text]);
      await broken(() => at.world.settle(writer.run('commit')));
      return at.node(1).mvcc.highestTs() > ts;
    });
    expect(isLater).toEqual({ intact, broken: false });
  });
});
