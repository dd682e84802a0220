/**
 * Runs groups of benchmark cells and compares the medians of their repetitions. Each repetition measures every cell
 * once, so the sides alternate and background noise affects both. A cell that fails is not retried. Its targets are
 * reported as not measured, and the other cells continue.
 */
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { spreadOf } from '../statistics.ts';
import type {
  BenchmarkTarget,
  BenchmarkTargetResult,
  Cell,
  CellResult,
  Group,
  Mean,
  Sample,
} from './benchmark-target.ts';
import { verdictOf } from './benchmark-target.ts';
import type { Resources } from './resources.ts';

export interface RunOptions {
  readonly repeat: number;
  readonly seconds: number;
  /** Warm-up before a cell's first window. Later windows get at most `LATER_WARM_UP_SECONDS`. */
  readonly warmUpSeconds: number;
  /**
   * Names or prefixes of the targets to run. For example, `tpcb` also selects `tpcb-c16`. Undefined runs all targets.
   */
  readonly only: ReadonlySet<string> | undefined;
  /** Receives progress messages, one line at a time. */
  readonly print: (line: string) => void;
}

export interface GroupsResult {
  readonly targets: readonly BenchmarkTargetResult[];
  readonly violations: readonly string[];
}

/** Later windows need little warm-up, because the code is already compiled and the data is cached. */
const LATER_WARM_UP_SECONDS = 2;

interface CellSamples {
  readonly samples: Sample[];
  failure?: string;
  /** True if the failure is a bug in the benchmark, and not an error of a server or a tool. */
  isBug?: boolean;
}

export async function runGroups(
  groups: readonly Group[],
  makeResources: () => Resources,
  options: RunOptions,
): Promise<GroupsResult> {
  const targets: BenchmarkTargetResult[] = [];
  const violations: string[] = [];
  const only = options.only && [...options.only];
  for (const group of groups) {
    const wanted = group.targets.filter(
      (target) => only?.some((name) => isNamed(target, name)) ?? true,
    );
    const possible = wanted.filter((target) => target.missing() === undefined);
    const means = new Map((group.means ?? []).map((mean) => [mean.name, mean]));
    const compared = possible.flatMap(({ ours, theirs }) => [ours, theirs]);
    const names = new Set(compared.flatMap((name) => means.get(name)?.of ?? [name]));
    const cells = group.cells.filter(({ name }) => names.has(name));
    const noted = new Map<string, CellSamples>(cells.map(({ name }) => [name, { samples: [] }]));
    if (cells.length > 0) {
      violations.push(...(await runGroup(group, cells, noted, makeResources(), options)));
    }
    for (const mean of means.values()) {
      if (compared.includes(mean.name)) noted.set(mean.name, meanOf(mean, noted));
    }
    targets.push(...wanted.map((target) => resultOf(target, noted)));
  }
  return { targets, violations };
}

/** Returns whether the `--only` value selects this target. */
export function isNamed({ name }: Pick<BenchmarkTarget, 'name'>, only: string): boolean {
  return name === only || name.startsWith(`${only}-`);
}

/** Runs one group on its own servers, so that it cannot affect the next group. Returns the violations found. */
async function runGroup(
  group: Group,
  cells: readonly Cell[],
  noted: ReadonlyMap<string, CellSamples>,
  resources: Resources,
  options: RunOptions,
): Promise<string[]> {
  try {
    for (const phase of phasesOf(cells)) {
      for (let repetition = 1; repetition <= options.repeat; repetition++) {
        for (const cell of phase) {
          const of = must(noted.get(cell.name));
          if (of.failure === undefined && (repetition === 1 || cell.isMeasuredOnce !== true))
            await runCell(cell, of, resources.of(cell.variant), { ...options, repetition });
        }
      }
    }
    const violations = [...noted].flatMap(([name, { samples, failure, isBug }]) => [
      ...samples.flatMap((sample) => sample.violations),
      ...(isBug === true ? [`the benchmark ${name} crashed: ${failure}`] : []),
    ]);
    const unchecked = (error: unknown): string[] => [
      `a data check could not run: ${String(error)}`,
    ];
    for (const each of new Set(cells.map(({ variant }) => resources.of(variant))))
      violations.push(...(await group.check(each).catch(unchecked)));
    return violations;
  } finally {
    await resources.stop();
  }
}

