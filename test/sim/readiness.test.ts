/** Tests that a node is ready exactly while it can serve. All times are virtual. */
import { afterEach, expect, it, vi } from 'vitest';
import { nodeId } from '../../base/ids.ts';
import { LEFT, Reshaping, SYSTEM } from './reshaping.ts';

afterEach(() => vi.restoreAllMocks());

const NO_MAJORITY = 'this node cannot reach a majority of the cluster';
const NO_CATALOG = 'this node cannot reach a leader of the range that stores the catalog';
/** After this time without writes, the ranges are quiescent. */
const IDLE_MS = 8000;

const readyIn = (at: Reshaping): number[] =>
  at.cluster.alive().flatMap(({ id, node }) => (node?.isReady === true ? id : []));

async function expectReady(at: Reshaping, ids: number[], withinMs: number): Promise<void> {
  await at.world.run(withinMs, () => readyIn(at).join() === ids.join());
  expect(readyIn(at)).toEqual(ids);
}

async function expectSteady(at: Reshaping, ids: number[], forMs: number): Promise<void> {
  await at.world.run(forMs, () => !ids.every((id) => at.node(id).isReady));
  expect(ids.map((id) => at.node(id).whyNotReady)).toEqual(ids.map(() => undefined));
}

it.each(['both ways', 'inbound', 'outbound'])(
  'a leader whose links are cut (%s) is not ready, and the others stay ready through the election',
  async (direction) => {
    const at = await Reshaping.start({ joining: 0, rows: 1 });
    await at.lead(SYSTEM, 1);
    await at.world.run(IDLE_MS);
    for (const other of [2, 3].map(nodeId)) {
      if (direction !== 'inbound') at.cluster.net.cut(nodeId(1), other);
      if (direction !== 'outbound') at.cluster.net.cut(other, nodeId(1));
    }
    await expectSteady(at, [2, 3], 3500);
    const status = { hasStarted: true, isReady: false, whyNotReady: NO_MAJORITY };
    expect(at.node(1).status()).toMatchObject(status);
    await expectSteady(at, [2, 3], 5000);
    at.cluster.net.heal();
    await at.until(() => !at.node(1).isPartitioned);
    await expectReady(at, [1, 2, 3], 500);
    expect(await at.sql(1, 'update t set n = 2')).toBe('UPDATE 1');
    await expectSteady(at, [1, 2, 3], 5000);
  },
);

it('a node is not ready while acceptors that are up do not answer its clock rounds', async () => {
  const at = await Reshaping.start({ joining: 0, rows: 1 });
  await at.lead(LEFT, 1);
  vi.spyOn(at.node(1).clock, 'onAnswer').mockReturnValue();
  await expectReady(at, [2, 3], 4500);
  expect(at.node(1).whyNotReady).toBe('no majority of the quorum clock answers this node');
  vi.restoreAllMocks();
  await expectReady(at, [1, 2, 3], 300);
});

it('with more nodes than replicas, only the loss of the catalog makes the nodes unready', async () => {
  const at = await Reshaping.start({ founders: 5, joining: 0, rows: 1 });
  await at.cluster.join();
  at.node(6).placement.stop();
  await at.until(() => at.node(6).isReady);
  await at.move(SYSTEM, [1, 2, 6]);
  await at.move(LEFT, [3, 4, 5]);
  await at.lead(SYSTEM, 1);
  await at.world.run(IDLE_MS);
  expect(at.holders(SYSTEM)).toEqual([1, 2, 6]);
  const all = [1, 2, 3, 4, 5, 6];

  // Idle nodes without a replica follow an election.
  at.cutOff([1]);
  await expectSteady(at, all.slice(1), 6000);
  at.cluster.net.heal();
  await expectReady(at, all, 2000);

  at.cutOff([4, 5]);
  await expectSteady(at, [1, 2, 3, 6], 6000);
  expect(await at.sql(3, 'select n from t where id = 1')).toContain('58000');
  at.cluster.net.heal();
  await expectReady(at, all, 2000);

  const clients = [await at.connect(3), await at.connect(4), await at.connect(5)];
  // All nodes stay connected, but the range cannot keep or elect a leader.
  for (const { store } of [1, 2, 6].map((id) => at.node(id))) {
    const deliver = store.onRaftMessage.bind(store);
    vi.spyOn(store, 'onRaftMessage').mockImplementation((from, range, bytes) => {
      if (range !== SYSTEM) deliver(from, range, bytes);
    });
    store.quiet.wakeAll();
  }
  await expectReady(at, [3, 4, 5], 6000);
  // The others learn of that from their first request to the range.
  for (const client of clients) void client.run('create table u (id int)');
  await expectReady(at, [], 4000);
  expect([1, 3].map((id) => at.node(id).whyNotReady)).toEqual([NO_CATALOG, NO_CATALOG]);
  expect(await at.world.run(6000, () => readyIn(at).length > 0)).toBe(false);
  vi.restoreAllMocks();
  await at.leaderOf(SYSTEM);
  await expectReady(at, all, 700);
  await expectSteady(at, all, 5000);
});

it('a node that has lost track of the leader asks for it, and stays ready', async () => {
  const at = await Reshaping.start({ joining: 1, rows: 1, settings: { shortcutsOff: ['gossip'] } });
  await at.lead(SYSTEM, 1);
  await at.sql(4, 'create table u (id int primary key)');
  const { counters } = at.node(4).env;
  await at.world.run(IDLE_MS);
  const before = counters.rangeOthersRemote;
  await at.world.run(5000);
  expect(counters.rangeOthersRemote).toBe(before);
  at.cutOff([1]);
  await expectSteady(at, [2, 3, 4], 8000);
});

it('a draining node is not ready', async () => {
  const at = await Reshaping.start({ joining: 0, rows: 1 });
  await at.world.settle(at.node(1).drain(100));
  expect(at.node(1).whyNotReady).toMatch(/^this node is draining/);
});
