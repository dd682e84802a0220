/**
 * Opening rounds (TXN-29, TXN-31): what reads cost, and directed runs that expose each rule's mutant. Every link has
 * the same delay, so simulated time counts round trips.
 */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId, rangeId } from '../../base/ids.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { addMs } from '../../base/timestamp.ts';
import type { OpeningRequest } from '../../cluster/protocol/bodies/opening-rounds.ts';
import { RangeCloser } from '../../cluster/store/range-closer.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from './reshaping.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const ONE_WAY_MS = 5;
const IN_LEFT = 'select sum(n) from t where id between 10 and 11';
const IN_RIGHT = 'select sum(n) from t where id between 150 and 151';
const BOTH = `begin; ${IN_LEFT}; ${IN_RIGHT}; select n from t where id in (20, 160); commit`;
const ONLY_LEFT = `begin; ${IN_LEFT}; commit`;
/** The rollback removes the read's filter, so every pending write to its rows counts (TXN-26). */
const UNFILTERED = ['savepoint s', IN_LEFT, 'rollback to s'];

/** Node 1 leads `LEFT`. Node 2 leads `RIGHT`, or on five nodes node 4, and node 5 then has no replica. */
async function start(nodes = 3, settings: Partial<NodeSettings> = {}): Promise<Reshaping> {
  const at = await Reshaping.start({ joining: nodes - 3, settings });
  if (nodes > 3) await at.move(RIGHT, [2, 3, 4]);
  await at.lead(SYSTEM, 1);
  await at.lead(LEFT, 1);
  await at.lead(RIGHT, nodes > 3 ? 4 : 2);
  const delays = { delayMinMs: ONE_WAY_MS, delayMaxMs: ONE_WAY_MS };
  at.cluster.net.faults = { lossRate: 0, duplicateRate: 0, ...delays };
  // A new leader's clock may be ahead, and then stands still for a while.
  await at.world.run(6000);
  return at;
}

/** Connects to a node, and lets it cache the plans and the ranges. */
async function warmClient(at: Reshaping, node: number): Promise<Client> {
  const client = await at.connect(node);
  await at.setting.all(client, [BOTH, BOTH, `begin; ${IN_RIGHT}; commit`]);
  return client;
}

async function roundTrips({ world }: Reshaping, client: Client, text: string): Promise<number> {
  const fromMs = world.nowMs;
  expect(await world.settle(client.run(text))).toMatch(/COMMIT$/);
  return Math.round((world.nowMs - fromMs) / (2 * ONE_WAY_MS));
}

/** Returns the nodes that got the request of an opening round from `node` while `work` ran. */
async function askedBy(
  at: Reshaping,
  node: number,
  work: () => Promise<unknown>,
): Promise<number[]> {
  const spy = vi.spyOn(at.node(node).transport, 'call');
  await at.world.settle(work());
  const asked = spy.mock.calls.filter(([, { name }]) => name === 'snapshot.open').map(([to]) => to);
  spy.mockRestore();
  return asked.sort();
}

/** Drops the Raft messages of a range to and from a node, until the returned function is called. */
function cutRaft(at: Reshaping, node: number, range: number): () => void {
  const { store, transport } = at.node(node);
  const receive = store.onRaftMessage.bind(store);
  const send = transport.sendRaft.bind(transport);
  const spies = [
    vi.spyOn(store, 'onRaftMessage').mockImplementation((from, id, bytes) => {
      if (id !== range) receive(from, id, bytes);
    }),
    vi.spyOn(transport, 'sendRaft').mockImplementation((to, id, bytes) => {
      if (id !== range) send(to, id, bytes);
    }),
  ];
  return () => spies.forEach((spy) => spy.mockRestore());
}

afterEach(() => void vi.restoreAllMocks());

