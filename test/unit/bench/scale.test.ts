/** Tests the layouts and the projection of `quorate bench scale`, and the split tables of `bench no-retry`. */
import { expect, it } from 'vitest';
import { must } from '../../../base/assert.ts';
import type { NodeUsage } from '../../../bench/driver/result.ts';
import { SeededRandom } from '../../../bench/driver/random.ts';
import { evenLeaders, rangesOf } from '../../../bench/layouts/layouts.ts';
import { simulate } from '../../../bench/layouts/simulated-cluster.ts';
import { splitTables } from '../../../bench/no-retry/split-tables.ts';
import { formatScenario } from '../../../bench/scale/report.ts';
import {
  TENANT_SHOP_INVARIANTS,
  runTenantShop,
  tenantShopSetUp,
} from '../../../bench/scale/tenant-shop.ts';

function leadersOf(replicas: readonly (readonly number[])[], nodes: number): number[] {
  const ranges = replicas.map((each, id) => ({ id, leader: undefined, replicas: each }));
  const leaders = evenLeaders(ranges, nodes);
  return ranges.map(({ id }) => must(leaders.get(id)));
}

it('leaders take turns, and make room for a range that has no other choice', () => {
  expect(
    leadersOf(
      Array.from({ length: 5 }, () => [1, 2, 3]),
      3,
    ),
  ).toEqual([1, 2, 3, 1, 2]);
  expect(leadersOf([[1, 2], [2, 3], [1]], 3)).toEqual([2, 3, 1]);
  expect(leadersOf([[1], [1], [1, 2]], 3)).toEqual([1, 1, 2]);
});

it("the projection is the inverse of the busiest main thread's time per transaction", () => {
  const node = (mainThreadSeconds: number, netMessagesSent: number): NodeUsage => ({
    name: 'node',
    cpuSeconds: 99,
    mainThreadSeconds,
    counters: { netMessagesSent, logEntries: 1000, logSyncs: 500 },
    gauges: {},
  });
  const sample = { operations: 1000, throughput: 500, errors: {} };
  const table = formatScenario(
    new Map([
      ['small', { ...sample, nodes: [node(1, 3000), node(2, 1000)] }],
      ['large', { ...sample, errors: { 40001: 2 }, nodes: [node(0.5, 4000), node(0.25, 2000)] }],
    ]),
  );
  expect(table.replaceAll(/ +/g, ' ').split('\n').slice(2, 4)).toEqual([
    '| small | 500 | 4.00, 1.00 | 2.00, 1.00 | 1.00, 0.50 | 3.00, 2.00 | 500 | 1.00 |',
    '| large | 500 (2 failed) | 6.00, 4.00 | 2.00, 1.00 | 1.00, 0.50 | 0.75, 0.50 | 2000 | 4.00 |',
  ]);
});

it("the tenants' shop keeps its invariants, and they notice a lost write", () =>
  simulate(1, {}, async (database) => {
    const { sql } = await database.connect(0, 1);
    for (const text of tenantShopSetUp(2, true)) await sql(text);
    const random = new SeededRandom(1);
    const kinds = new Set<string>();
    for (let i = 0; i < 12; i++) kinds.add(await runTenantShop(sql, 1 + (i % 2), random));
    expect([...kinds].sort()).toEqual(['join', 'order', 'transfer']);
    const violations = async (): Promise<unknown[]> => {
      const counts: unknown[] = [];
      for (const [, query] of TENANT_SHOP_INVARIANTS) counts.push(...(await sql(query)).flat());
      return counts;
    };
    expect(await violations()).toEqual(['0', '0']);
    await sql('UPDATE shop_accounts SET balance = balance + 1 WHERE tenant = 2 AND id = 1');
    await sql('DELETE FROM shop_lines WHERE tenant = 1 AND id = 1');
    expect(await violations()).toEqual(['1', '1']);
  }));

it('split tables have two ranges with different leaders', () =>
  simulate(1, {}, async (database) => {
    const { sql } = await database.connect(0, 1);
    await sql(`CREATE TABLE filled (id int, n int, PRIMARY KEY (id, n));
      CREATE TABLE empty (id uuid PRIMARY KEY);
      INSERT INTO filled SELECT generate_series(1, 10), 0`);
    await splitTables(database, sql);
    expect((await rangesOf(sql)).map(({ leader }) => leader)).toEqual([1, 2, 3, 1, 2]);
    expect((await sql('SHOW RANGES FROM TABLE filled')).map(([, start]) => start)).toContain('(6)');
  }));
