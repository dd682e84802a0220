/** Formats measurements as text, with the nodes' resource usage and counters to help explain each result. */
import { mergeDistributions } from './driver/histogram.ts';
import { measuredLatency } from './driver/latency.ts';
import { totalCounters } from './driver/observe.ts';
import type { Measurement, NodeUsage } from './driver/result.ts';
import { spreadOf } from './statistics.ts';
import { aligned, formatErrors } from './table.ts';
import { tpmCOf } from './workloads/tpcc/tpcc.ts';

/** Formats one measurement as several lines, ending with a newline. */
export function formatMeasurement(measured: Measurement): string {
  const { workload, throughput, units, retries, backlog, driver, nodes, violations } = measured;
  const { rttMs, syncDelayMs } = measuredLatency(nodes);
  const { startDelay: late } = driver;
  const unitRate = units ? `, ${round(throughput * units.perOperation)} ${units.name}/s` : '';
  // The lines without a text are left out.
  const facts = {
    throughput: `${round(throughput)} operations/s${unitRate}`,
    tpmC: workload === 'tpcc' && tpmCOf(measured).toFixed(0),
    backlog: backlog !== undefined && `${backlog} scheduled operations were unfinished at the end`,
    timer:
      late?.count &&
      `idle clients started late by p50 ${ms(late.p50)} ms, p99 ${ms(late.p99)} ms (included in latency)`,
    errors: formatErrors(measured.errors),
    retries: Object.keys(retries).length > 0 && formatErrors(retries),
    ...Object.fromEntries(nodes.map((node) => [node.name, usageOf(node, measured)])),
    driver: `${usageOf(driver, measured)}, longest stall ${ms(driver.stallMax)} ms`,
    'real delays':
      rttMs + syncDelayMs > 0 &&
      `${rttMs.toFixed(2)} ms per round trip and ${syncDelayMs.toFixed(2)} ms per sync, on average`,
    check: violations.length === 0 ? 'holds' : ['VIOLATED', ...violations].join('\n    '),
  };
  const lines = Object.entries(facts).map(([name, text]) =>
    text ? `  ${name.padEnd(12)} ${text}\n` : '',
  );
  return `${headline(measured)}\n${lines.join('')}\n${latencyTable(measured)}${counterTable(measured)}`;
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

function latencyTable({ latency, serviceTime = {}, mode }: Measurement): string {
  const kinds = Object.entries(latency);
  if (kinds.length > 1) kinds.push(['all', mergeDistributions(Object.values(latency))]);
  for (const [kind, each] of Object.entries(serviceTime))
    kinds.push([`${kind}, service time`, each]);
  const rows = kinds.map(([kind, { p50, p90, p99, p999, max, count }]) => [
    kind,
    ...[p50, p90, p99, p999, max].map(ms),
    String(count),
  ]);
  const title = `latency, ms (${mode === 'open' ? 'from scheduled start' : 'service time'})`;
  return aligned([[title, 'p50', 'p90', 'p99', 'p99.9', 'max', 'count'], ...rows]);
}

function usageOf({ cpuSeconds, rssMaxBytes, gc }: Partial<NodeUsage>, window: Measurement): string {
  const parts = [
    cpuSeconds === undefined
      ? 'CPU unknown'
      : `${(perOperation(cpuSeconds, window) * 1000).toFixed(4)} ms CPU per operation ` +
        `(${((cpuSeconds / window.seconds) * 100).toFixed(0)} % of a core)`,
    rssMaxBytes && `${Math.round(rssMaxBytes / 2 ** 20)} MiB peak memory`,
    gc && `GC ${gc.ms.toFixed(0)} ms in ${gc.pauses} pauses, longest ${gc.longestMs.toFixed(1)} ms`,
  ];
  return parts.filter(Boolean).join(', ');
}

function counterTable(window: Measurement): string {
  const totals = Object.entries(totalCounters(window.nodes)).filter(([, value]) => value !== 0);
  const rows = totals
    .map(([name, total]) => [name, significant(perOperation(total, window))])
    .sort();
  return rows.length === 0
    ? ''
    : `\n${aligned([['counter of all nodes', 'per operation'], ...rows])}`;
}

function perOperation(value: number, { operations }: Measurement): number {
  return operations === 0 ? 0 : value / operations;
}

/** Formats microseconds as milliseconds. */
function ms(us: number): string {
  return (us / 1000).toFixed(us < 100_000 ? 3 : 0);
}

function round(value: number): string {
  return value >= 100 ? value.toFixed(0) : value.toFixed(2);
}

function significant(value: number): string {
  return value >= 1000 ? value.toFixed(0) : String(Number(value.toPrecision(3)));
}
