/** RANGE-5: a replica with a corrupted stored value is rebuilt from the others. Also tests interrupted snapshots. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { spanContains } from '../../base/span.ts';
import { damagedKeys, flipStored } from '../../src/app/sim/value-flips.ts';
import type { EngineEntry } from '../../storage/engine/engine.ts';
import { readEntries } from '../../storage/engine/read-entries.ts';
import { decodeBlockKey, headSpan, keyOfVersion } from '../../storage/mvcc/mvcc-key.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from './reshaping.ts';

const SUM = 'select count(*), sum(n) from t where pad > n::text';

/** Takes checkpoints until all versions have moved from the memtables to the engines. */
async function flush(at: Reshaping): Promise<void> {
  await at.world.run(300);
  for (const { id } of [...at.cluster.alive(), ...at.cluster.alive()]) {
    await at.world.settle(at.node(id).store.checkpoints.takeNext());
  }
}

async function start(founders = 3, joining = 0, settings = {}): Promise<Reshaping> {
  const at = await Reshaping.start({ founders, joining, settings, rows: 110 });
  for (const range of [LEFT, RIGHT]) await at.lead(range, 1);
  await flush(at);
  return at;
}

function entriesAt(
  at: Reshaping,
  id: number,
  from = '',
  to = '\xff',
): Promise<readonly EngineEntry[]> {
  return readEntries(at.cluster.at(id).engine.iterate(from, to));
}

/**
 * Corrupts the stored newest version of one key of the range. `place` is the key's index, and defaults to the last key.
 */
async function damage(at: Reshaping, id: number, range: number, place = -1): Promise<void> {
  const { start: from, end: to } = headSpan(must(at.replica(id, range)).state.descriptor);
  await flipStored(at.cluster.at(id), must((await entriesAt(at, id, from, to)).at(place)), 70);
}

/**
 * Corrupts a replica on a node that is partitioned from the cluster, so that it cannot get a snapshot. Waits until the
 * replica has discarded its data.
 */
async function damageAlone(at: Reshaping, id: number, range: number): Promise<void> {
  await damage(at, id, range);
  at.cutOff([id]);
  const { replica, state } = must(at.replica(id, range));
  await expect(replica.host.mvcc.versions(state.descriptor).next()).rejects.toThrow('damaged');
  await at.until(() => at.replica(id, range)?.data.isBroken === true);
}

function found(at: Reshaping): (number | undefined)[] {
  return at.cluster.alive().map(({ node }) => node?.status().counters.replicasDamaged);
}

async function expectWhole(at: Reshaping): Promise<void> {
  await at.checkReplicas();
  for (const machine of at.cluster.alive()) expect(await damagedKeys(machine)).toEqual([]);
}

it.each([
  ['select n from t where id = 99', 1, 'SELECT 1 1'],
  [SUM, 2, 'SELECT 1 110 110'],
  ['update t set n = n + 1 where id = 99', 1, 'UPDATE 1'],
  ['update t set n = n + 1 where id = 99', 2, 'UPDATE 1'],
  ['insert into t values (99)', 3, '23505'],
])('answers %s on node %i although the leader finds corrupt data', async (text, id, answer) => {
  // After an opening round, the gateway would read its own replica.
  const at = await start(3, 0, { shortcutsOff: ['opening-round'] });
  await damage(at, 1, LEFT);
  const beganMs = at.world.nowMs;
  expect(await at.sql(id, text)).toBe(answer);
  // The answer must come sooner than an election timeout.
  expect(at.world.nowMs - beganMs).toBeLessThan(900);
  await expectWhole(at);
  expect(found(at)).toEqual([1, 0, 0]);
  expect(at.node(1).status().warnings).toEqual([
    'its replica of range 3 was found damaged 0 min ago, and has been rebuilt from the other replicas: check the disk',
  ]);
  expect([SYSTEM, RIGHT].map((range) => at.replica(1, range)?.replica.installs)).toEqual([0, 0]);
  expect(await at.sql(1, 'select sum(n) from t')).toBe(
    answer === 'UPDATE 1' ? 'SELECT 1 111' : 'SELECT 1 110',
  );
});

