/** The findings and metrics about long lock waits and old transactions, with each session on another node. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { diagnose } from '../../src/app/admin/diagnose.ts';
import type { NodeStatus } from '../../src/app/admin/status.ts';
import { metricsOf } from '../../src/app/node/metrics.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { PROPERTY_SEED } from '../support/property-runs.ts';

type Query = (text: string) => Promise<void>;

/** The session on node `n` has the process id `128 + n`. Unlike a `SimClient`, it waits without a time limit. */
async function start() {
  const world = new SimWorld(PROPERTY_SEED);
  const cluster = new EmbeddedCluster(world, { size: 3 });
  await cluster.start();
  const connect = async (node: number, processId = 128 + node): Promise<Query> => {
    const { sessions, process } = cluster.at(node);
    const inProcess = <T>(work: () => Promise<T>): Promise<T> =>
      new Promise((resolve, reject) => must(process).run(() => void work().then(resolve, reject)));
    const session = await world.settle(
      inProcess(() =>
        must(sessions).open({
          user: 'quorate',
          database: 'quorate',
          parameters: new Map(),
          processId,
          onFatal: () => session.close(),
        }),
      ),
    );
    return (text) =>
      inProcess(async () => session.simpleQuery(text, new CollectingSink(() => session.format())));
  };
  const [a, b, c] = [await connect(1), await connect(2), await connect(3)];
  await world.settle(a('CREATE TABLE t (id int PRIMARY KEY, n int)'));
  await world.settle(a('INSERT INTO t VALUES (1, 0), (2, 0)'));
  const status = (id: number): NodeStatus => must(cluster.at(id).node).status();
  const findings = (statuses = [1, 2, 3].map(status)): readonly string[] =>
    diagnose(statuses.map((each) => ({ address: `${each.nodeId}`, status: each })))
      .findings.filter(({ id }) => id === 'lock-wait' || id === 'old-transaction')
      .map(({ severity, text }) => `${severity}: ${text}`);
  return { world, connect, a, b, c, status, findings };
}

it('names the head of a chain of waits, and its statement ends the waits', async () => {
  const { world, connect, a, b, c, status, findings } = await start();
  await world.settle(a('BEGIN; UPDATE t SET n = 1 /* secret */ WHERE id = 1'));
  await world.settle(b('BEGIN; UPDATE t SET n = 2 WHERE id = 2'));
  const waiting = [b('UPDATE t SET n = 2 WHERE id = 1; COMMIT'), c('DELETE FROM t WHERE id = 2')];
  await world.run(4000);
  expect(findings()).toEqual([]);
  await world.run(36_000);
  const [finding = '', ...others] = findings();
  expect(others).toEqual([]);
  expect(finding).toMatch(
    /^warning: 2 sessions .* 40 s, blocked by session 129 on node 1 \(idle in transaction, .* 40 s\)/,
  );
  expect(metricsOf(status(1))).toMatch(/^quorate_longest_lock_wait_seconds 0$/m);
  expect(metricsOf(status(1))).toMatch(/^quorate_oldest_transaction_age_seconds 40\b/m);
  expect(metricsOf(status(2))).toMatch(/^quorate_longest_lock_wait_seconds (39|40)\b/m);
  expect(JSON.stringify([1, 2, 3].map(status))).not.toContain('secret');

  const ofVersion7 = { ...status(1), transactions: undefined };
  expect(metricsOf(ofVersion7)).not.toMatch(/longest_lock_wait|oldest_transaction/);
  expect(findings([ofVersion7, status(2), status(3)])).toEqual([
    expect.stringMatching(/^warning: 2 sessions .* no queried node reports.*pg_blocking_pids/),
  ]);

  const operator = await connect(3, 259);
  await world.settle(operator(must(/"(SELECT .*)"/.exec(finding)?.[1])));
  await world.settle(Promise.all(waiting));
  expect(findings()).toEqual([]);
});

