/** Delegated clock rounds (CLOCK-8), on nodes that have only a transport and a clock. Nodes 1 to 3 are the acceptors. */
import { expect, it } from 'vitest';
import { groupOf } from '../../base/delegates.ts';
import { nodeId } from '../../base/ids.ts';
import { shortcutsWithout } from '../../base/shortcuts.ts';
import { TS_MAX, TS_ZERO, addMs, maxTimestamp } from '../../base/timestamp.ts';
import { RELEASE_VERSION } from '../../base/version.ts';
import { firstAcceptors } from '../../cluster/clock/acceptors.ts';
import { ClockCeiling } from '../../cluster/clock/clock-ceiling.ts';
import { Hlc } from '../../cluster/clock/hlc.ts';
import { Transport } from '../../cluster/transport/transport.ts';
import { makeClock } from '../../src/app/node/clock.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { CALM_LINKS, SimSwitch } from '../../src/app/sim/switch.ts';
import { SimClock, SimProcess, SimWorld } from '../../src/app/sim/world.ts';
import { IS_FULL_SIZE } from '../support/property-runs.ts';

const idsTo = (count: number) => Array.from({ length: count }, (_, i) => nodeId(i + 1));

async function start(size: number, { seed = 1, isOn = true } = {}) {
  const world = new SimWorld(seed);
  const net = new SimSwitch(world);
  net.faults = { ...CALM_LINKS, delayMinMs: 0.5, delayMaxMs: 0.5 };
  const sent = new Map<string, number>();
  const nodes = idsTo(size).map((self) => {
    const skewMs = world.random.int(0, 60_000);
    const process = new SimProcess(world, new SimClock(world, { skewMs, rate: 1 }));
    const { env } = process;
    const peers = idsTo(size).filter((each) => each !== self);
    const hlc = new Hlc(env.clock, TS_ZERO);
    const transport = new Transport(env, net.network(self), {
      self,
      peers: () => peers,
      versionOf: () => RELEASE_VERSION,
      readHlc: () => hlc.read(),
      onStamp: (_from, ts) => hlc.forward(ts),
    });
    transport.onSent = ({ name }) => void sent.set(name, (sent.get(name) ?? 0) + 1);
    const [clock] = makeClock({
      self,
      env,
      hlc,
      transport,
      ceiling: new ClockCeiling({ appendCeiling: () => Promise.resolve() }, TS_MAX, () => 0),
      shortcuts: shortcutsWithout(isOn ? [] : ['delegated-rounds']),
      membership: {
        peers,
        onChange: () => undefined,
        current: { acceptors: firstAcceptors(idsTo(3)) },
      },
      ownMembership: { isVotingMember: true, accepts: () => true },
      majority: { isPartitioned: false },
      leadsEverything: () => false,
      confirmOnlyRange: () => false,
      nodeInfo: (node) => ({ nodeId: node, isUp: true, locality: undefined }),
    });
    return { self, hlc, clock, transport, counters: env.counters };
  });
  for (const { transport } of nodes) await transport.start();
  await world.run(1000, () => nodes.every(({ transport }) => transport.monitor.reach === size - 1));
  /** Repeats `step` on every node for as long as the world runs. */
  const repeat = (step: (node: (typeof nodes)[number]) => Promise<unknown>): void => {
    for (const node of nodes) {
      const again = (): void => void step(node).then(again);
      again();
    }
  };
  return { world, net, nodes, sent, repeat };
}

/** Returns the frames of the busiest acceptor in 100 ms, while every node gathers without a pause. */
async function acceptorFrames(size: number, isOn = true): Promise<number> {
  const { world, nodes, repeat } = await start(size, { isOn });
  // Without gossip, every node would ping every other one.
  for (const { transport } of nodes) transport.monitor.stop();
  repeat(({ clock }) => clock.gather());
  await world.run(100);
  const frames = () =>
    nodes.slice(0, 3).map(({ counters: c }) => c.netFramesSent + c.netFramesReceived);
  const before = frames();
  await world.run(100);
  return Math.max(...frames().map((count, i) => count - before[i]!));
}

