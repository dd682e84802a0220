/** Formats the results of the benchmark targets as Markdown tables. */
import { spreadOf } from '../statistics.ts';
import { aligned } from '../table.ts';
import type { BenchmarkTargetResult, CellResult, Verdict } from './benchmark-target.ts';

const VERDICT_LABELS: Readonly<Record<Verdict, string>> = {
  aim: 'stretch goal met',
  bar: 'target met',
  missed: 'MISSED',
  compared: '',
  'not measured': 'not measured',
};

const UNITS = {
  'per second': '',
  microseconds: ' µs',
  milliseconds: ' ms',
  MiB: ' MiB',
  events: '',
};
const HEADER = [
  'benchmark',
  'compared with',
  'Quorate',
  'other',
  'ratio',
  'target',
  'stretch goal',
];

/** Returns the table, ending with a newline. Each side shows its median, its spread and any failed operations. */
export function formatBenchmarkTargets(targets: readonly BenchmarkTargetResult[]): string {
  const rows = targets.map(({ title, peer, unit, limits, ours, theirs, ratio, verdict, why }) => {
    const figures = [sideOf(ours, unit), sideOf(theirs, unit), ratio?.toFixed(2) ?? '-'];
    const bar = limits && `${unit === 'per second' ? '' : 'at most '}${limits.bar}`;
    const reason = why === undefined ? '' : `: ${why.replace(/\s+/g, ' ')}`;
    const outcome = VERDICT_LABELS[verdict] + reason;
    return [title, peer, ...figures, bar ?? '-', String(limits?.aim ?? '-'), outcome];
  });
  return aligned([[...HEADER, ''], ...rows]);
}

function sideOf(side: CellResult | undefined, unit: BenchmarkTargetResult['unit']): string {
  if (side === undefined) return '-';
  const { median, samples, failed } = side;
  const measured = withSpread(median.toFixed(0) + UNITS[unit], samples);
  return failed === 0 ? measured : `${measured}, ${failed} failed`;
}

/** Appends half the range of the samples, as a percentage of their median. */
export function withSpread(figure: string, samples: readonly number[]): string {
  const { count, median, min, max } = spreadOf(samples);
  return count === 1 ? figure : `${figure} ± ${(((max - min) / median) * 50).toFixed(0)} %`;
}

/** Returns the medians of the cells' details. Cells with the same headings share a table, after an empty line. */
export function formatDetails(targets: readonly BenchmarkTargetResult[]): string {
  const sides = targets.flatMap(({ ours, theirs }) => (ours && theirs ? [ours, theirs] : []));
  const tables = new Map<string, string[][]>();
  for (const [cell, details = []] of new Map(sides.map((side) => [side.cell, side.details]))) {
    const headings = Object.keys(details[0] ?? {});
    if (headings.length === 0) continue;
    const figures = headings.map((heading) => {
      const samples = details.map((each) => each[heading] ?? NaN);
      const { median } = spreadOf(samples);
      if (!Number.isFinite(median)) return '-';
      return withSpread(median.toFixed(Math.abs(median) < 10 ? 1 : 0), samples);
    });
    const rows = tables.get(headings.join()) ?? [['measurement', ...headings]];
    tables.set(headings.join(), [...rows, [cell, ...figures]]);
  }
  return [...tables.values()].map((rows) => `\n${aligned(rows)}`).join('');
}
