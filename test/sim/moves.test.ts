/** Tests nodes that join and leave, and replicas that move between them, under transactions and faults. */
import { describe, expect, it, vi } from 'vitest';
import { nodeId } from '../../base/ids.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import { addMs } from '../../base/timestamp.ts';
import { MESSAGES } from '../../cluster/protocol/peer-messages.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { withProbes } from '../../src/app/sim/probes.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from './reshaping.ts';

const SUM = 'select count(*), sum(n) from t';

describe('a range that moves', () => {
  it('moves off all its nodes during a transaction, which keeps its locks', async () => {
    const at = await Reshaping.start({ joining: 3 });
    const [holder, rival] = [await at.connect(4), await at.connect(1)];
    await at.setting.all(holder, ['begin', 'select n from t where id = 150 for update']);
    const waiting = rival.run('update t set n = n * 10 where id = 150 returning n');
    for (const range of [RIGHT, LEFT, SYSTEM]) await at.move(range, [4, 5, 6]);
    const output = await at.setting.all(holder, ['update t set n = 2 where id = 150', 'commit']);
    expect([...output, await at.world.settle(waiting)]).toEqual([
      'UPDATE 1',
      'COMMIT',
      'UPDATE 1 20',
    ]);
    await at.checkReplicas();
    expect(at.holders(RIGHT)).toEqual([4, 5, 6]);
    expect(at.node(1).clock.acceptors).toEqual({ generation: 2, members: [4, 5, 6], outgoing: [] });

    for (const { id } of at.cluster.alive()) at.cluster.crash(id);
    for (const id of [2, 5, 6]) await at.boot(id);
    await at.until(() => at.node(2).isReady);
    expect(await at.sql(2, SUM)).toBe('SELECT 1 200 219');
  });

  it('grows from one replica, and can move back to a node that it has left', async () => {
    const at = await Reshaping.start({ founders: 1, joining: 3 });
    await at.move(RIGHT, [1, 2, 3]);
    await at.move(RIGHT, [2, 3, 4]);
    await at.checkReplicas();
    await at.sql(1, 'update t set n = 2');
    await at.move(RIGHT, [1, 3, 4]);
    await at.lead(RIGHT, 1);
    expect(await at.sql(2, SUM)).toBe('SELECT 1 200 400');
    await at.checkReplicas();
  });

  it('resumes a snapshot after a network partition, and restarts it if the receiver is killed', async () => {
    const at = await Reshaping.start({ rows: 3000 });
    const reached = new Set<Probe>();
    const calls = [1, 2, 3, 4].map((id) => vi.spyOn(at.node(id).transport, 'call').mock.calls);
    const hasSentChunk = (id: number) => () =>
      calls.flat().some(([to, message]) => to === id && message === MESSAGES.snapshotChunk);
    await withProbes(reached, async () => {
      const { done } = await at.beginMove(RIGHT, [1, 2, 4]);
      await at.until(hasSentChunk(4));
      at.cutOff([4]);
      await at.world.run(3000);
      at.cluster.net.heal();
      expect(await at.world.settle(done)).toBeUndefined();
    });
    expect(reached).toContain('snapshot: a chunk was sent again');
    expect(at.replica(4, RIGHT)?.replica.installs).toBe(1);

    const { done } = await at.beginMove(RIGHT, [1, 2, 5]);
    await at.until(hasSentChunk(5));
    at.cluster.crash(5);
    expect(await at.world.settle(done)).toBe('node 5 has not caught up');
    await at.boot(5);
    await at.checkReplicas();
    expect(at.holders(RIGHT)).toEqual([1, 2, 4]);
  });

  it('is rebuilt on a node that has only some ranges and has lost its disk', async () => {
    const at = await Reshaping.start();
    await at.move(RIGHT, [3, 4, 5]);
    for (const id of [1, 4]) {
      at.cluster.replaceDisk(id);
      await at.boot(id);
      await at.until(() => at.node(id).isReady);
      expect(await at.sql(id, SUM)).toBe('SELECT 1 200 200');
    }
    await at.checkReplicas();
  });

  it('is not rebuilt a second time because of a peer that was down during the first rebuild', async () => {
    const at = await Reshaping.start({ joining: 0 });
    for (const id of [1, 2]) at.cluster.net.cut(nodeId(4), nodeId(id));
    await at.cluster.join();
    await at.world.run(500);
    at.cluster.crash(3);
    at.cluster.replaceDisk(4);
    at.cluster.net.heal();
    await at.boot(4);
    await at.until(() => at.node(4).isReady);
    await at.boot(3);
    expect(await at.world.run(1000, () => at.node(4).waitsFor !== undefined)).toBe(false);
  });

  it('is not moved if no majority would remain', async () => {
    const at = await Reshaping.start();
    await at.lead(RIGHT, 1);
    for (const id of [3, 5]) at.cluster.crash(id);
    await at.world.run(2000);
    const whyNot = async (voters: number[]) =>
      at.world.settle((await at.beginMove(RIGHT, voters)).done);
    expect(await whyNot([1, 3])).toBe('a majority of the new voters has not caught up');
    expect(await whyNot([1, 2, 5])).toBe('node 5 is down');
    expect(await whyNot([])).toBe('the range would have no replicas');
  });
});

/**
 * Delays the next survey response from node `to` to the placement controller on node `from`, until `release` is called.
 */
function holdSurvey(at: Reshaping, { from, to }: { from: number; to: number }) {
  const { transport } = at.node(from);
  const call = transport.call.bind(transport);
  let release: (() => void) | undefined;
  transport.call = async (peer, method, ...rest) => {
    const answer = await call(peer, method, ...rest);
    if (peer !== to || method.name !== 'placement.survey') return answer;
    transport.call = call;
    await new Promise<void>((resolve) => (release = resolve));
    return answer;
  };
  return { isHeld: () => release !== undefined, release: () => release?.() };
}

