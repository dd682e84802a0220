/** Checks the background traffic and the failure detection of large clusters, and what they spread by gossip. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import { nodeId } from '../../base/ids.ts';
import { unixMsOf } from '../../base/timestamp.ts';
import { MESSAGES } from '../../cluster/protocol/peer-messages.ts';
import type { RangeReply } from '../../cluster/protocol/replies.ts';
import { DiskMonitor } from '../../cluster/space/disk-monitor.ts';
import { Distances } from '../../cluster/transport/distances.ts';
import { PING_MS, SILENT_MS } from '../../cluster/transport/peer-monitor.ts';
import type { SqlError } from '../../sql/errors/sql-error.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { Traffic } from './spread-cluster.ts';
import { SpreadCluster } from './spread-cluster.ts';
import type { GossipPing } from '../../cluster/protocol/bodies/gossip.ts';

/** The longest time until a node notices silence, if it pings the peer itself. The last term is the sampling step. */
const NOTICE_MS = SILENT_MS + PING_MS + 10;

afterEach(() => vi.restoreAllMocks());

/** Nine nodes with two neighbors each, so that the overlay is a ring. Row `r` is led by node `r + 1`. */
function startRing(): Promise<SpreadCluster> {
  return SpreadCluster.start({ size: 9, rangesPerNode: 1, settings: { gossipNeighbors: 2 } });
}

const ids = (...numbers: number[]): NodeId[] => numbers.map(nodeId);

function cut({ cluster }: SpreadCluster, from: number, to: number): void {
  cluster.net.cut(nodeId(from), nodeId(to));
}

/** Pauses a node, as if its machine had vanished. Returns the time until every other node has noticed. */
function noticeMs(at: SpreadCluster, dead: number): Promise<number> {
  at.cluster.at(dead).process?.pause();
  return at.until(() => at.allSee(at.others(dead), ids(dead), 'down'), 10);
}

/** Returns how far the closed timestamps of a node's replicas are behind its clock. */
function closedLagMs(at: SpreadCluster, id: number): number {
  const { kv } = at.node(id);
  return unixMsOf(kv.now()) - unixMsOf(kv.closedTime());
}

it('an idle node among 48 sends at most twice as much as one among 6, and a dead node is noticed as fast', async () => {
  const measure = async (size: number): Promise<{ mean: Traffic; busiest: Traffic }> => {
    const at = await SpreadCluster.start({ size, rangesPerNode: 2 });
    const traffic = await at.traffic(4);
    for (const id of at.ids) at.node(id).placement.stop();
    const terms = at.terms();
    expect(await noticeMs(at, size - 1)).toBeLessThanOrEqual(NOTICE_MS);
    // No other node is taken for dead, and only the dead node's ranges elect a leader.
    await at.world.run(2000);
    expect(at.allSee(at.others(size - 1), at.others(size - 1), 'up')).toBe(true);
    const rows = [...terms.keys()];
    expect(rows.filter((row) => at.terms()[row] !== terms[row])).toEqual(
      rows.filter((row) => at.votersOf(row)[0] === size - 1),
    );
    const of = (summary: (values: number[]) => number): Traffic => ({
      messages: summary(traffic.map(({ messages }) => messages)),
      bytes: summary(traffic.map(({ bytes }) => bytes)),
    });
    const mean = of((values) => values.reduce((a, b) => a + b) / size);
    return { mean, busiest: of((values) => Math.max(...values)) };
  };
  const [small, large] = [await measure(6), await measure(48)];
  for (const node of ['mean', 'busiest'] as const) {
    expect(large[node].messages, node).toBeLessThanOrEqual(2 * small[node].messages);
    expect(large[node].bytes, node).toBeLessThanOrEqual(2 * small[node].bytes);
  }
});