describe('on three nodes', () => {
  it('one round trip serves all reads, and leaves idle ranges quiescent', async () => {
    const at = await start();
    for (const node of [1, 2, 3]) {
      const client = await warmClient(at, node);
      await at.world.run(10_000);
      const logs = () => [LEFT, RIGHT].map((range) => must(at.replica(1, range)).raft.lastIndex);
      const before = logs();
      expect(await roundTrips(at, client, BOTH)).toBe(1);
      expect(logs()).toEqual(before);
      expect([at.replica(1, LEFT)?.quiet, at.replica(2, RIGHT)?.quiet]).not.toContain(undefined);
    }
  });

  it('each leader costs a round trip with the shortcut off', async () => {
    const at = await start(3, { shortcutsOff: ['opening-round'] });
    expect(await roundTrips(at, await warmClient(at, 3), BOTH)).toBe(2);
  });

  it('writes in flight delay only the reads of their keys', async () => {
    const at = await start();
    const reader = await warmClient(at, 3);
    const writer = await warmClient(at, 1);
    await at.setting.all(writer, ['begin', 'update t set n = 2 where id in (50, 170)']);
    cutRaft(at, 2, RIGHT);
    void writer.run('commit');
    await at.world.run(50);
    expect(await roundTrips(at, reader, BOTH)).toBe(1);
  });

  it('a voter outside the majority gets the committed entries with the reply', async () => {
    const at = await start();
    const reader = await warmClient(at, 3);
    const writer = await warmClient(at, 1);
    at.cluster.net.faults = { ...at.cluster.net.faults, delayMinMs: 0.1, delayMaxMs: 0.1 };
    await at.setting.all(writer, Array<string>(3).fill('update t set n = n + 1 where id = 10'));
    const lastIndex = (id: number) => must(at.replica(id, LEFT)).raft.lastIndex;
    expect(lastIndex(3)).toBeLessThan(lastIndex(1));
    const counts = await at.setting.counted(3, async () => {
      expect(await reader.run(ONLY_LEFT)).toBe('BEGIN; SELECT 1 5; COMMIT');
    });
    expect(counts).toMatchObject({ rangeReadsRemote: 0, rangeReadsSettled: 1 });
  });

  it('a stalled node delays no transaction that does not need it', async () => {
    const at = await start();
    const client = await warmClient(at, 3);
    must(at.cluster.at(2).process).pause();
    expect(await roundTrips(at, client, ONLY_LEFT)).toBe(1);
  });

  it('a leader is asked only while transactions need it', async () => {
    const at = await start();
    const client = await warmClient(at, 3);
    expect(await askedBy(at, 3, () => client.run(ONLY_LEFT))).toEqual([1, 2]);
    await at.setting.all(client, Array<string>(16).fill(ONLY_LEFT));
    expect(await askedBy(at, 3, () => client.run(ONLY_LEFT))).toEqual([1]);
    expect([await roundTrips(at, client, BOTH), await roundTrips(at, client, BOTH)]).toEqual([
      2, 1,
    ]);
  });

  it('a range that its leader does not close is read there without a round first', async () => {
    const at = await start();
    const client = await warmClient(at, 3);
    const { replica } = must(at.replica(1, LEFT));
    // A leader closes nothing while it changes the range's replicas.
    vi.spyOn(must(replica.leaderState), 'hasProposed').mockImplementation(
      (kind) => kind === 'replicas',
    );
    const writer = await warmClient(at, 2);
    await at.setting.all(writer, ['begin', 'update t set n = 2 where id in (50, 170)']);
    cutRaft(at, 2, RIGHT);
    void writer.run('commit');
    await at.world.run(50);
    const trips = () => roundTrips(at, client, ONLY_LEFT);
    expect([await trips(), await trips()]).toEqual([2, 1]);
  });

  it('a node with many ranges closes only those that it has read', async () => {
    const at = await start();
    const keys = Array.from({ length: 64 }, (_, i) => `(${1000 + i})`);
    expect(await at.sql(2, `alter table t split at values ${keys.join()}`)).toBe('ALTER TABLE');
    await at.lead(RIGHT, 2);
    const client = await warmClient(at, 3);
    const spy = vi.spyOn(at.node(3).transport, 'call');
    expect(await roundTrips(at, client, BOTH)).toBe(1);
    const named = spy.mock.calls.flatMap(([, { name }, body]) => {
      const { needed, likely } = body as OpeningRequest;
      return name === 'snapshot.open' ? [...needed, ...likely] : [];
    });
    expect(named).toEqual(expect.arrayContaining([LEFT, RIGHT]));
    expect(named.length).toBeLessThan(5);
  });

  it('a leader counts the rounds that replace reads as load from their gateway', async () => {
    const at = await start();
    const client = await warmClient(at, 3);
    const { watch } = must(at.replica(1, LEFT)?.replica.leaderState);
    watch.takeRounds();
    watch.endPeriod();
    await at.setting.all(client, [BOTH, BOTH, ONLY_LEFT]);
    watch.endPeriod();
    expect([watch.takeRounds(), watch.last?.requests.get(nodeId(3))]).toEqual([3, 3]);
  });

  it('a row that an undecided transaction has only locked causes no conflict', async () => {
    const at = await start();
    const [locker, reader] = [await warmClient(at, 1), await warmClient(at, 3)];
    const lock = 'select n from t where id = 10 for update';
    await at.setting.all(locker, ['begin', lock, 'update t set n = 2 where id = 170']);
    // The second vote is late, so the first prepare record stays undecided.
    for (const node of [1, 3]) at.cluster.net.clog(nodeId(2), nodeId(node), 200);
    void locker.run('commit');
    await at.world.run(30);
    const texts = ['begin', ...UNFILTERED, 'update t set n = 2 where id = 50', 'commit'];
    const counts = await at.setting.counted(3, async () => {
      for (const text of texts) await reader.run(text);
    });
    expect(counts).toMatchObject({ txnsOnePhase: 1, txnsReplayed: 0 });
  });

  it('a commit may have read a decision that the leader has not applied yet', async () => {
    const at = await start();
    const [first, second] = [await warmClient(at, 3), await warmClient(at, 3)];
    await at.setting.all(first, ['begin', 'update t set n = 2 where id in (10, 170)', 'commit']);
    await at.world.run(ONE_WAY_MS + 1);
    // The leader has applied the prepare record. It gets no further acknowledgment until the last commit has arrived.
    const { store } = at.node(1);
    const receive = store.onRaftMessage.bind(store);
    const held: Parameters<typeof receive>[] = [];
    const spy = vi.spyOn(store, 'onRaftMessage').mockImplementation((...message) => {
      held.push(message);
    });
    await at.setting.all(second, ['begin', 'select n from t where id = 20']);
    await at.setting.all(first, ['update t set n = 2 where id = 30']);
    await at.world.run(1);
    expect(at.replica(3, LEFT)?.state.prepared.size).toBe(0);
    await at.setting.all(second, [...UNFILTERED, 'update t set n = 2 where id = 50']);
    const counts = await at.setting.counted(3, async () => {
      const committed = second.run('commit');
      at.node(1).env.scheduler.after(2 * ONE_WAY_MS, () => {
        spy.mockRestore();
        for (const message of held) receive(...message);
      });
      expect(await committed).toBe('COMMIT');
    });
    expect(counts).toMatchObject({ txnsOnePhase: 1, txnsReplayed: 0 });
  });

  it('transactions that begin together share a round', async () => {
    const at = await start();
    const clients = [await warmClient(at, 3), await warmClient(at, 3), await warmClient(at, 3)];
    const runAll = () => Promise.all(clients.map((client) => client.run(BOTH)));
    expect(await askedBy(at, 3, runAll)).toEqual([1, 2]);
  });
});