describe('the membership record', () => {
  it('gives distinct ids to nodes that join concurrently, and never reuses an id', async () => {
    const at = await Reshaping.start({ joining: 0 });
    const join = (via: number, peerPort: number) => at.node(via).join({ host: 'new', peerPort });
    const both = await at.world.settle(Promise.all([join(1, 1), join(2, 2)]));
    expect(both.map(({ id }) => id).sort()).toEqual([4, 5]);
    await expect(at.world.settle(join(3, 1))).rejects.toThrow(/has the address new:1/);
    const { admin, membership } = at.node(1);
    for (const { id } of both) {
      await at.world.settle(admin.decommission(id));
      await at.world.settle(admin.removeNode(id, membership.current.version - 1));
      expect(membership.peers).toContain(id);
      await at.world.settle(admin.removeNode(id, membership.current.version));
    }
    await expect(at.world.settle(admin.decommission(3))).rejects.toThrow(
      /2 nodes for the 3 replicas/,
    );
    await expect(at.world.settle(admin.recommission(5))).rejects.toThrow(
      'node 5 is no longer a member of the cluster',
    );
    expect((await at.world.settle(join(3, 1))).id).toBe(6);
    await at.until(() => membership.peers.join() === '2,3,6');
  });

  it("keeps a decommissioning node that received a replica after the controller's survey", async () => {
    const at = await Reshaping.start({ joining: 0, isPlaced: true });
    await at.lead(SYSTEM, 1);
    await at.cluster.join();
    const survey = holdSurvey(at, { from: 1, to: 2 });
    await at.until(() => survey.isHeld() && at.node(4).isReady);
    await at.move(RIGHT, [1, 3, 4]);
    await at.world.settle(at.node(1).admin.decommission(4));
    survey.release();
    await at.until(() => !at.node(1).membership.peers.includes(nodeId(4)));
    expect(at.replica(1, RIGHT)?.state.descriptor.replicas.toSorted()).toEqual([1, 2, 3]);
  });

  it('places no replica on a node that starts decommissioning during the snapshot transfer', async () => {
    const at = await Reshaping.start({ joining: 1 });
    at.cluster.at(4).storageDelayMs = () => 300;
    const { done } = await at.beginMove(RIGHT, [1, 2, 4]);
    await at.until(() => at.replica(4, RIGHT) !== undefined);
    await at.world.settle(at.node(1).admin.decommission(4));
    expect(await at.world.settle(done)).toBe('node 4 is leaving');
    expect((await at.leaderOf(RIGHT)).descriptor.replicas).toEqual([1, 2, 3]);
  });
});

/**
 * Partitions nodes 2 and 3 just as the others learn of a new acceptor set. Returns how far a gather at node 3 lags
 * behind a timestamp that the new acceptors have published.
 */
async function missedMs(rule?: Rule): Promise<number> {
  const at = await Reshaping.start();
  return withBroken(rule, async () => {
    await at.lead(SYSTEM, 1);
    await at.move(SYSTEM, [1, 4, 5]);
    await at.until(() => at.node(1).clock.acceptors.generation > 0);
    at.cutOff([2, 3]);
    await at.world.run(1000);
    const ahead = addMs(at.node(4).hlc.read(), 60_000);
    const seen = { published: 0, gathered: Infinity };
    void at
      .node(4)
      .clock.publish(ahead)
      .then(() => (seen.published = ahead));
    await at.world.run(500);
    void at
      .node(3)
      .clock.gather()
      .then((ts) => (seen.gathered = ts));
    await at.world.run(500);
    return Math.max(0, seen.published - seen.gathered);
  });
}

/**
 * Node 2 misses a replica move, which removes node 3's replica. The two nodes are then partitioned from the rest.
 * Returns those of them that lead the range.
 */
async function oldLeaders(rule?: Rule): Promise<number[]> {
  const at = await Reshaping.start();
  return withBroken(rule, async () => {
    await at.lead(RIGHT, 1);
    at.cutOff([2]);
    await at.move(RIGHT, [1, 4, 5]);
    await at.until(() => at.replica(3, RIGHT) === undefined);
    at.cluster.net.heal();
    at.cutOff([2, 3]);
    await at.world.run(10_000);
    return [2, 3].filter((id) => at.replica(id, RIGHT)?.raft.isLeader === true);
  });
}

describe('a protocol rule, enabled and disabled', () => {
  it('CLOCK-3: a gather from old acceptors does not miss what new acceptors have published', async () => {
    expect(await missedMs()).toBe(0);
    expect(await missedMs('CLOCK-3')).toBeGreaterThan(0);
  });

  it('RANGE-4: a replica that was removed does not come back to vote', async () => {
    expect(await oldLeaders()).toEqual([]);
    expect(await oldLeaders('RANGE-4')).toHaveLength(1);
  });
});

it('shows the keys of a range that has moved to nodes that are all down', async () => {
  const at = await Reshaping.start({ joining: 3 });
  await at.move(LEFT, [4, 5, 6]);
  await at.checkReplicas();
  for (const id of [4, 5]) at.cluster.crash(id);
  await at.world.run(3000);
  expect((await at.shownRanges(1))[1]).toBe('3 (0) (100) 4,5,6 no majority: nodes 4, 5 are down');
  at.cluster.crash(6);
  await at.world.run(3000);
  expect(await at.shownRanges(1)).toEqual([
    '1 <min> (0) 1,2,3 -',
    '- (0) (100) - no live replica: nodes 4, 5, 6 are down',
    '2 (100) <max> 1,2,3 -',
  ]);
});
