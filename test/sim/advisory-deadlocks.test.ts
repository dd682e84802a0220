/** Checks that waits for advisory locks are in the deadlock graph, whatever has happened to their leader (ADVISORY-3). */
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { RangeRouter } from '../../cluster/gateway/routing/range-router.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { scaledSeeds } from '../support/property-runs.ts';

/** The sessions run on the two nodes that do not lead at first. Session `i` has the process id `i + 1`. */
class Sessions {
  /** The outcome of each session's last waiting statement. */
  readonly outcomes: string[] = [];
  readonly setting: Setting;
  readonly clients: readonly Client[];

  private constructor(setting: Setting, clients: readonly Client[]) {
    this.setting = setting;
    this.clients = clients;
  }

  static async start(seed: number): Promise<Sessions> {
    const setting = await Setting.start(seed);
    const { others, world } = setting;
    const clients: Client[] = [];
    for (let i = 0; i < 4; i++)
      clients.push(await world.settle(setting.connect(must(others[i % 2]), 'quorate', 'u', i + 1)));
    return new Sessions(setting, clients);
  }

  run(session: number, text: string): Promise<string> {
    return this.setting.world.settle(must(this.clients[session]).run(text));
  }

  /** Starts a statement. After a deadlock, its session releases everything. */
  async begin(session: number, text: string): Promise<void> {
    const client = must(this.clients[session]);
    this.outcomes[session] = 'waiting';
    void client.run(text).then(async (result) => {
      this.outcomes[session] = result.startsWith('SELECT') ? 'granted' : result;
      if (result === '40P01') await client.run('ROLLBACK; SELECT pg_advisory_unlock_all()');
    });
    await this.setting.world.run(20);
  }

  async after(ms: number): Promise<string[]> {
    await this.setting.world.run(ms);
    return Object.values(this.outcomes).sort();
  }

  blockersOf(session: number): Promise<string> {
    return this.run(3, `SELECT unnest(pg_blocking_pids(${session + 1})) ORDER BY 1`);
  }
}

const EVENTS: Readonly<Record<string, (setting: Setting) => Promise<unknown>>> = {
  'a crash of the leader': async ({ cluster, leader, world }) => {
    cluster.crash(leader);
    await world.run(3000);
  },
  'a restart of the leader': async ({ cluster, leader }) => {
    await cluster.stop(leader);
    await cluster.boot(leader);
  },
  'the loss of all entries': ({ cluster }) => {
    for (const { node } of cluster.alive())
      for (const { replica } of node?.store.groups() ?? [])
        for (const { id } of cluster.machines) replica.releaseLocksOf(id);
    return Promise.resolve();
  },
};

const shared = (key: number): string => `SELECT pg_advisory_lock_shared(${key})`;
const exclusive = (key: number): string => `SELECT pg_advisory_lock(${key})`;
const ROW = 'SELECT FROM t FOR UPDATE';

describe.each(Object.entries(EVENTS))('after %s', (_, event) => {
  it('two upgrades abort one session', async () => {
    const sessions = await Sessions.start(1);
    for (const session of [0, 1]) await sessions.run(session, shared(1));
    await event(sessions.setting);
    await sessions.begin(0, exclusive(1));
    await sessions.begin(1, exclusive(1));
    expect(await sessions.after(2500)).toEqual(['40P01', 'granted']);
  });

  it.each([
    ['another advisory lock', 'BEGIN', exclusive(2), exclusive(2)],
    ['a row lock', `BEGIN; ${ROW}`, shared(2), ROW],
    ['a table lock', 'BEGIN; LOCK t', shared(2), 'BEGIN; LOCK t; SELECT'],
  ])('a cycle through %s and a third holder is found', async (_name, later, earlier, wanted) => {
    const sessions = await Sessions.start(2);
    await sessions.run(0, 'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)');
    await sessions.run(0, shared(1));
    await sessions.run(1, earlier);
    await event(sessions.setting);
    await sessions.run(1, later);
    // Session 1 queues behind this holder, and so never looks for the claim of session 0.
    await sessions.run(2, shared(1));
    await sessions.begin(1, exclusive(1));
    await sessions.begin(0, wanted);
    expect(await sessions.after(3000)).toContain('40P01');
  });

  it('a waiter names all holders, and a holder upgrades ahead of it', async () => {
    const sessions = await Sessions.start(3);
    await sessions.run(0, shared(1));
    await event(sessions.setting);
    await sessions.run(2, shared(1));
    await sessions.begin(1, exclusive(1));
    await sessions.begin(0, exclusive(1));
    expect(await sessions.after(2000)).toEqual(['waiting', 'waiting']);
    expect([await sessions.blockersOf(1), await sessions.blockersOf(0)]).toEqual([
      'SELECT 2 1 3',
      'SELECT 1 3',
    ]);
    await sessions.run(2, 'SELECT pg_advisory_unlock_all()');
    await sessions.after(200);
    expect(sessions.outcomes).toEqual(['granted', 'waiting']);
  });
});

