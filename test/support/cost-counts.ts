/**
 * Measures, stores and compares the totals of `npm run bench -- cost`, for `cost.test.ts` and `release-cost.test.ts`.
 */
import fs from 'node:fs';
import path from 'node:path';
import { FIGURES, measureCosts } from '../../bench/cost/cost-command.ts';
import { sumOf } from '../../bench/cost/v8-counts.ts';
import { ROOT } from './project-root.ts';

export interface Measurement {
  /** The keys are a workload and a figure, such as `order calls`. */
  readonly counts: Readonly<Record<string, number>>;
}

export interface ReleaseMeasurement extends Measurement {
  readonly commit: string;
}

/** Permits a count to be up to `percent` above the last release's. */
export interface Allowance {
  readonly percent: number;
  readonly reason: string;
}

export const TOLERANCE_PERCENT = 3;
/**
 * Counts vary a little between runs. One near the tolerance must not need its allowance in one run and lose it in the
 * next.
 */
const NOISE_PERCENT = 0.5;
/** Bytes are sampled, and vary by this much more. A low sample must not make an allowance look stale. */
const BYTES_NOISE_PERCENT = 1;
export const RELEASE_RECORD: string = path.join(ROOT, 'test/e2e/release-cost.json');

const WORKLOADS = ['pgbench-N', 'tpcb-split', 'comment', 'order'];

/** Measures the sources in `root`. */
export async function measure(root: string): Promise<Measurement> {
  const counts: Record<string, number> = {};
  for (const cost of await measureCosts(WORKLOADS, root))
    for (const figure of FIGURES)
      counts[`${cost.name} ${figure}`] = Math.round(sumOf(cost[figure]));
  return { counts };
}

export function readRecord(file: string): Measurement {
  return JSON.parse(fs.readFileSync(file, 'utf8')) as Measurement;
}

export function writeRecord(file: string, measurement: Measurement | ReleaseMeasurement): void {
  fs.writeFileSync(file, `${JSON.stringify(measurement, undefined, 2)}\n`);
}

/** Returns by how many percent each count is above the baseline's. */
export function risesOver(
  baseline: Measurement,
  { counts }: Measurement,
): [name: string, percent: number][] {
  return Object.entries(counts).map(([name, count]) => {
    const before = baseline.counts[name];
    if (before === undefined) throw new Error(`"${name}" has not been recorded`);
    return [name, (100 * (count - before)) / before];
  });
}

/** Describes each rise over the release that no allowance covers, and each allowance that is stale. */
export function problemsBeside(
  release: Measurement,
  measured: Measurement,
  allowances: Readonly<Record<string, Allowance>>,
): string[] {
  const problems = Object.keys(allowances)
    .filter((name) => !(name in measured.counts))
    .map((name) => `"${name}" is not measured: delete its allowance`);
  for (const [name, rise] of risesOver(release, measured)) {
    const allowance = allowances[name];
    const fact = `"${name}" is ${rise.toFixed(1)}% above the last release`;
    const highest = name.endsWith(' bytes') ? rise + BYTES_NOISE_PERCENT : rise;
    if (rise > (allowance?.percent ?? TOLERANCE_PERCENT))
      problems.push(`${fact}: remove the cause, or allow it with a reason`);
    else if (allowance === undefined) continue;
    else if (highest <= TOLERANCE_PERCENT - NOISE_PERCENT)
      problems.push(`${fact}: delete its allowance`);
    else if (allowance.percent > highest + TOLERANCE_PERCENT)
      problems.push(`${fact}: lower its allowance`);
    else if (allowance.reason.trim() === '') problems.push(`${fact}: give its allowance a reason`);
  }
  return problems;
}
