/** The tables that the terminal, the page and the README share. The first row of each is its header. */
import type { Measurement, RunResult } from '../driver/result.ts';
import { sumBy } from '../statistics.ts';
import { aligned } from '../table.ts';
import { formatNumber } from './chart.ts';
import type { Summary } from './summary.ts';
import { DETAILS, environmentsOf, isSimulated, rateIn, spreadAt } from './summary.ts';
import { DEFAULT_CELL } from './sweeps.ts';

export type Table = readonly (readonly string[])[];

export const CHECK_TITLE = 'Real processes beside the simulation, in transactions per second';
export const GAIN_NOTE =
  'A gain is the rate with both techniques on, divided by the rate without the named ones.\n' +
  'A dash marks a setting so saturated that transactions would wait for seconds, or time out.';

/** Returns the rate of each line. A sweep of the four settings also gets the gain of both techniques, and of each. */
export function rateTable({ sweep, series, values }: Summary): Table {
  const hasGains = sweep.layout !== undefined;
  const rows = values.map((value) => {
    const rates = series.map(({ points }) => {
      const point = points.find((each) => each.value === value);
      return point === undefined ? NaN : spreadAt(point, rateIn(sweep)).median;
    });
    const [both = NaN, batching = NaN, pipelining = NaN, neither = NaN] = rates;
    const gains = hasGains ? [both / neither, both / pipelining, both / batching] : [];
    return [String(value), ...rates.map(orDash), ...gains.map(formatRatio)];
  });
  const gains = hasGains ? ['gain of both', 'gain of batching', 'gain of pipelining'] : [];
  return [[sweep.axisLabel, ...series.map(({ label }) => label), ...gains], ...rows];
}

export function detailTable({ sweep, series }: Summary): Table {
  const rows = series.flatMap(({ label, points }) =>
    points.map(({ value, runs }) => {
      const figures = Object.values(DETAILS).map((of) => orDash(spreadAt({ runs }, of).median));
      return [label, String(value), ...figures, countIn(runs, 'retries'), countIn(runs, 'errors')];
    }),
  );
  return [['setting', sweep.axisLabel, ...Object.keys(DETAILS), 'retried', 'failed'], ...rows];
}

/** Compares the points that were both simulated and measured. Returns undefined if there are none. */
export function checkTable({ measurements }: RunResult): Table | undefined {
  const names = ['rtt', ...Object.keys(DEFAULT_CELL)];
  const real = measurements.filter((each) => !isSimulated(each));
  const rows = measurements.filter(isSimulated).flatMap(({ parameters, throughput }) => {
    const runs = real.filter((run) =>
      names.every((name) => run.parameters[name] === parameters[name]),
    );
    if (runs.length === 0) return [];
    const rate = spreadAt({ runs }, (run) => run.throughput).median;
    const figures = [orDash(throughput), orDash(rate), formatRatio(rate / throughput)];
    const settings = names.map((name) => String(parameters[name] ?? 0));
    return [[...settings, ...figures, countIn(runs, 'errors')]];
  });
  const header = [...names, 'simulated', 'real', 'ratio', 'failed'];
  return rows.length === 0 ? undefined : [header, ...rows];
}

export function formatResult(result: RunResult): string {
  const parts = environmentsOf(result).flatMap(({ title, summaries }) => [
    `# ${title}\n`,
    ...summaries.map((each) => `${each.title}, in ${each.unit}\n${aligned(rateTable(each))}`),
  ]);
  const checks = checkTable(result);
  if (checks !== undefined) parts.push(`# ${CHECK_TITLE}\n\n${aligned(checks)}`);
  return [...parts, GAIN_NOTE].join('\n');
}

/** Returns a cell with the number of failed or retried operations in all runs. */
function countIn(runs: readonly Measurement[], what: 'errors' | 'retries'): string {
  return String(sumBy(runs, (run) => sumBy(Object.values(run[what]), Number)));
}

function orDash(value: number): string {
  return value > 0 ? formatNumber(value) : '–';
}

function formatRatio(ratio: number): string {
  return Number.isFinite(ratio) ? `${ratio.toFixed(2)}×` : '–';
}
