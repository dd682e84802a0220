/** Converts successive readings of the nodes' metrics into the time series of a plot. */
import type { ClusterMetrics, Plot } from '../../api.ts';

/** Readings further apart than this are not connected, because polling was paused between them. */
const APART_MAX_MS = 10_000;

export interface Sample {
  readonly atMs: number;
  /** Undefined for a gap in the line. */
  readonly value: number | undefined;
}

export function seriesOf(plot: Plot, readings: readonly ClusterMetrics[], node: number): Sample[] {
  return readings.slice(1).map((now, i) => {
    const before = readings[i];
    return { atMs: now.atMs, value: before && valueOf(plot, before, now, node) };
  });
}

function valueOf(
  plot: Plot,
  before: ClusterMetrics,
  now: ClusterMetrics,
  node: number,
): number | undefined {
  const spanMs = now.atMs - before.atMs;
  if (spanMs <= 0 || spanMs > APART_MAX_MS) return undefined;
  const read = ({ nodes }: ClusterMetrics, metric: string): number | undefined =>
    nodes.find(({ id }) => id === node)?.metrics[metric];
  const growthOf = (metric: string): number | undefined => {
    const [from, to] = [read(before, metric), read(now, metric)];
    // A counter decreases when its node restarts, which is shown as a gap.
    return from === undefined || to === undefined || to < from ? undefined : to - from;
  };
  if (plot.per === undefined && !plot.metric.endsWith('_total')) return read(now, plot.metric);
  const growth = growthOf(plot.metric);
  const count = plot.per === undefined ? spanMs / 1000 : growthOf(plot.per);
  return growth === undefined || count === undefined || count === 0 ? undefined : growth / count;
}

/**
 * Returns the upper bound of a plot's axis: the smallest round number that is at least `value`. Round means 1, 2 or 5
 * times a power of ten, in units of KiB, MiB and so on for bytes.
 */
export function axisMaxOf(value: number, isBytes: boolean): number {
  if (value <= 0) return 1;
  const unit = isBytes ? 1024 ** Math.max(0, Math.floor(Math.log2(value) / 10)) : 1;
  const power = unit * 10 ** Math.floor(Math.log10(value / unit));
  return power * ([1, 2, 5].find((step) => step * power >= value) ?? 10);
}
