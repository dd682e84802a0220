/** The tables that the terminal, the page and the README share. The first row of each is its header. */
import type { RunResult } from '../driver/result.ts';
import { aligned } from '../table.ts';
import { formatNumber } from './chart.ts';
import type { Summary } from './summary.ts';
import { environmentsOf, isSimulated, pointOf } from './summary.ts';

export type Table = readonly (readonly string[])[];

export const CHECK_TITLE = 'Real processes beside the simulation, in transactions per second';
export const GAIN_NOTE =
  'A gain is the rate with both techniques on, divided by the rate without that technique.\n' +
  'A dash marks a setting so saturated that transactions would wait for seconds, or time out.';

/** Returns the rate of each line. A sweep of the four settings also gets the gain of each technique. */
export function rateTable({ sweep, series, values }: Summary): Table {
  const hasGains = sweep.layout !== undefined;
  const rows = values.map((value) => {
    const rates = series.map(
      ({ points }) => points.find((point) => point.value === value)?.throughput.median ?? NaN,
    );
    const [both = NaN, batching = NaN, pipelining = NaN] = rates;
    const gains = hasGains ? [both / pipelining, both / batching] : [];
    return [String(value), ...rates.map(orDash), ...gains.map(formatRatio)];
  });
  const gains = hasGains ? ['gain of batching', 'gain of pipelining'] : [];
  return [[sweep.axisLabel, ...series.map(({ label }) => label), ...gains], ...rows];
}

/** Compares the points that were both simulated and measured. Returns undefined if there are none. */
export function checkTable({ measurements }: RunResult): Table | undefined {
  const names = [
    'rtt',
    'ranges',
    'raft-batch',
    'raft-pipeline',
    'group-commit',
    'pipeline',
    'clients',
  ];
  const real = measurements.filter((each) => !isSimulated(each));
  const rows = measurements.filter(isSimulated).flatMap(({ parameters, throughput }) => {
    const same = real.filter((each) =>
      names.every((name) => each.parameters[name] === parameters[name]),
    );
    if (same.length === 0) return [];
    const { throughput: rate, errors } = pointOf('', same, false);
    const figures = [
      orDash(throughput),
      orDash(rate.median),
      formatRatio(rate.median / throughput),
    ];
    return [[...names.map((name) => String(parameters[name] ?? 0)), ...figures, String(errors)]];
  });
  return rows.length === 0
    ? undefined
    : [[...names, 'simulated', 'real', 'ratio', 'failed'], ...rows];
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

export function orDash(value: number): string {
  return value > 0 ? formatNumber(value) : '–';
}

function formatRatio(ratio: number): string {
  return Number.isFinite(ratio) ? `${ratio.toFixed(2)}×` : '–';
}
