/** ADVISORY-6: a node keeps the advisory lock of a lone statement, and other sessions can still get it in their turn. */
import { beforeAll, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { type Client, Setting } from './setting.ts';

const RTT_MS = 20;
/** Takes 15 round trips. After a sleep, a statement would take no kept lock. */
const SLOW = "FOR i IN 1..15 LOOP PERFORM nextval('s'); END LOOP";
let at: Setting;
let [keeper, neighbor, remote, atLeader] = [] as unknown as [Client, Client, Client, Client];
let name = 0;

const run = (client: Client, text: string): Promise<string> => at.world.settle(client.run(text));
const holding = (seconds: number): string =>
  `SELECT pg_advisory_xact_lock(${name}), pg_sleep(${seconds})`;
const tryLock = (client: Client, scope = 'xact_', call = `(${name})`): Promise<string> =>
  run(client, `SELECT pg_try_advisory_${scope}lock${call}`);

/** Makes the keeper's node keep a new lock. */
async function keepNew(): Promise<void> {
  name++;
  await tryLock(keeper);
}

async function tripsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = at.world.nowMs;
  await work();
  return Math.round((at.world.nowMs - startMs) / RTT_MS);
}

beforeAll(async () => {
  at = await Setting.start(1, { autovacuum: false });
  for (const { node } of at.cluster.machines) must(node).placement.stop();
  const connect = (id: number, pid: number) =>
    at.world.settle(at.connect(id, undefined, undefined, pid));
  [keeper, neighbor] = [await connect(at.others[0], 10), await connect(at.others[0], 11)];
  [remote, atLeader] = [await connect(at.others[1], 12), await connect(at.leader, 13)];
  await run(atLeader, 'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)');
  await run(atLeader, 'CREATE SEQUENCE s');
  for (const client of [keeper, remote, atLeader]) await tryLock(client);
  await at.world.run(5000);
  const delays = { delayMinMs: RTT_MS / 2, delayMaxMs: RTT_MS / 2 };
  at.cluster.net.faults = { lossRate: 0, duplicateRate: 0, ...delays };
});

it('is taken again without a request, for a second', async () => {
  const trips = (): Promise<number> => tripsOf(() => tryLock(neighbor));
  await keepNew();
  // The leader raises its read ceiling.
  await trips();
  const kept = await trips();
  await at.world.run(1100);
  // A statement without writes verifies the lock instead of releasing it.
  expect([kept, await trips()]).toEqual([1, 2]);
});

it('is not taken again once another node has it, unless ADVISORY-6 is broken', async () => {
  const results = async (): Promise<string[]> => {
    await keepNew();
    return [await tryLock(remote, ''), await tryLock(keeper)];
  };
  expect(await results()).toEqual(['SELECT 1 t', 'SELECT 1 f']);
  expect(await withBroken('ADVISORY-6', results)).toEqual(['SELECT 1 t', 'SELECT 1 t']);
  await run(remote, 'SELECT pg_advisory_unlock_all()');
});

it('shows in pg_locks only while it is held, and then excludes all sessions', async () => {
  const owners = (): Promise<string> =>
    run(atLeader, `SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND objid = ${name}`);
  await keepNew();
  expect(await owners()).toBe('SELECT 0');
  const held = neighbor.run(holding(2));
  await at.world.run(RTT_MS);
  expect(await owners()).toBe('SELECT 1 11');
  for (const client of [keeper, remote, atLeader]) expect(await tryLock(client)).toBe('SELECT 1 f');
  await at.world.settle(held);
  expect(await tryLock(remote)).toBe('SELECT 1 t');
});

it.each(['its first holder', 'a later holder'])(
  'goes to a session that waits for %s',
  async (which) => {
    if (which === 'a later holder') await keepNew();
    else name++;
    const held = keeper.run(holding(0.5));
    await at.world.run(3 * RTT_MS);
    const waiting = remote.run(`SELECT pg_advisory_lock(${name})`);
    await at.world.run(8 * RTT_MS);
    expect(await run(atLeader, 'SELECT pg_blocking_pids(12)')).toBe('SELECT 1 {10}');
    await at.world.settle(held);
    expect(await tryLock(keeper)).toBe('SELECT 1 f');
    await at.world.settle(waiting);
    await run(remote, 'SELECT pg_advisory_unlock_all()');
  },
);

it('shows its holder what the previous one on the same node has committed after the snapshot', async () => {
  const lock = `PERFORM pg_advisory_xact_lock(${++name})`;
  const reading = keeper.run(`DO $$ BEGIN PERFORM FROM t WHERE id = 2; ${SLOW}; ${lock};
    IF (SELECT n FROM t WHERE id = 1) = 0 THEN RAISE 'stale'; END IF; END $$`);
  await at.world.run(2 * RTT_MS);
  await run(neighbor, `DO $$ BEGIN ${lock}; UPDATE t SET n = 1 WHERE id = 1; END $$`);
  expect(await at.world.settle(reading)).toBe('DO');
});

it('shows its holder all commits that came during its sleep', async () => {
  await keepNew();
  const reading = keeper.run(`DO $$ BEGIN PERFORM FROM t WHERE id = 2; PERFORM pg_sleep(0.3);
    PERFORM pg_advisory_xact_lock(${name}); IF (SELECT n FROM t WHERE id = 1) <> 2 THEN RAISE 'stale'; END IF; END $$`);
  await at.world.run(2 * RTT_MS);
  await run(atLeader, 'UPDATE t SET n = 2 WHERE id = 1');
  expect(await at.world.settle(reading)).toBe('DO');
});

it('does not let a shared lock pass an exclusive waiter', async () => {
  await tryLock(keeper, 'xact_', `_shared(${++name})`);
  await run(atLeader, `SELECT pg_advisory_lock_shared(${name})`);
  const waiting = remote.run(holding(0));
  await at.world.run(5 * RTT_MS);
  expect(await tryLock(keeper, 'xact_', `_shared(${name})`)).toBe('SELECT 1 f');
  await run(atLeader, 'SELECT pg_advisory_unlock_all()');
  await at.world.settle(waiting);
});

it('is no result of a node that has lost its majority', async () => {
  await keepNew();
  at.cluster.net.isolate(nodeId(at.others[0]));
  expect(await tryLock(keeper)).toMatch(/^5\w{4}$/);
  at.cluster.net.heal();
});