it('on one range, a block reads from its own replica while other rows are being written', async () => {
  const setting = await Setting.start(1);
  const { world, cluster, leader, others } = setting;
  const [writer, reader] = await world.settle(
    Promise.all([setting.connect(leader), setting.connect(others[0])]),
  );
  const block = `begin; ${[1, 2, 3].map((id) => `select n from t where id = ${id};`).join('')} commit`;
  await setting.all(writer, [
    'create table t (id int primary key, n int); insert into t select i, i from generate_series(1, 9) i',
  ]);
  await setting.all(reader, [block]);
  cluster.net.faults = { ...cluster.net.faults, delayMinMs: ONE_WAY_MS, delayMaxMs: ONE_WAY_MS };
  let isWriting = true;
  const write = async (): Promise<void> => {
    if (!isWriting) return;
    await writer.run('update t set n = n + 1 where id = 9');
    await write();
  };
  const writing = write();
  await world.run(100);
  const remoteReads = async () =>
    (await setting.counted(others[0], () => reader.run(block)))['rangeReadsRemote'];
  expect([await remoteReads(), await remoteReads()]).toEqual([2, 0]);
  isWriting = false;
  await world.settle(writing);
});

it('reads without a replica that are seconds apart wait for the read ceiling only twice', async () => {
  const at = await start(5);
  const client = await warmClient(at, 5);
  const tripsAfter = async (pauseMs: number): Promise<number> => {
    await at.world.run(pauseMs);
    return roundTrips(at, client, `begin; ${IN_RIGHT}; commit`);
  };
  const trips = [];
  for (const pauseMs of [20_000, 8000, 8000, 8000, 20_000]) trips.push(await tripsAfter(pauseMs));
  expect(trips).toEqual([2, 2, 1, 1, 2]);
});

