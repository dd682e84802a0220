/**
 * Tests session-level advisory locks under leader changes, crashes and network partitions. Two sessions must never both
 * believe that they hold the same exclusive lock.
 */
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { KvAdvisoryLock } from '../../base/kv/kv-advisory-lock.ts';
import { ADVISORY_LOCKS_SPAN } from '../../base/kv/keyspace.ts';
import { KvError, ignoreKvError } from '../../base/kv/kv-errors.ts';
import { AdvisoryLockAnnouncer } from '../../cluster/gateway/locks/advisory-lock-announcer.ts';
import { WITNESSED_MAX } from '../../cluster/gateway/locks/announced-locks.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { Setting } from './setting.ts';
import { scaledSeeds } from '../support/property-runs.ts';

const NAME = '\x01advisory';
const OTHER = '\x01another!';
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

function holder(setting: Setting, node: number, name = NAME): Holder {
  const kv = must(setting.cluster.kv(node));
  const options = { group: {}, processId: node };
  const made: Holder = {
    hold: kv.advisoryLock(name, { ...options, onLost: () => (made.lostMs = setting.world.nowMs) }),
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
    loseLockTable(setting);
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

/** Makes the leader forget its lock table, as a failover does. Only the claims then exclude other sessions. */
function loseLockTable({ cluster }: Setting): void {
  for (const { node } of cluster.alive())
    for (const { replica } of node?.store.groups() ?? [])
      for (const { id } of cluster.machines) replica.leaderState?.locks.releaseNode(id);
}

/** Returns whether a new session gets the lock at once. It releases the lock again. */
async function isFree(setting: Setting, node: number, name = NAME): Promise<boolean> {
  const { hold } = holder(setting, node, name);
  const code = await setting.world.settle(
    hold.acquire('update', NOW).catch((error: unknown) => (error as KvError).code),
  );
  expect([undefined, 'lock_not_available']).toContain(code);
  await setting.world.settle(hold.release());
  return code === undefined;
}

describe('restarts', () => {
  it('of the other nodes do not end a holder whose node was once presumed dead', async () => {
    const setting = await Setting.start(16);
    const { world, cluster, leader, others } = setting;
    await world.settle(holder(setting, others[0]).hold.acquire('update', NOW));
    cluster.net.isolate(cluster.at(others[0]).id);
    await world.run(10_000);
    expect(await isFree(setting, leader)).toBe(true);
    cluster.net.heal();
    await world.run(2000);
    const healthy = holder(setting, others[0], OTHER);
    await world.settle(healthy.hold.acquire('update', NOW));
    for (const node of [leader, others[1]]) {
      await world.run(2500);
      cluster.crash(node);
      await cluster.boot(node);
    }
    await world.run(3000);
    expect(healthy.lostMs).toBeUndefined();
  });

  it('of the other nodes do not hide that a suspended node was presumed dead again', async () => {
    const setting = await Setting.start(17);
    const { world, cluster, leader, others } = setting;
    const machine = cluster.at(others[0]);
    for (const restarted of [[], [leader, others[1]]]) {
      const asleep = holder(setting, others[0]);
      await world.settle(asleep.hold.acquire('update', WAIT));
      await world.run(1500);
      machine.process?.pause();
      machine.clock.suspend();
      for (const node of restarted) cluster.crash(node);
      for (const node of restarted) await cluster.boot(node);
      await world.run(12_000);
      expect(await isFree(setting, leader)).toBe(true);
      machine.clock.wake();
      machine.process?.resume();
      await world.run(2500);
      expect(asleep.lostMs).toBeDefined();
      await world.settle(asleep.hold.release());
    }
  });
});

describe('a clean stop', () => {
  async function startAgain(setting: Setting, nodes: readonly number[]): Promise<void> {
    const { cluster, world } = setting;
    for (const node of nodes) await cluster.boot(node);
    const isReady = (): boolean => nodes.every((node) => cluster.at(node).node?.isReady === true);
    expect(await world.run(4000, isReady)).toBe(true);
  }

  it.each([
    { order: [1, 2, 3], started: [2, 3] },
    { order: [2, 1, 3], started: [2, 3] },
    { order: [2, 3, 1], started: [2, 3] },
    { order: [5, 4, 3, 2, 1], started: [3, 4, 5] },
    { order: [1, 2, 3, 4, 5], started: [1, 2, 3] },
  ])('of $order leaves free locks available to $started', async ({ order, started }) => {
    const setting = await Setting.start(18, {}, order.length);
    for (const node of order) await isFree(setting, node);
    // The last node keeps its registration, because it still has a lock when the majority stops.
    await setting.world.settle(
      holder(setting, must(order.at(-1)), OTHER).hold.acquire('share', NOW),
    );
    await setting.world.run(100);
    for (const node of order) await setting.cluster.stop(node);
    await startAgain(setting, started);
    // These processes take no lock, and pass on what the earlier ones knew.
    for (const node of started) await setting.cluster.stop(node);
    await startAgain(setting, started);
    for (const node of started) expect(await isFree(setting, node)).toBe(true);
  });

  it.each([[[1, 2]], [[2, 1]]])(
    'of %j frees a lock that node 3 has seen before its stop',
    async (order) => {
      const setting = await Setting.start(19);
      const { world, cluster } = setting;
      const { hold } = holder(setting, 1);
      await world.settle(hold.acquire('update', NOW));
      await world.run(100);
      await cluster.stop(3);
      void hold.release();
      await world.run(1);
      for (const node of order) await cluster.stop(node);
      await startAgain(setting, [2, 3]);
      expect(await isFree(setting, 3)).toBe(true);
    },
  );

  it('of a node that has never seen a lock blocks none later', async () => {
    const setting = await Setting.start(20);
    await setting.cluster.stop(3);
    await setting.world.settle(holder(setting, 1, OTHER).hold.acquire('update', NOW));
    await setting.world.run(100);
    for (const node of [2, 1]) await setting.cluster.stop(node);
    await startAgain(setting, [2, 3]);
    expect(await isFree(setting, 3)).toBe(true);
  });

  it('frees a lock although a witness misses the release', async () => {
    const setting = await Setting.start(23);
    const { world, cluster, leader, others } = setting;
    const { hold } = holder(setting, others[0]);
    await world.settle(hold.acquire('update', NOW));
    await world.run(100);
    cluster.net.cut(cluster.at(others[0]).id, cluster.at(others[1]).id);
    void hold.release();
    await cluster.stop(others[0]);
    expect(await isFree(setting, leader)).toBe(true);
  });

  it('saves nothing that an outdated copy of the directory would use', async () => {
    const setting = await Setting.start(22);
    const { world, cluster } = setting;
    const own = () => must(cluster.at(3).node)['ownMembership'];
    await cluster.stop(3);
    const copy = cluster.copyDisk(3);
    await startAgain(setting, [3]);
    await world.run(1000);
    expect(own().savedWitness).toBeDefined();
    cluster.crash(3);
    cluster.replaceDisk(3, copy);
    await cluster.boot(3);
    for (const isVoting of [false, true]) {
      expect(await world.run(20_000, () => own().isVotingMember === isVoting)).toBe(true);
      expect(own().savedWitness).toBeUndefined();
    }
  });

  it('that follows a first lock at once leaves no trace of it', async () => {
    const setting = await Setting.start(18, {}, 5);
    for (const node of [1, 2, 3, 4, 5]) await isFree(setting, node);
    await setting.world.settle(holder(setting, 4, OTHER).hold.acquire('share', NOW));
    await setting.world.run(100);
    for (const node of [1, 2, 3, 4, 5]) await setting.cluster.stop(node);
    await startAgain(setting, [1, 2, 3]);
    expect(await isFree(setting, 1)).toBe(true);
  });

  it.each([false, true])('keeps a held lock exclusive (then a crash: %s)', async (hasCrash) => {
    const setting = await Setting.start(21);
    const { world, cluster } = setting;
    const acquire = (): Promise<void> =>
      world.settle(holder(setting, 1).hold.acquire('update', NOW));
    await (hasCrash
      ? world.settle(holder(setting, 1, '\x01a third!').hold.acquire('share', NOW))
      : acquire());
    await world.run(100);
    if (!hasCrash) cluster.net.isolate(cluster.at(1).id);
    for (const node of [2, 3]) await cluster.stop(node);
    if (hasCrash) {
      // What the nodes have saved lacks this lock.
      await startAgain(setting, [2, 3]);
      await acquire();
      cluster.net.isolate(cluster.at(1).id);
      for (const node of [2, 3]) cluster.crash(node);
    }
    await startAgain(setting, [2, 3]);
    expect([await isFree(setting, 2), await isFree(setting, 2, OTHER)]).toEqual([false, !hasCrash]);
  });
});

describe('an announced lock', () => {
  it.each([
    [undefined, false],
    ['ADVISORY-1', true],
  ] as const)('outlasts a restart of all other witnesses (broken: %s)', async (rule, isTaken) => {
    const setting = await Setting.start(7);
    const { world, cluster, leader, others } = setting;
    await world.settle(holder(setting, others[0]).hold.acquire('update', NOW));
    cluster.net.isolate(cluster.at(others[0]).id);
    for (const node of [leader, others[1]]) cluster.crash(node);
    for (const node of [leader, others[1]]) await cluster.boot(node);
    await world.run(3000);
    expect(await withBroken(rule, () => isFree(setting, leader))).toBe(isTaken);
    await world.run(8000);
    expect(await isFree(setting, leader)).toBe(true);
  });

  it.each([
    [undefined, false],
    ['ADVISORY-1 early', true],
  ] as const)('excludes a waiter that it has overtaken (broken: %s)', async (rule, isTaken) => {
    const setting = await Setting.start(8);
    const { world, cluster, leader, others } = setting;
    for (const node of [leader, others[0]]) await isFree(setting, node);
    const { transport } = must(cluster.at(others[0]).node);
    const call = transport.call.bind(transport);
    let goOn: (() => void) | undefined;
    vi.spyOn(transport, 'call').mockImplementation(async (to, method, ...rest) => {
      if (method.name === 'range' && goOn === undefined)
        await new Promise<void>((resolve) => (goOn = resolve));
      return call(to, method, ...rest);
    });
    await withBroken(rule, async () => {
      const slow = noted(setting, holder(setting, others[0]).hold.acquire('update', WAIT));
      await world.run(10);
      await world.settle(holder(setting, leader).hold.acquire('update', NOW));
      loseLockTable(setting);
      must(goOn)();
      await world.run(500);
      expect(slow.atMs !== undefined).toBe(isTaken);
    });
  });

  it.each([
    [undefined, false],
    ['ADVISORY-2', true],
  ] as const)('and a record exclude each other (broken: %s)', async (rule, isTaken) => {
    const setting = await Setting.start(9);
    const { world, cluster, others } = setting;
    const [behind, ahead] = others;
    const { transport } = must(cluster.at(behind).node);
    vi.spyOn(AdvisoryLockAnnouncer.prototype, 'isPreferred', 'get').mockReturnValueOnce(false);
    const calls = vi.spyOn(transport, 'call');
    await world.settle(holder(setting, behind).hold.acquire('update', NOW));
    expect(calls.mock.calls.map(([, { name }]) => name)).not.toContain('hold.announce');
    await world.settle(holder(setting, ahead, OTHER).hold.acquire('update', NOW));
    loseLockTable(setting);
    expect(await withBroken(rule, () => isFree(setting, ahead))).toBe(isTaken);
    expect(await isFree(setting, behind, OTHER)).toBe(false);
  });

  it('outlasts a change of the acceptors', async () => {
    const setting = await Setting.start(10, {}, 1);
    const { world, cluster } = setting;
    const first = holder(setting, 1);
    await world.settle(first.hold.acquire('update', NOW));
    for (let count = 0; count < 2; count++) await cluster.join();
    const haveChanged = (): boolean =>
      cluster.machines.every(({ node }) => {
        const acceptors = node?.clock.acceptors;
        return acceptors?.members.length === 3 && acceptors.outgoing.length === 0;
      });
    expect(await world.run(20_000, haveChanged)).toBe(true);
    loseLockTable(setting);
    expect([await isFree(setting, 3), await isFree(setting, 3, OTHER)]).toEqual([false, true]);
    expect(first.lostMs).toBeUndefined();
  });

  it('is listed while its node is down, and delays no other lock', async () => {
    const setting = await Setting.start(11);
    const { world, cluster, leader, others } = setting;
    await isFree(setting, others[0], OTHER);
    await world.settle(holder(setting, others[0]).hold.acquire('share', NOW));
    // As in a rolling restart, a witness has lost its memory shortly before.
    cluster.crash(others[1]);
    await cluster.boot(others[1]);
    await world.run(2500);
    cluster.crash(others[0]);
    await world.run(1500);
    expect([await isFree(setting, leader, OTHER), await isFree(setting, leader)]).toEqual([
      true,
      false,
    ]);
    expect(await world.settle(must(cluster.kv(leader)).listAdvisoryLocks())).toEqual([
      { name: NAME, strength: 'share', processId: others[0] },
    ]);
  });

  it('excludes others when its node has more locks than a witness keeps', async () => {
    const setting = await Setting.start(12);
    const { world, leader, others } = setting;
    await world.settle(holder(setting, leader).hold.acquire('update', NOW));
    await world.run(1100);
    const more = Array.from({ length: WITNESSED_MAX.usual }, (_, i) =>
      holder(setting, leader, `\x02${String(i).padStart(8)}`).hold.acquire('update', NOW),
    );
    await world.settle(Promise.all(more));
    loseLockTable(setting);
    expect([await isFree(setting, others[0]), await isFree(setting, others[0], OTHER)]).toEqual([
      false,
      true,
    ]);
  });

  it('leaves no registration behind', async () => {
    const setting = await Setting.start(13, {}, 1);
    const { world, cluster } = setting;
    await isFree(setting, 1);
    await world.run(62_000);
    const txn = must(cluster.kv(1)).begin({ txnMaxBytes: 0, signal });
    const rows = Promise.resolve(txn.scan(ADVISORY_LOCKS_SPAN, undefined).next());
    expect(await world.settle(rows)).toBeUndefined();
  });

  it.each(scaledSeeds(2, 14))('is exclusive under random faults, seed %i', async (seed) => {
    const setting = await Setting.start(seed);
    const { world, cluster } = setting;
    const { random } = world;
    const held = new Map<Holder, { node: number; name: string; strength: string }>();
    const [violations, state] = [[] as string[], { grants: 0, isOver: false }];
    const pause = (maxMs: number): Promise<void> =>
      new Promise((resolve) => void world.after(random.next() * maxMs, resolve));
    const work = async (node: number): Promise<void> => {
      const started = cluster.at(node).node;
      while (!state.isOver && cluster.at(node).node === started) {
        const name = random.next() < 0.5 ? NAME : OTHER;
        const own = holder(setting, node, name);
        for (let steps = random.int(1, 2); steps > 0; steps--) {
          const strength = random.next() < 0.5 ? 'share' : 'update';
          const how = random.next() < 0.5 ? NOW : { ...WAIT, timeoutMs: 200 };
          if (cluster.at(node).node !== started) return;
          if (held.get(own)?.strength === 'update') {
            held.set(own, { node, name, strength: 'share' });
            await own.hold.downgrade().catch(ignoreKvError);
          } else if (await own.hold.acquire(strength, how).then(() => true, ignoreKvError)) {
            if (cluster.at(node).node !== started) return;
            state.grants++;
            held.set(own, { node, name, strength });
            for (const [other, lock] of held) {
              const excludes = lock.name === name && [strength, lock.strength].includes('update');
              if (other !== own && other.lostMs === undefined && excludes)
                violations.push(`nodes ${node} and ${lock.node} at ${world.nowMs}`);
            }
          }
          await pause(40);
        }
        held.delete(own);
        await own.hold.release();
      }
    };
    // With an odd seed, one node writes records too.
    Object.assign(must(cluster.kv(1)).shortcuts, { 'announced-locks': seed % 2 === 0 });
    cluster.net.faults = { lossRate: 0.003, duplicateRate: 0.02, delayMinMs: 0.1, delayMaxMs: 8 };
    for (const node of [1, 1, 2, 2, 3, 3]) void work(node);
    for (let round = 1; round <= 200; round++) {
      loseLockTable(setting);
      await world.run(20);
      if (round % 80 !== 0) continue;
      const node = random.int(2, 3);
      cluster.crash(node);
      for (const [each, lock] of held) if (lock.node === node) held.delete(each);
      await cluster.boot(node);
      void work(node);
    }
    state.isOver = true;
    expect([violations, cluster.fatal]).toEqual([[], []]);
    expect(state.grants).toBeGreaterThan(15);
  });
});
