/**
 * Checks that open transactions and their lock waiters survive range splits, merges and moves (TXN-6), and which of
 * them a crash aborts.
 */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { LEFT, RIGHT, Reshaping } from './reshaping.ts';
import type { Client } from './setting.ts';

type Change = (at: Reshaping) => Promise<unknown>;

const lock = (id: number): string => `select n from t where id = ${id} for update`;
const digit = (id: number, n: number): string =>
  `update t set n = n * 10 + ${n} where id = ${id} returning n`;
/** An update too large to be sent with the COMMIT, so its writes are staged. */
const LARGE = `update t set pad = repeat('y', 60000) where id between 170 and 189`;

/** Returns the table's range ids in key order, according to node 1, which performs all splits and merges. */
async function rangesOf(at: Reshaping): Promise<number[]> {
  const ranges = [...at.node(1).store.groups()].map(({ state }) => state.descriptor);
  const { start } = (await at.leaderOf(LEFT)).descriptor;
  const own = ranges.filter((range) => range.start >= start);
  return own.sort((a, b) => (a.start < b.start ? -1 : 1)).map(({ rangeId }) => rangeId);
}

const split: Change = async (at) => {
  expect(await at.sql(2, 'alter table t split at values (140)')).toBe('ALTER TABLE');
};
const merge: Change = async (at) => {
  const [, right] = await rangesOf(at);
  expect(await at.world.settle((await at.beginMerge(right)).done)).toBeUndefined();
};
const transfer: Change = async (at) => at.lead(must((await rangesOf(at)).at(-1)), 2);
const move: Change = (at) => at.move(RIGHT, [2, 3, 4]);
const decommission: Change = async (at) => {
  await at.sql(2, 'alter node 1 decommission');
  await at.until(() => [LEFT, RIGHT].every((range) => !at.holders(range).includes(1)));
};
const inARow: Change = async (at) => {
  for (const change of [split, merge, transfer, merge, split, transfer]) await change(at);
};
const CHANGES = Object.entries({ split, merge, transfer, move, decommission, inARow });

/** Starts a cluster in which node 1 leads both ranges of the table. */
async function start(options: Parameters<typeof Reshaping.start>[0] = {}): Promise<Reshaping> {
  const at = await Reshaping.start({ joining: 0, ...options });
  for (const range of [LEFT, RIGHT]) await at.lead(range, 1);
  return at;
}

async function begin(at: Reshaping, node: number, ...texts: string[]): Promise<Client> {
  const client = await at.connect(node);
  const descriptions = await at.setting.all(client, ['begin', ...texts]);
  expect(descriptions.filter((each) => /^\d/.test(each))).toEqual([]);
  return client;
}

/**
 * Starts one transaction at each given node, queued for the row's lock in that order. Each appends its digit to the
 * row's value and commits.
 */
async function queue(at: Reshaping, id: number, nodes: number[]): Promise<Promise<string>[]> {
  const waiting: Promise<string>[] = [];
  for (const [i, node] of nodes.entries()) {
    const client = await begin(at, node);
    waiting.push(client.run(`${lock(id)}; ${digit(id, i + 2)}`).then(() => client.run('commit')));
    await at.world.run(50);
  }
  return waiting;
}

const commit = (at: Reshaping, client: Client): Promise<string> =>
  at.world.settle(client.run('commit'));

async function loseLeader(at: Reshaping, range: number): Promise<void> {
  const { id } = await at.leaderOf(range);
  const { replica } = must(at.replica(id, range));
  const before = replica.leaderState;
  replica.raft.stepDown();
  await at.until(() => replica.leaderState !== before);
  await at.leaderOf(range);
}

