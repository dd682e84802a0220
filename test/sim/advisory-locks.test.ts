/**
 * Tests session-level advisory locks under leader changes, crashes and network partitions. Two sessions must never both
 * believe that they hold the same exclusive lock.
 */
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { KvAdvisoryLock } from '../../base/kv/kv-advisory-lock.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { Setting } from './setting.ts';

const NAME = '\x01advisory';
const { signal } = new AbortController();
const NOW = { wait: 'nowait', timeoutMs: 0, signal } as const;
const WAIT = { wait: 'block', timeoutMs: 0, signal } as const;
/** Maximum time until a waiter gets a lock that a session on a dead node held. */
const DEAD_MS = 12_000;

interface Holder {
  readonly hold: KvAdvisoryLock;
  /** Virtual time at which the session was told that it had lost the lock. */
  lostMs: number | undefined;
}

function holder(setting: Setting, node: number): Holder {
  const kv = must(setting.cluster.kv(node));
  const options = { group: {}, processId: node };
  const made: Holder = {
    hold: kv.advisoryLock(NAME, { ...options, onLost: () => (made.lostMs = setting.world.nowMs) }),
    lostMs: undefined,
  };
  return made;
}

/** Returns an object that will record the virtual time at which `work` resolves, or its error code if it rejects. */
function noted(setting: Setting, work: Promise<unknown>): { atMs?: number; code?: string } {
  const note: { atMs?: number; code?: string } = {};
  work.then(
    () => (note.atMs = setting.world.nowMs),
    (error: unknown) => (note.code = error instanceof KvError ? error.code : String(error)),
  );
  return note;
}

