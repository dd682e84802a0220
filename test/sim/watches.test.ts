/** Checks `coord.watch`, `coord.revision` and compare-and-swap on `row_revision` on a simulated cluster. */
import { expect, it } from 'vitest';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { must } from '../../base/assert.ts';
import { Setting, type Client } from './setting.ts';

/** Starts a cluster with a table in two ranges of its own. */
async function start(seed: number, settings: Partial<NodeSettings> = {}) {
  const at = await Setting.start(seed, settings);
  let processId = 10;
  const connect = (node: number): Promise<Client> =>
    at.world.settle(at.connect(node, 'quorate', 'u', processId++));
  const run = (client: Client, text: string): Promise<string> => at.world.settle(client.run(text));
  const value = async (client: Client, text: string): Promise<string> =>
    must((await run(client, text)).split(' ').at(-1));
  const admin = await connect(at.leader);
  await at.all(admin, [
    'CREATE EXTENSION coord',
    'CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0)',
    'INSERT INTO t (id) VALUES (1), (11)',
    'ALTER TABLE t SPLIT AT VALUES (0), (10)',
  ]);
  return { at, admin, connect, run, value };
}

/** Returns a function that continues a watch at any client, and returns its events as `id=n`. */
function follower(from: string) {
  let position = from;
  return async (client: Client, timeout = '30 s'): Promise<string> => {
    const result =
      await client.run(`SELECT coalesce(new->>'id' || '=' || (new->>'n'), revision::text)
      FROM coord.watch('t', ${position}, '${timeout}')`);
    if (!result.startsWith('SELECT')) return result;
    const events = result.split(' ').slice(2);
    expect(Number(events.at(-1))).toBeGreaterThanOrEqual(Number(position));
    position = must(events.pop());
    return events.join(' ');
  };
}

it('a watch gets whole transactions promptly, at any node and after a leader has crashed', async () => {
  const { at, admin, connect, run, value } = await start(1);
  const next = follower(await value(admin, 'SELECT coord.revision()'));
  const { leader, others } = at;
  const [first, second] = [await connect(others[0]), await connect(others[1])];
  for (const [n, client] of [first, second, first].entries()) {
    const delivered = next(client);
    await at.world.run(1170);
    await run(admin, `UPDATE t SET n = ${n}`);
    const committedMs = at.world.nowMs;
    expect(await at.world.settle(delivered)).toBe(`1=${n} 11=${n}`);
    expect(at.world.nowMs - committedMs).toBeLessThan(20);
  }
  await run(admin, 'UPDATE t SET n = 3 WHERE id = 1');
  await run(admin, 'UPDATE t SET n = 4 WHERE id = 11');
  const askedMs = at.world.nowMs;
  expect(await at.world.settle(next(second, '0'))).toBe('1=3 11=4');
  expect(await at.world.settle(next(first, '0'))).toBe('');
  expect(at.world.nowMs - askedMs).toBeLessThan(100);
  const delivered = next(first);
  await at.world.run(100);
  at.cluster.crash(leader);
  expect(await run(second, 'UPDATE t SET n = 5')).toBe('UPDATE 2');
  expect(await at.world.settle(delivered)).toBe('1=5 11=5');
});

it('a watch on a partitioned node fails instead of returning empty', async () => {
  const { at, admin, connect, value } = await start(6);
  const next = follower(await value(admin, 'SELECT coord.revision()'));
  const [node] = at.others;
  const client = await connect(node);
  expect(await at.world.settle(next(client, '6 s'))).toBe('');
  at.cluster.net.isolate(at.cluster.at(node).id);
  expect(await at.world.settle(next(client, '6 s'))).toMatch(/^58000/);
});

it('a waiting watch holds nothing, and ends when it has to', async () => {
  const { at, admin, connect, run, value } = await start(2);
  await run(admin, 'CREATE ROLE ann; GRANT USAGE ON SCHEMA coord TO ann; GRANT SELECT ON t TO ann');
  const endedBy = async (setUp: string, end: (client: Client) => unknown): Promise<string> => {
    const client = await connect(at.others[1]);
    await run(client, setUp);
    const waiting = client.run("SELECT op FROM coord.watch('t', timeout => '1 h')");
    await at.world.run(500);
    const startMs = at.world.nowMs;
    await end(client);
    const result = await at.world.settle(waiting);
    expect(at.world.nowMs - startMs).toBeLessThan(1000);
    return result;
  };
  const cancel = `SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity
    WHERE state = 'active' AND query LIKE 'SELECT op%' AND pid NOT IN (SELECT pid FROM pg_locks WHERE relation IS NOT NULL)`;
  expect(await endedBy('', () => value(admin, cancel))).toBe('57014');
  expect(await endedBy("SET statement_timeout = '600 ms'", () => undefined)).toBe('57014');
  expect(await endedBy('', ({ session }) => session.prepareToClose?.())).toBe('SELECT 1 resolved');
  const revoke = 'REVOKE SELECT ON t FROM ann; UPDATE t SET n = 1';
  expect(await endedBy('SET ROLE ann', () => run(admin, revoke))).toBe('42501');
  expect(await endedBy('', () => run(admin, 'TRUNCATE t'))).toBe('SELECT 2 truncate resolved');
  expect(await endedBy('', () => run(admin, 'DROP TABLE t'))).toBe('42P01');
});