it("an acceptor's frames grow at most with the square root of the cluster's size", async ({
  annotate,
}) => {
  const smallest = await acceptorFrames(24);
  for (const size of IS_FULL_SIZE ? [24, 48, 500] : [96]) {
    const [on, off] = [await acceptorFrames(size), await acceptorFrames(size, false)];
    await annotate(`${size} nodes: ${10 * on} frames a second, and ${10 * off} without delegates`);
    expect(on / smallest).toBeLessThanOrEqual(Math.sqrt(size / 24));
    expect(off / on).toBeGreaterThan(Math.sqrt(size));
  }
});

it('a lone client takes one round trip, also soon after a crowd', async () => {
  const { world, nodes, sent, repeat } = await start(24);
  const endMs = world.nowMs + 100;
  repeat(({ clock }) => (world.nowMs < endMs ? clock.gather() : new Promise(() => undefined)));
  await world.run(400);
  expect(sent.delete('clock.delegate')).toBe(true);
  for (let i = 0; i < 200; i++) {
    const fromMs = world.nowMs;
    await world.settle(nodes[i % 24]!.clock.gather());
    expect(world.nowMs - fromMs).toBeLessThan(1.1);
  }
  expect(sent.has('clock.delegate')).toBe(false);
});

it.each([1, 2, 3, 4, 9, 16])(
  'the silent loss of node %i delays no round by 50 ms',
  async (lost) => {
    const { world, net, nodes, sent, repeat } = await start(16);
    const askedMs = new Map<number, number>();
    let slowestMs = 0;
    repeat(async ({ self, clock }) => {
      askedMs.set(self, world.nowMs);
      await clock.gather();
      slowestMs = Math.max(slowestMs, world.nowMs - askedMs.get(self)!);
    });
    await world.run(100);
    for (const { self } of nodes) net.hold(nodeId(lost), self);
    await world.run(300);
    sent.clear();
    await world.run(200);
    askedMs.delete(lost);
    expect(Math.max(slowestMs, world.nowMs - Math.min(...askedMs.values()))).toBeLessThan(50);
    expect(sent.get('clock.delegate')).toBeGreaterThan(300);
  },
);

/** Returns how many rounds have missed a timestamp that was published before they began, on a bad network. */
function missedPublications(seed: number, isOn: boolean): Promise<number> {
  return withBulkSizes({ crowdFactor: 0 }, async () => {
    const { world, net, sent, repeat } = await start(12, { seed, isOn });
    net.faults = { lossRate: 0.05, duplicateRate: 0.05, delayMinMs: 0.1, delayMaxMs: 6 };
    let [published, missed] = [TS_ZERO, 0];
    const step: Parameters<typeof repeat>[0] = async ({ hlc, clock }) => {
      const floor = published;
      const ts = world.random.next() < 0.1 ? addMs(hlc.read(), 40_000) : TS_ZERO;
      if ((await clock.publish(ts)) < floor) missed++;
      published = maxTimestamp(published, ts);
    };
    repeat(step);
    repeat(step);
    await world.run(1000);
    expect(sent.has('clock.delegated')).toBe(isOn);
    return missed;
  });
}

it('a round covers every earlier publication, unless a delegate uses a round in flight', async () => {
  let missed = 0;
  for (let seed = 1; seed <= 6; seed++) {
    for (const isOn of [true, false]) expect(await missedPublications(seed, isOn)).toBe(0);
    missed += await withBroken('CLOCK-8', () => missedPublications(seed, true));
  }
  expect(missed).toBeGreaterThan(0);
});

it('the groups divide the nodes, and none spans two regions', () => {
  const regionOf = (id: number): string => (id % 3 === 0 ? 'eu' : 'us');
  const nodes = idsTo(48).map((id) => ({
    nodeId: id,
    locality: `region=${regionOf(id)},rack=${id}`,
  }));
  const groups = new Set(
    idsTo(48).map((id) =>
      groupOf(id, nodes, 1.25)
        .map((each) => each.nodeId)
        .join(),
    ),
  );
  const members = [...groups].map((group) => group.split(',').map(Number));
  expect(members.map((group) => group.length)).toEqual([8, 8, 8, 8, 8, 8]);
  expect(new Set(members.flat()).size).toBe(48);
  for (const group of members) expect(new Set(group.map(regionOf)).size).toBe(1);
});
