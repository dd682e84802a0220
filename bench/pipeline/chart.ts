/**
 * Renders line charts as inline SVG, with evenly spaced categories on the x axis and a linear or logarithmic y axis.
 *
 * Lines differ in color, dash pattern and marker. Colors come from the CSS classes `.s0` to `.s3`, so they follow the
 * page's color scheme. The chart fits a phone screen without scaling, which keeps its text readable.
 */
import type { Markup } from './html.ts';
import { tag } from './html.ts';
import { CHART_STYLE } from './style.ts';

interface Point {
  readonly place: string;
  readonly y: number;
  /** The range of the repetitions. It is drawn as a whisker if it is large enough to see. */
  readonly min?: number;
  readonly max?: number;
}

export interface Chart {
  readonly title: string;
  readonly xLabel: string;
  /** Label of the y axis, including the unit. */
  readonly yLabel: string;
  readonly places: readonly string[];
  readonly lines: readonly { readonly label: string; readonly points: readonly Point[] }[];
  readonly isLogarithmic: boolean;
}

const WIDTH = 350;
/** The edges of the plot. */
const [LEFT, RIGHT, TOP, BOTTOM] = [52, 336, 26, 196];
const LEGEND = { top: 252, row: 18, narrowCharacters: 20 };
const [MARGIN, TITLE_HEIGHT] = [12, 30];
const TICKS = 5;
/** A circle, a square, a triangle and a diamond, as paths relative to their centers. */
const MARKERS = [
  'm-4 0a4 4 0 0 0 8 0a4 4 0 0 0-8 0z',
  'm-4-4h8v8h-8z',
  'm0-5l5 9h-10z',
  'm0-5l5 5l-5 5l-5-5z',
];

export function renderChart(chart: Chart): Markup {
  const { places, lines, xLabel, yLabel } = chart;
  const { ticks, yOf } = scaleOf(chart);
  const xOf = (place: string): number =>
    fixed(LEFT + ((RIGHT - LEFT) * (places.indexOf(place) + 0.5)) / places.length);
  const text = (kind: string, x: number, y: number, content: string): Markup =>
    tag('text', { class: kind, x, y }, content);
  const path = (kind: string, d: string): Markup => tag('path', { class: kind, d });
  const axes = [
    text('y-label', 2, 12, yLabel),
    text('x-label', (LEFT + RIGHT) / 2, BOTTOM + 38, xLabel),
    ticks.map((tick) => path('grid', `M${LEFT} ${yOf(tick)}H${RIGHT}`)),
    ticks.map((tick) => text('y-tick', LEFT - 6, fixed(yOf(tick) + 4), formatNumber(tick))),
    places.map((place) => text('x-tick', xOf(place), BOTTOM + 16, place)),
  ];
  const curves = lines.map(({ label, points }, i) => {
    const marker = (x: number, y: number) => path('marker', `M${x} ${y}${MARKERS[i % 4]}`);
    const marks = points.map(({ place, y, min = y, max = y }) => {
      const whisker = path('whisker', `M${xOf(place)} ${yOf(min)}V${yOf(max)}`);
      const title = tag('title', {}, `${label}, ${place}: ${formatNumber(y)}`);
      const isSpread = yOf(min) - yOf(max) >= 1;
      return tag('g', {}, isSpread ? whisker : [], marker(xOf(place), yOf(y)), title);
    });
    const steps = points.map(({ place, y }, n) => `${n === 0 ? 'M' : 'L'}${xOf(place)} ${yOf(y)}`);
    const [x, y] = legendPlaceOf(chart, i);
    const legend = [
      path('line', `M${x} ${y}h40`),
      marker(x + 20, y),
      text('', x + 46, y + 4, label),
    ];
    return tag('g', { class: `s${i}` }, path('line', steps.join('')), marks, legend);
  });
  const viewBox = `0 0 ${WIDTH} ${heightOf(chart)}`;
  return tag('svg', { viewBox, role: 'img', 'aria-label': describe(chart) }, axes, curves);
}

