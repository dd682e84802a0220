/** Turns the sweeps over the number of clients into charts of latency against throughput. */
import type { RunResult } from '../driver/result.ts';
import type { Latency } from '../driver/latency.ts';
import type { CurveChart } from './chart.ts';
import { renderCurves } from './chart.ts';
import { transactionsOf } from './findings.ts';
import type { Markup } from './html.ts';
import type { Summary } from './summary.ts';
import { summarize } from './summary.ts';
import { SWEEPS } from './sweeps.ts';

/** One layout of the table, with its measurements under all four settings. */
export interface Curves {
  readonly layout: string;
  readonly summary: Summary;
  readonly chart: Markup;
}

/** Returns the layouts that the result contains. Their charts have the same axes. */
export function curvesOf({ measurements }: RunResult): Curves[] {
  const summaries = summarize(
    SWEEPS.filter(({ layout }) => layout !== undefined),
    measurements,
  );
  const all = summaries.flatMap(linesOf);
  return summaries.map((summary) => {
    const layout = summary.sweep.layout ?? '';
    return {
      layout,
      summary,
      chart: renderCurves({ title: layout, lines: linesOf(summary) }, all),
    };
  });
}

function linesOf(summary: Summary): CurveChart['lines'] {
  return summary.series.map(({ label, points }) => ({
    label,
    points: points.map(({ value, throughput, p50 }) => ({
      place: `${value} ${value === 1 ? 'client' : 'clients'}`,
      x: transactionsOf(summary, throughput.median),
      y: p50.median,
      min: p50.min,
      max: p50.max,
    })),
  }));
}

/** Returns the latency that was requested for a run, or undefined if there was none. */
export function requestedLatency({ settings }: RunResult): Latency | undefined {
  if (settings['rtt'] === undefined) return undefined;
  return { rttMs: Number(settings['rtt']), syncDelayMs: Number(settings['sync-delay']) };
}