it.each([
  ['a row lock', 'SELECT FROM t WHERE id = 1 FOR UPDATE', "SET lock_timeout = '5ms'"],
  ['a row lock', 'SELECT FROM t WHERE id = 1 FOR UPDATE', "SET statement_timeout = '20ms'"],
  ['a table lock', 'LOCK TABLE t', "SET lock_timeout = '5ms'"],
  ['a seal', 'SELECT * FROM t; INSERT INTO t VALUES (9, 0)', 'RESET lock_timeout'],
])('names an idle session with %s after its waiter has failed: %s; %s', async (_, hold, limit) => {
  const { world, a, b, findings } = await start();
  await world.settle(b(limit));
  await world.settle(a(`BEGIN; ${hold}`));
  await expect(world.settle(b('UPDATE t SET n = 2 WHERE id = 1'))).rejects.toThrow('canceling');
  await world.run(10_000);
  expect(findings()).toEqual([
    expect.stringMatching(/^warning: statements have waited .* 129 on node 1 \(idle in .*\(129\)/),
  ]);
  await world.settle(a('COMMIT; BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE'));
  await world.run(10_000);
  expect(findings()).toEqual([]);
});

it('names a busy session once it has blocked writers for 30 s, until they stop trying', async () => {
  const { world, a, b, findings } = await start();
  await world.settle(b("SET lock_timeout = '5ms'"));
  void a('BEGIN; UPDATE t SET n = 1 WHERE id = 1; SELECT pg_sleep(200)');
  await world.run(1000);
  for (let i = 0; i < 3; i++) {
    expect(findings()).toEqual([]);
    await expect(world.settle(b('DELETE FROM t WHERE id = 1'))).rejects.toThrow('lock timeout');
    await world.run(14_000);
  }
  expect(findings()).toEqual([expect.stringContaining('129 on node 1 (active')]);
  await world.run(50_000);
  expect(findings()).toEqual([]);
});

it('reports a wait for a table lock', async () => {
  const { world, a, b, findings } = await start();
  await world.settle(a('BEGIN; LOCK TABLE t'));
  void b('UPDATE t SET n = 2 WHERE id = 1');
  await world.run(31_000);
  expect(findings()).toEqual([expect.stringMatching(/^warning: 1 session .* 129 on node 1/)]);
});

it.each([
  'UPDATE t SET n = 2 WHERE id = 1',
  'INSERT INTO t VALUES (3, 0)',
  'BEGIN; INSERT INTO t VALUES (3, 0); COMMIT',
])('reports a wait for a reservation: %s', async (write) => {
  const { world, a, b, findings } = await start();
  await world.settle(a('BEGIN; CREATE TABLE copy AS SELECT * FROM t'));
  void a('SELECT pg_sleep(100)');
  void b(write);
  await world.run(40_000);
  expect(findings()).toEqual([
    expect.stringMatching(/^warning: 1 session .* 129 on node 1 \(active/),
  ]);
});

it('reports a failed block as an old transaction only if a savepoint keeps it open', async () => {
  const { world, a, c, findings } = await start();
  await world.settle(a('BEGIN; SELECT * FROM t; SELECT 1 / 0').catch(() => undefined));
  await world.settle(c('BEGIN; SELECT * FROM t; SAVEPOINT s; SELECT 1 / 0').catch(() => undefined));
  await world.run(301_000);
  expect(findings()).toEqual([expect.stringMatching(/^notice: node 3: session 131 /)]);
});

it('reports an old transaction, but neither an idle session nor a wait for an advisory lock', async () => {
  const { world, a, b, c, findings } = await start();
  await world.settle(a('SELECT pg_advisory_lock(1)'));
  await world.settle(c('BEGIN READ ONLY; SELECT * FROM t'));
  await world.run(200_000);
  void b('SELECT pg_advisory_lock(1)');
  await world.run(90_000);
  expect(findings()).toEqual([]);
  await world.run(11_000);
  expect(findings()).toEqual([
    expect.stringMatching(/^notice: node 3: session 131 \(idle in transaction\) .* 5 min.*\(131\)/),
  ]);
});
