/**
 * Renders the result of `quorate bench pipeline` as a self-contained HTML page that works on phones and in light and
 * dark mode. Values are the medians of the repetitions, and whiskers show their range.
 */
import { describeLatency, measuredLatency } from '../driver/latency.ts';
import type { Build, Machine, RunResult } from '../driver/result.ts';
import type { Chart } from './chart.ts';
import { formatNumber, renderChart, renderMarker } from './chart.ts';
import { curvesOf, requestedLatency } from './curves.ts';
import { GAIN_MIN, aloneFindings, mainFindings } from './findings.ts';
import type { Markup } from './html.ts';
import { html } from './html.ts';
import type { Spread } from '../statistics.ts';
import { STYLE } from './style.ts';
import type { Point, Series, Summary } from './summary.ts';
import { summarize } from './summary.ts';
import type { Axis } from './sweeps.ts';
import { SWEEPS } from './sweeps.ts';

const DASH = '–';
/** Axis labels for the flag values `off` and `on`, showing the numbers that they stand for. */
const PLACES: Readonly<Partial<Record<Axis, Readonly<Record<string, string>>>>> = {
  'raft-batch': { off: '1 (off)', on: '4096 (on)' },
  'raft-pipeline': { off: '1 (off)', on: '64 (on)' },
};

