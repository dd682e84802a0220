/**
 * Tests the benchmark targets: how results are judged, that the compared systems run alternately, and that a failure of
 * one does not affect the others.
 */
import { describe, expect, it } from 'vitest';
import { QuorateError } from '../../../base/errors.ts';
import { ANALYTICS_GROUPS } from '../../../bench/targets/analytics-targets.ts';
import { APPLICATION_GROUPS } from '../../../bench/targets/application-targets.ts';
import { REPORT_INTERFERENCE_GROUP } from '../../../bench/targets/report-interference-targets.ts';
import { LOADING_GROUP } from '../../../bench/targets/loading-targets.ts';
import type {
  BenchmarkTarget,
  Cell,
  CellRun,
  Group,
} from '../../../bench/targets/benchmark-target.ts';
import { comparedWith, verdictOf } from '../../../bench/targets/benchmark-target.ts';
import { ETCD_GROUP, SWITCH_GROUP } from '../../../bench/targets/driver-targets.ts';
import { PGBENCH_GROUP } from '../../../bench/targets/pgbench-targets.ts';
import { formatBenchmarkTargets, formatDetails } from '../../../bench/targets/report.ts';
import { Resources } from '../../../bench/targets/resources.ts';
import { runGroups } from '../../../bench/targets/run-groups.ts';
import { SYSBENCH_GROUP } from '../../../bench/targets/sysbench-targets.ts';
import { TPCC_GROUP } from '../../../bench/targets/tpcc-targets.ts';

const PORTS = { sql: 1, http: 1, peer: 1, postgres: 1, etcd: 1 };

function targetOf(name: string, ours: string, theirs: string): BenchmarkTarget {
  return {
    name,
    title: name,
    peer: 'the other',
    ours,
    theirs,
    limits: { bar: 1, aim: 2 },
    unit: 'per second',
    missing: () => undefined,
  };
}

interface Journal {
  readonly runs: string[];
  readonly warmUps: number[];
}

function cellOf(journal: Journal, name: string, values: readonly number[]): Cell {
  return {
    name,
    measure: (_resources: Resources, { repetition, warmUpSeconds }: CellRun) => {
      journal.runs.push(`${name}${repetition}`);
      journal.warmUps.push(warmUpSeconds);
      const value = values[repetition - 1];
      if (value === undefined) return Promise.reject(new QuorateError('bench', 'it broke'));
      return Promise.resolve({ value, failed: 1, violations: [] });
    },
  };
}

async function run(group: Group, only?: ReadonlySet<string>) {
  const lines: string[] = [];
  const options = {
    repeat: 3,
    seconds: 1,
    warmUpSeconds: 8,
    only,
    print: (l: string) => lines.push(l),
  };
  return runGroups([group], () => new Resources(PORTS), options);
}

describe('the verdict for a ratio', () => {
  it('treats the benchmark target as a minimum for rates and a maximum for times', () => {
    const rate = { limits: { bar: 1.5, aim: 2.5 }, unit: 'per second' } as const;
    expect([1.4, 1.5, 2.5].map((ratio) => verdictOf(rate, ratio))).toEqual([
      'missed',
      'bar',
      'aim',
    ]);
    const time = { limits: { bar: 3, aim: 2 }, unit: 'microseconds' } as const;
    expect([3.1, 3, 2].map((ratio) => verdictOf(time, ratio))).toEqual(['missed', 'bar', 'aim']);
    expect(verdictOf(rate, Number.NaN)).toBe('missed');
    expect(verdictOf({ limits: undefined, unit: 'per second' }, 0.1)).toBe('compared');
  });
});

