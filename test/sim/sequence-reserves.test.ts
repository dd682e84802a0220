/**
 * Checks that sequence values that the leader has reserved in advance cost no commit each, and that clients cannot
 * observe the reserve.
 */
import { beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId, rangeId } from '../../base/ids.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

let setting: Setting;
/** `manager` is a client of the leader, which reserves values. `other` and `third` are clients of the followers. */
let manager: Client;
let other: Client;
let third: Client;
let keeperId: number;

async function start(): Promise<void> {
  setting = await Setting.start(5);
  keeperId = setting.leader;
  manager = await setting.world.settle(setting.connect(keeperId));
  other = await setting.world.settle(setting.connect(setting.others[0]));
  third = await setting.world.settle(setting.connect(setting.others[1]));
}

const at = (client: Client, text: string): Promise<string> =>
  setting.world.settle(client.run(text));

/** Calls `nextval` `count` times, and returns the last value. */
async function take(client: Client, sequence: string, count = 1): Promise<string> {
  let output = '';
  for (let i = 0; i < count; i++) output = await client.run(`SELECT nextval('${sequence}')`);
  return output.replace('SELECT 1 ', '');
}

const next = (client: Client, sequence: string, count = 1): Promise<string> =>
  setting.world.settle(take(client, sequence, count));

/** Creates a sequence and has `manager` take 20 values, so that its node holds a reserve. */
async function busy(sequence: string, options = ''): Promise<void> {
  await at(manager, `CREATE SEQUENCE ${sequence} ${options}`);
  await next(manager, sequence, 20);
}

/** Returns how many Raft entries the leader proposed, and how many requests it got for values, while `work` ran. */
async function cost(work: () => Promise<unknown>): Promise<{ entries: number; requests: number }> {
  const { transport } = must(setting.cluster.at(keeperId).node);
  const spies = setting.others.map((id) =>
    vi.spyOn(must(setting.cluster.at(id).node).transport, 'call'),
  );
  spies.push(vi.spyOn(transport, 'call'));
  const { raftProposed = 0 } = await setting.counted(keeperId, work);
  const calls = spies.flatMap((spy) => spy.mock.calls);
  for (const spy of spies) spy.mockRestore();
  return {
    entries: raftProposed,
    requests: calls.filter(([, method]) => method.name === 'sessions.ask').length,
  };
}

describe('the cost of a sequence', () => {
  beforeAll(start);

  it('is three entries, and one request from a follower, for 100 inserts on three nodes', async () => {
    await at(manager, 'CREATE TABLE t (id serial PRIMARY KEY, v int)');
    const clients = [manager, other, third];
    const counted = await cost(async () => {
      for (let i = 1; i <= 100; i++) {
        const output = await must(clients[i % 3]).run('INSERT INTO t (v) VALUES (0) RETURNING id');
        expect(output).toBe(`INSERT 0 1 ${i}`);
      }
    });
    expect(counted).toEqual({ entries: 100 + 3, requests: 67 });
  });

  it('is one heartbeat at the leader, and one request and reply at a follower', async () => {
    await busy('near');
    const here = await setting.counted(keeperId, () => take(manager, 'near', 10));
    expect([here.netMessagesSent, here.raftProposed]).toEqual([10, 0]);
    await next(other, 'near');
    const there = await setting.counted(setting.others[0], () => take(other, 'near'));
    expect([there.netMessagesSent, there.netMessagesReceived]).toEqual([1, 1]);
  });

  it('is one request for the concurrent sessions of a follower', async () => {
    await busy('crowd');
    const [id] = setting.others;
    const connecting = [11, 12, 13, 14].map((pid) => setting.connect(id, 'quorate', 'u', pid));
    const clients = await setting.world.settle(Promise.all(connecting));
    await next(other, 'crowd');
    const counted = await cost(() => Promise.all(clients.map((client) => take(client, 'crowd'))));
    expect(counted).toEqual({ entries: 0, requests: 1 });
  });

  it('is no commit for a use every few seconds', async () => {
    await busy('slow');
    for (const client of [manager, other, third]) {
      await setting.world.run(5000);
      const { txnsOnePhase } = await setting.counted(keeperId, () => take(client, 'slow'));
      expect(txnsOnePhase).toBe(0);
    }
  });

  it("is no gather for the next write in the catalog's range", async () => {
    await busy('apart');
    const { store } = must(setting.cluster.at(keeperId).node);
    const spy = vi.spyOn(must(store.group(rangeId(1))?.replica.leaderState).guard, 'noteRead');
    await next(manager, 'apart');
    expect(spy).not.toHaveBeenCalled();
  });
});

