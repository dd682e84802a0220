/** Checks that no answer of a leader depends on a clock, and what a confirmation costs (READ-1 to READ-3). */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { atDeposedLeader } from './mutants/clocks-and-leases.ts';
import { whileFrozen, withReserve } from './mutants/confirmations.ts';
import { Stage, increment, read } from './mutants/stage.ts';
import { LEFT } from './reshaping.ts';

describe('a leader that was frozen and replaced', () => {
  it.each([
    [[read(1)], '1'],
    [['SELECT n FROM t WHERE id BETWEEN 1 AND 2'], '1 0'],
    [['BEGIN ISOLATION LEVEL SERIALIZABLE', read(1)], '1'],
    [['BEGIN', `${read(1)} FOR UPDATE`], '1'],
    [['UPDATE t SET n = 5 WHERE id = 1 AND n = 1'], 'UPDATE 1'],
    [['DELETE FROM t WHERE id = 1 AND n = 1'], 'DELETE 1'],
  ])('answers %j with the newest data', async (texts, expected) => {
    const stage = await Stage.start(3);
    await stage.leadEverything(1);
    expect(await atDeposedLeader(stage, 'frozen', ...texts)).toBe(expected);
  });

  it('returns a stale row only with leases', async () => {
    const stage = await Stage.start(3, { usesLeases: true });
    expect(await atDeposedLeader(stage, 'frozen', read(1))).toBe('0');
  });

  it.each([
    "SELECT nextval('s')",
    "INSERT INTO t VALUES (-9, nextval('s'), 'x') RETURNING n",
    "INSERT INTO t VALUES (9, nextval('s'), 'x') RETURNING n",
  ])('keeps the order of a sequence in %s', async (text) => {
    const stage = await Stage.start(3);
    const client = await withReserve(stage);
    // The statement must have a plan.
    for (let i = 0; i < 3; i++) await client.run(text, 'DELETE FROM t WHERE abs(id) = 9');
    const earlier = await whileFrozen(stage, () => stage.sql(2, "SELECT nextval('s')"));
    const later = (await stage.finish(client.send(text))).split(' ').at(-1);
    expect(Number(later)).toBeGreaterThan(Number(earlier));
    expect(Number(later)).toBeLessThan(10_000);
  });

  it('reports no violation that only a stale number causes', async () => {
    const stage = await Stage.start(3);
    const client = await withReserve(stage);
    const insert = "INSERT INTO t VALUES (-2, nextval('s'), 'x')";
    await client.run('ALTER TABLE t ADD CHECK (n NOT BETWEEN 10 AND 100)');
    for (let i = 0; i < 5; i++) await client.run('DELETE FROM t WHERE id = -2', insert);
    await client.run('DELETE FROM t WHERE id = -2', 'BEGIN', read(-2));
    await whileFrozen(stage, () => stage.sql(2, "SELECT setval('s', 1000)"));
    expect(await stage.finish(client.send(insert))).toBe('40001');
    expect(await client.run('ROLLBACK', "SELECT currval('s')")).toBe('55000');
    expect(await client.run(insert, read(-2))).toBe('1001');
  });

  it.each(['COMMIT', 'ROLLBACK'])('stores and shows no stale number after %s', async (end) => {
    const stage = await Stage.start(3);
    const client = await withReserve(stage);
    const insert = (id: number): string => `INSERT INTO t VALUES (${id}, nextval('s'), 'x')`;
    await client.run('BEGIN', insert(-6), 'SELECT 1');
    await whileFrozen(stage, () => stage.sql(2, "SELECT nextval('s')"));
    expect(await stage.finish(client.send(insert(-7), end))).toBe(end === 'COMMIT' ? '40001' : end);
    expect(await client.run("SELECT currval('s')")).toBe('55000');
    expect(await client.run(read(-7))).toBe('');
  });

  it('runs the newest version of a function', async () => {
    const stage = await Stage.start(3);
    await stage.leadEverything(1);
    const define = (n: number): string =>
      `CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN ${n}; END'`;
    const client = await stage.connect(1, define(1), 'SELECT f()');
    await whileFrozen(stage, () => stage.sql(2, define(2)));
    expect(await stage.finish(client.send('SELECT f()'))).toBe('2');
  });
});

