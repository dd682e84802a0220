/**
 * One plot, with a line for each node over the last few minutes. The legend shows the latest values, or the values
 * under the pointer.
 */
import { useState } from 'preact/hooks';
import type { ClusterMetrics, Plot } from '../../api.ts';
import { formatBytes, formatMs, formatNumber } from '../parts/format.ts';
import type { Sample } from './series.ts';
import { seriesOf, axisMaxOf } from './series.ts';

const [WIDTH, HEIGHT] = [300, 80];
/** The number of line styles. Must match the style sheet. */
const PENS = 6;

const FORMATS: Readonly<Record<Plot['unit'], (value: number) => string>> = {
  perSecond: (value) => `${formatNumber(value)}/s`,
  seconds: (value) => formatMs(value * 1000),
  bytes: formatBytes,
  bytesPerSecond: (value) => `${formatBytes(value)}/s`,
  count: formatNumber,
};

interface Props {
  readonly plot: Plot;
  readonly readings: readonly ClusterMetrics[];
  readonly nodes: readonly number[];
  readonly spanMs: number;
}

export function PlotView({ plot, readings, nodes, spanMs }: Props) {
  const [pointerX, setPointerX] = useState<number>();
  const endMs = readings.at(-1)?.atMs ?? 0;
  const lines = nodes.map((node) => ({ node, samples: seriesOf(plot, readings, node) }));
  const highest = lines
    .map(({ samples }) => Math.max(0, ...samples.map(({ value }) => value ?? 0)))
    .reduce((a, b) => Math.max(a, b), 0);
  const top = axisMaxOf(highest, plot.unit.startsWith('bytes'));
  const format = FORMATS[plot.unit];
  const xOf = (atMs: number): number => WIDTH * (1 - (endMs - atMs) / spanMs);
  const shownOf = (samples: readonly Sample[]): string => {
    const value = samples.findLast(({ atMs }) => xOf(atMs) <= (pointerX ?? WIDTH))?.value;
    return value === undefined ? '–' : format(value);
  };
  const pathOf = (samples: readonly Sample[]): string =>
    samples
      .map(({ atMs, value }, i) => {
        if (value === undefined) return '';
        const point = `${xOf(atMs).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`;
        // The tiny horizontal segment makes an isolated sample visible as a dot.
        return samples[i - 1]?.value === undefined ? `M${point}h0.01` : `L${point}`;
      })
      .join('');
  return (
    <figure class="plot">
      <figcaption title={plot.per === undefined ? plot.metric : `${plot.metric} / ${plot.per}`}>
        <b>{plot.title}</b> <span class="faint">0 to {format(top)}</span>
      </figcaption>
      <svg
        viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`Peak of ${format(highest)} in the last ${formatMs(spanMs)}`}
        onPointerMove={({ offsetX, currentTarget }) =>
          setPointerX((WIDTH * offsetX) / currentTarget.clientWidth)
        }
        onPointerLeave={() => setPointerX(undefined)}
      >
        <path class="rule" d={`M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}`} />
        {pointerX !== undefined && <path class="pointer" d={`M${pointerX} 0V${HEIGHT}`} />}
        {lines.map(({ node, samples }) => (
          <path key={node} class={penOf(node)} d={pathOf(samples)} />
        ))}
      </svg>
      <p class="legend">
        {lines.map(({ node, samples }) => (
          <span key={node}>
            <Pen node={node} />
            <span class="unseen">node {node}: </span>
            {shownOf(samples)}
          </span>
        ))}
      </p>
    </figure>
  );
}

function penOf(node: number): string {
  return `pen pen-${((node - 1) % PENS) + 1}`;
}

/** A short sample of a node's line style, for legends. */
export function Pen({ node }: { node: number }) {
  return (
    <svg viewBox="0 0 14 14" aria-hidden="true">
      <path class={penOf(node)} d="M0 7H14" />
    </svg>
  );
}