it('a node without replicas sends its first read beside the gather', async () => {
  const at = await start(5);
  const client = await warmClient(at, 5);
  expect(await roundTrips(at, client, `begin; ${IN_RIGHT}; commit`)).toBe(1);
  expect(await roundTrips(at, client, 'begin; select n from t where id in (20, 160); commit')).toBe(
    1,
  );
});

describe('TXN-29', () => {
  /** Node 1 loses `LEFT` without noticing. Returns what it reads after its successor has written. */
  async function readAtDeposedLeader(rule?: Rule): Promise<string | undefined> {
    const at = await start();
    const reader = await warmClient(at, 1);
    await at.sql(2, 'update t set n = 1 where id = 12');
    const ticks = vi.spyOn(must(at.replica(1, LEFT)), 'tick').mockReturnValue();
    // Node 3 must win, because node 2 gets the reader's round and would report itself as the leader.
    const voter = must(at.replica(2, LEFT));
    const tick = voter.tick.bind(voter);
    vi.spyOn(voter, 'tick').mockImplementation(() => tick(false));
    const heal = cutRaft(at, 1, LEFT);
    await at.until(() => at.replica(3, LEFT)?.replica.leaderState?.isServing === true);
    at.node(3).kv.leaderOf(voter.state.descriptor.start);
    expect(await at.sql(3, 'update t set n = 2 where id = 10')).toBe('UPDATE 1');
    at.world.after(500, () => {
      ticks.mockRestore();
      heal();
    });
    return withBroken(rule, async () => (await at.setting.all(reader, ['begin', IN_LEFT]))[1]);
  }

  it('a voter of a later term confirms no snapshot', async () => {
    expect(await readAtDeposedLeader()).toBe('SELECT 1 3');
    expect(await readAtDeposedLeader('TXN-29')).toBe('SELECT 1 2');
  });

  it('a gateway ignores a range that was closed before its vote', async () => {
    const at = await start();
    const { hlc, clock, store } = at.node(3);
    const ports = {
      self: nodeId(3),
      hlc,
      clock,
      store,
      scheduler: { defer: () => undefined },
      accepts: () => true,
      contention: { openWriters: 0 },
    };
    const closer = new RangeCloser(ports, { register: () => undefined });
    const { raft, state } = must(at.replica(1, LEFT));
    const { generation } = state.descriptor;
    const inFlight = { keys: [], spans: [] };
    const closed = [
      { rangeId: rangeId(LEFT), term: raft.term, generation, index: state.appliedIndex, inFlight },
    ];
    const reply = {
      ts: hlc.read(),
      highestSeen: hlc.highestSeen,
      closed,
      followed: [],
      hasWriters: false,
    };
    expect(closer.accept(nodeId(1), reply)).toEqual(closed);
    await at.lead(LEFT, 2);
    expect(closer.accept(nodeId(1), reply)).toEqual([]);
  });
});

