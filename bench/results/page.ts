/** Generates the results page and the README's section from the saved results of one run and its updates. */
import type { TargetsResult } from '../result-file.ts';
import { spreadOf } from '../statistics.ts';
import { aligned } from '../table.ts';
import type { BenchmarkTargetResult } from '../targets/benchmark-target.ts';
import { withSpread } from '../targets/report.ts';
import { ROWS } from './rows.ts';

type Row = BenchmarkTargetResult & { readonly run: TargetsResult };

/** Returns the latest result of each row. A row that an update has added follows its predecessor in `ROWS`. */
function rowsOf(first: TargetsResult): Row[] {
  const rows = first.bars.map((row) => ({ ...row, run: first }));
  const indexOf = (name?: string): number => rows.findIndex((row) => row.name === name);
  for (const run of first.updates ?? []) {
    for (const result of run.bars) {
      const row = { ...result, title: `${result.title} †`, run };
      const previous = ROWS[ROWS.findIndex(([name]) => name === row.name) - 1]?.[0];
      if (indexOf(row.name) >= 0) rows[indexOf(row.name)] = row;
      else rows.splice(indexOf(previous) + 1, 0, row);
    }
  }
  return rows;
}

/** Returns the updates that later ones have not wholly replaced. */
function updatesOf(first: TargetsResult): TargetsResult[] {
  return (first.updates ?? []).filter((update) => rowsOf(first).some(({ run }) => run === update));
}

function describe(run: TargetsResult): string {
  const { machine } = run;
  const versions = Object.entries(run.versions).map((each) => each.join(' '));
  return `\`\`\`text
commit    ${commitOf(run)}
machine   ${machine.cpus} cores (${machine.cpuModel}), ${Math.round(machine.memoryBytes / 2 ** 30)} GiB, ${machine.os}
versions  Node.js ${machine.node.slice(1)}, ${versions.join(', ')}
command   npm run bench -- ${run.command.slice(1).join(' ')}
minutes   ${run.minutes ?? 'unknown'}
\`\`\``;
}

export function renderPage(run: TargetsResult): string {
  const { repeat, coldSeconds = 0 } = run;
  const updates = updatesOf(run).map(
    (update) => `\n\n† Measured separately on ${update.date.slice(0, 10)}:\n\n${describe(update)}`,
  );
  const slowestFirst = rowsOf(run).toSorted((a, b) => (speedOf(a) ?? 0) - (speedOf(b) ?? 0));
  const rows = slowestFirst.map((row) => {
    const { cold } = row.ours ?? {};
    const sides = [row.ours, row.theirs].map((side) => figureOf(row, side, row.run.seconds));
    const first = figureOf(
      row,
      cold && { ...cold, samples: [cold.value] },
      row.run.coldSeconds ?? 0,
    );
    return [
      row.title,
      row.peer.replace(' ANY 1', ''),
      first,
      ...sides,
      speedOf(row)?.toFixed(2) ?? '-',
    ];
  });
  const header = ['workload', 'compared with', `Quorate, first ${coldSeconds} s`, 'Quorate, warm'];
  const problems = problemsOf(run).join('\n');
  return `# Benchmark results

> This page is generated from \`results.json\` by \`npm run bench -- results\`. Do not edit it.

${updates.length > 0 ? 'Unmarked' : 'All'} figures are from one run on ${run.date.slice(0, 10)}. [Benchmarks](README.md) explains the method.

${describe(run)}${updates.join('')}
${problems && `\n**Parts of this run failed:**\n\n\`\`\`text\n${problems}\n\`\`\`\n`}
Rates are operations per second, and times are those of one query. A warm figure is the median of ${repeat} windows, with half
of their range. The ratio is Quorate's warm speed divided by the other side's, so below 1 Quorate is slower. The
slowest rows come first. Both sides' sessions have the same isolation level. No client
retries a failed transaction. If any failed, their share follows the rate of the successful ones.

