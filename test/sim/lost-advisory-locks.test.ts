/** ADVISORY-4 and ADVISORY-5: a session commits nothing once another one can get its advisory lock. */
import { beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId, txnNode } from '../../base/ids.ts';
import { ADVISORY_LOCKS_SPAN } from '../../base/kv/keyspace.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { runTransaction } from '../../base/kv/run-transaction.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { SimulatedCluster } from '../../bench/layouts/simulated-cluster.ts';
import { Machines } from '../../bench/machines/machines.ts';
import type { Call } from '../../bench/workload.ts';
import type { RangeRequest } from '../../cluster/protocol/requests.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { holdUpgrade } from './held-upgrade.ts';
import { Stage, increment } from './mutants/stage.ts';
import { type Client, Setting } from './setting.ts';

const RTT_MS = 20;
const LOCK = 'SELECT pg_advisory_lock(1)';
const SHARE = 'SELECT pg_advisory_lock_shared(1)';
const UNLOCK = 'SELECT pg_advisory_unlock(1)';
const TRY = 'SELECT pg_try_advisory_xact_lock(1)';
const UNANNOUNCED = { shortcutsOff: ['announced-locks'] } as const;
const INSERT = 'INSERT INTO t VALUES (5, 1)';
const UPDATE = 'UPDATE t SET n = n + 1 WHERE id = 1';

type Write = readonly string[] | ((client: Client) => Promise<unknown>);

const WRITES: Record<string, Write> = {
  'an update by key': [UPDATE],
  'an insert': [INSERT],
  'an insert of several rows': ['INSERT INTO t VALUES (5, 1), (200, 1)'],
  'an update by a scan': ['UPDATE t SET n = n + 1'],
  'a block': ['BEGIN', UPDATE, 'COMMIT'],
  'a routine that commits': [`DO $$ BEGIN ${UPDATE}; COMMIT; ${UPDATE}; END $$`],
  'a large transaction': [
    `INSERT INTO t SELECT g, 1, repeat(md5(g::text), 60) FROM generate_series(1000, 2000) g`,
  ],
  'a block that unlocks before its end': ['BEGIN', UPDATE, UNLOCK, 'COMMIT'],
  'a message that ends with the unlock': [`${UPDATE}; SELECT pg_advisory_unlock_all()`],
  'a routine that unlocks': [`DO $$ BEGIN ${INSERT}; PERFORM pg_advisory_unlock(1); END $$`],
  'a statement that unlocks': [`${UPDATE} RETURNING pg_advisory_unlock(1)`],
  'a schema change': ['ALTER TABLE t ALTER n TYPE bigint USING n + 1'],
  COPY: async ({ session }) => {
    const sink = new CollectingSink(() => session.format());
    sink.copyInput = [Buffer.from('5\t1\n')];
    await session.simpleQuery('COPY t (id, n) FROM STDIN', sink);
  },
};

/** Deletes the stored claims, as the next owner does while the holder's node is paused. That node notices nothing. */
function deleteClaims(kv: KvClient): Promise<void> {
  const { signal } = new AbortController();
  return runTransaction(kv, { txnMaxBytes: 1 << 16, signal, retry: 'ambiguous' }, async (txn) => {
    for (const { key } of (await txn.scan(ADVISORY_LOCKS_SPAN, undefined).next()) ?? [])
      await txn.delete(key, undefined);
  });
}

