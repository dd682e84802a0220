/**
 * Renders the result of `quorate bench pipeline` as a self-contained HTML page that works on phones and in light and
 * dark mode. Values are the medians of the repetitions, and whiskers show their range.
 */
import { measuredLatency } from '../driver/latency.ts';
import type { Build, Machine, Measurement, RunResult } from '../driver/result.ts';
import { formatNumber, renderChart, renderMarker } from './chart.ts';
import type { Markup } from './html.ts';
import { html } from './html.ts';
import { STYLE } from './style.ts';
import type { Point, Series, Summary } from './summary.ts';
import { environmentsOf, isSimulated } from './summary.ts';
import type { Table } from './tables.ts';
import { CHECK_TITLE, GAIN_NOTE, checkTable, orDash, rateTable } from './tables.ts';

export function renderReport(result: RunResult): string {
  const sections = environmentsOf(result).map(
    ({ title, summaries }) =>
      html`<h2>${title}</h2>
        ${summaries.map(renderSweep)}`,
  );
  const checks = checkTable(result);
  if (checks !== undefined)
    sections.push(
      html`<h2>${CHECK_TITLE}</h2>
        ${renderTable(checks)}`,
    );
  const page = html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <title>Quorate: batching and pipelining</title>
        <style>
          ${STYLE}
        </style>
      </head>
      <body>
        <main>
          <h1>Batching and pipelining</h1>
          <p class="lead">
            Each client sends its next transaction when the previous one has ended. Every write is
            synced on a majority of three nodes. ${GAIN_NOTE}
          </p>
          ${renderRun(result)} ${violationsOf(result)}
          ${sections.length === 0 ? html`<p>This file contains no measurements.</p>` : sections}
        </main>
      </body>
    </html> `;
  return page.text;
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
  return html`<dl class="facts">
    ${facts.map(
      ([name, value]) =>
        html`<div>
          <dt>${name}</dt>
          <dd>${value}</dd>
        </div>`,
    )}
  </dl>`;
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

function violationsOf({ measurements }: RunResult): Markup {
  const all = [...new Set(measurements.flatMap(({ violations }) => violations))];
  if (all.length === 0) return html``;
  return html`<section class="bad">
    <h2>Checks failed</h2>
    <ul>
      ${all.map((text) => html`<li>${text}</li>`)}
    </ul>
  </section>`;
}

function renderLegend(series: readonly Series[]): Markup {
  return html`<ul class="legend">
    ${series.map(
      ({ label }, i) =>
        html`<li class="s${i}">
          <svg viewBox="0 0 34 12" aria-hidden="true">
            <path class="line" d="M0 6H34" />
            ${renderMarker(i, 17, 6)}</svg
          >${label}
        </li>`,
    )}
  </ul>`;
}

export function chartOf(
  { sweep, title, unit, values, series }: Summary,
  of: 'throughput' | 'p50' | 'p99',
): Markup {
  return renderChart({
    title,
    xLabel: sweep.axisLabel,
    yLabel: `${of === 'throughput' ? unit : `latency ${of}, milliseconds`} (log scale)`,
    isLogarithmic: true,
    places: values.map(String),
    lines: series.map(({ label, points }) => ({
      label,
      points: points.map((each) => ({ ...each[of], place: `${each.value}`, y: each[of].median })),
    })),
  });
}

function renderSweep(summary: Summary): Markup {
  const { sweep, title, series } = summary;
  const charts = (['throughput', 'p50', 'p99'] as const).map((of) => chartOf(summary, of));
  const counts = series.flatMap(({ label, points }) =>
    points.map((point) => [label, String(point.value), ...COLUMNS.map(([, of]) => of(point))]),
  );
  return html`<section>
    <h3>${title}</h3>
    <p>${sweep.what}</p>
    ${renderLegend(series)}
    <div class="charts">${charts.map((chart) => html`<figure>${chart}</figure>`)}</div>
    ${renderTable(rateTable(summary))}
    <details>
      <summary>Latencies, and the counts of all nodes together</summary>
      ${renderTable([['setting', sweep.axisLabel, ...COLUMNS.map(([name]) => name)], ...counts])}
    </details>
  </section>`;
}

const COLUMNS: readonly (readonly [string, (point: Point) => string])[] = [
  ['p50 ms', ({ p50 }) => formatNumber(p50.median)],
  ['p99 ms', ({ p99 }) => formatNumber(p99.median)],
  ['entries per append', ({ entriesPerAppend }) => orDash(entriesPerAppend)],
  ['appends in flight', ({ appendsInFlight }) => orDash(appendsInFlight)],
  ['entries per sync', ({ entriesPerSync }) => orDash(entriesPerSync)],
  ['syncs per transaction', ({ syncs }) => orDash(syncs)],
  ['bytes per entry', ({ bytesPerEntry }) => orDash(bytesPerEntry)],
  ['CPU ms per transaction', ({ cpuMs }) => orDash(cpuMs)],
  ['cores busy', ({ coresBusy }) => orDash(coresBusy)],
  ['retried', ({ retries }) => String(retries)],
  ['failed', ({ errors }) => String(errors)],
];

function renderTable([header = [], ...rows]: Table): Markup {
  const head = header.map((name) => html`<th scope="col">${name}</th>`);
  const body = rows.map((row) => row.map((text) => html`<td>${text}</td>`));
  return html`<div class="table" tabindex="0" role="region" aria-label="measurements">
    <table>
      <thead>
        <tr>
          ${head}
        </tr>
      </thead>
      <tbody>
        ${body.map(
          (cells) =>
            html`<tr>
              ${cells}
            </tr>`,
        )}
      </tbody>
    </table>
  </div>`;
}