function phasesOf(cells: readonly Cell[]): Cell[][] {
  const numbers = [...new Set(cells.map(({ phase = 0 }) => phase))].sort((a, b) => a - b);
  return numbers.map((number) => cells.filter(({ phase = 0 }) => phase === number));
}

async function runCell(
  cell: Cell,
  noted: CellSamples,
  resources: Resources,
  options: RunOptions & { readonly repetition: number },
): Promise<void> {
  const { seconds, repetition, print } = options;
  const isFirst = repetition === 1;
  const warmUpSeconds = isFirst
    ? options.warmUpSeconds
    : Math.min(LATER_WARM_UP_SECONDS, options.warmUpSeconds);
  try {
    const sample = await cell.measure(resources, { warmUpSeconds, seconds, repetition });
    noted.samples.push(sample);
    const failed = sample.failed === 0 ? '' : `, ${sample.failed} failed`;
    const cold = sample.cold === undefined ? '' : `, cold ${sample.cold.value.toFixed(0)}`;
    print(`${repetition}: ${cell.name}: ${sample.value.toFixed(0)}${failed}${cold}`);
    for (const violation of sample.violations) print(`   VIOLATED: ${violation}`);
  } catch (error) {
    noted.isBug = !(error instanceof QuorateError) && !hasSqlState(error);
    noted.failure = (error as Error).message;
    print(`${repetition}: ${cell.name}: ${noted.isBug ? (error as Error).stack : noted.failure}`);
  }
}

function meanOf({ of }: Mean, noted: ReadonlyMap<string, CellSamples>): CellSamples {
  const cells = of.map((name) => must(noted.get(name)));
  const failure = cells.find((cell) => cell.failure !== undefined)?.failure;
  if (failure !== undefined) return { samples: [], failure };
  const samples = must(cells[0]).samples.map((_, repetition): Sample => {
    const each = cells.map((cell) => must(cell.samples[repetition]));
    const logarithms = each.reduce((sum, { value }) => sum + Math.log(value), 0);
    const failed = each.reduce((sum, sample) => sum + sample.failed, 0);
    return { value: Math.exp(logarithms / each.length), failed, violations: [] };
  });
  return { samples };
}

function hasSqlState(error: unknown): boolean {
  return error instanceof Error && 'sqlState' in error;
}

function resultOf(
  target: BenchmarkTarget,
  noted: ReadonlyMap<string, CellSamples>,
): BenchmarkTargetResult {
  const { name, title, peer, unit, limits, missing } = target;
  const head = { name, title, peer, unit, limits };
  const [ours, theirs] = [noted.get(target.ours), noted.get(target.theirs)];
  const why = missing() ?? ours?.failure ?? theirs?.failure;
  if (ours === undefined || theirs === undefined || why !== undefined) {
    return { ...head, verdict: 'not measured', why };
  }
  const [left, right] = [cellResult(target.ours, ours), cellResult(target.theirs, theirs)];
  const ratio = left.median / right.median;
  const measured = { ...head, ours: left, theirs: right, ratio };
  if (ours.samples.some(({ violations }) => violations.length > 0)) {
    return { ...measured, verdict: 'missed', why: 'a data check failed' };
  }
  return { ...measured, verdict: verdictOf(target, ratio) };
}

function cellResult(cell: string, { samples }: CellSamples): CellResult {
  const values = samples.map(({ value }) => value);
  const failed = samples.reduce((sum, sample) => sum + sample.failed, 0);
  const { median } = spreadOf(values);
  const result = { cell, median, samples: values, failed, cold: samples[0]?.cold };
  const details = samples.map((sample) => sample.details).filter((each) => each !== undefined);
  return details.length === 0 ? result : { ...result, details };
}
