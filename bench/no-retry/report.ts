/** Formats the measurements of one pattern, and compares them with the benchmark targets. */
import { aligned, formatErrors } from '../table.ts';
import type { IsolationLevel, Outcome, Pattern } from './pattern.ts';

/** The highest acceptable shares of failed operations, before and after the cluster has seen the pattern. */
const COLD_FAILURE_TARGET = 0.01;
const WARM_FAILURE_TARGET = 0.001;

export interface Phase extends Outcome {
  readonly isCold: boolean;
  readonly clients: number;
  readonly seconds: number;
  readonly isInvariantTrue: boolean;
}

export interface PatternResult {
  readonly pattern: Pattern;
  readonly quorate: readonly Phase[];
  /** PostgreSQL's phases at each isolation level. Empty if PostgreSQL was not measured. */
  readonly postgres: ReadonlyMap<IsolationLevel, readonly Phase[]>;
}

const HEADER = ['phase', 'system', 'failed', 'ok/s', 'ratio', 'invariant', 'target', 'errors'];

/** Returns a table that ends with a newline. A ratio is Quorate's rate divided by the rate in that row. */
export function formatPattern({ pattern, quorate, postgres }: PatternResult): string {
  const rows = quorate.flatMap((ours, i) => {
    const failureTarget =
      pattern.failureTarget ?? (ours.isCold ? COLD_FAILURE_TARGET : WARM_FAILURE_TARGET);
    const isMet = failedShareOf(ours) <= failureTarget;
    const target = verdict(`failed <= ${100 * failureTarget}%`, isMet);
    const others = [...postgres].flatMap(([level, phases]) => {
      const theirs = phases[i];
      if (theirs === undefined) return [];
      const ratio = rateOf(ours) / rateOf(theirs);
      const [targetLevel, least = 0] = pattern.rateTarget ?? [];
      const rateTarget = targetLevel === level ? verdict(`ratio >= ${least}`, ratio >= least) : '';
      return [['', `PostgreSQL, ${level}`, ...cellsOf(theirs, ratio.toFixed(2), rateTarget)]];
    });
    const phase = `${ours.isCold ? 'cold' : 'warm'}, ${ours.clients} clients`;
    return [[phase, 'Quorate', ...cellsOf(ours, '', target)], ...others];
  });
  return `${pattern.name}\n${aligned([HEADER, ...rows])}`;
}

function cellsOf(phase: Phase, ratio: string, target: string): string[] {
  const { failed, succeeded, errors, isInvariantTrue } = phase;
  return [
    `${failed} of ${failed + succeeded} (${(100 * failedShareOf(phase)).toFixed(2)}%)`,
    rateOf(phase).toFixed(0),
    ratio,
    isInvariantTrue ? 'holds' : 'VIOLATED',
    target,
    formatErrors(errors),
  ];
}

function verdict(target: string, isMet: boolean): string {
  return `${target}: ${isMet ? 'met' : 'MISSED'}`;
}

function failedShareOf({ failed, succeeded }: Outcome): number {
  return failed / (failed + succeeded);
}

function rateOf({ succeeded, seconds }: Phase): number {
  return succeeded / seconds;
}