it('keeps the row locks of a transaction that encounters corrupt data', async () => {
  const at = await start();
  await damage(at, 1, LEFT);
  const texts = [
    'begin',
    'select n from t where id = 5 for update',
    'update t set n = 7 where id = 99',
    'commit',
  ];
  expect(await at.setting.all(await at.connect(2), texts)).toEqual([
    'BEGIN',
    'SELECT 1 1',
    'UPDATE 1',
    'COMMIT',
  ]);
  expect(found(at)).toEqual([1, 0, 0]);
});

it('keeps serving when two nodes are corrupt in different ranges', async () => {
  // Otherwise the gateway reads its own replica, and a leader may grant the locks without reading a row.
  const at = await start(3, 0, { shortcutsOff: ['opening-round'] });
  await at.lead(RIGHT, 2);
  await damage(at, 1, LEFT);
  await damage(at, 2, RIGHT);
  expect(await at.sql(3, 'update t set n = 2')).toBe('UPDATE 110');
  await expectWhole(at);
  expect(found(at)).toEqual([1, 1, 0]);
  expect(await at.sql(3, SUM)).toBe('SELECT 1 110 220');
});

it('is detected by a checkpoint, which still completes', async () => {
  const at = await start();
  await damage(at, 2, LEFT);
  await at.sql(1, 'update t set n = 2');
  await flush(at);
  await expectWhole(at);
  expect(found(at)).toEqual([0, 1, 0]);
});

it('in the first row, which is read at startup, does not mark the whole node as corrupt', async () => {
  const at = await start();
  await damage(at, 2, SYSTEM, 0);
  at.cluster.crash(2);
  await at.boot(2);
  const { replica, state } = must(at.replica(2, SYSTEM));
  await expect(replica.host.mvcc.versions(state.descriptor).next()).rejects.toThrow('damaged');
  await expectWhole(at);
  expect(found(at)).toEqual([0, 1, 0]);
});

it('is detected by the garbage collector', async () => {
  const at = await start();
  await at.sql(1, 'delete from t where id = 99');
  await flush(at);
  await damage(at, 2, LEFT);
  const { mvcc } = must(at.replica(2, LEFT)).replica.host;
  const highest = at.node(2).hlc.read();
  const thresholds = { highest, of: () => highest };
  let step = await at.world.settle(mvcc.collect(thresholds));
  while (step.resume !== undefined)
    step = await at.world.settle(mvcc.collect(thresholds, step.resume));
  expect(found(at)).toEqual([0, 1, 0]);
  await at.until(() => at.replica(2, LEFT)?.hasData === true);
  expect(at.cluster.fatal).toEqual([]);
});

it('is detected by a split, in the schema fence that it copies', async () => {
  const at = await start();
  await at.cluster.stop(2);
  await at.boot(2);
  await damage(at, 2, RIGHT, 0);
  must(at.replica(2, RIGHT)).state.splitFence = undefined;
  await at.sql(1, 'alter table t split at values (105)');
  await expectWhole(at);
  expect(found(at)).toEqual([0, 1, 0]);
});

it('is detected by placement, in the schema fence that shows whether a table exists', async () => {
  const at = await Reshaping.start({ joining: 0, rows: 110, isPlaced: true });
  await at.lead(RIGHT, 1);
  await flush(at);
  await damage(at, 1, RIGHT, 0);
  must(at.replica(1, RIGHT)).replica.fences.clear();
  await at.until(() => at.node(1).env.counters.replicasDamaged === 1);
  await expectWhole(at);
  expect(await at.sql(1, SUM)).toBe('SELECT 1 110 110');
});

it('is detected while sending a snapshot, and another replica sends the snapshot instead', async () => {
  const at = await start();
  await damage(at, 1, LEFT, 5);
  await damageAlone(at, 2, LEFT);
  at.cluster.net.heal();
  await expectWhole(at);
  expect(found(at)).toEqual([1, 1, 0]);
});

