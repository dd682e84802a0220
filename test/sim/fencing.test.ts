/** Fencing on a cluster (COORD-3). The lock and the fenced table are in different ranges. */
import { beforeAll, describe, expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { must } from '../../base/assert.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

let setting: Setting;
let holder: Client;
let successor: Client;

const run = (client: Client, text: string): Promise<string> =>
  setting.world.settle(client.run(text));

async function valueOf(client: Client, expression: string): Promise<string> {
  const output = await run(client, `SELECT ${expression}`);
  expect(output).toMatch(/^SELECT 1 /);
  return output.slice('SELECT 1 '.length);
}

interface Grant {
  readonly lease: string;
  /** The call of `coord.fence` with the grant's token. */
  readonly fence: string;
}

async function acquire(client: Client, ttl = '1 h'): Promise<Grant> {
  const lease = await valueOf(client, `coord.grant_lease('${ttl}')`);
  const token = await valueOf(client, `coord.lock('billing', lease => ${lease})`);
  return { lease, fence: `coord.fence('billing', ${token})` };
}

const revoke = ({ lease }: Grant): string => `SELECT coord.revoke_lease(${lease})`;

beforeAll(async () => {
  setting = await Setting.start(7);
  for (const { sessions } of setting.cluster.machines)
    must(sessions).coord.start({ warn: () => undefined });
  const [one, two] = setting.others;
  holder = await setting.world.settle(setting.connect(one));
  successor = await setting.world.settle(setting.connect(two));
  const output = await setting.all(holder, [
    'CREATE EXTENSION coord',
    "CREATE TABLE invoices (id int PRIMARY KEY, n int) WITH (fenced_by = 'billing')",
    'ALTER TABLE invoices SPLIT AT VALUES (0), (1000)',
  ]);
  expect(output).toEqual(['CREATE EXTENSION', 'CREATE TABLE', 'ALTER TABLE']);
});

/** The holder writes row `id`, and pauses until its lease has expired and a successor has written. Then it commits. */
async function lateCommit(id: number, replay: string): Promise<string> {
  const first = await acquire(holder, '2 s');
  await run(holder, `BEGIN; SET LOCAL transaction_replay = ${replay}`);
  await valueOf(holder, first.fence);
  expect(await run(holder, `INSERT INTO invoices VALUES (${id}, 0)`)).toBe('INSERT 0 1');
  const next = await acquire(successor);
  const write = `INSERT INTO invoices SELECT ${id + 1}, 0 WHERE ${next.fence}`;
  expect(await run(successor, write)).toBe('INSERT 0 1');
  const outcome = await run(holder, 'COMMIT');
  await run(successor, revoke(next));
  return outcome;
}

describe('a holder that pauses before COMMIT', () => {
  it.each([
    [10, 'on'],
    [20, 'off'],
  ])('cannot write row %i after its lease has expired, with replay %s', async (id, replay) => {
    expect(await lateCommit(id, replay)).toBe('55Q01');
    const rows = `string_agg(id::text, ',') FROM invoices WHERE id IN (${id}, ${id + 1})`;
    expect(await valueOf(successor, rows)).toBe(String(id + 1));
  });

  it.each([
    [60, ['COMMIT'], ['55Q01']],
    [62, ['SELECT 1', 'ROLLBACK TO s', 'COMMIT'], ['55Q01', '55Q01', '55Q01']],
    [64, ['ROLLBACK'], ['ROLLBACK']],
  ])('does not keep its successor from row %i, and then runs %j', async (id, late, output) => {
    const upsert = (n: number, { fence }: Grant) =>
      `INSERT INTO invoices SELECT ${id}, ${n} WHERE ${fence} ON CONFLICT (id) DO UPDATE SET n = ${n}`;
    const first = await acquire(holder, '2 s');
    await run(holder, upsert(1, first));
    await run(holder, `BEGIN; ${upsert(2, first)}; SAVEPOINT s`);
    const next = await acquire(successor);
    await run(successor, "SET lock_timeout = '1 s'");
    expect(await run(successor, upsert(3, next))).toBe('INSERT 0 1');
    await run(successor, 'RESET lock_timeout');
    expect(await setting.all(holder, late)).toEqual(output);
    expect(await valueOf(holder, `n FROM invoices WHERE id = ${id}`)).toBe('3');
    await run(successor, revoke(next));
  });

  it('does write if the token is checked only at the statement', async () => {
    expect(await withBroken('COORD-3', () => lateCommit(30, 'on'))).toBe('COMMIT');
  });

  it('commits although its lease was renewed in the meantime', async () => {
    const grant = await acquire(holder);
    await run(holder, 'BEGIN; SET LOCAL transaction_replay = off');
    await run(holder, `INSERT INTO invoices SELECT 40, 0 WHERE ${grant.fence}`);
    await valueOf(successor, `coord.renew_lease(${grant.lease})`);
    expect(await run(holder, 'COMMIT')).toBe('COMMIT');
    await run(holder, revoke(grant));
  });

  it('commits before the end of its lease or gets 55Q01, when the two race', async () => {
    const outcomes = new Set<string>();
    for (let step = 0; step < 12; step++) {
      const id = 100 + step;
      const grant = await acquire(holder);
      await run(holder, `BEGIN; SET LOCAL transaction_replay = ${step % 2 === 0}`);
      await run(holder, `INSERT INTO invoices SELECT ${id}, 0 WHERE ${grant.fence}`);
      const count = `SELECT count(*) FROM invoices WHERE id = ${id}`;
      const ending = successor.run(revoke(grant)).then(() => successor.run(count));
      await setting.world.run(step * step * 0.5);
      const outcome = await run(holder, 'COMMIT');
      const seen = await setting.world.settle(ending);
      expect(['COMMIT SELECT 1 1', '55Q01 SELECT 1 0']).toContain(`${outcome} ${seen}`);
      outcomes.add(outcome);
    }
    expect(outcomes.size).toBe(2);
  });
});

describe('a fencing token', () => {
  it('is accepted by a transaction whose snapshot is older than the grant', async () => {
    await run(holder, 'BEGIN; SELECT count(*) FROM invoices');
    const grant = await acquire(successor);
    expect(await valueOf(holder, grant.fence)).toBe('t');
    expect(await run(holder, 'INSERT INTO invoices VALUES (50, 0); COMMIT')).toMatch(/COMMIT$/);
    await run(holder, revoke(grant));
  });

  it('is still checked at COMMIT if the statement that passed it was canceled', async () => {
    const grant = await acquire(holder);
    await run(holder, 'CREATE TABLE plain (id int)');
    // A replay would leave the canceled statement out.
    await run(holder, 'BEGIN; SET LOCAL transaction_replay = off');
    await run(holder, 'INSERT INTO plain VALUES (1); SAVEPOINT s');
    await run(holder, "SET LOCAL statement_timeout = '200 ms'");
    expect(await run(holder, `SELECT ${grant.fence}, pg_sleep(1)`)).toBe('57014');
    await run(successor, revoke(grant));
    expect(await run(holder, 'ROLLBACK TO s; COMMIT')).toBe('55Q01');
  });
});

describe('setting fenced_by', () => {
  it('stops a node that has cached plans and misses the cache invalidation', async () => {
    await run(successor, 'CREATE TABLE late (id int PRIMARY KEY, n int)');
    const writes = (id: number): string[] => [
      `INSERT INTO late VALUES (${id}, 0)`,
      'UPDATE late SET n = n + 1 WHERE id = 1',
    ];
    for (const id of [1, 2, 3]) await setting.all(holder, writes(id));
    const { net } = setting.cluster;
    const [one, two] = setting.others;
    net.cut(setting.cluster.at(one).id, setting.cluster.at(two).id);
    expect(await run(successor, "ALTER TABLE late SET (fenced_by = 'billing')")).toBe(
      'ALTER TABLE',
    );
    expect(await setting.all(holder, writes(4))).toEqual(['55Q01', '55Q01']);
    net.heal();
  });
});