/** Returns an SVG file with the charts side by side. Its own background keeps it legible in either color scheme. */
export function renderImage(charts: readonly Chart[]): string {
  const leftOf = (index: number): number => MARGIN + index * (WIDTH + MARGIN);
  const [width, height] = [leftOf(charts.length), TITLE_HEIGHT + Math.max(...charts.map(heightOf))];
  const panels = charts.map((chart, i) => {
    const box = { x: leftOf(i), y: TITLE_HEIGHT, width: WIDTH, height: heightOf(chart) };
    const title = tag('text', { class: 'title', x: box.x + 2, y: box.y - 8 }, chart.title);
    return [title, tag('svg', box, renderChart(chart))];
  });
  const style = tag('style', {}, { text: CHART_STYLE });
  const card = tag('rect', { class: 'card', width, height, rx: 8 });
  const size = { width, height, viewBox: `0 0 ${width} ${height}` };
  return `${tag('svg', { xmlns: 'http://www.w3.org/2000/svg', ...size }, style, card, panels).text}\n`;
}

/** The legend is below the plot, and has two columns if the labels are short. */
function legendPlaceOf({ lines }: Chart, index: number): [x: number, y: number] {
  const columns = lines.every(({ label }) => label.length <= LEGEND.narrowCharacters) ? 2 : 1;
  const row = Math.floor(index / columns);
  return [MARGIN + ((index % columns) * WIDTH) / 2, LEGEND.top + row * LEGEND.row];
}

function heightOf(chart: Chart): number {
  return legendPlaceOf(chart, chart.lines.length - 1)[1] + LEGEND.row;
}

/** Returns a text description of the chart for screen readers. */
function describe({ title, lines, yLabel, xLabel }: Chart): string {
  const parts = lines.map(({ label, points }) => {
    const values = points.map(({ place, y }) => `${place}: ${formatNumber(y)}`);
    return `${label}: ${values.join(', ')}`;
  });
  return `${title}. ${yLabel} by ${xLabel}. ${parts.join('. ')}.`;
}

/** The axis runs from the first tick to the last. */
function scaleOf({ lines, isLogarithmic }: Chart): {
  ticks: number[];
  yOf: (value: number) => number;
} {
  const values = lines.flatMap(({ points }) =>
    points.flatMap(({ y, min = y, max = y }) => [y, min, max]),
  );
  const positive = values.filter((value) => value > 0);
  const max = positive.length === 0 ? 1 : Math.max(...positive);
  const ticks = isLogarithmic ? logTicks(Math.min(...positive, max), max) : linearTicks(max);
  const [low, high] = [ticks[0] ?? 1, ticks.at(-1) ?? 10];
  const shareOf = (value: number): number =>
    isLogarithmic ? Math.log(Math.max(value, low) / low) / Math.log(high / low) : value / high;
  return { ticks, yOf: (value) => fixed(BOTTOM - shareOf(value) * (BOTTOM - TOP)) };
}

/** Returns ticks from 0 to at least `max`. Their step is 1, 2 or 5 times a power of ten. */
function linearTicks(max: number): number[] {
  const power = 10 ** Math.floor(Math.log10(max / TICKS));
  const step = power * ([1, 2, 5].find((each) => each * power * TICKS >= max * (1 - 1e-9)) ?? 10);
  const count = Math.max(1, Math.ceil(max / step - 1e-9));
  return Array.from({ length: count + 1 }, (_, i) => Number((i * step).toPrecision(12)));
}

/**
 * Returns ticks that cover `min` to `max` in a 1-2-5 sequence. If there would be too many, the inner ticks are only
 * powers of ten.
 */
function logTicks(min: number, max: number): number[] {
  const all: number[] = [];
  for (let power = Math.floor(Math.log10(min)); power <= Math.ceil(Math.log10(max)); power++) {
    for (const factor of [1, 2, 5]) all.push(Number((factor * 10 ** power).toPrecision(3)));
  }
  const first = all.findLastIndex((tick, i) => i === 0 || tick <= min);
  const last = all.findIndex((tick) => tick >= max && tick > (all[first] ?? 0));
  const ticks = all.slice(first, last < 0 ? undefined : last + 1);
  const middle = ticks.slice(1, -1).filter((tick) => Number.isInteger(Math.log10(tick)));
  return ticks.length <= TICKS + 2 ? ticks : [...ticks.slice(0, 1), ...middle, ...ticks.slice(-1)];
}

/** Formats a number with about three significant digits, using k and M for large values. */
export function formatNumber(value: number): string {
  if (value >= 1e6) return `${Number((value / 1e6).toPrecision(3))}M`;
  if (value >= 10_000) return `${Number((value / 1000).toPrecision(3))}k`;
  if (value >= 100) return value.toFixed(0);
  return String(Number(value.toPrecision(3)));
}

function fixed(value: number): number {
  return Number(value.toFixed(1));
}
