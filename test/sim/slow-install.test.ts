/** Tests what happens to a replica while its disk is busy installing a snapshot. */
import { expect, it, vi } from 'vitest';
import { RangeState } from '../../cluster/replica/range-state.ts';
import { checkpointedIndexes } from '../../cluster/store/checkpoints.ts';
import { must } from '../../base/assert.ts';
import { nodeId, rangeId } from '../../base/ids.ts';
import { TS_MAX } from '../../base/timestamp.ts';
import { historySpan } from '../../storage/mvcc/mvcc-key.ts';
import type { MvccScanResult } from '../../storage/mvcc/mvcc-types.ts';
import { RIGHT, Reshaping } from './reshaping.ts';
import { MESSAGES } from '../../cluster/protocol/peer-messages.ts';

/**
 * Runs until node 3 has received a whole snapshot of `RIGHT`. From then on, each of its disk operations takes
 * `delayMs`.
 */
async function untilLastStep(delayMs: number): Promise<Reshaping> {
  const at = await Reshaping.start({ joining: 0 });
  await at.lead(RIGHT, 1);
  await at.world.settle(at.node(3).store.checkpoints.takeNext());
  const group = must(at.replica(3, RIGHT));
  const { mvcc } = group.replica.host;
  const install = mvcc.install.bind(mvcc);
  let isLast = false;
  mvcc.install = async (...args) => {
    mvcc.install = install;
    const installation = await install(...args);
    const finish = installation.finish.bind(installation);
    installation.finish = (local, onDone) => {
      isLast = true;
      at.cluster.at(3).storageDelayMs = () => delayMs;
      return finish(local, onDone);
    };
    return installation;
  };
  group.abandonData();
  await at.until(() => isLast);
  return at;
}

async function expectWhole(at: Reshaping): Promise<void> {
  at.cluster.at(3).storageDelayMs = undefined;
  await at.checkReplicas();
  await at.lead(RIGHT, 3);
  expect(await at.sql(3, 'select count(*) from t')).toBe('SELECT 1 200');
}

it('accepts no other snapshot while the last step of an installation is being written', async () => {
  const at = await untilLastStep(200);
  const body = { rangeId: RIGHT, transfer: 7, state: must(at.replica(2, RIGHT)).state.encode() };
  const options = { timeoutMs: 5000 };
  await at.world.settle(
    at.node(2).transport.call(nodeId(3), MESSAGES.snapshotBegin, body, options),
  );
  await expectWhole(at);
});

it('does not abandon a snapshot whose last step is slow', async () => {
  const at = await untilLastStep(4000);
  const { data, replica } = must(at.replica(3, RIGHT));
  const { installs } = replica;
  await at.until(() => !data.isInstalling);
  expect([data.isWhole, replica.installs]).toEqual([true, installs]);
  await expectWhole(at);
});

it('shuts down gracefully even if the last step of a snapshot finds the log closed', async () => {
  const at = await Reshaping.start({ joining: 1 });
  const machine = at.cluster.at(4);
  machine.storageDelayMs = () => 20;
  await at.lead(RIGHT, 1);
  const { done } = await at.beginMove(RIGHT, [1, 2, 4]);
  await at.until(() => at.replica(4, RIGHT) !== undefined);
  const { data } = must(at.replica(4, RIGHT));
  const lastStep = vi.spyOn(data, 'noteInstallComplete');
  await at.until(() => lastStep.mock.calls.length > 0);
  machine.storageDelayMs = () => 1000;
  // Make the engine close only after its pending writes have finished.
  const written = new Promise<void>((resolve) => {
    const endInstall = data.endInstall.bind(data);
    data.endInstall = () => {
      endInstall();
      resolve();
    };
  });
  machine.engine.close = () => written;
  await at.cluster.stop(4);
  expect(at.cluster.fatal).toEqual([]);
  machine.storageDelayMs = undefined;
  await at.boot(4);
  await at.world.settle(done);
  await at.checkReplicas();
  expect(await at.sql(4, 'select count(*) from t')).toBe('SELECT 1 200');
});

it('has its state in a checkpoint taken before the mark entry that releases its staged parts', async () => {
  const at = await Reshaping.start({ joining: 0 });
  const { checkpoints } = at.node(3).store;
  await at.world.settle(checkpoints.takeNext());
  await at.sql(1, 'update t set n = 2');
  await at.checkReplicas();
  const group = must(at.replica(3, RIGHT));
  group.beginInstall();
  await at.world.settle(checkpoints.takeNext());
  const recorded = await at.world.settle(checkpointedIndexes(group.replica.host.mvcc));
  expect(recorded.get(group.rangeId)).toBe(group.state.appliedIndex);
});

it('is in no checkpoint once it has been discarded', async () => {
  const at = await Reshaping.start({ joining: 1 });
  const { checkpoints } = at.node(3).store;
  await at.checkReplicas();
  const { replica } = must(at.replica(3, RIGHT));
  await at.world.settle(checkpoints.takeNext());
  await at.move(RIGHT, [1, 2, 3, 4]);
  const { mvcc } = replica.host;
  const writeLocal = mvcc.writeLocal.bind(mvcc);
  mvcc.writeLocal = (writes) => writeLocal(writes).then(() => checkpoints.takeNext());
  await at.move(RIGHT, [1, 2, 4]);
  await at.until(() => at.replica(3, RIGHT) === undefined);
  expect((await at.world.settle(checkpointedIndexes(mvcc))).has(rangeId(RIGHT))).toBe(false);
});

it('keeps no rows of an interrupted wider snapshot, even if killed before the next deletes them', async () => {
  const at = await Reshaping.start({ joining: 1, rows: 3000 });
  at.cluster.at(4).storageDelayMs = () => 20;
  await at.lead(RIGHT, 1);
  const { state, replica } = must(at.replica(1, RIGHT));
  const scan = async (): Promise<MvccScanResult> =>
    replica.host.mvcc.scan(state.descriptor, TS_MAX, { limitRows: 10 });
  const { key } = must((await at.world.settle(scan())).rows.at(-1));
  const { done } = await at.beginMove(RIGHT, [1, 2, 4]);
  await at.until(() => at.replica(4, RIGHT)?.replica.host.mvcc.newest(key) !== undefined);

  const { engine } = at.cluster.at(4);
  const iterate = engine.iterate.bind(engine);
  let isDeleting = false;
  engine.iterate = (start, end, options) => {
    isDeleting ||= start === historySpan(state.descriptor).start;
    return iterate(start, end, options);
  };
  const narrower = RangeState.decode(state.encode());
  narrower.descriptor = { ...state.descriptor, end: key };
  const body = { rangeId: RIGHT, transfer: 7, state: narrower.encode() };
  void at
    .node(1)
    .transport.call(nodeId(4), MESSAGES.snapshotBegin, body, { timeoutMs: 5000 })
    .catch(() => undefined);
  await at.until(() => isDeleting);
  at.cluster.crash(4);
  expect(await at.world.settle(done)).toBe('node 4 has not caught up');
  await at.boot(4);
  const { mvcc } = must(at.replica(4, RIGHT)).replica.host;
  await at.checkReplicas();
  expect(mvcc.newest(key)).toBeUndefined();
});