describe("a session's advisory lock", () => {
  it("survives the leader's crash, and passes to a waiter on release", async () => {
    const setting = await Setting.start(1);
    const { world, cluster, leader, others } = setting;
    const [one, two] = others.map((node) => holder(setting, node));
    await world.settle(must(one).hold.acquire('update', NOW));
    const waiting = noted(setting, must(two).hold.acquire('update', WAIT));
    await world.run(500);
    cluster.crash(leader);
    await world.run(30_000);
    const tried = noted(setting, holder(setting, others[1]).hold.acquire('share', NOW));
    await world.run(3000);
    expect([waiting.atMs, must(one).lostMs, tried.code]).toEqual([
      undefined,
      undefined,
      'lock_not_available',
    ]);
    await world.settle(must(one).hold.release());
    await world.run(1000);
    expect(waiting.atMs).toBeDefined();
  });

  it('is freed soon after its node crashes, or immediately when the node restarts', async () => {
    const setting = await Setting.start(2);
    const { world, cluster, others } = setting;
    const dying = holder(setting, others[0]);
    await world.settle(dying.hold.acquire('update', NOW));
    const diedMs = world.nowMs;
    cluster.crash(others[0]);
    const next = holder(setting, others[1]);
    const waiting = noted(setting, next.hold.acquire('update', WAIT));
    await world.run(DEAD_MS);
    expect(must(waiting.atMs) - diedMs).toBeGreaterThan(6000);
    await cluster.boot(others[0]);
    await world.run(5000);
    cluster.crash(others[1]);
    const third = holder(setting, others[0]);
    const again = noted(setting, third.hold.acquire('update', WAIT));
    await cluster.boot(others[1]);
    await world.run(5000);
    expect(again.atMs).toBeDefined();
  });

  it('is kept when its node acquired and released another lock a few seconds earlier', async () => {
    const setting = await Setting.start(6);
    const { world, others } = setting;
    const first = holder(setting, others[0]);
    await world.settle(first.hold.acquire('update', NOW));
    await world.settle(first.hold.release());
    await world.run(5500);
    const second = holder(setting, others[0]);
    await world.settle(second.hold.acquire('update', NOW));
    await world.run(20_000);
    expect(second.lostMs).toBeUndefined();
  });

  it("passes to another session only after the partitioned holder's session is terminated", async () => {
    const setting = await Setting.start(3);
    const { world, cluster, leader, others } = setting;
    const alone = holder(setting, others[0]);
    await world.settle(alone.hold.acquire('update', NOW));
    for (const node of [leader, others[1]]) {
      cluster.net.cut(cluster.at(others[0]).id, cluster.at(node).id);
    }
    const waiting = noted(setting, holder(setting, others[1]).hold.acquire('update', WAIT));
    await world.run(DEAD_MS);
    expect(must(alone.lostMs)).toBeLessThan(must(waiting.atMs));
  });

  it('is not released by a delayed release from an earlier holder', async () => {
    const setting = await Setting.start(3);
    const { world, cluster, leader, others } = setting;
    const [old, next] = [holder(setting, others[0]), holder(setting, others[1])];
    await world.settle(old.hold.acquire('update', NOW));
    cluster.net.isolate(cluster.at(others[0]).id);
    await world.settle(next.hold.acquire('update', WAIT));
    cluster.net.heal();
    await world.run(3000);
    await world.settle(old.hold.release());
    cluster.crash(leader);
    await world.run(5000);
    const tried = holder(setting, others[0]).hold.acquire('update', NOW);
    await expect(world.settle(tried)).rejects.toMatchObject({ code: 'lock_not_available' });
  });

  it('is not taken over by a session that found the previous holder dead', async () => {
    const setting = await Setting.start(3);
    const { world, cluster, leader, others } = setting;
    const [first, next] = [holder(setting, others[0]), holder(setting, others[0])];
    await world.settle(first.hold.acquire('update', NOW));
    cluster.crash(leader);
    await world.run(5000);
    // A third session finds the first session's lock record. Delay its request that asks whether that session is still
    // alive.
    const { transport } = must(cluster.at(others[1]).node);
    const call = transport.call.bind(transport);
    let goOn: (() => void) | undefined;
    vi.spyOn(transport, 'call').mockImplementation(async (to, method, ...rest) => {
      if (method.name === 'hold.there' && goOn === undefined) {
        await new Promise<void>((resolve) => (goOn = resolve));
      }
      return call(to, method, ...rest);
    });
    noted(setting, holder(setting, others[1]).hold.acquire('update', NOW));
    await world.run(1000, () => goOn !== undefined);
    await world.settle(first.hold.release());
    await world.settle(next.hold.acquire('update', NOW));
    must(goOn)();
    await world.run(1000);
    expect(await world.settle(must(cluster.kv(others[0])).listAdvisoryLocks())).toMatchObject([
      { processId: others[0] },
    ]);
  });

  it('is kept as long as a majority is reachable, even if the leader is not', async () => {
    const setting = await Setting.start(4);
    const { world, cluster, leader, others } = setting;
    const half = holder(setting, others[0]);
    await world.settle(half.hold.acquire('update', NOW));
    cluster.net.cut(cluster.at(others[0]).id, cluster.at(leader).id);
    const waiting = noted(setting, holder(setting, leader).hold.acquire('update', WAIT));
    await world.run(60_000);
    expect([half.lostMs, waiting.atMs]).toEqual([undefined, undefined]);
  });

  it('is treated as lost by a node whose machine was suspended', async () => {
    const setting = await Setting.start(5);
    const { world, cluster, others } = setting;
    const asleep = holder(setting, others[0]);
    await world.settle(asleep.hold.acquire('update', NOW));
    const machine = cluster.at(others[0]);
    machine.process?.pause();
    machine.clock.suspend();
    const waiting = noted(setting, holder(setting, others[1]).hold.acquire('update', WAIT));
    await world.run(20_000);
    expect([asleep.lostMs, typeof waiting.atMs]).toEqual([undefined, 'number']);
    machine.clock.wake();
    machine.process?.resume();
    await world.run(1500);
    expect(asleep.lostMs).toBeDefined();
  });
});
