/** Tests which locks a rollback to a savepoint releases in a cluster, both at the leader's node and at another node. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const CREATE = [
  'CREATE TABLE t (id int PRIMARY KEY, v int)',
  'INSERT INTO t SELECT i, i FROM generate_series(1, 9) i',
];

interface Pair {
  readonly at: Setting;
  /** The session that uses savepoints. */
  readonly one: Client;
  /** A session at a different node, which is not the leader. */
  readonly other: Client;
}

async function start(isLeader: boolean): Promise<Pair> {
  const at = await Setting.start(1);
  const one = await at.world.settle(at.connect(isLeader ? at.leader : at.others[0]));
  const other = await at.world.settle(at.connect(at.others[1]));
  await at.all(one, CREATE);
  return { at, one, other };
}

/** Returns how many locks all sessions hold at the leader. */
function locksLeft({ cluster, leader }: Setting): number {
  const groups = [...must(cluster.at(leader).node).store.groups()];
  return groups.reduce((sum, { replica }) => sum + (replica.leaderState?.locks.lockCount ?? 0), 0);
}

describe.each([
  { where: 'at the leader', isLeader: true },
  { where: 'elsewhere', isLeader: false },
])('a savepoint $where', ({ isLeader }) => {
  it('releases the locks taken after it as soon as ROLLBACK TO returns', async () => {
    const { at, one, other } = await start(isLeader);
    await at.all(one, ['BEGIN', 'UPDATE t SET v = 0 WHERE id = 1', 'SAVEPOINT s']);
    await at.all(one, ['UPDATE t SET v = 0 WHERE id IN (1, 2)', 'SELECT v FROM t FOR UPDATE']);
    const free = 'SELECT id FROM t WHERE id < 4 ORDER BY id FOR UPDATE SKIP LOCKED';
    expect(await at.all(other, [free])).toEqual(['SELECT 0']);
    expect(await at.all(one, ['ROLLBACK TO s'])).toEqual(['ROLLBACK']);
    expect(await at.all(other, [free])).toEqual(['SELECT 2 2 3']);
    expect(await at.all(one, ['COMMIT'])).toEqual(['COMMIT']);
    expect(await at.all(other, [free])).toEqual(['SELECT 3 1 2 3']);
    expect(locksLeft(at)).toBe(0);
  });

  it('recovers a transaction canceled during a lock wait, leaving no queue entry', async () => {
    const { at, one, other } = await start(isLeader);
    await at.all(other, ['BEGIN', 'UPDATE t SET v = 0 WHERE id = 3']);
    await at.all(one, ['BEGIN', 'UPDATE t SET v = 5 WHERE id = 5', 'SAVEPOINT s']);
    const waiting = one.run('UPDATE t SET v = 0 WHERE id IN (2, 3)');
    await at.world.run(200);
    one.session.cancel();
    expect(await at.world.settle(waiting)).toBe('57014');
    expect(await at.all(other, ['SELECT v FROM t WHERE id = 2 FOR UPDATE NOWAIT'])).toEqual([
      'SELECT 1 2',
    ]);
    expect(await at.all(one, ['ROLLBACK TO s', 'UPDATE t SET v = 6 WHERE id = 6'])).toEqual([
      'ROLLBACK',
      'UPDATE 1',
    ]);
    expect(await at.all(other, ['COMMIT'])).toEqual(['COMMIT']);
    expect(await at.all(one, ['COMMIT'])).toEqual(['COMMIT']);
    expect(await at.all(one, ['SELECT sum(v) FROM t'])).toEqual([`SELECT 1 ${45 - 3}`]);
    expect(locksLeft(at)).toBe(0);
  });

  it('recovers a transaction after a deadlock, or after a leader failure lost its locks', async () => {
    const { at, one, other } = await start(isLeader);
    await at.all(other, ['BEGIN', 'UPDATE t SET v = 0 WHERE id = 1']);
    await at.all(one, ['BEGIN', 'SAVEPOINT s', 'UPDATE t SET v = 0 WHERE id = 2']);
    const waiting = other.run('SELECT v FROM t WHERE id = 2 FOR UPDATE');
    await at.world.run(20);
    expect(await at.all(one, ['UPDATE t SET v = 0 WHERE id = 1'])).toEqual(['40P01']);
    expect(await at.world.settle(waiting)).toBe('SELECT 1 2');
    await at.all(other, ['ROLLBACK']);
    await at.all(one, ['ROLLBACK TO s', 'UPDATE t SET v = 0 WHERE id = 3']);
    // Force an election. Unlike a leadership transfer, it loses the locks.
    [...(at.cluster.at(at.leader).node?.store.groups() ?? [])][0]?.raft.stepDown();
    await at.world.run(3000);
    expect(await at.all(one, ['UPDATE t SET v = 0 WHERE id = 4'])).toEqual(['40001']);
    const again = ['ROLLBACK TO s', 'UPDATE t SET v = 0 WHERE id = 4', 'COMMIT'];
    expect(await at.all(one, again)).toEqual(['ROLLBACK', 'UPDATE 1', 'COMMIT']);
    // The client is acknowledged before the leader applies the commit (TXN-32).
    await at.world.run(20);
    expect(locksLeft(at)).toBe(0);
  });

  it('on rollback, unblocks a schema change that waited for rows locked after it', async () => {
    const { at, one, other } = await start(isLeader);
    await at.all(one, ['CREATE TABLE u (id int PRIMARY KEY)', 'INSERT INTO u VALUES (1)']);
    await at.all(one, ['BEGIN', 'SELECT id FROM u FOR UPDATE', 'SAVEPOINT s']);
    await at.all(one, ['UPDATE t SET v = 0 WHERE id = 1']);
    const altering = other.run('ALTER TABLE t ADD COLUMN w int');
    await at.world.run(500);
    expect(await at.all(one, ['ROLLBACK TO s'])).toEqual(['ROLLBACK']);
    expect(await at.world.settle(altering)).toBe('ALTER TABLE');
    expect(await at.all(one, ['COMMIT'])).toEqual(['COMMIT']);
    expect(locksLeft(at)).toBe(0);
  });

  it('leaves no locks behind, however the transaction block ends', async () => {
    const { at, one, other } = await start(isLeader);
    const look = 'SELECT count(*) FROM t WHERE id < 9';
    const all = 'SELECT id FROM t WHERE id < 4 ORDER BY id FOR UPDATE NOWAIT';
    const ends = [
      ['SELECT v FROM t FOR UPDATE', 'ROLLBACK'],
      ['SELECT v FROM t FOR SHARE', 'COMMIT'],
      ['UPDATE t SET v = v / 0 WHERE id = 1'],
      ['UPDATE t SET v = 1', 'SELECT 1 / 0'],
      [look, 'UPDATE t SET v = 1 WHERE id = 2', 'COMMIT'],
    ];
    for (const end of ends) {
      await at.all(one, ['BEGIN', ...end]);
      expect([end, await at.all(other, [all])]).toEqual([end, ['SELECT 3 1 2 3']]);
      await at.all(one, ['ROLLBACK']);
    }
    expect(locksLeft(at)).toBe(0);
  });
});