describe('groups of benchmark cells', () => {
  it('run their cells alternately, do one full warm-up, and compare medians', async () => {
    const journal: Journal = { runs: [], warmUps: [] };
    const cells = [cellOf(journal, 'a', [10, 90, 30]), cellOf(journal, 'b', [20, 10, 15])];
    const check = () => Promise.resolve(['the sums differ']);
    const { targets, violations } = await run({ cells, targets: [targetOf('x', 'a', 'b')], check });
    expect(journal.runs).toEqual(['a1', 'b1', 'a2', 'b2', 'a3', 'b3']);
    expect(journal.warmUps).toEqual([8, 8, 2, 2, 2, 2]);
    expect(targets[0]?.ratio).toBe(2);
    expect(targets[0]?.verdict).toBe('aim');
    expect(targets[0]?.ours?.failed).toBe(3);
    expect(violations).toEqual(['the sums differ']);
  });

  it('miss a target whose data check failed, and report the details of each cell', async () => {
    const measure: Cell['measure'] = (_resources, { repetition }) =>
      Promise.resolve({
        value: 9,
        failed: 0,
        violations: ['lost'],
        details: { cpu: 10 * repetition },
      });
    const once = { ...cellOf({ runs: [], warmUps: [] }, 'b', [1]), isMeasuredOnce: true };
    const cells = [{ name: 'a', measure }, once];
    const check = () => Promise.resolve([]);
    const { targets } = await run({ cells, targets: [targetOf('x', 'a', 'b')], check });
    expect(targets[0]).toMatchObject({ ratio: 9, verdict: 'missed', theirs: { samples: [1] } });
    expect(formatDetails(targets)).toContain('| a           | 20 ± 50 % |');
  });

  it('finish all repetitions of one phase before the next phase', async () => {
    const journal: Journal = { runs: [], warmUps: [] };
    const cells = [
      { ...cellOf(journal, 'a', [1, 1, 1]), phase: 1 },
      cellOf(journal, 'b', [1, 1, 1]),
    ];
    await run({ cells, targets: [targetOf('x', 'a', 'b')], check: () => Promise.resolve([]) });
    expect(journal.runs).toEqual(['b1', 'b2', 'b3', 'a1', 'a2', 'a3']);
  });

  it('measure only the cells that the selected targets compare', async () => {
    const journal: Journal = { runs: [], warmUps: [] };
    const cells = ['a', 'b', 'c'].map((name) => cellOf(journal, name, [1, 1, 1]));
    const targets = [targetOf('x', 'a', 'b'), targetOf('y', 'a', 'c')];
    const group = { cells, targets, check: () => Promise.resolve([]) };
    const found = await run(group, new Set(['y']));
    expect(found.targets.map(({ name }) => name)).toEqual(['y']);
    expect(new Set(journal.runs)).toEqual(new Set(['a1', 'a2', 'a3', 'c1', 'c2', 'c3']));
  });

  it('select targets by name prefix, but only at a word boundary', async () => {
    const cells = [cellOf({ runs: [], warmUps: [] }, 'a', [1, 1, 1])];
    const targets = ['scan', 'scan-all', 'scanner'].map((name) => targetOf(name, 'a', 'a'));
    const group = { cells, targets, check: () => Promise.resolve([]) };
    const found = await run(group, new Set(['scan']));
    expect(found.targets.map(({ name }) => name)).toEqual(['scan', 'scan-all']);
  });

  it('can compare the geometric mean of several cells', async () => {
    const journal: Journal = { runs: [], warmUps: [] };
    const cells = [
      cellOf(journal, 'a', [1, 2, 3]),
      cellOf(journal, 'b', [4, 8, 12]),
      cellOf(journal, 'c', [1, 1, 1]),
      cellOf(journal, 'd', [1]),
    ];
    const means = [
      { name: 'a and b', of: ['a', 'b'] },
      { name: 'c and d', of: ['c', 'd'] },
    ];
    const targets = [targetOf('x', 'a and b', 'c'), targetOf('y', 'c and d', 'c')];
    const found = await run({ cells, means, targets, check: () => Promise.resolve([]) });
    expect(found.targets[0]?.ours?.samples.map(Math.round)).toEqual([2, 4, 6]);
    expect(found.targets[1]?.why).toBe('it broke');
    expect(journal.runs).toContain('b3');
  });

  it('can compare two builds alternately, each with its own data and its own check', async () => {
    const used: Resources[] = [];
    const measure: Cell['measure'] = (resources) => {
      used.push(resources);
      return Promise.resolve({ value: resources === used[0] ? 30 : 20, failed: 0, violations: [] });
    };
    const cells = [{ name: 'a', measure }, cellOf({ runs: [], warmUps: [] }, 'peer', [])];
    const check = (resources: Resources) => Promise.resolve([`side ${used.indexOf(resources)}`]);
    const group = { cells, targets: [targetOf('x', 'a', 'peer')], check };
    const { targets, violations } = await run(comparedWith(group, 'old', { program: 'old.js' }));
    expect(used.map((resources) => used.indexOf(resources))).toEqual([0, 1, 0, 1, 0, 1]);
    expect(targets).toMatchObject([{ peer: 'old', ratio: 1.5, verdict: 'compared' }]);
    expect(violations).toEqual(['side 0', 'side 1']);
  });

  it('keep their samples if a cell or the check crashes, and report that as a violation', async () => {
    const crash = () => Promise.reject(new TypeError('a bug'));
    const cells = [
      { name: 'a', measure: crash },
      cellOf({ runs: [], warmUps: [] }, 'b', [1, 1, 1]),
    ];
    const targets = [targetOf('x', 'a', 'b'), targetOf('y', 'b', 'b')];
    const found = await run({ cells, targets, check: crash });
    expect(found.targets.map(({ verdict }) => verdict)).toEqual(['not measured', 'bar']);
    expect(found.violations).toEqual([
      'the benchmark a crashed: a bug',
      'a data check could not run: TypeError: a bug',
    ]);
  });

  it('continue without a cell that failed or whose program is missing', async () => {
    const journal: Journal = { runs: [], warmUps: [] };
    const cells = [
      cellOf(journal, 'a', [1, 1, 1]),
      cellOf(journal, 'b', [1]),
      cellOf(journal, 'c', [1, 1, 1]),
    ];
    const absent = { ...targetOf('z', 'a', 'd'), missing: () => 'd is not installed' };
    const targets = [targetOf('x', 'a', 'b'), targetOf('y', 'a', 'c'), absent];
    const found = await run({ cells, targets, check: () => Promise.resolve([]) });
    const verdicts = found.targets.map(({ verdict, why }) => [verdict, why]);
    expect(verdicts).toEqual([
      ['not measured', 'it broke'],
      ['bar', undefined],
      ['not measured', 'd is not installed'],
    ]);
    expect(journal.runs).not.toContain('b3');
  });
});