describe('the failure detector of a sparse overlay', () => {
  it('finds all nodes behind a partition, and those that come back', async () => {
    const at = await startRing();
    const [near, far] = [ids(1, 2, 3, 4, 5), ids(6, 7, 8, 9)];
    for (const one of near) {
      for (const other of far) {
        cut(at, one, other);
        cut(at, other, one);
      }
    }
    // Nodes 7 and 8 have no neighbor on the other side.
    const isSplit = (): boolean => at.allSee(near, far, 'down') && at.allSee(far, near, 'down');
    expect(await at.until(isSplit)).toBeLessThan(2 * SILENT_MS);
    expect([at.allSee(near, near, 'up'), at.allSee(far, far, 'up')]).toEqual([true, true]);
    await at.until(() => far.every((id) => at.node(id).isPartitioned));
    at.cluster.net.heal();
    expect(await at.until(() => at.allSee(at.ids, at.ids, 'up'))).toBeLessThanOrEqual(3 * PING_MS);
    expect(await at.sql(7, 'UPDATE t SET n = 1 RETURNING id')).toHaveLength(9);
  });

  it('finds an idle link that loses frames in one direction', async () => {
    const at = await startRing();
    cut(at, 4, 8);
    await at.until(() => at.allSee(ids(4, 8), ids(4, 8), 'down'));
    await at.world.run(2000);
    expect(at.allSee(ids(4, 8), ids(4, 8), 'down')).toBe(true);
    expect(at.allSee(at.others(4, 8), at.ids, 'up')).toBe(true);
    // Node 4 now reaches fewer nodes than its followers, so one of them takes over for the clients of node 8.
    await at.until(() => ![4, undefined].includes(at.leaderOf(3)));
    expect(await at.sql(8, 'UPDATE t SET n = 1 WHERE id = 3 RETURNING n')).toEqual([['1']]);
    at.cluster.net.heal();
    await at.until(() => at.allSee(at.ids, at.ids, 'up'));
  });

  it('gives up the calls and the locks of a distant node as fast as those of a neighbor', async () => {
    const at = await startRing();
    const client = await at.connect(8);
    await at.world.settle(client.query('BEGIN; SELECT * FROM t WHERE id = 3 FOR UPDATE'));
    cut(at, 8, 4);
    const fromMs = at.world.nowMs;
    const call = at.node(4).transport.call(nodeId(8), MESSAGES.peerEcho, null, { timeoutMs: 9000 });
    await expect(at.world.settle(call)).rejects.toMatchObject({ code: 'peer_down' });
    expect(at.world.nowMs - fromMs).toBeLessThanOrEqual(NOTICE_MS);
    expect(await at.sql(1, 'SELECT n FROM t WHERE id = 3 FOR UPDATE NOWAIT')).toEqual([['0']]);
  });

  it('acknowledges the items of a node that has replaced its failed neighbor', async () => {
    const settings = { gossipNeighbors: 4 };
    const at = await SpreadCluster.start({ size: 9, rangesPerNode: 1, settings });
    const { transport } = at.node(6);
    // Node 6 stays audible, so node 2 never has a reason to ask it for a reply.
    const talk = (): void => {
      transport.cast(nodeId(2), MESSAGES.rangesMissed, true);
      at.world.after(PING_MS / 2, talk);
    };
    talk();
    await noticeMs(at, 5);
    await at.world.run(4 * PING_MS);
    const sent = vi.spyOn(at.node(2).transport, 'cast');
    await at.world.run(8 * PING_MS);
    const starts = sent.mock.calls.flatMap(([to, message, body]) =>
      to === 6 && message === MESSAGES.gossipPing ? ((body as GossipPing).batch?.after ?? []) : [],
    );
    expect(new Set(starts).size).toBeGreaterThan(4);
  });

  it('NODE-2: keeps the locks of a gateway that only another node suspects', async () => {
    const isLockKept = async (): Promise<boolean> => {
      const at = await SpreadCluster.start({ size: 9, rangesPerNode: 1 });
      const client = await at.connect(8);
      await at.world.settle(client.query('BEGIN; SELECT * FROM t WHERE id = 3 FOR UPDATE'));
      cut(at, 8, 9);
      await at.world.run(2 * SILENT_MS);
      return at.sql(1, 'SELECT n FROM t WHERE id = 3 FOR UPDATE NOWAIT').then(
        () => false,
        (error: unknown) => (error as SqlError).sqlState === '55P03',
      );
    };
    expect(await isLockKept()).toBe(true);
    expect(await withBroken('NODE-2', isLockKept)).toBe(false);
  });
});