export function renderReport(result: RunResult): string {
  const summaries = summarize(SWEEPS, result.measurements);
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
            This report shows how batching and pipelining affect throughput and latency. The
            workload writes single rows by primary key in autocommit mode, on a cluster of
            ${Number(result.settings['nodes'] ?? 3)} processes. Across ranges, a transaction writes
            two rows. Every write is synced to disk on a majority.
          </p>
          ${headlines(summaries)} ${renderRun(result)} ${violationsOf(result)}
          ${summaries.length === 0 ? html`<p>This file contains no measurements from <code>quorate bench pipeline</code>.</p>` : []}
          ${renderFindings(result)} ${summaries.map(renderSweep)} ${READING}
        </main>
      </body>
    </html> `;
  return page.text;
}

/* ---------- page header ---------- */

/** Renders the throughput with batching and pipelining both on, relative to both off, for each client count. */
function headlines(summaries: readonly Summary[]): Markup {
  const sweep = summaries.find((each) => each.sweep.id === 'clients');
  const find = (label: string): Series | undefined =>
    sweep?.series.find((series) => series.label === label);
  const off = find('both off');
  const ratios = (find('both on')?.points ?? []).flatMap((on) => {
    const other = off?.points.find(({ value }) => value === on.value);
    if (other === undefined || other.throughput.median === 0) return [];
    return [
      { clients: Number(on.value), on, ratio: on.throughput.median / other.throughput.median },
    ];
  });
  if (ratios.length === 0) return html``;
  return html`<section class="headlines" aria-label="speedup from batching and pipelining">
    ${ratios.map(
      ({ clients, on, ratio }) =>
        html`<div>
          <b>${ratio.toFixed(1)}×</b>
          <span
            >speedup from batching and pipelining, ${clients}
            ${clients === 1 ? 'client' : 'clients'} (${formatNumber(on.throughput.median)} writes/s,
            p50 ${formatNumber(on.p50.median)} ms)</span
          >
        </div>`,
    )}
  </section>`;
}

function renderRun(result: RunResult): Markup {
  const { date, machine, build, command, measurements } = result;
  const repetitions = Math.max(0, ...measurements.map(({ repetition }) => repetition));
  const seconds = Math.round(Math.max(0, ...measurements.map((each) => each.seconds)));
  const parameters = measurements[0]?.parameters ?? {};
  const facts: readonly (readonly [string, string])[] = [
    ['Date', date.replace('T', ' ').replace(/\.\d+Z$/, ' UTC')],
    ['Machine', machineOf(machine)],
    ['Quorate', `${build.version}, ${commitOf(build)}`],
    ['Command', `quorate ${command.join(' ')}`],
    ['Latency', latencyFact(result)],
    ['Table', `${parameters['rows'] ?? '?'} rows of ${parameters['bytes'] ?? '?'} bytes`],
    ['Repetitions', `${repetitions} of ${seconds} s each${noiseOf(repetitions)}`],
  ];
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

/** States the requested delays, and the real ones under the lightest and the heaviest load. */
function latencyFact(result: RunResult): string {
  const requested = requestedLatency(result);
  if (requested === undefined) return 'none added; use --profile to emulate a network';
  const counts = result.measurements.map(({ clients }) => clients);
  const real = [...new Set([Math.min(...counts), Math.max(...counts)])].map((count) => {
    const measurements = result.measurements.filter(({ clients }) => clients === count);
    const { rttMs, syncDelayMs } = measuredLatency(measurements.flatMap(({ nodes }) => nodes));
    const clients = `${count} ${count === 1 ? 'client' : 'clients'}`;
    return `${formatNumber(rttMs)} and ${formatNumber(syncDelayMs)} ms with ${clients}`;
  });
  return `${describeLatency(requested)}; the real means, which include waiting for a busy node, were ${real.join(', and ')}`;
}

function noiseOf(repetitions: number): string {
  if (repetitions > 1) return ', in alternating order, with a fresh cluster for each setting';
  return '; one repetition cannot show how much of a difference is noise';
}

function commitOf({ commit }: Build): string {
  if (commit === undefined) return 'unknown commit';
  const [hash = '', ...changed] = commit.split('-');
  return `commit ${hash.slice(0, 12)}${changed.length === 0 ? '' : ', with uncommitted changes'}`;
}

function machineOf({ cpus, cpuModel, memoryBytes, os, node }: Machine): string {
  const gib = (memoryBytes / 2 ** 30).toFixed(1);
  return `${cpus} × ${cpuModel}, ${gib} GiB, ${os}, Node ${node}; shared by the clients and all nodes`;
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

/* ---------- latency against throughput ---------- */

function renderFindings(result: RunResult): Markup {
  const curves = curvesOf(result);
  const [first] = curves;
  if (first === undefined) return html``;
  const figures = curves.map(({ layout, summary, chart }) => {
    const findings = [...mainFindings(summary), ...aloneFindings(summary)];
    return html`<figure>
      <h3>${layout}</h3>
      ${chart}
      <ul>
        ${findings.map((text) => html`<li>${text}</li>`)}
      </ul>
    </figure>`;
  });
  return html`<section id="findings">
    <h2>When each technique pays</h2>
    <p>
      Each line follows one setting as the number of clients grows. Lower and further right is
      better, and a line turns upward where its setting is saturated. A technique pays if it adds at
      least ${Math.round((GAIN_MIN - 1) * 100)} % of throughput with the same clients, and the
      repetitions do not overlap. Unless stated otherwise, the other technique is on.
    </p>
    ${renderLegend(first.summary.series)}
    <div class="charts">${figures}</div>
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

/* ---------- one sweep ---------- */

function renderSweep({ sweep, series }: Summary): Markup {
  const places = sweep.values.filter((value) =>
    series.some(({ points }) => points.some((point) => point.value === value)),
  );
  const chart = (part: Pick<Chart, 'yLabel' | 'isLogarithmic'>, of: keyof PointSpreads): Markup =>
    renderChart({
      ...part,
      title: sweep.title,
      xLabel: sweep.axisLabel,
      places: places.map((value) => placeOf(sweep.axis, value)),
      lines: series.map(({ label, points }) => ({
        label,
        points: points.map((point) => ({
          place: placeOf(sweep.axis, point.value),
          y: point[of].median,
          min: point[of].min,
          max: point[of].max,
        })),
      })),
    });
  return html`<section id="${sweep.id}">
    <h2>${sweep.title}</h2>
    <p>${sweep.what}</p>
    ${renderLegend(series)}
    <div class="charts">
      <figure>
        ${chart({ yLabel: 'committed statements per second', isLogarithmic: false }, 'throughput')}
      </figure>
      <figure>
        ${chart({ yLabel: 'latency p50, milliseconds (log scale)', isLogarithmic: true }, 'p50')}
      </figure>
      <figure>
        ${chart({ yLabel: 'latency p99, milliseconds (log scale)', isLogarithmic: true }, 'p99')}
      </figure>
    </div>
    ${renderTable(sweep.axisLabel, sweep.axis, series)}
  </section>`;
}

type PointSpreads = Pick<Point, 'throughput' | 'p50' | 'p99'>;

function placeOf(axis: Axis, value: string | number): string {
  return PLACES[axis]?.[String(value)] ?? String(value);
}

const COLUMNS: readonly (readonly [string, (point: Point) => string])[] = [
  ['statements/s', ({ throughput }) => formatNumber(throughput.median)],
  ['lowest–highest', ({ throughput, repetitions }) => rangeOf(throughput, repetitions)],
  ['p50 ms', ({ p50 }) => formatNumber(p50.median)],
  ['p99 ms', ({ p99 }) => formatNumber(p99.median)],
  ['entries per append', ({ entriesPerAppend }) => orDash(entriesPerAppend)],
  ['appends in flight', ({ appendsInFlight }) => orDash(appendsInFlight)],
  ['entries per sync', ({ entriesPerSync }) => orDash(entriesPerSync)],
  ['syncs per operation', ({ syncs }) => orDash(syncs)],
  ['bytes per entry', ({ bytesPerEntry }) => orDash(bytesPerEntry)],
  ['CPU ms per operation', ({ cpuMs }) => orDash(cpuMs)],
  ['cores busy', ({ coresBusy }) => orDash(coresBusy)],
  ['failed', ({ errors }) => String(errors)],
];

function rangeOf({ min, max }: Spread, repetitions: number): string {
  return repetitions === 1 ? DASH : `${formatNumber(min)}${DASH}${formatNumber(max)}`;
}

function orDash(value: number): string {
  return value === 0 ? DASH : formatNumber(value);
}

function renderTable(axisLabel: string, axis: Axis, series: readonly Series[]): Markup {
  return html`<details>
    <summary>Table</summary>
    <div class="table" tabindex="0" role="region" aria-label="measurements">
      <table>
        <thead>
          <tr>
            <th scope="col">setting</th>
            <th scope="col">${axisLabel}</th>
            ${COLUMNS.map(([name]) => html`<th scope="col">${name}</th>`)}
          </tr>
        </thead>
        ${series.map(
          ({ label, points }) =>
            html`<tbody>
              ${points.map(
                (point) =>
                  html`<tr>
                    <th scope="row">${label}</th>
                    <td>${placeOf(axis, point.value)}</td>
                    ${COLUMNS.map(([, of]) => html`<td>${of(point)}</td>`)}
                  </tr>`,
              )}
            </tbody>`,
        )}
      </table>
    </div>
  </details>`;
}

const READING = html`<section id="reading">
  <h2>How to read this</h2>
  <ul>
    <li>
      Each client waits for a response before it sends its next request (closed loop). For a given
      number of clients, lower latency therefore means higher throughput.
    </li>
    <li>
      Each point is the median of the repetitions, which alternate between the settings. Its bar
      spans the lowest to the highest result. Where bars overlap, a difference may be noise.
    </li>
    <li>
      Client counts and settings on the horizontal axes are evenly spaced, not drawn to scale.
    </li>
    <li>
      A line ends early if its setting is so saturated that more clients would wait for many
      seconds.
    </li>
    <li>
      The tables show resource usage from the nodes’ counters. Disk syncs, bytes and CPU time are
      totals over all nodes. An operation consists of the statements before one Sync message.
    </li>
    <li>
      The nodes and the clients share one machine. With more cores, or a slower disk or network,
      other settings may matter more. If a point shows unusually few busy cores for its load,
      another program was using them.
    </li>
  </ul>
</section>`;