it('does not make a healthy replica drop its data for a snapshot that its log already covers', async () => {
  const at = await start();
  await damage(at, 1, LEFT, 5);
  at.cluster.crash(2);
  expect(await at.sql(1, 'update t set n = 2 where id = 99')).toBe('UPDATE 1');
  const [sender, receiver] = [must(at.replica(1, LEFT)), must(at.replica(3, LEFT))];
  expect(receiver.raft.commitIndex).toBeLessThan(sender.state.appliedIndex);
  sender.sendSnapshotTo(nodeId(3));
  await at.world.run(100);
  expect(receiver.replica.installs).toBe(0);
  expect(await at.sql(3, SUM)).toBe('SELECT 1 110 111');
});

it('drops corrupt blocks of bulk-loaded rows, and all their remaining entries', async () => {
  const at = await start();
  await at.sql(1, "insert into t select g, 1, repeat('x', 3000) from generate_series(201, 1200) g");
  await flush(at);
  const blocks = (await entriesAt(at, 1)).filter(([key]) => decodeBlockKey(key) !== undefined);
  const old = new Set((await entriesAt(at, 1, '\x06', '\x08')).map(([key]) => key));
  for (const place of [3, 9]) await flipStored(at.cluster.at(1), must(blocks[place]), 70);
  expect(await at.sql(1, SUM)).toBe('SELECT 1 1110 1110');
  await expectWhole(at);
  expect(found(at)).toEqual([1, 0, 0]);
  // The snapshot that repairs the replica has brought new extents.
  const keys = (await entriesAt(at, 1, '\x06', '\x08')).map(([key]) => key);
  expect(keys).not.toEqual([]);
  expect(keys.filter((key) => old.has(key))).toEqual([]);
});

it('a replica that dropped its data stays empty across a restart, but keeps its log and vote', async () => {
  const at = await start();
  await damageAlone(at, 1, LEFT);
  await at.world.run(300);
  const { hardState, lastIndex } = must(at.replica(1, LEFT)).raft;
  at.cluster.crash(1);
  await at.boot(1);
  const group = must(at.replica(1, LEFT));
  expect([group.hasData, group.raft.hardState, group.raft.lastIndex]).toEqual([
    false,
    hardState,
    lastIndex,
  ]);
  expect(group.mayInstall(group.state.appliedIndex - 1)).toBe(false);
  expect(at.node(1).status().counters.replicasWithoutDataNow).toBe(1);
  at.cluster.net.heal();
  await expectWhole(at);
});

it('a replica is rebuilt without a leader when its longer log prevents an election', async () => {
  const at = await start();
  at.cluster.crash(3);
  expect(await at.sql(1, 'update t set n = 2 where id = 1')).toBe('UPDATE 1');
  must(at.replica(1, LEFT)).proposeMark();
  await damageAlone(at, 1, LEFT);
  at.cluster.net.heal();
  await at.until(() => at.replica(1, LEFT)?.hasData === true);
  expect(await at.sql(2, SUM)).toBe('SELECT 1 110 111');
});

it.each(['split', 'moved away'])(
  'a replica is rebuilt or removed when its range is %s in the meantime',
  async (how) => {
    const at = await start(3, 1);
    await damageAlone(at, 3, LEFT);
    if (how === 'split') await at.sql(1, 'alter table t split at values (50)');
    else await at.move(LEFT, [1, 2, 4]);
    at.cluster.net.heal();
    await expectWhole(at);
  },
);

it.each([LEFT, RIGHT])(
  'a replica is rebuilt when a merge involves corrupt range %i',
  async (range) => {
    const at = await start();
    const { done } = await at.beginMerge();
    await at.until(() => at.replica(1, LEFT)?.replica.leaderState?.isSplitting === true);
    await damageAlone(at, 3, range);
    expect(await at.world.settle(done)).toBeUndefined();
    at.cluster.net.heal();
    await expectWhole(at);
    expect(at.holders(RIGHT)).toEqual([]);
  },
);

