/**
 * Tests the benchmark targets: how results are judged, that the compared systems run alternately, and that a failure of
 * one does not affect the others.
 */
import { describe, expect, it, vi } from 'vitest';
import { QuorateError } from '../../../base/errors.ts';
import { GROUPS } from '../../../bench/compare-peers-command.ts';
import { targetAt } from '../../../bench/driver/queries.ts';
import type { DriverSession, Target } from '../../../bench/driver/target.ts';
import type { Runner } from '../../../bench/runner.ts';
import { withRunner } from '../../../bench/runner.ts';
import type {
  BenchmarkTarget,
  Cell,
  CellRun,
  Group,
} from '../../../bench/targets/benchmark-target.ts';
import {
  comparedWith,
  geometricMean,
  memoized,
  verdictOf,
} from '../../../bench/targets/benchmark-target.ts';
import { formatBenchmarkTargets, formatDetails } from '../../../bench/targets/report.ts';
import { selectTargets } from '../../../bench/targets/run-and-report.ts';
import { runGroup } from '../../../bench/targets/run-groups.ts';
import { SqlFailure } from '../../../bench/workload.ts';

const PORTS = { 'sql-port': 1, 'http-port': 1, 'peer-port': 1 };

/** A server whose sessions can only be closed. */
const SERVER: Target = {
  ...targetAt('server', []),
  connect: () => Promise.resolve({ close() {} } as DriverSession),
};

function targetOf(name: string, ours: Cell, theirs: Cell): BenchmarkTarget {
  const limits = { bar: 1, aim: 2 };
  return { name, title: name, peer: 'the other', ours, theirs, limits, unit: 'per second' };
}

interface Journal {
  readonly runs: string[];
  readonly warmUps: number[];
}

function cellOf(journal: Journal, name: string, values: readonly number[]): Cell {
  return {
    name,
    measure: (_runner: Runner, { repetition, warmUpSeconds }: CellRun) => {
      journal.runs.push(`${name}${repetition}`);
      journal.warmUps.push(warmUpSeconds);
      const value = values[repetition - 1];
      if (value === undefined) return Promise.reject(new QuorateError('bench', 'it broke'));
      return Promise.resolve({ value, failed: 1, violations: [] });
    },
  };
}

function run(group: Group): ReturnType<typeof runGroup> {
  const output = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const schedule = { repeat: 3, seconds: 1, warmup: 8 };
  return withRunner(PORTS, (runner) => runGroup(group, runner, schedule)).finally(() =>
    output.mockRestore(),
  );
}