describe.each([
  ['one range', [], {}],
  ['several ranges', ['ALTER TABLE t SPLIT AT VALUES (0), (100)'], {}],
  ['unannounced locks', [], UNANNOUNCED],
])('with %s', (_, layout, settings) => {
  let at: Setting;
  let admin: Client;
  let sessions = 100;
  const run = (client: Client, text: string): Promise<string> => at.world.settle(client.run(text));
  const connect = (): Promise<Client> =>
    at.world.settle(at.connect(at.others[0], undefined, undefined, ++sessions));

  const revoke = (): Promise<void> =>
    at.world.settle(deleteClaims(must(at.cluster.kv(at.others[1]))));

  /** Returns whether the write has had an effect, and whether the session is still open. */
  async function writeUnder(locks: readonly string[], write: Write, isRevoked: boolean) {
    await at.all(admin, ['DELETE FROM t; INSERT INTO t VALUES (1, 0), (101, 0)']);
    const holder = await connect();
    await at.all(holder, locks);
    if (isRevoked) await revoke();
    if (typeof write === 'function') await at.world.settle(write(holder).catch(() => undefined));
    else await at.all(holder, write);
    const isOpen = (await run(holder, 'SELECT 1')) === 'SELECT 1 1';
    holder.session.close();
    await at.world.run(100);
    return { hasWritten: (await run(admin, 'SELECT sum(n) FROM t')) !== 'SELECT 1 0', isOpen };
  }

  beforeAll(async () => {
    at = await Setting.start(1, settings);
    admin = await at.world.settle(at.connect(at.leader));
    await at.all(admin, ['CREATE TABLE t (id int PRIMARY KEY, n int, pad text)', ...layout]);
  });

  const KEPT = { hasWritten: true, isOpen: true };
  const LOST = { hasWritten: false, isOpen: false };

  it.each(Object.entries(WRITES))('%s commits only while the lock is held', async (__, write) => {
    expect(await writeUnder([LOCK], write, false)).toEqual(KEPT);
    expect(await writeUnder([LOCK], write, true)).toEqual(LOST);
  });

  it.each([
    [[SHARE], [UPDATE]],
    [[SHARE, LOCK], [UPDATE]],
    [[LOCK, SHARE, UNLOCK], [UPDATE]],
    [['BEGIN', 'SELECT pg_advisory_xact_lock(1)', UPDATE], ['COMMIT']],
    [['BEGIN', UPDATE, 'SELECT pg_advisory_xact_lock_shared(1)'], ['COMMIT']],
  ])('that holds after %s', async (locks, write) => {
    expect(await writeUnder(locks, write, false)).toEqual(KEPT);
    expect(await writeUnder(locks, write, true)).toEqual(LOST);
  });

  it('a session that has released its lock commits', async () => {
    expect(await writeUnder([LOCK, UNLOCK], [UPDATE], false)).toEqual(KEPT);
    const records = await at.world.settle(must(at.cluster.kv(at.leader)).listAdvisoryLocks());
    expect(records).toEqual([]);
  });

  it('a block that has only read learns of the loss at its commit', async () => {
    const commit = async (lock: string, isRevoked: boolean): Promise<string> => {
      const holder = await connect();
      await at.all(holder, ['BEGIN', lock, 'TABLE t']);
      if (isRevoked) await revoke();
      return run(holder, 'COMMIT').finally(() => holder.session.close());
    };
    for (const lock of ['SELECT pg_advisory_xact_lock(1)', LOCK]) {
      expect(await commit(lock, false)).toBe('COMMIT');
      expect(await commit(lock, true)).toMatch(/^(57P01|58000)$/);
    }
  });

  it('a lost lock goes unnoticed if the rule is broken', async () => {
    expect(await withBroken('ADVISORY-4', () => writeUnder([LOCK], [UPDATE], true))).toEqual(KEPT);
  });
});

it("a holder's pipeline takes no further round trip, and stops with the loss", async () => {
  const simulated = await SimulatedCluster.start(1, 3, { autovacuum: false, autoSplit: false });
  const machines = new Machines(simulated);
  const leader = must(
    simulated.cluster.machines.find(({ node }) => node?.status().ranges[0]?.isLeader),
  ).id;
  const update: Call = [{ name: 'add', text: UPDATE }, []];
  const run = async (): Promise<void> => {
    const [holder, observer] = [
      await machines.connect(1 + (leader % 3)),
      await machines.connect(leader),
    ];
    const roundTrips = async (): Promise<number> => {
      await holder.pipeline([update]);
      const startMs = simulated.nowMs();
      await Promise.all([1, 2, 3].map(() => holder.pipeline([update])));
      return Math.round((simulated.nowMs() - startMs) / RTT_MS);
    };
    await holder.query('CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)');
    simulated.setLatency(RTT_MS / 2);
    const withoutLock = await roundTrips();
    await holder.query(LOCK);
    expect(await roundTrips()).toBe(withoutLock);
    await deleteClaims(must(simulated.cluster.kv(leader)));
    await Promise.allSettled([1, 2, 3].map(() => holder.pipeline([update])));
    expect((await observer.query('SELECT n FROM t'))[0]?.rows).toEqual([['8']]);
  };
  await simulated.run(run());
});

