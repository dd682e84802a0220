/**
 * Regression tests for bugs that the simulator found. Any change in timing makes a seed produce a different run, so
 * each test forces its situation directly and asserts that the matching coverage probe was reached.
 */
import { expect, it, vi } from 'vitest';
import { RangeDirectory } from '../../cluster/gateway/routing/range-directory.ts';
import type { RangeDescriptor } from '../../cluster/protocol/range-descriptor.ts';
import { firstReplicas } from '../../cluster/protocol/range-descriptor.ts';
import { FrameWindow } from '../../cluster/transport/frame-window.ts';
import { must } from '../../base/assert.ts';
import { makeAttemptId, nodeId, rangeId } from '../../base/ids.ts';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import { KEY_MAX, KEY_MIN, key } from '../../base/span.ts';
import { withProbes } from '../../src/app/sim/probes.ts';
import { ReplicaBench } from '../support/replica-bench.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from './reshaping.ts';

async function expectToReach(probe: Probe, run: () => void | Promise<void>): Promise<void> {
  const reached = new Set<Probe>();
  await withProbes(reached, async () => run());
  expect([...reached]).toContain(probe);
}

it('a router sends requests for unknown keys to the currently adjacent range', async () => {
  const nodes = [nodeId(1)];
  const range = (id: number, start: string, end: string, generation: number): RangeDescriptor => {
    const span = { start: key(start), end: key(end) };
    return { rangeId: rangeId(id), generation, ...span, ...firstReplicas(nodes) };
  };
  const directory = new RangeDirectory(nodes);
  directory.learn([range(3, 'c', 'f', 3)]);
  expect(directory.find(key('g'))).toMatchObject({ rangeId: 3, generation: 0 });
  await expectToReach('router: a guessed descriptor was redirected to a new neighbor', () => {
    directory.learn([range(3, 'c', 'd', 4), range(4, 'd', 'f', 4)]);
    expect(directory.find(key('g'))).toMatchObject({ rangeId: 4, generation: 0 });
  });
});

it('a late frame from a dead process does not block frames from the restarted one', async () => {
  const [dead, living] = [7, 8];
  const window = new FrameWindow();
  window.takeNew(living, 1);
  window.takeNew(dead, 900);
  await expectToReach('transport: frames from two incarnations of a peer were interleaved', () => {
    expect([window.takeNew(living, 2), window.takeNew(living, 1)]).toEqual([true, false]);
  });
});

it('a deposed leader rejects a request that waits for its log, instead of retrying immediately', async () => {
  const bench = await ReplicaBench.open();
  await bench.lead();
  const attemptId = makeAttemptId(bench.hlc.read(), nodeId(1), 1);
  const span = { start: KEY_MIN, end: KEY_MAX };
  const vote = { kind: 'vote', attemptId, anchor: key('a'), span } as const;
  // The first vote request proposes an abort marker, which the second request has to wait for.
  void bench.ask(vote);
  // Raft has stepped down, but the replica has not been notified yet. A retry would loop without yielding.
  vi.spyOn(bench.replica.raft, 'propose')
    .mockReturnValueOnce(undefined)
    .mockImplementation(() => expect.unreachable('the request was retried'));
  await expectToReach('leader: deposed while a request waited for its log', async () => {
    expect(await bench.ask(vote)).toMatchObject({ kind: 'unavailable' });
  });
});

it('a range is not installed from a snapshot while its split is only in memory', async () => {
  const newborn = 4;
  const at = await Reshaping.start({ joining: 0 });
  for (const range of [SYSTEM, LEFT, RIGHT]) await at.lead(range, 1);
  await at.world.settle(at.node(3).store.checkpoints.takeNext());
  await at.sql(1, 'alter table t split at values (150)');
  await at.until(() => at.replica(3, newborn) !== undefined);
  await at.lead(newborn, 1);
  await expectToReach('snapshot: refused until a checkpoint records a split or merge', async () => {
    const replica = must(at.replica(3, newborn));
    replica.abandonData();
    await at.until(() => replica.hasData);
    expect(at.node(3).store.checkpoints.hasUnrecorded).toBe(false);
    // Without a checkpoint of the split, this restart would replay it and create the installed range again.
    at.cluster.crash(3);
    await at.boot(3);
    await at.checkReplicas();
    expect(await at.sql(3, 'select count(*) from t')).toBe('SELECT 1 200');
  });
});
