/**
 * Runs groups of benchmark cells and compares the medians of their repetitions. Each repetition measures every cell
 * once, so the sides alternate and background noise affects both. A cell that fails is not retried. Its targets are
 * reported as not measured, and the other cells continue.
 */
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { whyNoPackage } from '../packages.ts';
import { whyNoMinio } from '../peers/minio.ts';
import { whyNoPostgres } from '../peers/postgres.ts';
import { whyNotInstalled } from '../peers/programs.ts';
import type { Runner } from '../runner.ts';
import { spreadOf, sumBy } from '../statistics.ts';
import { print, reportViolations } from '../table.ts';
import { SqlFailure } from '../workload.ts';
import type {
  BenchmarkTarget,
  BenchmarkTargetResult,
  Cell,
  CellResult,
  Group,
  Sample,
} from './benchmark-target.ts';
import { verdictOf } from './benchmark-target.ts';

export interface Schedule {
  readonly repeat: number;
  readonly seconds: number;
  /** Seconds of warm-up before a cell's first window. Later windows get at most `LATER_WARM_UP_SECONDS`. */
  readonly warmup: number;
}

/** Later windows need little warm-up, because the code is already compiled and the data is cached. */
const LATER_WARM_UP_SECONDS = 2;

/** The samples of each cell, or the message of its failure. */
type Outcomes = Map<string, readonly Sample[] | string>;

export async function runGroup(
  group: Group,
  runner: Runner,
  { repeat, seconds, warmup }: Schedule,
): Promise<{ targets: BenchmarkTargetResult[]; violations: string[] }> {
  const outcomes: Outcomes = new Map();
  const violations: string[] = [];
  const runCell = async (cell: Cell, repetition: number): Promise<void> => {
    const { name, variant, isMeasuredOnce = false } = cell;
    const earlier = outcomes.get(name) ?? [];
    if (typeof earlier === 'string' || (isMeasuredOnce && repetition > 1)) return;
    const warmUpSeconds = repetition === 1 ? warmup : Math.min(LATER_WARM_UP_SECONDS, warmup);
    try {
      const sample = await cell.measure(runner.of(variant), { warmUpSeconds, seconds, repetition });
      outcomes.set(name, [...earlier, sample]);
      print(`${repetition}: ${name}: ${formatSample(sample)}`);
      const found = (sample.violations ?? []).map((violation) => `${name}: ${violation}`);
      reportViolations(found);
      violations.push(...found);
    } catch (error) {
      const { message, stack } = error as Error;
      const isBug = !(error instanceof QuorateError || error instanceof SqlFailure);
      if (isBug) violations.push(`the benchmark ${name} crashed: ${message}`);
      outcomes.set(name, message);
      print(`${repetition}: ${name}: ${isBug ? stack : message}`);
    }
  };
  for (const cells of phasesOf(group.filter((target) => whyMissing(target) === undefined))) {
    for (let repetition = 1; repetition <= repeat; repetition++)
      for (const cell of cells) await runCell(cell, repetition);
  }
  violations.push(...(await runner.check()));
  return { targets: group.map((target) => resultOf(target, outcomes)), violations };
}

/** Returns the distinct cells of each phase, in the order in which they run. */
export function phasesOf(group: Group): Cell[][] {
  const cells = group
    .flatMap(({ ours, theirs, isPeerFirst }) => (isPeerFirst ? [theirs, ours] : [ours, theirs]))
    .filter((cell, i, all) => all.findIndex(({ name }) => name === cell.name) === i)
    .sort((a, b) => (a.phase ?? 0) - (b.phase ?? 0));
  return [...Map.groupBy(cells, ({ phase = 0 }) => phase).values()];
}

function whyMissing({ needs = [] }: BenchmarkTarget): string | undefined {
  const reasons = needs.map((program) => {
    if (program === 'postgres') return whyNoPostgres();
    if (program.startsWith('npm:')) return whyNoPackage(program.slice('npm:'.length));
    return program === 'minio' ? whyNoMinio() : whyNotInstalled(program);
  });
  return reasons.find((reason) => reason !== undefined);
}

function formatSample({ value, failed = 0, cold }: Sample): string {
  const figure = value.toFixed(0) + (failed === 0 ? '' : `, ${failed} failed`);
  return cold === undefined ? figure : `${figure}, cold ${cold.value.toFixed(0)}`;
}

function resultOf(target: BenchmarkTarget, outcomes: Outcomes): BenchmarkTargetResult {
  const { name, title, peer, unit, limits } = target;
  const head = { name, title, peer, unit, limits };
  const ours = whyMissing(target) ?? must(outcomes.get(target.ours.name));
  if (typeof ours === 'string') return { ...head, verdict: 'not measured', why: ours };
  const theirs = must(outcomes.get(target.theirs.name));
  if (typeof theirs === 'string') return { ...head, verdict: 'not measured', why: theirs };
  const [left, right] = [cellResult(target.ours, ours), cellResult(target.theirs, theirs)];
  const ratio = left.median / right.median;
  const subject = ours[0]?.subject;
  const shown = subject === undefined ? title : `${title} (\`${subject}\`)`;
  const measured = { ...head, title: shown, ours: left, theirs: right, ratio };
  if (ours.some(({ violations = [] }) => violations.length > 0))
    return { ...measured, verdict: 'missed', why: 'a data check failed' };
  return { ...measured, verdict: verdictOf(target, ratio) };
}

function cellResult({ name: cell }: Cell, samples: readonly Sample[]): CellResult {
  const values = samples.map(({ value }) => value);
  const failed = sumBy(samples, (sample) => sample.failed ?? 0);
  const { median } = spreadOf(values);
  const result = { cell, median, samples: values, failed, cold: samples[0]?.cold };
  const details = samples.map((sample) => sample.details).filter((each) => each !== undefined);
  return details.length === 0 ? result : { ...result, details };
}
