/** Tests the replay of a transaction block (TXN-21) on a cluster: commit attempts, row locks and deferred updates. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { Setting } from './setting.ts';

const READ = 'SELECT count(*) >= 0 FROM items';
const INSERT = 'INSERT INTO items VALUES (1)';
const add = (id: number): string => `UPDATE t SET v = v + 1 WHERE id = ${id}`;

async function start(settings: Partial<NodeSettings> = {}) {
  const at = await Setting.startUnsealed(1, settings);
  const one = await at.world.settle(at.connect(at.others[0]));
  const other = await at.world.settle(at.connect(at.others[1]));
  await at.all(one, [
    'CREATE TABLE items (n int)',
    'CREATE TABLE t (id int PRIMARY KEY, v int)',
    'INSERT INTO t VALUES (1, 0), (2, 0)',
  ]);
  return { at, one, other };
}

function locksLeft({ cluster }: Setting): number {
  const groups = cluster.machines.flatMap(({ node }) => [...must(node).store.groups()]);
  return groups.reduce((sum, { replica }) => sum + (replica.leaderState?.locks.lockCount ?? 0), 0);
}

it.each([
  ['a sequence', 'id'],
  ['the clock', 'at'],
])('keeps a ledger in the order of %s, unless TXN-27 is broken', async (_source, column) => {
  const newest = `SELECT balance FROM ledger ORDER BY ${column} DESC LIMIT 1`;
  const deposit = (n: number): string => `INSERT INTO ledger (balance) SELECT ${n} + (${newest})`;
  const outcome = async (): Promise<string | undefined> => {
    const { at, one, other } = await start();
    await at.all(one, [
      'CREATE TABLE ledger (id serial PRIMARY KEY, at timestamptz DEFAULT now(), balance int)',
      'INSERT INTO ledger (balance) VALUES (100)',
      'SET read_reservations = off',
      'BEGIN',
      `SELECT nextval('ledger_id_seq'), now()`,
    ]);
    await at.all(other, [deposit(5)]);
    const own = `INSERT INTO ledger (id, balance) SELECT lastval(), 10 + (${newest})`;
    return (await at.all(one, [own, 'COMMIT', newest])).slice(1).join(', ');
  };
  expect(await outcome()).toBe('40001, SELECT 1 105');
  expect(await withBroken('TXN-27', outcome)).toBe('COMMIT, SELECT 1 105');
});

it.each([
  ['another flag', 'b', 'COMMIT'],
  ['the same flag', 'a', '40001'],
])('judges the index entry of %s by its row after now() was used', async (_what, flag, end) => {
  const { at, one, other } = await start();
  await at.all(one, [
    'CREATE TABLE rules (id int PRIMARY KEY, stage text, flag text, at timestamptz DEFAULT now())',
    'CREATE INDEX ON rules (stage)',
    'SET read_reservations = off',
    'BEGIN',
    `INSERT INTO rules VALUES (1, 'test', 'a') RETURNING at`,
    `SELECT max(at) > '2000-01-01' FROM rules WHERE stage = 'test' AND flag = 'a'`,
  ]);
  await at.all(other, [`INSERT INTO rules VALUES (2, 'test', '${flag}')`, add(1)]);
  // The lock moves the snapshot past the new entry.
  expect((await at.all(one, [`${add(1)} RETURNING 1`, 'COMMIT'])).join()).toContain(end);
});

it('moves now() up to the rows that an earlier statement has read, and then keeps it', async () => {
  const { at, one, other } = await start();
  await at.all(one, ['CREATE TABLE log (at timestamptz DEFAULT now())', 'BEGIN']);
  const later = async (client: typeof one, text: string): Promise<string> => {
    await at.world.run(50);
    return at.world.settle(client.run(text));
  };
  await later(other, 'INSERT INTO log DEFAULT VALUES');
  expect(await later(one, 'SELECT count(*) FROM log')).toBe('SELECT 1 1');
  const isBetween = 'now() >= max(at) AND now() < statement_timestamp()';
  expect(await later(one, `SELECT ${isBetween} FROM log`)).toBe('SELECT 1 t');
  expect(await later(one, 'SELECT now()')).toBe(await later(one, 'SELECT now()'));
});

describe('a replay after a refused commit', () => {
  it.each([
    { phases: 'one phase', split: [], counter: 'txnsOnePhase' },
    { phases: 'two phases', split: ['ALTER TABLE t SPLIT AT VALUES (2)'], counter: 'txnsTwoPhase' },
  ])('keeps its row locks, and commits once in $phases', async ({ split, counter }) => {
    const { at, one, other } = await start();
    await at.all(one, [...split, 'BEGIN', READ, `${add(1)} RETURNING v`, `${add(2)} RETURNING v`]);
    await at.all(other, [INSERT]);
    const waiting = other.run('UPDATE t SET v = v * 10 WHERE id = 2');
    await at.world.run(100);
    const counted = await at.counted(at.others[0], async () => {
      expect(await one.run('COMMIT')).toBe('COMMIT');
    });
    expect(counted).toMatchObject({ txnReplays: 1, txnsReplayed: 1, [counter]: 1 });
    expect(await at.world.settle(waiting)).toBe('UPDATE 1');
    expect(await at.all(one, ['SELECT v FROM t ORDER BY id'])).toEqual(['SELECT 2 1 10']);
    await at.world.run(100);
    expect(locksLeft(at)).toBe(0);
  });

  it('releases its locks if a response differs', async () => {
    const { at, one, other } = await start();
    await at.all(one, ['BEGIN', 'SELECT count(*) FROM items', add(1)]);
    await at.all(other, [INSERT]);
    expect(await at.all(one, ['COMMIT'])).toEqual(['40001']);
    expect(locksLeft(at)).toBe(0);
  });

  it('runs a deferred update once', async () => {
    const { at, one, other } = await start({ deferAfterWaits: 0 });
    await at.all(one, [add(2), add(2)]);
    const counted = await at.counted(at.others[0], () => at.all(one, ['BEGIN', READ, add(1)]));
    expect(counted).toMatchObject({ changesDeferred: 1 });
    await at.all(other, [INSERT, add(1)]);
    expect(await at.all(one, ['COMMIT', 'SELECT v FROM t WHERE id = 1'])).toEqual([
      'COMMIT',
      'SELECT 1 2',
    ]);
  });

  it.each([
    ['TXN-21', 'UPDATE t SET v = 1 WHERE id > (SELECT count(*) FROM items)', '40001', 'COMMIT'],
    ['TXN-21 nextval', `${add(1)} RETURNING nextval('s')`, 'COMMIT', '40001'],
  ] as const)('ends differently with the mutant %s', async (rule, update, right, wrong) => {
    const outcome = async (): Promise<string | undefined> => {
      const { at, one, other } = await start();
      await at.all(one, ['CREATE SEQUENCE s', 'BEGIN', READ, update]);
      await at.all(other, [INSERT]);
      return (await at.all(one, ['COMMIT']))[0];
    };
    expect([await outcome(), await withBroken(rule, outcome)]).toEqual([right, wrong]);
  });
});
