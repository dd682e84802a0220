/** Tests the layouts and the report of `npm run bench -- scale`, and the split tables of `bench no-retry`. */
import { expect, it } from 'vitest';
import { must } from '../../../base/assert.ts';
import { SeededRandom } from '../../../bench/driver/random.ts';
import { evenLeaders, rangesOf } from '../../../bench/layouts/layouts.ts';
import { simulate } from '../../../bench/layouts/simulated-cluster.ts';
import { CostModel } from '../../../bench/machines/cost-model.ts';
import type { Machines } from '../../../bench/machines/machines.ts';
import { RealTime } from '../../../bench/machines/machines.ts';
import { perTransaction } from '../../../bench/scale/calibration.ts';
import { splitTables } from '../../../bench/no-retry/split-tables.ts';
import { DATA_SETS } from '../../../bench/scale/data-sets.ts';
import { formatNodes, formatScenario } from '../../../bench/scale/scale-command.ts';
import { simulateCluster } from '../../../bench/scale/simulated-run.ts';
import { INVARIANTS, runMix, setUp } from '../../../bench/scale/tenant-shop.ts';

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

it('the report gives rates in simulated time, and costs per transaction', () => {
  const node = (busyMs: number, messages: number) => ({
    name: 'node',
    cpuSeconds: busyMs / 1000,
    gauges: {},
    counters: {
      netMessagesSent: messages,
      socketWrites: 2000,
      raftProposed: 1000,
      diskSyncs: 500,
      rangePreparesRemote: 250,
    },
  });
  const small = { operations: 1000, conflicts: 0, simulatedMs: 2000 };
  const large = { operations: 1000, conflicts: 2, simulatedMs: 500 };
  const table = formatScenario(
    new Map([
      ['small', { ...small, nodes: [node(1000, 3000), node(2000, 1000)] }],
      ['large', { ...large, nodes: [node(500, 4000), node(250, 2000)] }],
    ]),
  );
  expect(table.replaceAll(/ +/g, ' ').split('\n').slice(2, 4)).toEqual([
    '| small | 500 | 1.00 | 75%, 100% | 3.00 | 4.00 | 4.00 | 2.00 | 1.00 | 0.50 |',
    '| large | 2000 (2 retried) | 4.00 | 75%, 100% | 0.75 | 6.00 | 4.00 | 2.00 | 1.00 | 0.50 |',
  ]);
});

it('a task is not charged for the time in which another process had the core', () => {
  let [wallMs, cpuMs] = [0, 0];
  const timer = new RealTime({ wallMs: () => wallMs, cpuMs: () => cpuMs });
  const task = (ranMs: number, lostMs: number): number => {
    timer.start();
    [wallMs, cpuMs] = [wallMs + ranMs + lostMs, cpuMs + ranMs];
    return timer.stop();
  };
  expect([task(0.25, 0), task(0.25, 100), task(0.25, 0)]).toEqual([0.25, 0.25, 0.25]);
  // Time that is lost between tasks does not shorten the next one, whose excess the following tasks pay off.
  wallMs += 100;
  expect([task(3, 0), task(0.5, 0), task(0.5, 0), task(0.5, 0)]).toEqual([2, 1, 1, 0.5]);
});

it("a client at its tenant's leader commits without a request to another node", async () => {
  const data = must(DATA_SETS.find(({ title }) => title === 'A shop by tenant'));
  const scenarios = data.scenarios.filter(({ name }) => name.startsWith('tenant-order'));
  const options = { clientsPerNode: 2, seconds: 0, warmUpSeconds: 0, latency: undefined };
  const result = await simulateCluster(data, scenarios, { nodes: 3, isSplit: true }, options);
  expect(result.violations).toEqual([]);
  const [anywhere, near] = [...result.samples.values()].map(
    ({ nodes, operations }) =>
      nodes.reduce((sum, node) => sum + must(node.counters['rangePreparesRemote']), 0) / operations,
  );
  expect(near).toBeLessThan(0.1);
  expect(anywhere).toBeGreaterThan(0.4);
  const [report = '', nearReport] = [...result.samples.values()].map(formatNodes);
  expect(report).toMatch(/^busy: \d+% \d+% \d+%; busiest over median: 1\.\d\d\n/);
  for (const kind of ['raft', 'range prepare'])
    expect(report).toMatch(new RegExp(`\\| ${kind} +\\| [1-9]`));
  expect(nearReport).toContain('| raft');
});

it("the tenants' shop keeps its invariants, and they notice a lost write", () =>
  simulate(1, {}, async (database) => {
    const { sql } = await database.connect(0);
    for (const text of setUp(2, true)) await sql(text);
    const random = new SeededRandom(1);
    const kinds = new Set<string>();
    for (let i = 0; i < 12; i++) kinds.add(await runMix(sql, 1 + (i % 2), random));
    expect([...kinds].sort()).toEqual(['join', 'order', 'transfer']);
    const violations = async (): Promise<unknown[]> => {
      const counts: unknown[] = [];
      for (const [, query] of INVARIANTS) counts.push(...(await sql(query)).flat());
      return counts;
    };
    expect(await violations()).toEqual(['0', '0']);
    await sql('UPDATE shop_accounts SET balance = balance + 1 WHERE tenant = 2 AND id = 1');
    await sql('DELETE FROM shop_lines WHERE tenant = 1 AND id = 1');
    expect(await violations()).toEqual(['1', '1']);
  }));

it('split tables have two ranges with different leaders', () =>
  simulate(1, {}, async (database) => {
    const { sql } = await database.connect(0);
    await sql(`CREATE TABLE filled (id int, n int, PRIMARY KEY (id, n));
      CREATE TABLE empty (id uuid PRIMARY KEY);
      INSERT INTO filled SELECT generate_series(1, 10), 0`);
    await splitTables(database, sql);
    expect((await rangesOf(sql)).map(({ leader }) => leader)).toEqual([1, 2, 3, 1, 2]);
    expect((await sql('SHOW RANGES FROM TABLE filled')).map(([, start]) => start)).toContain('(6)');
  }));

it('a transfer on 24 busy nodes takes at most ten socket writes beside its seals, and a lock and a seal for each row', async () => {
  // Counted CPU time makes the result independent of this machine.
  const timerOf = (machines: Machines) => new CostModel(machines);
  const data = must(DATA_SETS[0]);
  const scenarios = data.scenarios.filter(({ name }) => name === 'transfer');
  const options = { clientsPerNode: 24, seconds: 0, warmUpSeconds: 0, latency: undefined, timerOf };
  const result = await simulateCluster(data, scenarios, { nodes: 24, isSplit: true }, options);
  const sample = must([...result.samples.values()][0]);
  const countOf = (name: string) => perTransaction(sample, (node) => node.counters[name]);
  expect(result.violations).toEqual([]);
  // Each of its two seals needs a request and a reply, which mostly share their writes with other frames.
  expect(countOf('socketWrites')).toBeLessThanOrEqual(10 + 2.5);
  expect(countOf('rangeLocksLocal') + countOf('rangeLocksRemote')).toBeCloseTo(2 + 2, 1);
});
