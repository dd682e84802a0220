/** Checks that nodes relay each other's frames, so that a partial partition stops no node that reaches a majority. */
import { expect, it } from 'vitest';
import { ByteReader } from '../../base/bytes.ts';
import type { Network } from '../../base/env/env.ts';
import { nodeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { RELEASE_VERSION } from '../../base/version.ts';
import { MESSAGES } from '../../cluster/protocol/peer-messages.ts';
import { ENVELOPE_MARK } from '../../cluster/transport/envelope.ts';
import { Transport } from '../../cluster/transport/transport.ts';
import { NodeReporter } from '../../src/app/console/node-report.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { CALM_LINKS, SimSwitch } from '../../src/app/sim/switch.ts';
import { SimClock, SimProcess, SimWorld } from '../../src/app/sim/world.ts';

const idsTo = (count: number) => Array.from({ length: count }, (_, i) => nodeId(i + 1));

function cutWhere(net: SimSwitch, size: number, isCut: (a: number, b: number) => boolean): void {
  for (const a of idsTo(size))
    for (const b of idsTo(size)) if (a !== b && isCut(a, b)) net.breakLink(a, b);
}

/** Starts bare transports that answer `peerEcho` with their id, and record when a peer goes up or down. */
async function mesh(
  size: number,
  { seed = 1, isStuck = (_from: number, _to: number, _frame: Uint8Array): boolean => false } = {},
) {
  const world = new SimWorld(seed);
  const net = new SimSwitch(world);
  const events: string[] = [];
  const nodes = new Map<number, Transport>();
  const start = async (id: number): Promise<void> => {
    const self = nodeId(id);
    const { env } = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
    const direct = net.network(self);
    const network: Network = {
      start: (handlers) => direct.start(handlers),
      stop: () => direct.stop(),
      send: (to, frame) => {
        if (!isStuck(id, to, frame)) direct.send(to, frame);
      },
    };
    const transport = new Transport(env, network, {
      self,
      peers: () => idsTo(size).filter((each) => each !== self),
      versionOf: () => RELEASE_VERSION,
      readHlc: () => 1000 as Timestamp,
      onStamp: () => undefined,
    });
    transport.register(MESSAGES.peerEcho, () => id);
    transport.onPeerChange((peer, isUp) => events.push(`${id}: ${peer} ${isUp ? 'up' : 'down'}`));
    nodes.set(id, transport);
    await transport.start();
  };
  for (const id of idsTo(size)) await start(id);
  await world.run(500);
  events.length = 0;
  const at = (id: number): Transport => nodes.get(id)!;
  const reaches = async (a: number, b: number): Promise<boolean> =>
    (await world.settle(at(a).ask(nodeId(b), MESSAGES.peerEcho, null))) === b;
  return { world, net, events, at, start, reaches };
}

it.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12])(
  'connects exactly the nodes that a chain of working links joins (seed %i)',
  async (seed) => {
    const size = 3 + (seed % 5);
    const { world, net, events, at, reaches } = await mesh(size, { seed });
    const pairs = idsTo(size).flatMap((a) =>
      idsTo(size).flatMap((b) => (a === b ? [] : [[a, b] as const])),
    );
    net.faults = { ...CALM_LINKS, duplicateRate: 0.1, delayMaxMs: 20 };
    for (let round = 0; round < 4; round++) {
      net.heal();
      cutWhere(net, size, () => world.random.next() < 0.3);
      await world.run(5000);
      events.length = 0;
      const group = idsTo(size).map(Number);
      for (const [a, b] of pairs) {
        const [from, to] = [group[a - 1], group[b - 1]!];
        if (net.isCut(a, b) || net.isCut(b, a)) continue;
        for (const i of group.keys()) if (group[i] === from) group[i] = to;
      }
      for (const [a, b] of pairs)
        expect(await reaches(a, b), `${a} to ${b}`).toBe(group[a - 1] === group[b - 1]);
      await world.run(3000);
      expect(events).toEqual([]);
    }
    net.heal();
    await world.run(2000);
    for (const [a, b] of pairs) expect([at(a).isUp(b), at(a).viaOf(b)]).toEqual([true, undefined]);
  },
);

it.each(['breakLink', 'hold'] as const)(
  'returns to the direct link after %s, without losing the peer',
  async (fault) => {
    const { world, net, events, at } = await mesh(3);
    net[fault](nodeId(1), nodeId(2));
    net[fault](nodeId(2), nodeId(1));
    await world.run(2500);
    expect(at(1).viaOf(nodeId(2))).toBe(3);
    events.length = 0;
    net.heal();
    await world.run(2000);
    expect([at(1).viaOf(nodeId(2)), events]).toEqual([undefined, []]);
  },
);

