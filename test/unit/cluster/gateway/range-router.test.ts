/**
 * Tests which node the router asks, and how it handles replies from nodes with older range descriptors than its own.
 */
import { describe, expect, expectTypeOf, it } from 'vitest';
import { Cancellation } from '../../../../base/cancellation.ts';
import { nodeId, rangeId } from '../../../../base/ids.ts';
import type { NodeId, TxnId } from '../../../../base/ids.ts';
import type { sessionWait } from '../../../../base/waits.ts';
import { queueWait } from '../../../../cluster/leader/leader-waits.ts';
import { RecentBlockers } from '../../../../cluster/leader/recent-blockers.ts';
import { LockWaiters } from '../../../../cluster/gateway/locks/lock-waiters.ts';
import type { Key } from '../../../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../../base/span.ts';
import type { RangeDescriptor } from '../../../../cluster/protocol/range-descriptor.ts';
import { firstReplicas } from '../../../../cluster/protocol/range-descriptor.ts';
import { RangeRouter } from '../../../../cluster/gateway/routing/range-router.ts';
import type { RangeSender } from '../../../../cluster/gateway/routing/range-sender.ts';
import type { RangeReply } from '../../../../cluster/protocol/replies.ts';
import type {
  LockRequest,
  RangeRequest,
  ReserveRequest,
  Unrouted,
} from '../../../../cluster/protocol/requests.ts';
import { SimClock, SimProcess, SimWorld } from '../../../../src/app/sim/world.ts';

const MEMBERS = [nodeId(1), nodeId(2), nodeId(3)];

function descriptor(id: number, start: string, end: string, generation: number): RangeDescriptor {
  const replicas = firstReplicas(MEMBERS);
  return { rangeId: rangeId(id), generation, start: start as Key, end: end as Key, ...replicas };
}

/** Creates a router at node 1 that knows both halves of a split. `answers` gives each node's reply. */
function make(
  answers: Readonly<Record<number, RangeReply>>,
  isPartitioned = false,
): {
  readonly world: SimWorld;
  readonly router: RangeRouter;
  readonly asked: NodeId[];
} {
  const world = new SimWorld(1);
  const { env } = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const asked: NodeId[] = [];
  const sender = {
    self: nodeId(1),
    localDescriptors: () => [],
    send: (to: NodeId) => {
      asked.push(to);
      return { kind: 'reply', reply: answers[to] };
    },
  } as unknown as RangeSender;
  const router = new RangeRouter(env, sender, MEMBERS, {
    isPartitioned: () => isPartitioned,
    disks: { exhaustedIn: () => [], fullIn: () => [] },
    within: () => Promise.resolve([]),
    locate: () => Promise.resolve(undefined),
  });
  router.learn([descriptor(1, KEY_MIN, 'm', 2), descriptor(2, 'm', KEY_MAX, 2)]);
  return { world, router, asked };
}

const GET = { kind: 'describe' } as const;
const DONE: RangeReply = { kind: 'done' };