it('a commit verifies an announced lock before an upgrade is finalized', async () => {
  const at = await Setting.start(1);
  await holdUpgrade(at.cluster);
  const holder = await at.world.settle(at.connect(at.others[0]));
  const observer = await at.world.settle(at.connect(at.leader));
  await at.all(holder, [
    'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)',
    LOCK,
    UPDATE,
  ]);
  await at.world.settle(deleteClaims(must(at.cluster.kv(at.leader))));
  await at.all(holder, [UPDATE]);
  expect(await at.all(observer, ['SELECT n FROM t'])).toEqual(['SELECT 1 1']);
});

const isCommitOfNode3 = (request: RangeRequest): boolean =>
  (request.kind === 'prepare' || request.kind === 'run') && txnNode(request.txnId) === 3;

/** The holder on node 3 has sent its commit, which the network delays. */
async function withDelayedCommit(settings = {}, lock = LOCK) {
  const stage = await Stage.start(3, settings);
  await stage.leadEverything(1);
  const [holder, next] = [await stage.connect(3, lock, 'TABLE t'), await stage.connect(2)];
  const deliver = stage.holdRequests(isCommitOfNode3);
  const committing = holder.send(INSERT);
  await stage.untilBlocked();
  return { stage, holder, next, deliver, committing };
}

describe('a delayed commit', () => {
  async function afterTakeover(settings: object, lock: string, broken?: Rule): Promise<string> {
    return withBroken(broken, async () => {
      const { stage, next, deliver } = await withDelayedCommit(settings, lock);
      stage.cluster.net.isolate(nodeId(3));
      await next.run(lock === SHARE ? LOCK : SHARE);
      deliver();
      await stage.untilBlocked();
      return next.run('SELECT count(*) FROM t WHERE id = 5');
    });
  }

  it.each([
    [{}, LOCK],
    [{}, SHARE],
    [UNANNOUNCED, LOCK],
    [UNANNOUNCED, SHARE],
  ])('is refused after another session has taken the lock: %o, %s', async (settings, lock) => {
    expect(await afterTakeover(settings, lock)).toBe('0');
  });

  it.each(['ADVISORY-4', 'ADVISORY-4 removal'] as const)(
    'takes effect if %s is broken',
    async (rule) => {
      expect(await afterTakeover({}, LOCK, rule)).toBe('1');
    },
  );

  it('keeps the lock of a session that disconnects', async () => {
    const play = async (): Promise<string[]> => {
      const { stage, holder, next, deliver } = await withDelayedCommit();
      holder.session.close();
      await stage.untilBlocked();
      const before = await next.run(TRY);
      deliver();
      await stage.untilBlocked();
      return [before, await next.run(TRY)];
    };
    expect(await play()).toEqual(['f', 't']);
    expect(await withBroken('ADVISORY-5', play)).toEqual(['t', 't']);
  });

  it('keeps the lock while its outcome is unknown', async () => {
    const { stage, holder, next, committing } = await withDelayedCommit();
    const answerVotes = stage.holdRequests(({ kind }) => kind === 'vote');
    expect(await stage.world.settle(committing)).toBe('40003');
    expect(await holder.run(UNLOCK)).toBe('t');
    expect(await next.run(TRY)).toBe('f');
    answerVotes();
    await next.run(LOCK);
    stage.heal();
    await stage.untilBlocked();
    expect(await next.run('SELECT count(*) FROM t WHERE id = 5')).toBe('0');
  });
});

it('the commits of holders of different locks do not wait for each other', async () => {
  const stage = await Stage.start(3);
  const ann = await stage.connect(2, LOCK, 'BEGIN', increment(1));
  const ben = await stage.connect(2, 'SELECT pg_advisory_lock(2)', 'BEGIN', increment(101));
  stage.holdCommitDecisions();
  const startMs = stage.world.nowMs;
  expect([await ann.run('COMMIT'), await ben.run('COMMIT')]).toEqual(['COMMIT', 'COMMIT']);
  expect(await stage.sql(1, 'SELECT pg_try_advisory_lock(3)')).toBe('t');
  expect(stage.world.nowMs - startMs).toBeLessThan(100);
});
