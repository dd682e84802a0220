/** The uPlot options of a chart: its axes, and the color and dash pattern of each line. */
import type uPlot from 'uplot';
import type { Chart, ChartLine } from '../../health/health-api.ts';
import { UNIT_FORMATS } from './units.ts';

export const PLOT_HEIGHT = 132;
/** Lines differ in their dashes too, for readers who cannot tell the colors apart. health.css has a color for each. */
const DASHES: readonly (readonly number[])[] = [[], [6, 3], [2, 2], [8, 3, 2, 3], [4, 4], []];
const FONT = '11px system-ui, sans-serif';
const TIME = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' });
const TIME_STEPS_MS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map(
  (minutes) => minutes * 60_000,
);
const BYTE_STEPS = Array.from({ length: 52 }, (_, power) => 2 ** power);
const COUNT_STEPS = Array.from({ length: 9 }, (_, power) =>
  [1, 2, 5].map((n) => n * 10 ** power),
).flat();

export interface Pen {
  readonly color: string;
  readonly dash: readonly number[];
}

/** A node has the same pen in every chart. */
export function penOf({ node }: ChartLine, position: number): Pen {
  const index = (node === undefined ? position : node - 1) % DASHES.length;
  return { color: `var(--pen-${index + 1})`, dash: DASHES[index] ?? [] };
}

export function optionsOf(
  { unit, lines }: Chart,
  container: HTMLElement,
  onCursor: (index: number | undefined) => void,
): uPlot.Options {
  // A canvas does not understand CSS variables, so let the browser resolve them.
  const resolved = (color: string): string => {
    container.style.color = color;
    return getComputedStyle(container).color;
  };
  const grid = { stroke: resolved('var(--line)'), width: 1 };
  const axis = {
    stroke: resolved('var(--faint)'),
    font: FONT,
    grid,
    ticks: { show: false },
    gap: 4,
  };
  const steps = unit.startsWith('bytes') ? BYTE_STEPS : unit === 'count' ? COUNT_STEPS : undefined;
  return {
    width: container.clientWidth,
    height: PLOT_HEIGHT,
    ms: 1,
    padding: [8, 14, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 6 } },
    hooks: { setCursor: [({ cursor }) => onCursor(cursor.idx ?? undefined)] },
    scales: { y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.08 : 1] } },
    axes: [
      {
        ...axis,
        size: 20,
        space: 42,
        incrs: TIME_STEPS_MS,
        values: (_plot, times) => times.map((ms) => TIME.format(ms)),
      },
      {
        ...axis,
        size: 60,
        space: 24,
        ...(steps && { incrs: steps }),
        values: (_plot, values) => values.map(UNIT_FORMATS[unit]),
      },
    ],
    series: [
      {},
      ...lines.map((line, position): uPlot.Series => {
        const { color, dash } = penOf(line, position);
        const stroke = resolved(color);
        return {
          stroke,
          width: 1.5,
          dash: dash.map((length) => length * devicePixelRatio),
          points: { show: false, size: 4, fill: stroke, filter: isolatedPoints },
        };
      }),
    ],
  };
}

/** A value between two gaps has no line, so it is drawn as a dot. */
function isolatedPoints({ data }: uPlot, series: number): number[] {
  const values = Array.from(data[series] ?? [], (value) => value ?? undefined);
  const isGap = (i: number): boolean => values[i] === undefined;
  return values.flatMap((_, i) => (!isGap(i) && isGap(i - 1) && isGap(i + 1) ? i : []));
}