describe('the benchmark targets', () => {
  const groups = [
    ...APPLICATION_GROUPS,
    TPCC_GROUP,
    PGBENCH_GROUP,
    ETCD_GROUP,
    SYSBENCH_GROUP,
    SWITCH_GROUP,
    ...ANALYTICS_GROUPS,
    REPORT_INTERFERENCE_GROUP,
    LOADING_GROUP,
  ];
  it.each(groups)('refer only to cells of their own group', ({ cells, means = [], targets }) => {
    const names = [...cells, ...means].map(({ name }) => name);
    for (const name of means.flatMap(({ of }) => of)) expect(names).toContain(name);
    expect(new Set(names).size).toBe(names.length);
    for (const { ours, theirs } of targets) {
      expect(names).toContain(ours);
      expect(names).toContain(theirs);
    }
  });

  it('are printed with their medians and the spread of their samples', () => {
    const head = {
      name: 'x',
      title: 'writes',
      peer: 'etcd',
      unit: 'per second',
      limits: { bar: 2, aim: 4 },
    } as const;
    const ours = { cell: 'a', median: 200, samples: [180, 200, 220], failed: 0 };
    const theirs = { cell: 'b', median: 100, samples: [100], failed: 0 };
    const measured = { ...head, ours, theirs, ratio: 2, verdict: 'bar' } as const;
    const absent = { ...head, verdict: 'not measured', why: 'etcd is\nnot installed' } as const;
    const compared = { ...measured, limits: undefined, verdict: 'compared' } as const;
    const failing = { ...measured, theirs: { ...theirs, failed: 7 } };
    const lines = formatBenchmarkTargets([measured, absent, compared, failing]).split('\n');
    expect(lines[2]).toMatch(/\| writes +\| etcd +\| 200 ± 10 % \| 100 +\| 2\.00 .* target met /);
    expect(lines[5]).toContain('| 100, 7 failed |');
    expect(lines[3]).toContain('not measured: etcd is not installed');
    expect(lines[4]).toMatch(/\| 2\.00 +\| - +\| - +\| +\|$/);
  });
});