/** Each run returns two reads of the same rows in one snapshot, during and after a write to them. */
describe('a snapshot does not change', () => {
  async function readTwice(at: Reshaping, reader: Client, first: string, read: string) {
    const early = await at.world.settle(reader.run(`begin; ${first}; ${read}`));
    await at.world.run(1000);
    return [early.split('; ').at(-1), await at.world.settle(reader.run(read))];
  }

  /** The commit cannot replicate in `RIGHT` until the reader has begun. */
  async function duringCommit(ids: string, read: string): Promise<(string | undefined)[]> {
    const at = await start();
    const reader = await warmClient(at, 3);
    const writer = await warmClient(at, 2);
    await at.setting.all(writer, ['begin', `update t set n = 2 where id in (${ids})`]);
    at.world.after(200, cutRaft(at, 2, RIGHT));
    void writer.run('commit');
    await at.world.run(50);
    return readTwice(at, reader, 'select 1', read);
  }

  /** The leader of `RIGHT` commits `commitMs` after the reader has begun. `prepare` runs when the reader begins. */
  async function besideGather(
    nodes: number,
    first: string,
    commitMs: number,
    prepare: (at: Reshaping) => void,
  ): Promise<(string | undefined)[]> {
    const at = await start(nodes, { contentionOff: ['new'] });
    const reader = await warmClient(at, nodes);
    const writer = await warmClient(at, nodes - 1);
    await at.setting.all(writer, ['begin', 'update t set n = 2 where id = 150']);
    // Start just after a tick, so that no heartbeat carries the clocks around.
    await at.world.run(110 - (at.world.nowMs % 100));
    prepare(at);
    at.world.after(commitMs, () => void writer.run('commit'));
    return readTwice(at, reader, first, IN_RIGHT);
  }

  /** Puts the clocks of the nodes ahead, just before the reader's requests arrive. */
  const withClocksAhead = (at: Reshaping, ids: readonly number[]): void => {
    at.world.after(ONE_WAY_MS - 1, () => {
      for (const { hlc } of ids.map((id) => at.node(id))) hlc.forward(addMs(hlc.read(), 300));
    });
  };

  const RUNS: readonly [Rule, string, () => Promise<(string | undefined)[]>][] = [
    ['TXN-16 in flight', 'a commit in flight', () => duringCommit('150', IN_RIGHT)],
    ['TXN-16 prepared', 'a prepare record', () => duringCommit('10, 150', IN_LEFT)],
    [
      'TXN-31',
      'a range that was closed below it',
      () =>
        besideGather(3, IN_LEFT, ONE_WAY_MS + 1, (at) => {
          withClocksAhead(at, [1]);
          at.cluster.net.clog(nodeId(2), nodeId(3), 50);
        }),
    ],
    [
      'TXN-31',
      'an early read below it',
      () => besideGather(5, 'select 1', ONE_WAY_MS + 1, (at) => withClocksAhead(at, [1, 2, 3])),
    ],
    ['TXN-31 early read', 'an early read above it', () => besideGather(5, 'select 1', 3, () => {})],
  ];

  it.each(RUNS)('%s: through %s', async (rule, _, run) => {
    const [during, after] = await run();
    expect(during).toMatch(/^SELECT 1 [23]$/);
    expect(after).toBe(during);
    expect((await withBroken(rule, run)).sort()).toEqual(['SELECT 1 2', 'SELECT 1 3']);
  });
});
