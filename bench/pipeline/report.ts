/**
 * Renders the result of `quorate bench pipeline` as a self-contained HTML page that works on phones and in light and
 * dark mode. Values are the medians of the repetitions, and whiskers show their range.
 */
import { measuredLatency } from '../driver/latency.ts';
import type { Build, Machine, Measurement, RunResult } from '../driver/result.ts';
import type { Chart } from './chart.ts';
import { formatNumber, renderChart } from './chart.ts';
import type { Markup } from './html.ts';
import { tag } from './html.ts';
import { STYLE } from './style.ts';
import type { Summary } from './summary.ts';
import { environmentsOf, isSimulated, latencyAt, rateIn, spreadAt } from './summary.ts';
import type { Table } from './tables.ts';
import { CHECK_TITLE, GAIN_NOTE, checkTable, detailTable, rateTable } from './tables.ts';

const LEAD =
  'Each client sends its next transaction when the previous one has ended. Every write is synced on a majority of ' +
  `three nodes. ${GAIN_NOTE}`;

export function renderReport(result: RunResult): string {
  const head = [
    tag('meta', { charset: 'utf-8' }),
    tag('meta', { name: 'viewport', content: 'width=device-width, initial-scale=1' }),
    tag('meta', { name: 'color-scheme', content: 'light dark' }),
    tag('title', {}, 'Quorate: batching and pipelining'),
    tag('style', {}, { text: STYLE }),
  ];
  const main = [
    tag('h1', {}, 'Batching and pipelining'),
    tag('p', { class: 'lead' }, LEAD),
    renderRun(result),
  ];
  const violations = new Set(result.measurements.flatMap((each) => each.violations));
  const items = Array.from(violations, (text) => tag('li', {}, text));
  if (items.length > 0)
    main.push(
      tag('section', { class: 'bad' }, tag('h2', {}, 'Checks failed'), tag('ul', {}, items)),
    );
  if (result.measurements.length === 0)
    main.push(tag('p', {}, 'This file contains no measurements.'));
  for (const { title, summaries } of environmentsOf(result))
    main.push(tag('h2', {}, title), ...summaries.map(renderSweep));
  const checks = checkTable(result);
  if (checks !== undefined) main.push(tag('h2', {}, CHECK_TITLE), renderTable(checks));
  const body = tag('body', {}, tag('main', {}, main));
  return `<!doctype html>\n${tag('html', { lang: 'en' }, tag('head', {}, head), body).text}\n`;
}

function renderRun(result: RunResult): Markup {
  const { date, machine, build, command, measurements } = result;
  const real = measurements.filter((each) => !isSimulated(each));
  const facts: [string, string][] = [
    ['Date', date.replace('T', ' ').replace(/\.\d+Z$/, ' UTC')],
    ['Machine', machineOf(machine)],
    ['Quorate', `${build.version}, ${commitOf(build)}`],
    ['Command', `quorate ${command.join(' ')}`],
  ];
  if (real.length < measurements.length) facts.push(['Simulation', SIMULATION]);
  if (real.length > 0) facts.push(['Real processes', describeProcesses(real)]);
  const rows = facts.map(([name, text]) =>
    tag('div', {}, tag('dt', {}, name), tag('dd', {}, text)),
  );
  return tag('dl', { class: 'facts' }, rows);
}

const SIMULATION =
  "The nodes' code runs in virtual time, each with a simulated CPU that charges fixed prices. Before the added " +
  'delays, a round trip takes 0.2 ms and a sync 0.5 ms. Ratios are more reliable than the highest rates.';

function describeProcesses(real: readonly Measurement[]): string {
  const repetitions = Math.max(...real.map(({ repetition }) => repetition));
  const { rttMs, syncDelayMs } = measuredLatency(real.flatMap(({ nodes }) => nodes));
  return (
    `Nodes and clients share the machine. Repetitions: ${repetitions} of ${Math.round(real[0]?.seconds ?? 0)} s. ` +
    'Points are medians and whiskers are ranges. A difference within them, or from one repetition, may be noise. ' +
    `The mean added delays were ${formatNumber(rttMs)} ms per round trip and ${formatNumber(syncDelayMs)} ms per sync.`
  );
}

function commitOf({ commit }: Build): string {
  if (commit === undefined) return 'unknown commit';
  const [hash = '', ...changed] = commit.split('-');
  return `commit ${hash.slice(0, 12)}${changed.length === 0 ? '' : ', with uncommitted changes'}`;
}

function machineOf({ cpus, cpuModel, memoryBytes, os, node }: Machine): string {
  const gib = (memoryBytes / 2 ** 30).toFixed(1);
  return `${cpus} × ${cpuModel}, ${gib} GiB, ${os}, Node ${node}`;
}

/** Returns the chart of a latency percentile, or else of the rate. */
export function chartOf(
  { sweep, title, unit, values, series }: Summary,
  of?: 'p50' | 'p99',
): Chart {
  const figure = of === undefined ? rateIn(sweep) : latencyAt(of);
  const lines = series.map(({ label, points }) => ({
    label,
    points: points.map((point) => {
      const { median, min, max } = spreadAt(point, figure);
      return { place: String(point.value), y: median, min, max };
    }),
  }));
  const yLabel = `${of === undefined ? unit : `latency ${of}, milliseconds`} (log scale)`;
  return {
    title,
    xLabel: sweep.axisLabel,
    yLabel,
    isLogarithmic: true,
    places: values.map(String),
    lines,
  };
}

function renderSweep(summary: Summary): Markup {
  const charts = [chartOf(summary), chartOf(summary, 'p50'), chartOf(summary, 'p99')];
  const figures = charts.map((chart) => tag('figure', {}, renderChart(chart)));
  const caption = tag('summary', {}, 'Latencies, and the counts of all nodes together');
  return tag('section', {}, [
    tag('h3', {}, summary.title),
    tag('p', {}, summary.sweep.what),
    tag('div', { class: 'charts' }, figures),
    renderTable(rateTable(summary)),
    tag('details', {}, caption, renderTable(detailTable(summary))),
  ]);
}

function renderTable([header = [], ...rows]: Table): Markup {
  const headings = header.map((name) => tag('th', { scope: 'col' }, name));
  const body = rows
    .map((row) => row.map((text) => tag('td', {}, text)))
    .map((cells) => tag('tr', {}, cells));
  const table = tag('table', {}, tag('thead', {}, tag('tr', {}, headings)), tag('tbody', {}, body));
  const scrollable = { class: 'table', tabindex: 0, role: 'region', 'aria-label': 'measurements' };
  return tag('div', scrollable, table);
}