describe('directory hints', () => {
  /** Reads each row through a gateway. Returns the requests that were redirected or asked where a range is. */
  async function detours(at: SpreadCluster, gateway: number): Promise<string[]> {
    const client = await at.connect(gateway);
    const read = (row: number): Promise<unknown> =>
      at.world.settle(client.query(`SELECT n FROM t WHERE id = ${row}`));
    await read(gateway - 1);
    const { mock } = vi.spyOn(at.node(gateway).transport, 'call');
    for (const row of at.ranges.keys()) await read(row);
    const replies = mock.settledResults.map(({ value }) => (value as RangeReply | null)?.kind);
    const names = [...mock.calls.map(([, { name }]) => name), ...replies];
    expect(names).toContain('range');
    return names.filter((name) => /^(ranges\.|notLeader|moved)/.test(name ?? '')) as string[];
  }

  it('lead a gateway straight to each leader, also after its restart and after a failover', async () => {
    const at = await startRing();
    expect(await detours(at, 7)).toEqual([]);
    at.cluster.crash(9);
    await at.cluster.boot(9);
    at.cluster.crash(5);
    await at.until(() => at.node(9).isReady && at.leaderOf(4) !== undefined);
    await at.world.run(2000);
    expect([...(await detours(at, 9)), ...(await detours(at, 8))]).toEqual([]);
  });

  it('are not used if the shortcut is off', async () => {
    const settings = { shortcutsOff: ['gossip' as const] };
    const at = await SpreadCluster.start({ size: 9, rangesPerNode: 1, settings });
    expect(at.node(7).gossip.isSparse).toBe(false);
    expect(await detours(at, 7)).toContain('notLeader');
  });

  it('are dropped when their range is merged away', async () => {
    const at = await startRing();
    const before = at.node(7).gossip.itemCount;
    await at.place(1, at.votersOf(0));
    const [left, right] = [0, 1].map((row) => must(at.replica(1, row)).state.descriptor);
    const merged = at.node(1).changes.merge(nodeId(1), must(left), must(right));
    expect(await at.world.settle(merged)).toBeUndefined();
    await at.until(() => at.node(7).gossip.itemCount === before - 1);
  });
});

