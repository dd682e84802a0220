/**
 * The model of the benchmark target suite.
 * - A *cell* is one measurement on one side, such as a workload with 64 clients on Quorate.
 * - A *benchmark target* compares two cells and sets limits for their ratio.
 * - A *group* is a list of targets that share servers and data. Each repetition measures every cell once, in the order
 *   of the targets, so the two sides alternate.
 */
import type { Measurement } from '../driver/result.ts';
import type { ToolOutcome } from '../peers/pgbench.ts';
import type { Runner, Variant } from '../runner.ts';
import { sumBy } from '../statistics.ts';

export interface Sample {
  /** The measured value, in the unit of the target. */
  readonly value: number;
  /** Number of operations that failed in the measurement window. */
  readonly failed?: number;
  /** Violations found by the data check after the run. */
  readonly violations?: readonly string[];
  /** Further figures that explain the value, by their column headings. */
  readonly details?: Readonly<Record<string, number>>;
  /** What was measured, if the run chooses it. It is appended to the target's title. */
  readonly subject?: string;
  /** The result in the first seconds of new node processes. Only a cell's first sample can have it. */
  readonly cold?: { readonly value: number; readonly failed: number };
}

export interface CellRun {
  /** pgbench and sysbench accept only whole seconds, and skip a shorter warm-up. */
  readonly warmUpSeconds: number;
  readonly seconds: number;
  /** The repetition number, starting at 1. */
  readonly repetition: number;
}

export interface Cell {
  /** Within a group, cells with the same name are one cell. */
  readonly name: string;
  /** The cells of one phase finish all their repetitions before a higher phase starts. The default is 0. */
  readonly phase?: number;
  /** If true, the cell runs only in the first repetition. */
  readonly isMeasuredOnce?: boolean;
  /** If set, the cell runs on that variant's cluster. */
  readonly variant?: Variant;
  /** Takes one sample. Any missing data is loaded first, outside the measurement window. */
  readonly measure: (runner: Runner, run: CellRun) => Promise<Sample>;
}

/**
 * The required ratio (`bar`) and the stretch goal (`aim`), if any. They are lower bounds for throughput and upper
 * bounds for latency.
 */
export interface Limits {
  readonly bar: number;
  readonly aim?: number;
}

export interface BenchmarkTarget {
  /** The name that `--only` selects. */
  readonly name: string;
  readonly title: string;
  readonly peer: string;
  /** The cell that is judged. `theirs` is its baseline. */
  readonly ours: Cell;
  readonly theirs: Cell;
  /** If true, `theirs` is measured before `ours`. */
  readonly isPeerFirst?: boolean;
  /** Limits for the ratio of the medians. Undefined if the ratio is only reported. */
  readonly limits?: Limits | undefined;
  readonly unit: 'per second' | 'microseconds' | 'milliseconds' | 'MiB' | 'events';
  /** The programs that must be installed. The names of npm packages begin with `npm:`. */
  readonly needs?: readonly string[];
}

export type Group = readonly BenchmarkTarget[];

/** The description of a target, without its two sides. */
export type Heading = Omit<BenchmarkTarget, 'peer' | 'ours' | 'theirs'>;

export interface BenchmarkTargetResult extends Omit<Heading, 'isPeerFirst' | 'needs'> {
  readonly peer: string;
  /** Undefined if the target could not be measured. `why` then gives the reason. */
  readonly ours?: CellResult | undefined;
  readonly theirs?: CellResult | undefined;
  readonly ratio?: number | undefined;
  readonly verdict: Verdict;
  readonly why?: string | undefined;
}

export interface CellResult {
  readonly cell: string;
  readonly median: number;
  readonly samples: readonly number[];
  readonly failed: number;
  readonly cold?: Sample['cold'];
  /** The details of each sample that has any. */
  readonly details?: readonly Readonly<Record<string, number>>[];
}

export type Verdict = 'aim' | 'bar' | 'missed' | 'compared' | 'not measured';

/** Judges a ratio against a target's limits. Except for rates, the limits are upper bounds. */
export function verdictOf(
  { limits, unit }: Pick<Heading, 'limits' | 'unit'>,
  ratio: number,
): Verdict {
  if (limits === undefined) return 'compared';
  const reaches = (limit: number): boolean =>
    unit === 'per second' ? ratio >= limit : ratio <= limit;
  if (limits.aim !== undefined && reaches(limits.aim)) return 'aim';
  return reaches(limits.bar) ? 'bar' : 'missed';
}

/** Returns a group that compares Quorate's side of each target with the same cell on a variant, named `peer`. */
export function comparedWith(group: Group, peer: string, variant: Variant): Group {
  return group.map((target) => {
    const { ours } = target;
    const name = `${ours.name}, ${peer}`;
    const theirs = { ...ours, name, variant: { ...ours.variant, ...variant } };
    return { ...target, peer, theirs, limits: undefined };
  });
}

/** Returns a target whose cell must stay at or below `limit`. The limit is a second cell with a constant value. */
export function limitedTo(
  limit: number,
  heading: Heading,
  cell: Omit<Cell, 'name'>,
): BenchmarkTarget {
  const { name, limits = { bar: 1, aim: 0.5 } } = heading;
  const measure = (): Promise<Sample> => Promise.resolve({ value: limit });
  const theirs = { ...cell, name: `${name}, limit`, measure };
  return { ...heading, peer: 'the limit', ours: { ...cell, name }, theirs, limits };
}

/** Returns a cell that takes one sample per repetition, however many other cells derive their values from it. */
export function memoized(cell: Cell): Cell {
  const measure: Cell['measure'] = (runner, run) =>
    runner.once(`sample ${run.repetition} of ${cell.name}`, () => cell.measure(runner, run));
  return { ...cell, measure };
}

/** Returns the geometric mean of memoized cells. It runs after them, so that their sides still alternate. */
export function geometricMean(name: string, cells: readonly Cell[]): Cell {
  const measure: Cell['measure'] = async (runner, run) => {
    let logarithms = 0;
    for (const cell of cells) logarithms += Math.log((await cell.measure(runner, run)).value);
    return { value: Math.exp(logarithms / cells.length) };
  };
  return { name, phase: 1, measure };
}

/** Runs a load generator for the warm-up, and again for the window. */
export async function toolSample(
  { warmUpSeconds, seconds }: CellRun,
  runFor: (seconds: number) => Promise<ToolOutcome>,
): Promise<Sample> {
  if (warmUpSeconds >= 1) await runFor(warmUpSeconds);
  const { throughput, failed } = await runFor(seconds);
  return { value: throughput, failed };
}

export function driverSample({ throughput, errors, violations, latency }: Measurement): Sample {
  const failed = sumBy(Object.values(errors), Number);
  const tails = Object.entries(latency).map(([kind, { p99 }]) => [`p99 of ${kind}`, p99] as const);
  return { value: throughput, failed, violations, details: Object.fromEntries(tails) };
}
