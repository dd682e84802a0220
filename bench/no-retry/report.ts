/** Formats the measurements of one pattern, and compares them with the benchmark targets. */
import { aligned, formatErrors } from '../table.ts';
import type { BystanderRates } from './bystanders.ts';
import { AT_COMMIT, type IsolationLevel, type Outcome, type Pattern } from './pattern.ts';

/** The highest acceptable shares of failed operations, before and after the cluster has seen the pattern. */
const COLD_FAILURE_TARGET = 0.1;
const WARM_FAILURE_TARGET = 0.01;
/** The lowest acceptable share of their earlier rate that bystanders keep, during a phase and after it. */
const BYSTANDER_TARGET = 0.8;

export interface Phase extends Outcome {
  readonly isCold: boolean;
  readonly clients: number;
  readonly seconds: number;
  readonly isInvariantTrue: boolean;
  readonly bystanders?: BystanderRates;
}

export interface PatternResult {
  readonly pattern: Pattern;
  readonly quorate: readonly Phase[];
  /** PostgreSQL's phases at each isolation level. Empty if PostgreSQL was not measured. */
  readonly postgres: ReadonlyMap<IsolationLevel, readonly Phase[]>;
}

const HEADER = ['phase', 'system', 'failed', 'ok/s', 'ratio', 'invariant', 'target', 'errors'];
const BYSTANDER_HEADER = [
  'bystanders',
  'system',
  'ok/s before',
  'during',
  'after',
  'failed',
  'target',
];

/** Returns a table that ends with a newline. A ratio is Quorate's rate divided by the rate in that row. */
export function formatPattern({ pattern, quorate, postgres }: PatternResult): string {
  const rows = quorate.flatMap((ours, i) => {
    const failureTarget =
      pattern.failureTarget ?? (ours.isCold ? COLD_FAILURE_TARGET : WARM_FAILURE_TARGET);
    const hasFailedCommit = Object.keys(ours.errors).some((name) => name.endsWith(AT_COMMIT));
    const isMet = failedShareOf(ours) <= failureTarget && !hasFailedCommit;
    const target = verdict(`failed <= ${100 * failureTarget}%`, isMet);
    const others = [...postgres].flatMap(([level, phases]) => {
      const theirs = phases[i];
      if (theirs === undefined) return [];
      const ratio = rateOf(ours) / rateOf(theirs);
      const [targetLevel, least = 0] = pattern.rateTarget ?? [];
      const rateTarget = targetLevel === level ? verdict(`ratio >= ${least}`, ratio >= least) : '';
      return [['', `PostgreSQL, ${level}`, ...cellsOf(theirs, ratio.toFixed(2), rateTarget)]];
    });
    return [[nameOf(ours), 'Quorate', ...cellsOf(ours, '', target)], ...others];
  });
  return `${pattern.name}\n${aligned([HEADER, ...rows])}${formatBystanders(quorate, postgres)}`;
}

/** Returns a second table, or nothing if the pattern has no bystanders. */
function formatBystanders(quorate: readonly Phase[], postgres: PatternResult['postgres']): string {
  const cells = ({ before, during, after, failed }: BystanderRates): string[] => [
    before.toFixed(0),
    (during / before).toFixed(2),
    (after / before).toFixed(2),
    String(failed),
  ];
  const rows = quorate.flatMap((ours, i) => {
    if (ours.bystanders === undefined) return [];
    const { before, during, after, failed } = ours.bystanders;
    const isMet =
      failed === 0 && before > 0 && Math.min(during, after) >= BYSTANDER_TARGET * before;
    const target = verdict(`none failed, share >= ${BYSTANDER_TARGET}`, isMet);
    const others = [...postgres].flatMap(([level, phases]) => {
      const theirs = phases[i]?.bystanders;
      return theirs === undefined ? [] : [['', `PostgreSQL, ${level}`, ...cells(theirs)]];
    });
    return [[nameOf(ours), 'Quorate', ...cells(ours.bystanders), target], ...others];
  });
  return rows.length === 0 ? '' : `\n${aligned([BYSTANDER_HEADER, ...rows])}`;
}

function nameOf({ isCold, clients }: Phase): string {
  return `${isCold ? 'cold' : 'warm'}, ${clients} clients`;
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
