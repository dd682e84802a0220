/**
 * One chart, drawn by uPlot. Its legend shows the latest values, or those under the pointer. Screen readers get a
 * summary instead of the canvas.
 */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import type { Chart, ChartLine, ClusterHistory } from '../../health/health-api.ts';
import { WINDOWS } from '../../health/health-api.ts';
import { PLOT_HEIGHT, optionsOf, penOf } from './plot-options.ts';
import { UNIT_FORMATS } from './units.ts';

const TIME = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });

interface Props {
  readonly chart: Chart;
  readonly history: ClusterHistory;
}

export function ChartView({ chart, history }: Props) {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const [cursor, setCursor] = useState<number>();
  const theme = useThemeChanges();
  const { title, count } = WINDOWS[history.window];
  const timeOf = (index: number): number => history.startMs + index * history.stepMs;
  const dataOf = (): uPlot.AlignedData => [
    Array.from({ length: count }, (_, i) => timeOf(i)),
    ...chart.lines.map(({ values }) => [...values]),
  ];

  useLayoutEffect(() => {
    const element = container.current;
    if (element === null) return undefined;
    const made = new uPlot(optionsOf(chart, element, setCursor), dataOf(), element);
    const resized = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: PLOT_HEIGHT }),
    );
    resized.observe(element);
    plot.current = made;
    return () => {
      resized.disconnect();
      made.destroy();
    };
  }, [theme, chart.lines.map(({ label }) => label).join()]);
  useLayoutEffect(() => plot.current?.setData(dataOf()), [chart]);

  const format = (value: number | null | undefined): string =>
    typeof value === 'number' ? UNIT_FORMATS[chart.unit](value) : '–';
  const summaryOf = ({ label, values }: ChartLine): string => {
    const known = values.flatMap((value) => value ?? []);
    if (known.length === 0) return `${label}: no data.`;
    const highest = Math.max(...known);
    const at = TIME.format(timeOf(values.lastIndexOf(highest)));
    return `${label}: last ${format(known.at(-1))}, lowest ${format(Math.min(...known))}, highest ${format(highest)} at ${at}.`;
  };
  return (
    <figure class="chart" id={`chart-${chart.id}`} tabIndex={-1}>
      <figcaption>
        <b>{chart.title}</b>
        <span class="faint">{cursor === undefined ? '' : TIME.format(timeOf(cursor))}</span>
      </figcaption>
      <div
        ref={container}
        role="img"
        aria-label={`Last ${title}. ${chart.lines.map(summaryOf).join(' ')}`}
      />
      <p class="legend">
        {chart.lines.map((line, position) => {
          const { color, dash } = penOf(line, position);
          return (
            <span key={line.label}>
              <svg viewBox="0 0 14 14" aria-hidden="true" style={{ stroke: color }}>
                <path d="M0 7H14" stroke-dasharray={dash.join(' ')} />
              </svg>
              {line.label} <b>{format(line.values.at(cursor ?? -1))}</b>
            </span>
          );
        })}
      </p>
    </figure>
  );
}

/** Returns a number that changes whenever the page switches between light and dark. */
function useThemeChanges(): number {
  const [changes, setChanges] = useState(0);
  useEffect(() => {
    const onChange = (): void => setChanges((count) => count + 1);
    const system = matchMedia('(prefers-color-scheme: dark)');
    const chosen = new MutationObserver(onChange);
    system.addEventListener('change', onChange);
    chosen.observe(document.documentElement, { attributeFilter: ['data-theme'] });
    return () => {
      system.removeEventListener('change', onChange);
      chosen.disconnect();
    };
  }, []);
  return changes;
}
