/**
 * The model of the benchmark target suite.
 * - A *cell* is one measurement on one side, such as a workload with 64 clients on Quorate.
 * - A *benchmark target* compares two cells and sets limits for their ratio.
 * - A *group* is a list of cells that share servers and data. Each repetition measures every cell once, in order, so
 *   the two sides alternate.
 */
import type { Resources, Variant } from './resources.ts';

export interface Sample {
  /** The measured value, in the unit of the target. */
  readonly value: number;
  /** Number of operations that failed in the measurement window. */
  readonly failed: number;
  /** Violations found by the data check after the run. */
  readonly violations: readonly string[];
  /** Further figures that explain the value, by their column headings. */
  readonly details?: Readonly<Record<string, number>>;
  /** The result in the first seconds of new node processes. Only a cell's first sample can have it. */
  readonly cold?: Pick<Sample, 'value' | 'failed'>;
}

export interface CellRun {
  /** pgbench and sysbench accept only whole seconds, and skip a shorter warm-up. */
  readonly warmUpSeconds: number;
  readonly seconds: number;
  /** The repetition number, starting at 1. */
  readonly repetition: number;
}

export interface Cell {
  readonly name: string;
  /** The cells of one phase finish all their repetitions before a higher phase starts. The default is 0. */
  readonly phase?: number;
  /** If true, the cell runs only in the first repetition. */
  readonly isMeasuredOnce?: boolean;
  /** If set, the cell runs on that variant's cluster. */
  readonly variant?: Variant;
  /** Takes one sample. Any missing data is loaded first, outside the measurement window. */
  readonly measure: (resources: Resources, run: CellRun) => Promise<Sample>;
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
  /** Name of the cell or mean that is judged. `theirs` names its baseline. Both must be in the same group. */
  readonly ours: string;
  readonly theirs: string;
  /** Limits for the ratio of the medians. Undefined if the ratio is only reported. */
  readonly limits: Limits | undefined;
  readonly unit: 'per second' | 'microseconds' | 'milliseconds' | 'MiB' | 'events';
  /** Returns the reason why the target cannot be measured on this machine, or undefined if it can. */
  readonly missing: () => string | undefined;
}

/** A derived cell. Each of its samples is the geometric mean of the samples of other cells. */
export interface Mean {
  readonly name: string;
  /** Names of the cells to average, which must be in the same group. */
  readonly of: readonly string[];
}

export interface Group {
  readonly cells: readonly Cell[];
  readonly means?: readonly Mean[];
  readonly targets: readonly BenchmarkTarget[];
  /** Checks the data after the last repetition and returns the violations. */
  readonly check: (resources: Resources) => Promise<readonly string[]>;
}

export interface BenchmarkTargetResult {
  readonly name: string;
  readonly title: string;
  readonly peer: string;
  readonly unit: BenchmarkTarget['unit'];
  readonly limits: Limits | undefined;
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
  { limits, unit }: Pick<BenchmarkTarget, 'limits' | 'unit'>,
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
  const rename = (name: string): string => `${name}, ${peer}`;
  const { cells, means = [], targets } = group;
  return {
    ...group,
    cells: cells.flatMap((cell) => [
      cell,
      { ...cell, name: rename(cell.name), variant: { ...cell.variant, ...variant } },
    ]),
    means: [...means, ...means.map(({ name, of }) => ({ name: rename(name), of: of.map(rename) }))],
    targets: targets.map((each) => ({
      ...each,
      peer,
      theirs: rename(each.ours),
      limits: undefined,
    })),
  };
}

/** Cells and targets that become part of a group. */
export type Part = Pick<Group, 'cells' | 'targets'>;

/** Returns a target whose cell must stay at or below `limit`. The limit is a second cell with a constant value. */
export function limitedTo(
  limit: number,
  target: Pick<BenchmarkTarget, 'name' | 'title' | 'unit' | 'missing'> & { limits?: Limits },
  cell: Omit<Cell, 'name'>,
): Part {
  const { name, limits = { bar: 1, aim: 0.5 } } = target;
  const theirs = `${name}, limit`;
  const measure: Cell['measure'] = () =>
    Promise.resolve({ value: limit, failed: 0, violations: [] });
  return {
    cells: [
      { ...cell, name },
      { ...cell, name: theirs, measure },
    ],
    targets: [{ ...target, peer: 'the limit', ours: name, theirs, limits }],
  };
}

export function joined(...parts: readonly Part[]): Part {
  return {
    cells: parts.flatMap(({ cells }) => cells),
    targets: parts.flatMap(({ targets }) => targets),
  };
}