it.each(['through the relay', 'directly'])(
  'reports a relayed peer as down when it restarts and returns %s',
  async (how) => {
    const { world, net, events, at, start, reaches } = await mesh(3);
    cutWhere(net, 3, (a, b) => a + b === 3);
    await world.run(2500);
    events.length = 0;
    await at(2).stop();
    await world.run(5);
    if (how === 'directly') net.heal();
    await start(2);
    await world.run(4000);
    expect(events.filter((event) => event.startsWith('1:'))).toEqual(['1: 2 down', '1: 2 up']);
    expect(await reaches(1, 2)).toBe(true);
  },
);

it('keeps a relaying node up while its own frames wait behind those that it forwards', async () => {
  let isBusy = false;
  const { world, net, events } = await mesh(3, {
    isStuck: (from, to, frame) =>
      isBusy && from === 3 && to === 2 && new ByteReader(frame).f64() !== ENVELOPE_MARK,
  });
  cutWhere(net, 3, (a, b) => a + b === 3);
  await world.run(2500);
  events.length = 0;
  isBusy = true;
  await world.run(3000);
  expect(events).toEqual([]);
});

it('keeps the relay while the direct link drops large packets', async () => {
  const { world, net, at } = await mesh(3, {
    isStuck: (from, to, frame) => from + to === 3 && frame.length > 9000,
  });
  cutWhere(net, 3, (a, b) => a + b === 3);
  await world.run(2500);
  net.heal();
  await world.run(5000);
  expect(at(1).viaOf(nodeId(2))).toBe(3);
});

it.each([
  { lost: 'request', from: 3, to: 2 },
  { lost: 'reply', from: 3, to: 1 },
])('gives up a call whose $lost a relay has dropped, and keeps a slow one', async (link) => {
  let isDropping = false;
  const { world, net, events, at } = await mesh(3, {
    isStuck: (from, to) => isDropping && from === link.from && to === link.to,
  });
  cutWhere(net, 3, (a, b) => a + b === 3);
  await world.run(2500);
  events.length = 0;
  const call = () => at(1).call(nodeId(2), MESSAGES.peerEcho, null, { timeoutMs: 60_000 });
  at(2).register(MESSAGES.peerEcho, () => new Promise((done) => world.after(5000, () => done(7))));
  const slow = call();
  await world.run(10);
  at(2).register(MESSAGES.peerEcho, () => 2);
  isDropping = true;
  const dropped = call().catch((error: unknown) => error);
  await world.run(10);
  isDropping = false;
  expect(await world.settle(dropped, 1100)).toMatchObject({ code: 'lost', maybeDelivered: true });
  expect(await world.settle(slow)).toBe(7);
  expect(events).toEqual([]);
});

it('ends a call whose reply cannot be decoded', async () => {
  const { world, at } = await mesh(2);
  const mismatched = { ...MESSAGES.peerEcho, reply: MESSAGES.range.reply, timeoutMs: 60_000 };
  const call = at(1).call(nodeId(2), mismatched, null);
  await expect(world.settle(call, 2000)).rejects.toMatchObject({ code: 'lost' });
});

it('does not relay between nodes that would refuse each other', async () => {
  const { world, net, at, reaches } = await mesh(3);
  at(1).introduction = { own: () => 'one', refusalOf: () => 'another cluster' };
  at(2).introduction = { own: () => 'two', refusalOf: () => 'another cluster' };
  cutWhere(net, 3, (a, b) => a + b === 3);
  await world.run(5000);
  expect(await reaches(1, 2)).toBe(false);
});

it.each<[string, number, (a: number, b: number) => boolean]>([
  ['a one-way cut', 3, (a, b) => a === 1 && b === 2],
  ['two groups and a bridge', 5, (a, b) => (a - 3) * (b - 3) < 0],
  ['a chain', 5, (a, b) => Math.abs(a - b) > 1],
  ['two groups and a bridge in a sparse overlay', 9, (a, b) => (a - 5) * (b - 5) < 0],
])('every node serves all ranges in %s', async (_name, size, isCut) => {
  const world = new SimWorld(size);
  const cluster = new EmbeddedCluster(world, { size });
  await cluster.start();
  const clients = await world.settle(
    Promise.all(idsTo(size).map((id) => SimClient.connect(world, cluster, id))),
  );
  for (const text of [
    'ALTER CLUSTER SET (replicas = 3)',
    'CREATE TABLE t (id int PRIMARY KEY, n int)',
    'INSERT INTO t SELECT g, 0 FROM generate_series(1, 4) g',
    'ALTER TABLE t SPLIT AT VALUES (2), (3), (4)',
  ])
    await world.settle(clients[0]!.query(text));
  await world.run(20_000);
  cutWhere(cluster.net, size, isCut);
  await world.run(5000);
  const { hears } = new NodeReporter(cluster.at(1).node!).part([]);
  expect(hears).toEqual(idsTo(size).filter((id) => id !== 1 && !isCut(1, id)));
  const from = world.nowMs;
  for (const client of clients) await world.settle(client.query('UPDATE t SET n = n + 1'));
  expect(world.nowMs - from).toBeLessThan(1000);
  expect(await world.settle(clients[0]!.query('SELECT sum(n) FROM t'))).toEqual([[`${4 * size}`]]);
});