describe('a sequence with a reserve', () => {
  beforeAll(start);

  it('continues without a gap on another node, and then on the first again', async () => {
    await busy('shared', 'INCREMENT -3');
    expect(await at(other, 'SELECT last_value FROM shared')).toBe('SELECT 1 -58');
    expect([await next(other, 'shared'), await next(manager, 'shared')]).toEqual(['-61', '-64']);
  });

  it('takes back the values that a statement reserved but did not use', async () => {
    await busy('loop');
    await at(manager, `DO $$ BEGIN FOR i IN 1..5 LOOP PERFORM nextval('loop'); END LOOP; END $$`);
    expect(await next(other, 'loop')).toBe('26');
    await at(other, `DO $$ BEGIN FOR i IN 1..5 LOOP PERFORM nextval('loop'); END LOOP; END $$`);
    await at(
      other,
      `SELECT CASE WHEN g <= 2 THEN nextval('loop') END FROM generate_series(1, 8) g`,
    );
    expect(await next(third, 'loop')).toBe('34');
  });

  it.each([
    ['set', `SELECT setval('set', 7)`, '8'],
    ['altered', 'ALTER SEQUENCE altered INCREMENT 2 MAXVALUE 22', '22'],
    ['restarted', 'ALTER SEQUENCE restarted RESTART', '1'],
    ['dropped', 'DROP SEQUENCE dropped', '42P01'],
  ])('is %s from another node with immediate effect', async (name, change, expected) => {
    await busy(name);
    await at(other, change);
    expect(await next(manager, name)).toBe(expected);
  });

  it('makes a follower wait for an open ALTER SEQUENCE, and skips no value after a rollback', async () => {
    await busy('held');
    await at(third, 'BEGIN; ALTER SEQUENCE held INCREMENT 5');
    expect(await next(other, 'held')).toBe('55P03');
    const waiting = take(other, 'held');
    await setting.world.run(2000);
    await at(third, 'ROLLBACK');
    expect(await setting.world.settle(waiting)).toBe('21');
  });

  it('wraps around with CYCLE', async () => {
    await busy('wheel', 'MAXVALUE 22 CYCLE');
    const output = await at(other, `SELECT nextval('wheel') FROM generate_series(1, 4)`);
    expect([output, await next(manager, 'wheel', 21)]).toEqual(['SELECT 4 21 22 1 2', '1']);
  });

  it('is served by a transaction if the leader does not answer the request', async () => {
    await busy('mixed');
    const { kv } = must(setting.cluster.at(setting.others[0]).node);
    const askPeer = kv.peers.askPeer.bind(kv.peers);
    const spy = vi
      .spyOn(kv.peers, 'askPeer')
      .mockImplementation((node, question, request) =>
        question.kind === 'numbers' ? Promise.resolve(undefined) : askPeer(node, question, request),
      );
    const output = [await next(other, 'mixed', 3), await next(manager, 'mixed')];
    spy.mockRestore();
    expect(output).toEqual(['23', '24']);
  });

  it('stops at its MAXVALUE', async () => {
    await busy('short', 'MAXVALUE 25');
    expect(await next(other, 'short', 5)).toBe('25');
    expect([await next(manager, 'short'), await next(other, 'short')]).toEqual(['2200H', '2200H']);
  });

  it('is copied with its database at its last used value', async () => {
    await at(other, 'CREATE DATABASE model');
    const inModel = await setting.world.settle(setting.connect(keeperId, 'model'));
    await at(inModel, 'CREATE SEQUENCE s');
    await next(inModel, 's', 20);
    inModel.session.close();
    await at(other, 'CREATE DATABASE copy TEMPLATE model');
    await setting.world.run(5000);
    const inCopy = await setting.world.settle(setting.connect(keeperId, 'copy'));
    expect(await next(inCopy, 's')).toBe('21');
  });
});

describe('a sequence whose leader changes', () => {
  beforeEach(start);

  it('skips no value after a leadership transfer or a shutdown', async () => {
    await busy('moved');
    const [target] = setting.others;
    const { kv } = must(setting.cluster.at(keeperId).node);
    await setting.world.settle(
      kv.transferLeader(rangeId(1), nodeId(target), new AbortController().signal),
    );
    expect([await next(third, 'moved'), await next(manager, 'moved', 5)]).toEqual(['21', '26']);
    expect((await setting.counted(target, () => take(third, 'moved', 5))).raftProposed).toBe(0);
    await setting.cluster.stop(target);
    expect(await next(third, 'moved')).toBe('32');
  });

  it('skips no value if all nodes stop, even if the followers are first', async () => {
    await busy('stopped');
    for (const id of setting.others) await setting.cluster.stop(id);
    await setting.world.run(2000);
    await setting.cluster.stop(keeperId);
    await setting.cluster.start();
    expect(await next(await setting.world.settle(setting.connect(keeperId)), 'stopped')).toBe('21');
  });

  it('skips values but never goes back when its node is partitioned, and skips none if it was idle', async () => {
    await busy('idle');
    await setting.world.run(31_000);
    await busy('cut');
    setting.cluster.net.isolate(nodeId(keeperId));
    expect([await next(other, 'idle'), await next(other, 'cut')]).toEqual(['21', '35']);
    expect(await next(manager, 'cut')).toBe('58000');
    setting.cluster.net.heal();
    await setting.world.run(2000);
    expect(await next(manager, 'cut')).toBe('36');
  });
});