${aligned([[...header, 'other', 'ratio'], ...rows])}`;
}

/** The README's rows: each kind of work, including the slowest row and the one in which transactions fail. */
export const SUMMARY_ROWS: readonly string[] = [
  'webapp-feed-c15',
  'webapp-comment-c15',
  'webapp-queue-c15',
  'tpcc',
  'pgbench-S-c16',
  'pgbench-N-c16',
  'sysbench-16',
  'put-leader',
];

export function renderSummary(run: TargetsResult): string {
  const shown = rowsOf(run).filter(({ name }) => SUMMARY_ROWS.includes(name));
  const updates = updatesOf(run).filter((update) => shown.some((row) => row.run === update));
  const commits = [...new Set(updates.map(commitOf))].join(' and ');
  const rows = shown.map((row) => {
    const sides = [row.ours, row.theirs];
    return [
      row.title,
      row.peer.replace(' ANY 1', ''),
      row.ours?.cold?.value.toFixed(0) ?? '-',
      ...sides.map((side) => (side ? withSpread(side.median.toFixed(0), side.samples) : '-')),
      sides.map((side) => failedShareOf(side, row.run.seconds)).join(' / '),
    ];
  });
  const header = ['Workload', 'Compared with', `Quorate, first ${run.coldSeconds} s`];
  return `
Rates are successful transactions per second. No client retries, and the last column has the share that failed once
warm. A warm rate is the median of several windows, with their spread. Transactions of several statements are much
slower on a new node, until Node.js has compiled its code. PostgreSQL has two synchronous standbys.
${problemsOf(run).length > 0 ? '\n**Parts of this run failed.**\n' : ''}
${aligned([[...header, 'Quorate, warm', 'Other', 'Failed: Quorate / other'], ...rows])}
${commits ? 'Unmarked' : 'All'} figures are from one run of commit ${commitOf(run)},
with all processes on ${run.machine.cpus} cores and Node.js ${run.machine.node.slice(1)}.${commits && `\nRows with † were measured separately, on commit ${commits}.`}
The ratios vary by a factor of two between machines of the same size, so measure on your own hardware. See
[the full results](bench/results.md), and [the method and the commands](bench/README.md).

`;
}

/** Returns the reasons why the run is not fit to publish. */
export function problemsOf(run: TargetsResult): string[] {
  const violations = [run, ...(run.updates ?? [])].flatMap((each) => each.violations);
  const failures = rowsOf(run).flatMap(({ name, why }) =>
    why === undefined ? [] : `${name}: ${why}`,
  );
  const interruption = run.minutes === undefined ? ['the run was interrupted'] : [];
  return [...interruption, ...failures, ...violations];
}

type Windows = { readonly samples: readonly number[]; readonly failed: number } | undefined;

function figureOf({ unit }: BenchmarkTargetResult, windows: Windows, seconds: number): string {
  if (windows === undefined) return '-';
  const { samples, failed } = windows;
  const { median } = spreadOf(samples);
  if (unit === 'microseconds')
    return withSpread(`${(median / 1000).toFixed(median < 1000 ? 2 : 1)} ms`, samples);
  if (unit === 'milliseconds') return withSpread(`${median.toFixed(0)} ms`, samples);
  const share = failed === 0 ? '' : `, ${failedShareOf(windows, seconds)} failed`;
  return withSpread(median.toFixed(0), samples) + share;
}

function failedShareOf(windows: Windows, seconds: number): string {
  if (windows === undefined) return '-';
  const { samples, failed } = windows;
  const all = samples.reduce((sum, rate) => sum + rate * seconds, failed);
  return failed === 0 ? '0' : `${((100 * failed) / all).toFixed(2)} %`;
}

/** Returns Quorate's speed divided by the other side's. */
function speedOf({ ratio, unit }: BenchmarkTargetResult): number | undefined {
  return typeof ratio === 'number' ? (unit === 'per second' ? ratio : 1 / ratio) : undefined;
}

function commitOf({ build: { commit } }: TargetsResult): string {
  const tree = commit?.endsWith('-dirty') === true ? 'with uncommitted changes' : 'clean tree';
  return commit === undefined ? 'unknown' : `${commit.slice(0, 8)} (${tree})`;
}
