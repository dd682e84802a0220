/**
 * Computes the report's data: for each cell, the medians of its repetitions and metrics derived from the nodes'
 * counters. A cell is omitted if it was not measured or no operation succeeded.
 */
import type { Latency } from '../driver/latency.ts';
import { describeLatency } from '../driver/latency.ts';
import type { Measurement, RunResult } from '../driver/result.ts';
import { SIMULATED } from '../machines/steady-state.ts';
import { totalCounters } from '../driver/observe.ts';
import type { Spread } from '../statistics.ts';
import { spreadOf } from '../statistics.ts';
import type { Line, Sweep } from './sweeps.ts';
import { SWEEPS, cellAt, isCell } from './sweeps.ts';

export interface Point {
  readonly value: string | number;
  readonly repetitions: number;
  /** The rate, in the unit of the summary. */
  readonly throughput: Spread;
  /** Milliseconds from sending a batch of statements until the response to its Sync. */
  readonly p50: Spread;
  readonly p99: Spread;
  readonly entriesPerAppend: number;
  readonly appendsInFlight: number;
  readonly entriesPerSync: number;
  /** Log syncs per operation, summed over all nodes. */
  readonly syncs: number;
  readonly cpuMs: number;
  readonly bytesPerEntry: number;
  /** Average number of CPU cores used by the nodes and the clients together. */
  readonly coresBusy: number;
  readonly errors: number;
  readonly retries: number;
}

export interface Series {
  readonly label: string;
  readonly points: readonly Point[];
}

export interface Summary {
  readonly sweep: Sweep;
  readonly title: string;
  readonly unit: string;
  /** The values of the sweep that some line has a point for. */
  readonly values: readonly (string | number)[];
  readonly series: readonly Series[];
}

/** The sweeps under one latency, either all simulated or all on real processes. */
export interface Environment {
  readonly title: string;
  readonly summaries: readonly Summary[];
}

export function isSimulated({ target }: Measurement): boolean {
  return target === SIMULATED;
}

export function environmentsOf({ measurements, settings }: RunResult): Environment[] {
  // Beside simulated points, the real ones are only checks.
  const swept = measurements.some(isSimulated) ? measurements.filter(isSimulated) : measurements;
  const titleOf = (each: Measurement): string => {
    // Results of earlier releases have one latency, in their settings.
    const { rtt, 'sync-delay': sync } = { ...settings, ...each.parameters };
    const latency: Latency = { rttMs: Number(rtt), syncDelayMs: Number(sync) };
    const kind = isSimulated(each) ? 'Simulated machines' : 'Real processes';
    return `${kind}, with ${describeLatency(rtt === undefined ? undefined : latency)}`;
  };
  return [...new Set(swept.map(titleOf))].map((title) => {
    const own = swept.filter((each) => titleOf(each) === title);
    return { title, summaries: summarize(SWEEPS, own) };
  });
}

/** Summarizes the sweeps that were run. A sweep that only shares some cells with them has too few points. */
export function summarize(
  sweeps: readonly Sweep[],
  measurements: readonly Measurement[],
): readonly Summary[] {
  const isScript = measurements[0]?.workload === 'script';
  const prefix = measurements.some(isSimulated) ? 'simulated ' : '';
  return sweeps.flatMap((sweep) => {
    const series = sweep.lines.map((line) => seriesOf(sweep, line, measurements));
    const measured = series.flatMap(({ points }) => points.map(({ value }) => value));
    const values = sweep.values.filter((value) => measured.includes(value));
    if (values.length < (sweep.values.includes('on') ? 3 : 2)) return [];
    const title = isScript ? sweep.title.replace('in one range', 'with your script') : sweep.title;
    const unit = `${prefix}${sweep.axis === 'pipeline' ? 'statements' : 'transactions'} per second`;
    return [{ sweep, title, unit, values, series }];
  });
}

function seriesOf(sweep: Sweep, line: Line, measurements: readonly Measurement[]): Series {
  const points = sweep.values.flatMap((value) => {
    const cell = cellAt(sweep, line, value);
    const found = measurements.filter(
      ({ parameters, operations }) => isCell(parameters, cell) && operations > 0,
    );
    return found.length === 0 ? [] : [pointOf(value, found, sweep.axis === 'pipeline')];
  });
  return { label: line.label, points };
}

export function pointOf(
  value: string | number,
  found: readonly Measurement[],
  countsStatements: boolean,
): Point {
  const spread = (of: (each: Measurement) => number): Spread => spreadOf(found.map(of));
  const ratio = (above: string, below: string): number =>
    spread((each) => {
      const totals = totalCounters(each.nodes);
      const divisor = totals[below] ?? 0;
      return divisor === 0 ? 0 : (totals[above] ?? 0) / divisor;
    }).median;
  return {
    value,
    repetitions: found.length,
    throughput: spread(
      ({ throughput, units }) => throughput * (countsStatements ? (units?.perOperation ?? 1) : 1),
    ),
    p50: spread((each) => latencyOf(each, 'p50')),
    p99: spread((each) => latencyOf(each, 'p99')),
    entriesPerAppend: ratio('raftAppendEntries', 'raftAppends'),
    appendsInFlight: ratio('raftInflightSum', 'raftAppends'),
    entriesPerSync: ratio('logEntries', 'logSyncs'),
    bytesPerEntry: ratio('raftAppendBytes', 'raftAppendEntries'),
    syncs: spread((each) => (totalCounters(each.nodes)['logSyncs'] ?? 0) / each.operations).median,
    cpuMs: spread((each) => (cpuSecondsOf(each) * 1000) / each.operations).median,
    coresBusy: spread((each) => (cpuSecondsOf(each) + each.driver.cpuSeconds) / each.seconds)
      .median,
    errors: sumOf(found.flatMap(({ errors }) => Object.values(errors))),
    retries: sumOf(found.flatMap(({ retries }) => Object.values(retries))),
  };
}

/** Returns a latency percentile in milliseconds. The workload has only one kind of operation. */
function latencyOf({ latency }: Measurement, which: 'p50' | 'p99'): number {
  return (Object.values(latency)[0]?.[which] ?? 0) / 1000;
}

function cpuSecondsOf({ nodes }: Measurement): number {
  return sumOf(nodes.map(({ cpuSeconds }) => cpuSeconds ?? 0));
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}
