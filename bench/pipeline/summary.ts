/** Sorts the measurements of a result into the report's sweeps, lines and points, and derives their figures. */
import { describeLatency } from '../driver/latency.ts';
import type { Measurement, RunResult } from '../driver/result.ts';
import { totalCounters } from '../driver/observe.ts';
import type { Spread } from '../statistics.ts';
import { spreadOf, sumBy } from '../statistics.ts';
import type { Sweep } from './sweeps.ts';
import { SWEEPS, cellAt, isCell } from './sweeps.ts';

/** The `target` of a simulated measurement. */
export const SIMULATED = 'simulated';

/** A cell with its repetitions. A cell has no point if it was not measured or no operation succeeded. */
export interface Point {
  readonly value: string | number;
  readonly runs: readonly Measurement[];
}

export interface Summary {
  readonly sweep: Sweep;
  readonly title: string;
  readonly unit: string;
  /** The values of the sweep that some line has a point for. */
  readonly values: readonly (string | number)[];
  readonly series: readonly { readonly label: string; readonly points: readonly Point[] }[];
}

/** The sweeps under one latency, either all simulated or all on real processes. */
export interface Environment {
  readonly title: string;
  readonly summaries: readonly Summary[];
}

export function isSimulated({ target }: Measurement): boolean {
  return target === SIMULATED;
}

export function environmentsOf({ measurements }: RunResult): Environment[] {
  // Beside simulated points, the real ones are only checks.
  const swept = measurements.some(isSimulated) ? measurements.filter(isSimulated) : measurements;
  const titleOf = (each: Measurement): string => {
    const { rtt, 'sync-delay': sync } = each.parameters;
    const latency = { rttMs: Number(rtt), syncDelayMs: Number(sync) };
    const kind = isSimulated(each) ? 'Simulated machines' : 'Real processes';
    return `${kind}, with ${describeLatency(rtt === undefined ? undefined : latency)}`;
  };
  return Array.from(Map.groupBy(swept, titleOf), ([title, own]) => ({
    title,
    summaries: summarize(own),
  }));
}

/** Summarizes the sweeps that were run. A sweep that only shares some cells with them has too few points. */
function summarize(measurements: readonly Measurement[]): readonly Summary[] {
  const isScript = measurements[0]?.workload === 'script';
  const prefix = measurements.some(isSimulated) ? 'simulated ' : '';
  const succeeded = measurements.filter(({ operations }) => operations > 0);
  return SWEEPS.flatMap((sweep) => {
    const series = sweep.lines.map((line) => {
      const points = sweep.values.map((value) => {
        const cell = cellAt(sweep, line, value);
        return { value, runs: succeeded.filter(({ parameters }) => isCell(parameters, cell)) };
      });
      return { label: line.label, points: points.filter(({ runs }) => runs.length > 0) };
    });
    const measured = series.flatMap(({ points }) => points.map(({ value }) => value));
    const values = sweep.values.filter((value) => measured.includes(value));
    if (values.length < (sweep.values.includes('on') ? 3 : 2)) return [];
    const title = isScript ? sweep.title.replace('in one range', 'with your script') : sweep.title;
    const unit = `${prefix}${sweep.axis === 'pipeline' ? 'statements' : 'transactions'} per second`;
    return [{ sweep, title, unit, values, series }];
  });
}

export type Figure = (run: Measurement) => number;

export function spreadAt({ runs }: Pick<Point, 'runs'>, figure: Figure): Spread {
  return spreadOf(runs.map(figure));
}

/** The rate in the unit of the sweep's summary. */
export function rateIn({ axis }: Sweep): Figure {
  return (run) => run.throughput * (axis === 'pipeline' ? (run.units?.perOperation ?? 1) : 1);
}

/** Milliseconds from sending a batch of statements until the response to its Sync. There is one kind of operation. */
export function latencyAt(percentile: 'p50' | 'p99'): Figure {
  return ({ latency }) => (Object.values(latency)[0]?.[percentile] ?? 0) / 1000;
}

const total = (run: Measurement, counter: string): number => totalCounters(run.nodes)[counter] ?? 0;
const cpuSeconds: Figure = ({ nodes }) => sumBy(nodes, (node) => node.cpuSeconds ?? 0);

function ratio(above: string, below: string): Figure {
  return (run) => (total(run, below) === 0 ? 0 : total(run, above) / total(run, below));
}

/** The figures that explain a rate, by their column headings. The busy cores include those of the clients. */
export const DETAILS: Readonly<Record<string, Figure>> = {
  'p50 ms': latencyAt('p50'),
  'p99 ms': latencyAt('p99'),
  'entries per append': ratio('raftAppendEntries', 'raftAppends'),
  'appends in flight': ratio('raftInflightSum', 'raftAppends'),
  'entries per sync': ratio('logEntries', 'logSyncs'),
  'syncs per transaction': (run) => total(run, 'logSyncs') / run.operations,
  'bytes per entry': ratio('raftAppendBytes', 'raftAppendEntries'),
  'CPU ms per transaction': (run) => (1000 * cpuSeconds(run)) / run.operations,
  'cores busy': (run) => (cpuSeconds(run) + run.driver.cpuSeconds) / run.seconds,
};