describe('the router', () => {
  it('does not resend a request that was cancelled during its pause', async () => {
    const busy: RangeReply = { kind: 'unavailable', reason: 'not serving' };
    const { world, router, asked } = make({ 1: busy, 2: DONE, 3: DONE });
    const cancellation = new Cancellation();
    const sent = router.send(router.find('x' as Key), GET, { timeoutMs: 1000, cancellation });
    cancellation.cancel();
    await expect(world.settle(Promise.resolve(sent))).rejects.toMatchObject({ code: 'cancelled' });
    expect(asked).toEqual([1]);
  });

  it('tries another node when one lacks the range or has not applied the split', async () => {
    const old: RangeReply = { kind: 'moved', descriptors: [descriptor(1, KEY_MIN, KEY_MAX, 1)] };
    const left: RangeReply = { kind: 'moved', descriptors: [descriptor(1, KEY_MIN, 'm', 2)] };
    const { world, router, asked } = make({ 1: left, 2: old, 3: DONE });
    const range = router.find('x' as Key);
    const sent = Promise.resolve(router.send(range, GET, { timeoutMs: 1000 }));
    expect(await world.settle(sent)).toEqual(DONE);
    expect(asked).toEqual([1, 2, 3]);
    // The router remembers which node answered.
    await world.settle(Promise.resolve(router.send(range, GET, { timeoutMs: 1000 })));
    expect(asked.at(-1)).toBe(3);
    expect(asked).toHaveLength(4);
  });

  it('finds the blockers of a request that waits at a leader which has not yet replied', async () => {
    const follower: RangeReply = { kind: 'notLeader', leader: nodeId(3) };
    const blockers = ['holder' as TxnId];
    const { world, router } = make({ 1: follower, 2: follower, 3: { kind: 'blockers', blockers } });
    const clock = new SimClock(world, { skewMs: 0, rate: 1 });
    const waiters = new LockWaiters(clock, router, {
      groupOf: () => undefined,
      sealsOf: () => undefined,
      txnIds: () => [],
    });
    const txn = { txnId: 'waiter' as TxnId, group: undefined };
    const waiter = waiters.add(txn, router.find('x' as Key), undefined);
    expect(await world.settle(waiters.blockersOf(waiter, false))).toEqual(blockers);
  });

  it("keeps a transaction's wait when an overlapping one ends", () => {
    const { world, router } = make({});
    const clock = new SimClock(world, { skewMs: 0, rate: 1 });
    const waiters = new LockWaiters(clock, router, {
      groupOf: () => undefined,
      sealsOf: () => undefined,
      txnIds: () => [],
    });
    const txn = { txnId: 'waiter' as TxnId, group: undefined };
    const first = waiters.add(txn, router.find('a' as Key), undefined);
    waiters.remove(waiters.add(txn, router.find('x' as Key), undefined));
    expect(waiters.of(txn.txnId)).toEqual([first]);
  });

  it('lets no request that can queue bypass the deadlock detector', () => {
    type Accepted = Parameters<RangeRouter['send' | 'sendOnce']>[1];
    expectTypeOf<Unrouted<LockRequest>>().not.toExtend<Accepted>();
    expectTypeOf<Unrouted<ReserveRequest>>().not.toExtend<Accepted>();
    expectTypeOf<'lock wait'>().not.toExtend<Parameters<typeof sessionWait>[1]>();
    const prepare = { kind: 'prepare' } as RangeRequest;
    const forever = { blockers: () => [], deadlineMs: Infinity };
    const leader = {
      recentBlockers: new RecentBlockers(new SimClock(new SimWorld(1), { skewMs: 0, rate: 1 })),
    };
    expect(() => queueWait(leader, prepare, 'lock wait', undefined, forever)).toThrow(
      'waits-for graph',
    );
  });

  it('returns a reply with newer descriptors to the caller, and caches them', async () => {
    const newer: RangeReply = {
      kind: 'moved',
      descriptors: [descriptor(2, 'm', 's', 3), descriptor(3, 's', KEY_MAX, 3)],
    };
    const { world, router } = make({ 1: newer, 2: DONE, 3: DONE });
    const range = router.find('x' as Key);
    const sent = Promise.resolve(router.send(range, GET, { timeoutMs: 1000 }));
    expect(await world.settle(sent)).toEqual(newer);
    expect(router.find('x' as Key).rangeId).toBe(3);
  });

  it('stops looking for a leader when its node is partitioned', async () => {
    const nobody: RangeReply = { kind: 'notLeader', leader: undefined };
    const answers = { 1: nobody, 2: nobody, 3: nobody };
    for (const isPartitioned of [false, true]) {
      const { world, router, asked } = make(answers, isPartitioned);
      const range = router.find('x' as Key);
      const sent = Promise.resolve(router.send(range, GET, { timeoutMs: 1000 }));
      await expect(world.settle(sent)).rejects.toThrow('no leader can be reached');
      if (isPartitioned) expect(asked).toHaveLength(1);
      else expect(asked.length).toBeGreaterThan(10);
    }
  });

  it('routes an unknown key to the adjacent known range', () => {
    const { router } = make({});
    router.learn([descriptor(1, KEY_MIN, 'c', 3), descriptor(3, 'c', 'f', 3)]);
    // The owner of 'g' is unknown, so the router guesses the range before the gap: first range 3, and range 4 once that
    // has split off.
    expect(router.find('g' as Key)).toMatchObject({ rangeId: 3, generation: 0 });
    router.learn([descriptor(3, 'c', 'd', 4), descriptor(4, 'd', 'f', 4)]);
    expect(router.find('g' as Key)).toMatchObject({ rangeId: 4, generation: 0, end: 'm' });
    expect(router.find('x' as Key)).toMatchObject({ rangeId: 2, generation: 2 });
  });
});