describe("a gateway's term", () => {
  /** Returns a stage on which node 1 leads `LEFT`, whose voters are the given nodes. */
  async function withVoters(voters: readonly number[]): Promise<Stage> {
    const stage = await Stage.start(5);
    await stage.at.move(LEFT, voters);
    await stage.at.lead(LEFT, 1);
    return stage;
  }

  async function readAtDeposed(stage: Stage, gateway: number, successor: number): Promise<string> {
    const reader = await stage.connect(gateway, increment(2));
    await stage.untilBlocked();
    await stage.deposeUnnoticed([1, gateway], successor);
    await stage.sql(successor, increment(1));
    return stage.finish(reader.send(read(1)));
  }

  it.each([
    ['among five voters', [1, 2, 3, 4, 5], 2],
    ['if the gateway has no replica', [1, 2, 3], 4],
  ])('is no confirmation %s', async (_, voters, gateway) => {
    const play = async (): Promise<string> => readAtDeposed(await withVoters(voters), gateway, 3);
    expect([await play(), await withBroken('READ-1', play)]).toEqual(['1', '0']);
  });

  it.each([
    ['learner', ({ learners }) => learners.includes(4), 4],
    ['new voter', ({ outgoing }) => outgoing.length > 0, 4],
    ['outgoing voter', ({ outgoing }) => outgoing.length > 0, 3],
  ] as [string, (sets: Record<'learners' | 'outgoing', readonly number[]>) => boolean, number][])(
    'is no confirmation while the gateway is a %s',
    async (_, isReached, gateway) => {
      const stage = await withVoters([1, 2, 3]);
      const reader = await stage.connect(gateway, read(1));
      const { raft } = must(stage.at.replica(1, LEFT));
      await stage.at.beginMove(LEFT, [1, 2, 4]);
      await stage.at.until(
        () => isReached(raft.configuration) && stage.at.replica(4, LEFT)?.hasData === true,
      );
      stage.holdRaft(LEFT, ({ to }) => to === 1);
      let result: string | undefined;
      const reading = reader.send(read(1)).then((value) => (result = value));
      await stage.untilBlocked();
      expect(result).toBeUndefined();
      expect(await stage.finish(reading)).toBe('0');
    },
  );

  it('spares a leader of three voters the heartbeat', async () => {
    const stage = await Stage.start(3);
    const reader = await stage.connect(2, increment(1));
    await stage.untilBlocked();
    stage.holdRaft(LEFT);
    expect(await reader.run(read(1))).toBe('1');
  });
});

describe("the leader's own reads", () => {
  it('share one heartbeat, which goes to one follower', async () => {
    const stage = await Stage.start(3);
    const readers = [];
    for (let i = 0; i < 8; i++) readers.push(await stage.connect(1, increment(2), read(1)));
    const { counters } = must(stage.cluster.at(1).process).env;
    const ticked = counters.raftHeartbeats;
    await stage.at.until(() => counters.raftHeartbeats > ticked);
    await stage.world.run(5);
    const before = counters.raftHeartbeats;
    const values = await stage.world.settle(Promise.all(readers.map((each) => each.send(read(1)))));
    expect(values).toEqual(readers.map(() => '0'));
    expect(counters.raftHeartbeats - before).toBe(1);
  });

  it('do not wake a quiescent range', async () => {
    const stage = await Stage.start(3);
    const reader = await stage.connect(1, read(1));
    const group = must(stage.at.replica(1, LEFT));
    await stage.at.until(() => group.quiet !== undefined);
    await stage.untilBlocked();
    const startMs = stage.world.nowMs;
    expect(await reader.run(read(1))).toBe('0');
    expect(stage.world.nowMs - startMs).toBeLessThan(3);
    expect(group.quiet).toBeDefined();
  });

  it.each([2, 3])('ask the other follower if node %i is silent', async (silent) => {
    const stage = await Stage.start(3);
    const reader = await stage.connect(1, increment(2), read(1));
    stage.holdLinks([silent], [1]);
    const startMs = stage.world.nowMs;
    expect(await reader.run(read(1), read(1), read(1))).toBe('0');
    expect(stage.world.nowMs - startMs).toBeLessThan(30);
  });
});