it.each(CHANGES)('is transparent to open transactions: %s', async (name, change) => {
  const at = await start({
    joining: name === 'move' || name === 'decommission' ? 1 : 0,
    isPlaced: name === 'decommission',
    settings: { deferAfterWaits: 0 },
  });
  const add = 'update t set n = n + 1 where id = 160';
  await at.sql(3, add);
  const both = await begin(at, 2, lock(1), lock(150), 'savepoint s', lock(151));
  const reader = await begin(at, 3, 'select n from t where id in (2, 152) for share');
  const deferring = await begin(at, 3, add);
  expect(at.node(3).status().counters.changesDeferred).toBe(1);
  const cursor = await begin(at, 2, 'declare c cursor for select id from t', 'move 50 in c');
  const large = await begin(at, 3, LARGE);
  const waiting = await queue(at, 150, [3, 2, 3, 2]);
  const autocommit = (await at.connect(3)).run('update t set n = 7 where id = 1');

  await change(at);
  await at.world.run(300);
  for (const id of [1, 150, 151, 152, 180]) {
    expect(await at.sql(3, `${lock(id)} nowait`)).toBe('55P03');
  }
  const free = 'select id from t where id between 150 and 153 for update skip locked';
  expect(await at.sql(3, free)).toBe('SELECT 1 153');
  expect(await at.sql(3, 'select count(*) from pg_locks where not granted')).toBe('SELECT 1 5');
  await at.setting.all(both, ['rollback to s']);
  expect(await at.sql(3, `${lock(151)} nowait`)).toBe('SELECT 1 1');
  expect(await at.setting.all(both, [digit(150, 1)])).toEqual(['UPDATE 1 11']);
  expect(await at.setting.all(cursor, ['move all in c'])).toEqual(['MOVE 150']);
  for (const client of [both, reader, deferring, cursor, large]) {
    expect(await commit(at, client)).toBe('COMMIT');
  }
  expect(await at.world.settle(Promise.all(waiting))).toEqual(Array(4).fill('COMMIT'));
  expect(await at.world.settle(autocommit)).toBe('UPDATE 1');
  const rows = 'select n, length(pad) from t where id in (1, 150, 160, 180) order by id';
  expect(await at.sql(2, rows)).toBe('SELECT 4 7 500 112345 500 3 500 1 60000');
  expect(at.cluster.fatal).toEqual([]);
});

describe('a lock wait', () => {
  it('ends at its lock_timeout, however often it is restarted', async () => {
    const at = await start();
    await begin(at, 2, lock(150));
    const client = await begin(at, 3, `set lock_timeout = '4s'`);
    const sinceMs = at.world.nowMs;
    const ended = client
      .run(lock(150))
      .then((descriptions) => [descriptions, at.world.nowMs - sinceMs < 4300]);
    for (const change of [merge, split, transfer]) {
      await at.world.run(700);
      await change(at);
    }
    expect(await at.world.settle(ended)).toEqual(['55P03', true]);
  });

  it('is detected in a deadlock that forms after a merge', async () => {
    const at = await start();
    const [older, younger] = [await begin(at, 2, lock(1)), await begin(at, 3, lock(150))];
    const waiting = older.run(lock(150));
    await merge(at);
    expect(await at.setting.all(younger, [lock(1), 'rollback'])).toEqual(['40P01', 'ROLLBACK']);
    expect(await at.world.settle(waiting)).toBe('SELECT 1 1');
  });

  it('from a node that crashed in a leadership transfer delays the next waiter by about a second', async () => {
    const at = await start();
    const holder = await begin(at, 2, lock(150));
    const [, next] = await queue(at, 150, [1, 3]);
    void at.lead(RIGHT, 2).catch(() => undefined);
    await at.until(() => at.replica(2, RIGHT)?.replica.leaderState !== undefined);
    at.cluster.crash(1);
    expect(await commit(at, holder)).toBe('COMMIT');
    const sinceMs = at.world.nowMs;
    expect(await at.world.settle(must(next))).toBe('COMMIT');
    expect(at.world.nowMs - sinceMs).toBeLessThan(1200);
  });
});

