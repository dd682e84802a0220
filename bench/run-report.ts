/** Formats measurements as text, with the nodes' resource usage and counters to help explain each result. */
import { mergeDistributions } from './driver/histogram.ts';
import { measuredLatency } from './driver/latency.ts';
import { totalCounters } from './driver/observe.ts';
import type { GcUsage, Measurement } from './driver/result.ts';
import { spreadOf } from './statistics.ts';
import { aligned, formatErrors } from './table.ts';
import { tpmCOf } from './workloads/tpcc/tpcc.ts';

/** Formats one measurement as several lines, ending with a newline. */
export function formatMeasurement(measured: Measurement): string {
  const lines = [headline(measured), `  throughput   ${throughputOf(measured)}`];
  if (measured.workload === 'tpcc') lines.push(`  tpmC         ${tpmCOf(measured).toFixed(0)}`);
  lines.push(`\n${latencyTable(measured)}`, ...openLines(measured));
  lines.push(`  errors       ${formatErrors(measured.errors)}`);
  if (Object.keys(measured.retries).length > 0) {
    lines.push(`  retries      ${formatErrors(measured.retries)}`);
  }
  lines.push(...costLines(measured));
  const { violations } = measured;
  lines.push(`  check        ${violations.length === 0 ? 'holds' : 'VIOLATED'}`);
  for (const violation of violations) lines.push(`    ${violation}`);
  return `${lines.join('\n')}\n`;
}

/** Formats the median and range of the throughput over several repetitions. */
export function formatSummary(measurements: readonly Measurement[]): string {
  const { median, min, max } = spreadOf(measurements.map(({ throughput }) => throughput));
  const away = median === 0 ? 0 : ((max - min) / median) * 100;
  return (
    `${measurements.length} repetitions: median ${round(median)} /s, ` +
    `${round(min)} to ${round(max)} (${away.toFixed(1)} % of the median)\n`
  );
}

function headline(measured: Measurement): string {
  const { workload, target, mode, rate, clients, seconds } = measured;
  const parameters = Object.entries(measured.parameters)
    .filter(([name]) => name !== 'clients' && name !== 'rate')
    .map(([name, value]) => `${name} ${value}`);
  const loop = mode === 'open' ? `open loop, ${rate ?? 0} /s scheduled` : 'closed loop';
  const what = [`${clients} clients`, loop, `${seconds.toFixed(1)} s`, ...parameters];
  return `${workload} on ${target}, repetition ${measured.repetition}: ${what.join(', ')}`;
}

function throughputOf({ throughput, units }: Measurement): string {
  const operations = `${round(throughput)} operations/s`;
  if (units === undefined) return operations;
  return `${operations}, ${round(throughput * units.perOperation)} ${units.name}/s`;
}

function latencyTable({ latency, serviceTime = {}, mode }: Measurement): string {
  const kinds = Object.entries(latency);
  if (kinds.length > 1) kinds.push(['all', mergeDistributions(Object.values(latency))]);
  for (const [kind, each] of Object.entries(serviceTime))
    kinds.push([`${kind}, service time`, each]);
  const rows = kinds.map(([kind, { p50, p90, p99, p999, max, count }]) => [
    kind,
    ...[p50, p90, p99, p999, max].map(milliseconds),
    String(count),
  ]);
  const title = `latency, ms (${mode === 'open' ? 'from scheduled start' : 'service time'})`;
  return aligned([[title, 'p50', 'p90', 'p99', 'p99.9', 'max', 'count'], ...rows]);
}

function openLines({ mode, backlog, driver }: Measurement): readonly string[] {
  if (mode !== 'open') return [];
  const { startDelay } = driver;
  const lines = [`  backlog      ${backlog ?? 0} scheduled operations were unfinished at the end`];
  if (startDelay !== undefined && startDelay.count > 0) {
    lines.push(
      `  timer        idle clients started their operations late by p50 ` +
        `${milliseconds(startDelay.p50)} ms, p99 ${milliseconds(startDelay.p99)} ms (included in latency)`,
    );
  }
  return lines;
}

function costLines(measured: Measurement): readonly string[] {
  const { nodes, driver, operations, seconds } = measured;
  const perOperation = (value: number): number => (operations === 0 ? 0 : value / operations);
  const lines = nodes.map(({ name, cpuSeconds, rssMaxBytes, gc }) => {
    const cpu =
      cpuSeconds === undefined
        ? 'CPU unknown'
        : `${(perOperation(cpuSeconds) * 1000).toFixed(4)} ms CPU per operation ` +
          `(${((cpuSeconds / seconds) * 100).toFixed(0)} % of a core)`;
    const rss =
      rssMaxBytes === undefined ? '' : `, ${Math.round(rssMaxBytes / 1048576)} MiB peak memory`;
    return `  ${name.padEnd(12)} ${cpu}${rss}${pausesOf(gc)}`;
  });
  const us = (perOperation(driver.cpuSeconds) * 1e6).toFixed(1);
  lines.push(
    `  driver       ${us} us CPU per operation ` +
      `(${((driver.cpuSeconds / seconds) * 100).toFixed(0)} % of a core), ` +
      `longest stall ${milliseconds(driver.stallMax)} ms`,
  );
  const { rttMs, syncDelayMs } = measuredLatency(nodes);
  if (rttMs > 0 || syncDelayMs > 0) {
    lines.push(
      `  real delays  ${rttMs.toFixed(2)} ms per round trip and ${syncDelayMs.toFixed(2)} ms per sync, on average`,
    );
  }
  const totals = Object.entries(totalCounters(nodes)).filter(([, value]) => value !== 0);
  const rows = totals.map(([name, value]) => [name, significant(perOperation(value))]).sort();
  if (rows.length === 0) return lines;
  return [...lines, `\n${aligned([['counter of all nodes', 'per operation'], ...rows])}`];
}

function pausesOf(gc: GcUsage | undefined): string {
  if (gc === undefined) return '';
  const { pauses, ms, longestMs } = gc;
  return `, GC ${ms.toFixed(0)} ms in ${pauses} pauses, longest ${longestMs.toFixed(1)} ms`;
}

/** Formats microseconds as milliseconds. */
function milliseconds(us: number): string {
  return (us / 1000).toFixed(us < 100_000 ? 3 : 0);
}

function round(value: number): string {
  return value >= 100 ? value.toFixed(0) : value.toFixed(2);
}

function significant(value: number): string {
  return value >= 1000 ? value.toFixed(0) : String(Number(value.toPrecision(3)));
}