it('persists a log entry that arrives in the same event-loop iteration as the snapshot', async () => {
  const at = await start();
  await damageAlone(at, 3, LEFT);
  at.cluster.crash(2);
  at.cluster.net.heal();
  const leader = must(at.replica(1, LEFT));
  const send = leader.sendSnapshotTo.bind(leader);
  leader.sendSnapshotTo = () => undefined;
  await at.until(() => leader.followers(0).length === 1);
  const { process } = at.cluster.at(3);
  process?.pause();
  const { index } = must(leader.proposeMark());
  await at.world.run(10);
  send(nodeId(3));
  await at.world.run(10);
  process?.resume();
  await at.until(() => at.replica(3, LEFT)?.hasData === true && leader.raft.commitIndex >= index);
  at.cluster.crash(3);
  await at.boot(3);
  expect(at.replica(3, LEFT)?.raft.lastIndex).toBeGreaterThanOrEqual(index);
});

it('stops the node when the key itself is corrupt', async () => {
  const at = await start();
  const { replica, state } = must(at.replica(1, LEFT));
  const { start: from, end: to } = headSpan(state.descriptor);
  const [key, value] = must((await entriesAt(at, 1, from, to)).at(5));
  const other = key.slice(0, -1) + String.fromCharCode(key.charCodeAt(key.length - 1) ^ 16);
  await at.cluster.at(1).engine.batch([{ key: other, value }], { sync: true });
  await expect(replica.host.mvcc.versions(state.descriptor).next()).rejects.toThrow('damaged');
  expect(at.cluster.fatal).toMatchObject([{ code: 'engine_corrupt' }]);
});

it.each(['the only copy', 'told not to repair itself'])('stops a node that is %s', async (how) => {
  const at = await start(how === 'the only copy' ? 1 : 3);
  const machine = at.cluster.at(1);
  machine.settings = { selfRepair: how === 'the only copy' };
  await at.cluster.stop(1);
  await at.boot(1);
  await damage(at, 1, LEFT);
  const { replica, state } = must(at.replica(1, LEFT));
  await expect(replica.host.mvcc.versions(state.descriptor).next()).rejects.toThrow('damaged');
  expect(at.cluster.fatal).toMatchObject([{ code: 'engine_corrupt' }]);
  expect(at.replica(1, LEFT)?.hasData).toBe(true);
});

it.each(['restarts', 'gives it up'])(
  'keeps no rows outside its replica from a snapshot that is interrupted, and %s',
  async (how) => {
    const at = await start();
    await at.sql(1, "update t set pad = repeat('x', 40000) where id >= 100");
    const { done } = await at.beginMerge();
    await at.until(() => at.replica(1, LEFT)?.replica.leaderState?.isSplitting === true);
    await damageAlone(at, 3, LEFT);
    await at.world.settle(done);
    const right = must(at.replica(3, RIGHT)).state.descriptor;
    const rowsOfRight = (): Promise<number> =>
      entriesAt(at, 3).then(
        (entries) =>
          entries.filter(([key]) => {
            const row = keyOfVersion(key);
            return row !== undefined && spanContains(right, row);
          }).length,
      );
    at.cluster.net.heal();
    for (const id of [1, 2]) at.cluster.net.clog(nodeId(id), nodeId(3), 50);
    await at.until(() => at.replica(3, LEFT)?.data.isInstalling === true);
    while ((await rowsOfRight()) === 0) await at.world.run(10);
    at.cutOff([3]);
    if (how === 'restarts') {
      at.cluster.crash(3);
      await at.boot(3);
    } else await at.until(() => at.replica(3, LEFT)?.data.isInstalling === false);
    await at.world.run(100);
    expect([at.replica(3, LEFT)?.hasData, await rowsOfRight()]).toEqual([false, 0]);
    at.cluster.net.heal();
    await expectWhole(at);
  },
);
