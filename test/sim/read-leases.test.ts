/** Tests commits that leave out the vote of a range whose table is under a read lease (TXN-38). */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { RangeSender } from '../../cluster/gateway/routing/range-sender.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { LEFT, RIGHT, Reshaping } from './reshaping.ts';
import type { Client } from './setting.ts';

afterEach(() => vi.restoreAllMocks());

const GATEWAY = 3;
const COPY_PRICE = [
  'begin',
  'select price from product',
  'update t set n = 7 where id = 1',
  'commit',
];

/** Table `product` lies in the right range. Returns a client whose commits have been reading it for seven seconds. */
async function start(settings: Partial<NodeSettings> = {}): Promise<[Reshaping, Client]> {
  const test = await Reshaping.start({
    joining: 0,
    settings: { contentionOff: ['new'], ...settings },
  });
  test.setting.unsealed();
  await test.sql(1, 'create table product (id int primary key, price int)');
  await test.sql(1, 'insert into product values (1, 10)');
  await test.lead(LEFT, 1);
  await test.lead(RIGHT, 2);
  const client = await test.connect(GATEWAY);
  await order(test, client, 7000);
  return [test, client];
}

/** Commits for a while. Returns whether the last commit had one phase. */
async function order(test: Reshaping, client: Client, forMs: number): Promise<boolean> {
  const { counters } = test.node(GATEWAY).env;
  let before = 0;
  for (let ms = 0; ms < forMs; ms += 200) {
    await test.world.run(200);
    before = counters.txnsOnePhase;
    const insert = 'update t set n = n + 1 where id = 2';
    const results = await test.setting.all(client, [
      'begin',
      'select price from product',
      insert,
      'commit',
    ]);
    expect(results.at(-1)).toBe('COMMIT');
  }
  return counters.txnsOnePhase > before;
}

it('a table that is only read makes no commit two-phase', async () => {
  const [test, client] = await start();
  const { counters } = test.node(GATEWAY).env;
  const before = counters.readLeaseCommits;
  expect(await order(test, client, 200)).toBe(true);
  expect(counters.readLeaseCommits).toBe(before + 1);
  expect(await order(...(await start({ shortcutsOff: ['read-leases'] })), 200)).toBe(false);
});

it('a write does not wait for a lease, and the next lease comes later', async () => {
  const [test, client] = await start();
  const startMs = test.world.nowMs;
  expect(await test.sql(1, 'update product set price = 11')).toBe('UPDATE 1');
  expect(test.world.nowMs - startMs).toBeLessThan(100);
  expect(await order(test, client, 10_000)).toBe(false);
  expect(await order(test, client, 12_000)).toBe(true);
});

it('a snapshot moves within a lease without asking its leader, and not past a write', async () => {
  const [test, client] = await start();
  const sending = vi.spyOn(RangeSender.prototype, 'send');
  const moveAfter = async (changes: string): Promise<[string | undefined, number]> => {
    await test.setting.all(client, ['begin', 'select price from product']);
    await test.sql(1, changes);
    sending.mockClear();
    const [result] = await test.setting.all(client, ['select n from t where id = 1 for update']);
    await test.setting.all(client, ['rollback']);
    return [result, sending.mock.calls.filter(([, { kind }]) => kind === 'revalidate').length];
  };
  expect(await moveAfter('update t set n = 5 where id = 1')).toEqual(['SELECT 1 5', 0]);
  const [result] = await moveAfter('update product set price = 0; update t set n = 6 where id = 1');
  expect(result).toBe('40001');
});

it('a gateway without a replica caches leased rows until they are written', async () => {
  const test = await Reshaping.start({ joining: 1, settings: { readLeaseAfterMs: 0 } });
  await test.sql(1, 'create table product (id int primary key, price int)');
  await test.sql(1, 'insert into product values (1, 10)');
  // The splits have put the clocks ahead of any lease.
  await test.world.run(3000);
  const client = await test.connect(4);
  const block = [
    'begin',
    'select n from t where id = 1',
    'select price from product where id = 1',
    'commit',
  ];
  const price = async (): Promise<[string | undefined, number | undefined]> => {
    await test.world.run(100);
    await test.setting.all(client, block.slice(0, 2));
    let results: string[] = [];
    const counts = await test.setting.counted(
      4,
      async () => (results = [await client.run(must(block[2]))]),
    );
    await test.setting.all(client, block.slice(3));
    return [results[0], counts['rangeReadsRemote']];
  };
  for (let i = 0; i < 6; i++) await price();
  expect(test.node(4).env.counters.readLeaseCacheHits).toBeGreaterThan(0);
  expect(await price()).toEqual(['SELECT 1 10', 0]);
  await test.sql(1, 'update product set price = 11');
  expect(await price()).toEqual(['SELECT 1 11', 1]);
  await test.world.run(1000);
  for (let i = 0; i < 6; i++) expect((await price())[0]).toBe('SELECT 1 11');
  expect(await price()).toEqual(['SELECT 1 11', 0]);
});

type Step = (test: Reshaping) => Promise<unknown>;

/**
 * A commit that relies on a lease is delayed on its way. Meanwhile another transaction reads the row that it writes,
 * and changes the price. Returns the result of the first commit, which must fail.
 */
async function writeSkew(step: Step): Promise<string> {
  const [test, client] = await start();
  await test.setting.all(client, COPY_PRICE.slice(0, -1));
  const held: (() => void)[] = [];
  const send = Reflect.get(RangeSender.prototype, 'send');
  const sending = vi.spyOn(RangeSender.prototype, 'send');
  sending.mockImplementation(function (this: RangeSender, to, request, options) {
    const go = (): ReturnType<typeof send> => send.call(this, to, request, options);
    if (request.kind !== 'prepare' || request.notAfter === undefined) return go();
    return new Promise<void>((resolve) => held.push(resolve)).then(go);
  });
  const committing = client.run('commit');
  await test.world.run(1);
  sending.mockRestore();
  await step(test);
  const other = ['begin', 'select n from t where id = 1', 'update product set price = 0', 'commit'];
  expect((await test.setting.all(await test.connect(1), other)).at(-1)).toBe('COMMIT');
  must(held[0])();
  return test.world.settle(committing);
}

describe('write skew with a leased read', () => {
  const steps: Record<string, Step> = {
    'under the same leader': () => Promise.resolve(),
    'after a leadership transfer': (test) => test.lead(RIGHT, 1),
    'after a split': (test) => test.sql(1, 'alter table t split at values (150)'),
  };

  it.each(Object.entries(steps))('is prevented %s', async (_, step) => {
    expect(await writeSkew(step)).toBe('40001');
  });

  it.each<Rule>(['TXN-38', 'TXN-38 late commit'])('happens if %s is broken', async (rule) => {
    expect(await withBroken(rule, () => writeSkew(() => Promise.resolve()))).toBe('COMMIT');
  });
});
