/** Tests `npm run bench -- results`: its rows, the order of a row's steps, and the pages that it generates. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import type { LocalCluster } from '../../../bench/driver/cluster.ts';
import type { ResultsFlags } from '../../../bench/flags/target-flags.ts';
import type { TargetsResult } from '../../../bench/result-file.ts';
import { SUMMARY_ROWS } from '../../../bench/results/page.ts';
import { ROWS, fromStart, resultGroups } from '../../../bench/results/rows.ts';
import { Runner } from '../../../bench/runner.ts';
import type { BenchmarkTargetResult, Cell } from '../../../bench/targets/benchmark-target.ts';
import { phasesOf } from '../../../bench/targets/run-groups.ts';
import { runBenchScript } from '../../support/command-line.ts';
import { ROOT } from '../../support/project-root.ts';

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-results-'));
afterAll(() => fs.rmSync(dir, { recursive: true }));

const read = (root: string, file: string): string => fs.readFileSync(path.join(root, file), 'utf8');

const WRITES: BenchmarkTargetResult = {
  name: 'tpcc',
  title: 'Writes',
  peer: 'PostgreSQL ANY 1, serializable',
  unit: 'per second',
  limits: undefined,
  ours: {
    cell: 'a',
    median: 200,
    samples: [180, 200, 220],
    failed: 0,
    cold: { value: 99, failed: 10 },
  },
  theirs: { cell: 'b', median: 400, samples: [400, 400, 400], failed: 1200 },
  ratio: 0.5,
  verdict: 'compared',
};

const RUN: TargetsResult = {
  format: 'quorate-bars/1',
  date: '2026-01-02T03:04:05Z',
  machine: { cpus: 2, cpuModel: 'Xeon', memoryBytes: 2 ** 33, os: 'Linux', node: 'v26.15.1' },
  build: { version: '0.1.0', commit: '0123456789abcdef' },
  versions: { PostgreSQL: '15.1' },
  command: ['bench', 'results'],
  repeat: 3,
  seconds: 3,
  warmUpSeconds: 5,
  coldSeconds: 10,
  minutes: 19,
  bars: [
    WRITES,
    {
      ...WRITES,
      name: 'scan',
      title: 'Scan',
      unit: 'microseconds',
      ours: { cell: 'c', median: 8000, samples: [8000], failed: 0 },
      theirs: { cell: 'd', median: 160, samples: [160], failed: 0 },
      ratio: 50,
    },
  ],
  violations: [],
};

/** Generates the pages from `run`, beside a copy of the real README. Returns them without the tables' padding. */
async function render(run: TargetsResult): Promise<{ code: number; page: string; readme: string }> {
  fs.mkdirSync(path.join(dir, 'bench'), { recursive: true });
  fs.writeFileSync(path.join(dir, 'README.md'), read(ROOT, 'README.md'));
  fs.writeFileSync(path.join(dir, 'bench/results.json'), JSON.stringify(run));
  const output = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const code = await runBenchScript('results', '--render', '--out', dir);
  output.mockRestore();
  const squeezed = (file: string): string => read(dir, file).replace(/ +/g, ' ');
  return { code, page: squeezed('bench/results.md'), readme: squeezed('README.md') };
}

it('shows cold and warm rates, failures and ratios, and changes only its part of the README', async () => {
  const { code, page, readme } = await render(RUN);
  expect(code).toBe(0);
  expect(page).toContain('\n> This page is generated from');
  expect(page).toContain('commit 01234567 (clean tree)');
  expect(page).toContain('Node.js 26.15.1, PostgreSQL 15.1');
  expect(page).toContain('| 99, 1.00 % failed | 200 ± 10 % | 400 ± 0 %, 25.00 % failed | 0.50 |');
  expect(page).toContain('| - | 8.0 ms | 0.16 ms | 0.02 |');
  expect(readme).toContain(
    '| Writes | PostgreSQL, serializable | 99 | 200 ± 10 % | 400 ± 0 % | 0 / 25.00 % |',
  );
  expect(readme).not.toContain('| Scan |');
  expect(page + readme).not.toContain('Parts of this run failed');
  const outside = (root: string): string =>
    read(root, 'README.md').replace(/<!-- The command[^]*<!-- End/, '');
  expect(outside(dir)).toBe(outside(ROOT));
});

it('marks the rows of an update, and names its commit', async () => {
  const bars = [
    { ...WRITES, ours: { cell: 'a', median: 280, samples: [280], failed: 160 } },
    { ...WRITES, name: 'added', title: 'Added' },
  ];
  const update = { ...RUN, build: { ...RUN.build, commit: 'fedcba9876' }, bars };
  const { page, readme } = await render({ ...RUN, updates: [update] });
  expect(readme).toContain(
    '| Writes † | PostgreSQL, serializable | - | 280 | 400 ± 0 % | 16.00 % /',
  );
  expect(readme).toMatch(/01234567[^]*fedcba98/);
  // The row with the worst ratio comes first.
  expect(page).toMatch(/01234567[^]*fedcba98[^]*\| Scan \|[^]*\| Added † \|/);
  expect(page + readme).not.toContain('| Writes |');
});

it('selects only rows that exist and are rates for the README', () => {
  const rates = resultGroups({ cold: 10, warmup: 5 } as ResultsFlags)
    .flat()
    .filter(({ unit }) => unit === 'per second')
    .map(({ name }) => name);
  expect(SUMMARY_ROWS.filter((name) => !rates.includes(name))).toEqual([]);
});

it.each<[string, Partial<TargetsResult>]>([
  ['the run was interrupted', { minutes: undefined }],
  ['the sums differ', { violations: ['the sums differ'] }],
  [
    'reads: it broke',
    { bars: [WRITES, { ...WRITES, name: 'reads', ours: undefined, why: 'it broke' }] },
  ],
])('keeps the other rows and says that %s', async (problem, change) => {
  const { code, page, readme } = await render({ ...RUN, ...change });
  expect(code).toBe(1);
  expect(page).toContain(problem);
  expect(page).toContain('200 ± 10 %');
  expect(readme).toContain('Parts of this run failed');
});

it('loads, restarts the nodes, and measures them cold before it warms them up', async () => {
  const steps: string[] = [];
  const runner = new Runner({ 'sql-port': 1, 'http-port': 1, 'peer-port': 1 });
  const restart = (): Promise<void> => Promise.resolve(void steps.push('restart'));
  runner.cluster = () => Promise.resolve({ restart } as LocalCluster);
  const measure: Cell['measure'] = (_runner, { warmUpSeconds, seconds }) => {
    steps.push(`${warmUpSeconds}+${seconds}`);
    return Promise.resolve({ value: seconds, failed: 0, violations: seconds > 3 ? ['lost'] : [] });
  };
  const cell = fromStart({ name: 'a', measure }, 10, 30);
  const first = await cell.measure(runner, { warmUpSeconds: 5, seconds: 3, repetition: 1 });
  await cell.measure(runner, { warmUpSeconds: 2, seconds: 3, repetition: 2 });
  expect(steps).toEqual(['0+1', 'restart', '0+10', '30+3', '0.5+3']);
  expect(first).toMatchObject({ value: 3, cold: { value: 10 }, violations: ['lost'] });
});

it('finds the cells of every row', () => {
  const flags = { cold: 10, warmup: 5 } as ResultsFlags;
  const groups = resultGroups(flags);
  expect(groups.flat()).toHaveLength(ROWS.length);
  // Each row has a phase of its own, in which the peer comes first.
  const phases = groups.flatMap(phasesOf);
  expect(phases).toEqual(groups.flat().map(({ ours, theirs }) => [theirs, ours]));
});