describe('the quiescent ranges of a large cluster', () => {
  it('keep their leases, and advance their closed timestamps and GC thresholds', async () => {
    const settings = { gossipNeighbors: 2, historyMs: 0, usesLeases: true };
    const at = await SpreadCluster.start({ size: 9, rangesPerNode: 1, settings });
    await at.sql(5, 'UPDATE t SET n = 1 WHERE id = 4');
    const { state, replica } = must(at.replica(5, 4));
    await at.until(() => state.threshold >= state.maxTs);
    await at.untilQuiet();
    for (let step = 0; step < 60; step++) {
      await at.world.run(50);
      expect(replica.hasLease(must(replica.leaderState))).toBe(true);
      expect(Math.max(...at.ids.map((id) => closedLagMs(at, id)))).toBeLessThan(2500);
    }
  });

  it('get rarer beats if a node has many followers, unless reads use their leases', async () => {
    const settings = { gossipNeighbors: 1, usesLeases: true };
    const at = await SpreadCluster.start({ size: 11, rangesPerNode: 5, settings });
    const terms = at.terms();
    const beats = async (work: () => unknown): Promise<number> => {
      const spy = vi.spyOn(at.node(5).transport, 'cast').mockClear();
      for (let step = 0; step < 40; step++) {
        work();
        await at.world.run(100);
      }
      return spy.mock.calls.filter(([to, message]) => to === 6 && message === MESSAGES.quietBeat)
        .length;
    };
    // The rounds have just become longer. A follower that still expects the old interval gets one extra beat.
    await at.world.run(1000);
    expect(await beats(() => undefined)).toBe(4);
    const { replica } = must(at.replica(5, 4));
    const leases: boolean[] = [];
    await beats(() => leases.push(replica.hasLease(must(replica.leaderState))));
    expect(leases.slice(1)).not.toContain(false);
    expect(await at.sql(1, 'SELECT n FROM t WHERE id = 15')).toEqual([['0']]);
    expect(at.terms()).toEqual(terms);
    at.cluster.crash(5);
    expect(await at.until(() => at.leaderOf(4) !== undefined)).toBeLessThan(2000);
  });

  it('LEASE-7: are not closed at a gossiped timestamp until their followers have answered again', async () => {
    /** Cuts a leader off from its followers, but not from gossip. Returns how far it closes the range after that. */
    const closedAfterCutMs = async (): Promise<number> => {
      const at = await SpreadCluster.start({ size: 9, rangesPerNode: 1 });
      const { kv } = at.node(5);
      const { replica } = must(at.replica(5, 4));
      const cutMs = unixMsOf(kv.now());
      // The leader misses its ticks, so it does not notice the silence and step down.
      vi.spyOn(at.node(5).store.quiet, 'tick').mockReturnValue();
      at.node(5).transport.monitor.stop();
      for (const follower of [6, 7]) {
        cut(at, 5, follower);
        cut(at, follower, 5);
      }
      await at.world.run(4000);
      kv.closedTime();
      return unixMsOf(replica.closedTs) - cutMs;
    };
    expect(await closedAfterCutMs()).toBeLessThanOrEqual(0);
    expect(await withBroken('LEASE-7', closedAfterCutMs)).toBeGreaterThan(1000);
  });
});

it('a node gossips its free disk space, and sends it directly once it is very low', async () => {
  const at = await startRing();
  const setFree = (mebibytes: number): void => {
    at.cluster.at(8).diskSpace = { freeBytes: mebibytes * 2 ** 20, sizeBytes: 2 ** 32 };
  };
  at.cluster.crash(8);
  setFree(2000);
  await at.cluster.boot(8);
  const { calls } = vi.spyOn(at.node(8).transport, 'cast').mock;
  const sent = (): number => calls.filter(([, message]) => message === MESSAGES.diskRoom).length;
  await at.world.run(1500);
  const polls = vi.spyOn(DiskMonitor.prototype, 'forgetSilent').mock;
  await at.world.run(1500);
  const fits = [...new Set(polls.contexts as DiskMonitor[])].map((disks) =>
    disks.fitsEverywhere(2 ** 30),
  );
  expect([fits, sent()]).toEqual([at.ids.map(() => false), 0]);
  setFree(1);
  await at.world.run(200);
  expect(sent()).toBe(8);
});

it('every node learns all round-trip times, which each measures for a few peers at a time', async () => {
  const settings = { gossipNeighbors: 2 };
  const at = await SpreadCluster.start({ size: 6, rangesPerNode: 1, settings, isApart: true });
  const { mock } = vi.spyOn(Distances.prototype, 'renew');
  await at.world.run(20_000);
  const distances = mock.contexts as Distances[];
  expect(new Set(distances).size).toBe(6);
  for (const known of distances) expect(known.roundTripMs(nodeId(2), nodeId(5))).toBeGreaterThan(0);
  const calls = vi.spyOn(at.node(5).transport, 'call').mock;
  await at.world.run(10_000);
  const measured = calls.calls.filter(([, message]) => message === MESSAGES.peerEcho);
  expect(new Set(measured.map(([to]) => to)).size).toBe(2);
});