it('an idle watch keeps up with the history, and an abandoned position expires', async () => {
  const { at, admin, run, value } = await start(3, { historyMs: 2000, retentionMs: 2000 });
  const old = await value(admin, 'SELECT coord.revision()');
  const next = follower(old);
  await run(admin, 'UPDATE t SET n = 1');
  expect(await at.world.settle(next(admin))).toBe('1=1 11=1');
  expect(await at.world.settle(next(admin, '12 s'))).toBe('');
  await run(admin, 'UPDATE t SET n = 2');
  await run(admin, 'VACUUM t');
  expect(await at.world.settle(next(admin))).toBe('1=2 11=2');
  await at.world.run(25_000);
  expect(await at.world.settle(follower(old)(admin))).toBe('72000');
});

it('a reservation does not move the snapshot that coord.revision() has returned', async () => {
  const { at, admin, connect, run, value } = await start(4);
  const client = await connect(at.others[1]);
  const read = 'SELECT n FROM t WHERE id = 1';
  for (let n = 0; n < 3; n++) {
    await run(client, 'BEGIN');
    await run(client, 'SELECT coord.revision()');
    await run(admin, `UPDATE t SET n = ${n + 1} WHERE id = 1`);
    expect(await value(client, read)).toBe(String(n));
    await at.all(client, ['UPDATE t SET n = n WHERE id = 1', 'ROLLBACK']);
  }
});

it.each([
  ['UPDATE t SET n = 0 WHERE id = 1 AND row_revision = $', 'UPDATE 1', 'routeRowAtLeader'],
  [
    'UPDATE t SET n = 0 WHERE n = 0 AND id < 5 AND row_revision = $',
    'UPDATE 1',
    'routeImplicitTxn',
  ],
  [
    'INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 0 WHERE t.row_revision = $',
    'INSERT 0 1',
    'routeRowAtLeader',
  ],
  [
    'BEGIN|UPDATE t SET n = 0 WHERE id = 1 AND row_revision = $|COMMIT',
    'UPDATE 1',
    'routeRowInBlock',
  ],
])('exactly one of several concurrent swaps succeeds: %s', async (text, tag, route) => {
  const { at, admin, connect, run, value } = await start(5, { deferAfterWaits: 0 });
  const clients: Client[] = [];
  for (const node of [1, 2, 3, 1, 2, 3]) clients.push(await connect(node));
  const swap = async (client: Client, revision: string): Promise<boolean> => {
    const results: string[] = [];
    for (const each of text.split('|')) results.push(await client.run(each.replace('$', revision)));
    expect(results.filter((each) => /^\d/.test(each))).toEqual([]);
    return results.includes(tag);
  };
  const current = 'SELECT row_revision FROM t WHERE id = 1';
  for (let round = 0; round < 6; round++) {
    // A lost swap makes a node avoid the leader for a while, and a successful one ends that.
    for (const client of clients.slice(0, 3))
      expect(await at.world.settle(swap(client, await value(admin, current)))).toBe(true);
    // A lock that is compatible with the update must not keep it waiting for ever.
    if (round === 2) await run(admin, 'BEGIN; SELECT FROM t WHERE id = 1 FOR KEY SHARE');
    const revision = await value(must(clients[0]), current);
    const all = Promise.all(clients.map((client) => swap(client, revision)));
    if (round === 2) await at.world.run(300).then(() => run(admin, 'COMMIT'));
    const outcomes = await at.world.settle(all);
    const winners = clients.filter((_, i) => outcomes[i]);
    expect(winners).toHaveLength(1);
    expect(await value(must(winners[0]), 'SELECT coord.last_revision()')).toBe(
      await value(admin, current),
    );
  }
  const counts = [1, 2, 3].map((id) => must(at.cluster.at(id).node).status().counters[route] ?? 0);
  expect(Math.max(...counts)).toBeGreaterThan(0);
});