describe('a merge', () => {
  it('preserves a table lock', async () => {
    const at = await start();
    const owner = await begin(at, 2, 'alter table t add m int');
    const waiting = await queue(at, 150, [3, 2]);
    await merge(at);
    expect(await commit(at, owner)).toBe('COMMIT');
    expect(await at.world.settle(Promise.all(waiting))).toEqual(['COMMIT', 'COMMIT']);
  });

  it('does not let a schema change overtake a transaction with row locks in the right range', async () => {
    const at = await start();
    const holder = await begin(at, 2, digit(150, 1));
    const altering = (await at.connect(3)).run('alter table t add m int');
    const { done } = await at.beginMerge();
    expect(await at.world.settle(done)).toBe('a schema change is in progress');
    expect(await commit(at, holder)).toBe('COMMIT');
    expect(await at.world.settle(altering)).toBe('ALTER TABLE');
  });

  it('that is abandoned leaves locks and queues unchanged', async () => {
    const at = await start();
    const holder = await begin(at, 2, digit(150, 1));
    const waiting = await queue(at, 150, [3, 2]);
    const { done } = await at.beginMerge();
    await at.until(() => must(at.replica(1, RIGHT)).state.merges.frozenBy > 0);
    must(at.replica(1, LEFT)).replica.raft.stepDown();
    expect(await at.world.settle(done)).toBeDefined();
    expect(await commit(at, holder)).toBe('COMMIT');
    await at.world.settle(Promise.all(waiting));
    expect(await at.sql(2, 'select n from t where id = 150')).toBe('SELECT 1 1123');
  });

  it('lets no queued writer write to the right range after it is frozen', async () => {
    const at = await start({ settings: { deferAfterWaits: 0 } });
    const add = 'update t set n = n + 1 where id = 150';
    await at.sql(1, add);
    const client = await begin(at, 1, 'set transaction isolation level serializable', add);
    await begin(at, 3, lock(150));
    const waiting = client.run('commit');
    await at.world.run(50);
    const done = at.mergeAtOnce();
    const { replica, raft } = must(at.replica(1, RIGHT));
    const leader = must(replica.leaderState);
    await at.until(() => leader.hasProposed('mergeStep'));
    expect([leader.lockJobs.size, at.node(1).store.lockQueues().length]).toEqual([0, 1]);
    const { lastIndex } = raft;
    replica.releaseLocksOf(at.cluster.at(3).id);
    expect(await at.world.settle(done)).toBeUndefined();
    expect(raft.lastIndex).toBe(lastIndex);
    expect(await at.world.settle(waiting)).toBe('COMMIT');
    expect(await at.sql(2, 'select n from t where id = 150')).toBe('SELECT 1 3');
  });
});

describe('a leader failure', () => {
  it('aborts only the transactions that hold locks on that leader', async () => {
    const at = await start({ settings: { deferAfterWaits: 0 } });
    const add = 'update t set n = n + 1 where id = 160';
    await at.sql(3, add);
    const holder = await begin(at, 2, lock(120));
    const spared = [
      await begin(at, 2, 'select n from t where id = 121', lock(1), digit(1, 1)),
      await begin(at, 3, lock(2), 'savepoint s', lock(122), 'rollback to s', digit(2, 1)),
      await begin(at, 3, add),
      // By the time of the crash, the split has moved this lock to the other half.
      await begin(at, 2, lock(150)),
    ];
    const [waiting] = await queue(at, 120, [3]);
    await split(at);
    for (const range of await rangesOf(at)) await at.lead(range, range === RIGHT ? 1 : 2);
    at.cluster.crash(1);
    expect(await at.world.settle(must(waiting))).toBe('COMMIT');
    await at.setting.all(must(spared[3]), [digit(123, 1)]);
    for (const client of spared) expect(await commit(at, client)).toBe('COMMIT');
    expect(await commit(at, holder)).toBe('40001');
  });

  it.each([
    ['that both halves have granted', false],
    ['of one grant from before a split', true],
  ])('is not masked by a later merge: locks %s', async (_, isSplit) => {
    const at = await start();
    if (isSplit) await merge(at);
    const reader = await begin(at, 2, lock(1), lock(150));
    const writer = await begin(at, 3, digit(2, 1), digit(151, 1));
    if (isSplit) await split(at);
    await loseLeader(at, must((await rangesOf(at))[1]));
    await merge(at);
    for (const client of [reader, writer]) expect(await commit(at, client)).toBe('40001');
  });

  it('is not masked by a later lock grant from the range that was split off', async () => {
    const at = await start();
    const client = await begin(at, 2, digit(150, 1));
    await split(at);
    await loseLeader(at, must((await rangesOf(at)).at(-1)));
    await at.setting.all(client, [digit(151, 1)]);
    expect(await commit(at, client)).toBe('40001');
  });
});

it.each(Object.entries({ split, merge, transfer }))(
  'a commit that is being staged survives a %s',
  async (name, change) => {
    const at = await start();
    const large = await begin(at, 3, lock(1), LARGE);
    const committing = large.run('commit');
    await at.until(() => must(at.replica(1, RIGHT)).state.staged.size > 0);
    await (name === 'merge' ? at.world.settle(at.mergeAtOnce()) : change(at));
    expect(await at.world.settle(committing)).toBe('COMMIT');
    expect(await at.sql(2, 'select count(*) from t where length(pad) > 500')).toBe('SELECT 1 20');
  },
);