it.each([
  [undefined, 'SELECT 2 1 3'],
  ['ADVISORY-3', 'SELECT 1 3'],
] as const)('a node with many locks restores them all (broken: %s)', (rule, blockers) =>
  withBroken(rule, async () => {
    const sessions = await Sessions.start(4);
    await sessions.run(0, 'SELECT pg_advisory_lock_shared(k) FROM generate_series(1, 100) k');
    await must(EVENTS['the loss of all entries'])(sessions.setting);
    await sessions.run(2, shared(100));
    await sessions.begin(1, exclusive(100));
    await sessions.after(1500);
    expect(await sessions.blockersOf(1)).toBe(blockers);
  }),
);

it('a node restores a lock although it keeps releasing older ones', async () => {
  const sessions = await Sessions.start(6);
  await sessions.run(0, 'SELECT pg_advisory_lock(k) FROM generate_series(2, 50) k');
  await sessions.run(0, shared(1));
  await must(EVENTS['the loss of all entries'])(sessions.setting);
  await sessions.run(2, shared(1));
  await sessions.begin(1, exclusive(1));
  for (let key = 2; key < 12; key++) {
    await sessions.run(0, `SELECT pg_advisory_unlock(${key})`);
    await sessions.after(200);
  }
  expect(await sessions.blockersOf(1)).toBe('SELECT 2 1 3');
});

it('a restoration that fails is repeated at the next check', async () => {
  const sessions = await Sessions.start(7);
  await sessions.run(0, 'SELECT pg_advisory_lock_shared(k) FROM generate_series(1, 100) k');
  await must(EVENTS['the loss of all entries'])(sessions.setting);
  // The requests for the last ten locks fail.
  const sendOnce = Reflect.get(RangeRouter.prototype, 'sendOnce');
  let count = 0;
  using _ = vi.spyOn(RangeRouter.prototype, 'sendOnce').mockImplementation(function (
    this: RangeRouter,
    ...given
  ) {
    const [, request] = given;
    const isLost =
      request.kind === 'lock' && request.isRestoring === true && ++count > 90 && count <= 100;
    return isLost
      ? Promise.resolve({ kind: 'reply', reply: { kind: 'unavailable', reason: 'test' } })
      : sendOnce.apply(this, given);
  });
  await sessions.run(2, shared(100));
  await sessions.begin(1, exclusive(100));
  await sessions.after(2500);
  expect(await sessions.blockersOf(1)).toBe('SELECT 2 1 3');
});

it('a refused upgrade keeps the shared lock in the graph', async () => {
  const sessions = await Sessions.start(5);
  await sessions.run(0, shared(1));
  await must(EVENTS['the loss of all entries'])(sessions.setting);
  await sessions.run(1, shared(1));
  expect(await sessions.run(1, 'SELECT pg_try_advisory_lock(1)')).toBe('SELECT 1 f');
  await sessions.begin(2, exclusive(1));
  expect(await sessions.blockersOf(2)).toBe('SELECT 2 1 2');
});

it.each(scaledSeeds(2, 10))(
  'sessions that lock in any order all finish under faults, seed %i',
  async (seed) => {
    const sessions = await Sessions.start(seed);
    const { world, cluster, leader } = sessions.setting;
    const { random } = world;
    await sessions.run(0, 'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)');
    const held = new Set<{ session: number; key: number; isShared: boolean }>();
    const [violations, results] = [[] as string[], new Set<string>()];
    const work = async (client: Client, session: number): Promise<void> => {
      for (let round = 0; round < 8; round++) {
        await client.run('BEGIN');
        for (let steps = 3; steps > 0; steps--) {
          const own = { session, key: random.int(0, 2), isShared: random.next() < 0.6 };
          const result = await client.run(
            own.key === 0 ? ROW : (own.isShared ? shared : exclusive)(own.key),
          );
          results.add(result);
          if (!result.startsWith('SELECT')) break;
          for (const other of held)
            if (
              other.session !== session &&
              other.key === own.key &&
              !(other.isShared && own.isShared)
            )
              violations.push(`key ${own.key} at ${world.nowMs}`);
          if (own.key > 0) held.add(own);
          await new Promise<void>((resolve) => void world.after(random.next() * 200, resolve));
        }
        for (const each of held) if (each.session === session) held.delete(each);
        await client.run('ROLLBACK; SELECT pg_advisory_unlock_all()');
      }
    };
    const all = Promise.all(sessions.clients.map(work));
    for (let round = 0; round < 6; round++) {
      await world.run(random.int(100, 900));
      const fault = random.int(0, 3);
      if (fault === 0) await must(EVENTS['the loss of all entries'])(sessions.setting);
      else if (fault === 1)
        must(cluster.at(random.int(1, 3)).node).store.transferLeaderships(() => true);
      else {
        if (fault === 2) cluster.crash(leader);
        else await cluster.stop(leader);
        await cluster.boot(leader);
      }
    }
    await world.settle(all, 60_000);
    expect([violations, cluster.fatal]).toEqual([[], []]);
    expect(results).toContain('40P01');
  },
);
