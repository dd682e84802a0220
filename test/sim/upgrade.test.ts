/** Tests the finalization of an upgrade, on nodes whose directories are marked as the previous release leaves them. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { PREVIOUS_VERSION as OLD, RELEASE_VERSION as NEW } from '../../base/version.ts';
import { MESSAGES } from '../../cluster/protocol/peer-messages.ts';
import { holdUpgrade, markOf } from './held-upgrade.ts';
import { Setting } from './setting.ts';

const FINALIZE = 'ALTER CLUSTER FINALIZE UPGRADE';

/** Returns a cluster in which every node has just been upgraded, and node 3 holds back the finalization. */
async function startHeld(seed: number) {
  const at = await Setting.start(seed);
  const { world, cluster } = at;
  await holdUpgrade(cluster);
  const nodeAt = (id: number) => must(cluster.at(id).node);
  return {
    world,
    cluster,
    nodeAt,
    finalizeAt: (id: number) => nodeAt(id).admin.finalizeUpgrade(),
    run: async (id: number, text: string) =>
      world.settle((await world.settle(at.connect(id))).run(text)),
    formats: () =>
      Promise.all(cluster.members().map(async ({ id }) => (await markOf(cluster, id)).version)),
    versions: () => cluster.alive().map(({ id }) => nodeAt(id).version.current),
  };
}

it('one node holds the upgrade back, until a superuser finalizes it at any node', async () => {
  const { world, run, formats, versions } = await startHeld(1);
  await run(1, 'CREATE ROLE r');
  expect(await run(2, `SET ROLE r; ${FINALIZE}`)).toBe('42501');
  await world.run(3000);
  expect([...(await formats()), ...versions()]).toEqual(Array(6).fill(OLD));
  expect(await run(2, FINALIZE)).toBe('ALTER CLUSTER');
  expect([...versions(), ...(await formats())]).toEqual(Array(6).fill(NEW));
  expect(await run(3, FINALIZE)).toBe('ALTER CLUSTER');
});

it('a member of the previous release prevents finalization, although it answers', async () => {
  const { world, nodeAt, finalizeAt, formats, versions } = await startHeld(1);
  const state = { release: OLD, isVotingMember: true, isHeld: false, mayCommit: true, record: 0 };
  nodeAt(3).transport.register(MESSAGES.memberUpgrade, () => state);
  await expect(world.settle(finalizeAt(2))).rejects.toThrow(`node 3 runs version ${OLD}`);
  await world.run(3000);
  expect([...(await formats()), ...versions()]).toEqual(Array(6).fill(OLD));
});

it('a member that is down prevents finalization, which is automatic once the hold is gone', async () => {
  const { world, cluster, finalizeAt, formats, versions } = await startHeld(2);
  cluster.crash(3);
  await expect(world.settle(finalizeAt(2))).rejects.toThrow(
    'cannot finalize the upgrade: node 3 does not answer',
  );
  await world.run(3000);
  expect([...(await formats()), ...versions()]).toEqual(Array(5).fill(OLD));
  cluster.at(3).settings = {};
  await cluster.boot(3);
  await world.run(3000);
  expect([...(await formats()), ...versions()]).toEqual(Array(6).fill(NEW));
});

it('a node that is rebuilt or added during the upgrade can return too', async () => {
  const { world, cluster, formats, versions } = await startHeld(3);
  cluster.replaceDisk(2);
  await cluster.boot(2);
  await cluster.join(nodeId(1));
  await world.run(15_000);
  expect([...(await formats()), ...versions()]).toEqual(Array(8).fill(OLD));
});

it.each([1, 2])('is atomic wherever node %i crashes, with node 1 coordinating', async (victim) => {
  const outcomes = new Set<number>();
  // Each further step of the simulation moves the crash to a later moment, until one comes after the commit.
  const { world, cluster, finalizeAt, formats, versions } = await startHeld(4);
  for (let steps = 0; !outcomes.has(NEW); steps++) {
    finalizeAt(1).catch(() => undefined);
    let left = steps;
    await world.run(1000, () => left-- === 0);
    cluster.crash(victim);
    await world.run(600);
    if (versions().includes(NEW)) expect(await formats()).toEqual([NEW, NEW, NEW]);
    await cluster.boot(victim);
    await world.run(2000);
    const outcome = must(versions()[0]);
    expect([...(await formats()), ...versions()]).toEqual(Array(6).fill(outcome));
    outcomes.add(outcome);
  }
  expect(outcomes).toEqual(new Set([OLD, NEW]));
});

it('a prepared node stays prepared while the coordinator waits for another', async () => {
  const { world, cluster, nodeAt, finalizeAt, formats } = await startHeld(5);
  const finalized = finalizeAt(1);
  await world.run(1000, () => nodeAt(1).status().storedFormat === NEW);
  cluster.net.hold(nodeId(3), nodeId(1));
  await world.run(1000);
  expect(await formats()).toEqual([NEW, NEW, NEW]);
  cluster.net.heal();
  await world.settle(finalized);
});