function steady(name: string, journal: Journal = { runs: [], warmUps: [] }): Cell {
  return cellOf(journal, name, [1, 1, 1]);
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
    const [a, b] = [cellOf(journal, 'a', [10, 90, 30]), cellOf(journal, 'b', [20, 10, 15])];
    const { targets, violations } = await run([targetOf('x', a, b)]);
    expect(journal.runs).toEqual(['a1', 'b1', 'a2', 'b2', 'a3', 'b3']);
    expect(journal.warmUps).toEqual([8, 8, 2, 2, 2, 2]);
    expect(targets[0]?.ratio).toBe(2);
    expect(targets[0]?.verdict).toBe('aim');
    expect(targets[0]?.ours?.failed).toBe(3);
    expect(violations).toEqual([]);
  });

  it('miss a target whose data check failed, and report the details of each cell', async () => {
    const measure: Cell['measure'] = (_runner, { repetition }) =>
      Promise.resolve({
        value: 9,
        failed: 0,
        violations: ['lost'],
        details: { cpu: 10 * repetition },
      });
    const once = { ...cellOf({ runs: [], warmUps: [] }, 'b', [1]), isMeasuredOnce: true };
    const { targets, violations } = await run([targetOf('x', { name: 'a', measure }, once)]);
    expect(violations).toContain('a: lost');
    expect(targets[0]).toMatchObject({ ratio: 9, verdict: 'missed', theirs: { samples: [1] } });
    expect(formatDetails(targets)).toContain('| a           | 20 ± 50 % |');
  });

  it('name the subject of a sample in the title', async () => {
    const measure = () => Promise.resolve({ value: 1, subject: 'login' });
    const target = { ...targetOf('x', { name: 'a', measure }, steady('b')), title: 'The worst' };
    expect((await run([target])).targets[0]?.title).toBe('The worst (`login`)');
  });

  it('finish all repetitions of one phase before the next phase', async () => {
    const journal: Journal = { runs: [], warmUps: [] };
    await run([targetOf('x', { ...steady('a', journal), phase: 1 }, steady('b', journal))]);
    expect(journal.runs).toEqual(['b1', 'b2', 'b3', 'a1', 'a2', 'a3']);
  });

  it('measure a cell that two targets share only once in each repetition', async () => {
    const journal: Journal = { runs: [], warmUps: [] };
    await run(
      ['b', 'c'].map((peer) => targetOf(peer, steady('a', journal), steady(peer, journal))),
    );
    expect(journal.runs.join(' ')).toBe('a1 b1 c1 a2 b2 c2 a3 b3 c3');
  });

  it('select targets by name prefix, but only at a word boundary', () => {
    const group = ['scan', 'scan-all', 'scanner'].map((name) =>
      targetOf(name, steady('a'), steady('b')),
    );
    expect(selectTargets([group], 'scan')).toEqual([group.slice(0, 2)]);
    expect(() => selectTargets([group], 'sca')).toThrow('unknown benchmark "sca"');
  });

  it('can compare the geometric mean of several cells, without measuring them again', async () => {
    const journal: Journal = { runs: [], warmUps: [] };
    const a = memoized(cellOf(journal, 'a', [1, 2, 3]));
    const b = memoized(cellOf(journal, 'b', [4, 8, 12]));
    const broken = cellOf({ runs: [], warmUps: [] }, 'c', [1]);
    const found = await run([
      targetOf('x', geometricMean('a and b', [a, b]), a),
      targetOf('y', geometricMean('b and c', [b, broken]), b),
    ]);
    expect(found.targets[0]?.ours?.samples.map(Math.round)).toEqual([2, 4, 6]);
    expect(found.targets[1]?.why).toBe('it broke');
    expect(journal.runs.join(' ')).toBe('a1 b1 a2 b2 a3 b3');
  });

  it('can compare two builds alternately, each with its own data and its own check', async () => {
    const used: Runner[] = [];
    const load = vi.fn(() => Promise.resolve());
    const measure: Cell['measure'] = async (runner) => {
      used.push(runner);
      const check = () => Promise.resolve([`side ${used.indexOf(runner)}`]);
      await runner.load(SERVER, { name: 'rows', load, check });
      return { value: runner === used[0] ? 30 : 20 };
    };
    const group = [targetOf('x', { name: 'a', measure }, steady('peer'))];
    const { targets, violations } = await run(comparedWith(group, 'old', { program: 'old.js' }));
    expect(used.map((runner) => used.indexOf(runner))).toEqual([0, 1, 0, 1, 0, 1]);
    expect(load).toHaveBeenCalledTimes(2);
    expect(targets).toMatchObject([{ peer: 'old', ratio: 1.5, verdict: 'compared' }]);
    expect(violations).toEqual(['rows on server: side 0', 'rows on server: side 1']);
  });

  it('keep their samples if a cell or the check crashes, and report that as a violation', async () => {
    const crash = () => Promise.reject(new TypeError('a bug'));
    const data = { name: 'rows', load: () => Promise.resolve(), check: crash };
    const a: Cell = { name: 'a', measure: (runner) => runner.load(SERVER, data).then(crash) };
    const b = steady('b');
    const found = await run([targetOf('x', a, b), targetOf('y', b, b)]);
    expect(found.targets.map(({ verdict }) => verdict)).toEqual(['not measured', 'bar']);
    expect(found.violations).toEqual([
      'the benchmark a crashed: a bug',
      'a data check could not run: TypeError: a bug',
    ]);
  });

  it('continue without a cell that failed or whose program is missing', async () => {
    const journal: Journal = { runs: [], warmUps: [] };
    const a = steady('a');
    const found = await run([
      targetOf('x', a, cellOf(journal, 'b', [1])),
      targetOf('y', a, steady('c')),
      { ...targetOf('z', a, steady('d', journal)), needs: ['no-such-program'] },
    ]);
    const verdicts = found.targets.map(({ verdict, why }) => [verdict, why]);
    expect(verdicts).toEqual([
      ['not measured', 'it broke'],
      ['bar', undefined],
      ['not measured', 'no-such-program is not installed'],
    ]);
    expect(journal.runs).toEqual(['b1', 'b2']);
  });
});

it('the runner stops its servers in reverse order after a failure, and leaves no signal handler', async () => {
  const stopped: string[] = [];
  const handlers = process.listenerCount('SIGINT');
  const running = withRunner(PORTS, (runner) => {
    runner.keep({ stop: () => stopped.push('first') });
    runner.of({ nodes: 6 }).keep({ stop: () => stopped.push('second') });
    return Promise.reject(new SqlFailure('53100', 'the disk is full'));
  });
  await expect(running).rejects.toThrow('the benchmark failed: the disk is full (53100)');
  expect(stopped).toEqual(['second', 'first']);
  expect(process.listenerCount('SIGINT')).toBe(handlers);
});

it('the runner stops the other servers if one fails to stop', async () => {
  const stopped: string[] = [];
  const running = withRunner(PORTS, (runner) => {
    runner.keep({ stop: () => stopped.push('first') });
    runner.keep({ stop: () => Promise.reject(new Error('the directory is not empty')) });
    return Promise.resolve();
  });
  await expect(running).rejects.toThrow('the directory is not empty');
  expect(stopped).toEqual(['first']);
});

describe('the benchmark targets', () => {
  it('have distinct names, and each compares two different cells', () => {
    const targets = GROUPS.flat();
    expect(new Set(targets.map(({ name }) => name)).size).toBe(targets.length);
    expect(targets.filter(({ ours, theirs }) => ours.name === theirs.name)).toEqual([]);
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
