/**
 * Applies the conditions of a scan as vectorized filters, each of which narrows a selection of rows (see selection.ts).
 * Leakproof conditions, which can neither fail nor reveal anything about a row, run first, starting with the cheap
 * ones. The remaining conditions keep their written order.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { columnsIn, isLeakproof } from '../../algebra/walk.ts';
import type { CompiledComparison } from './compile-numbers.ts';
import { compileComparison } from './compile-numbers.ts';
import type { CompiledTextCondition } from './compile-texts.ts';
import { compileTextCondition } from './compile-texts.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { predicateIn } from '../../compile/row-env.ts';
import { narrowingBy } from '../../exec/vectors/row-tests.ts';
import type { Narrow } from '../../exec/vectors/selection.ts';

/**
 * Returns the filters for one execution, in evaluation order. `sieve` is the runtime filter of the operator that
 * consumes the rows.
 */
export type ScanConditions = (frame: Frame, sieve: Narrow | undefined) => readonly Narrow[];

interface Condition {
  readonly slots: readonly number[];
  readonly ofRow: Compiled;
  readonly ofNumbers: CompiledComparison | undefined;
  readonly ofTexts: CompiledTextCondition | undefined;
  readonly turn: (typeof PHASES)[number];
}

const PHASES = ['cheap', 'sieve', 'silent', 'as written'] as const;

/**
 * Prepares the conditions of a scan, none of which may wait or be volatile. They are compiled only when a scan first
 * reaches a row page, which most scans never do.
 */
export function scanConditions(conjuncts: readonly Scalar[], env: RowEnv): ScanConditions {
  let compiled: readonly Condition[] | undefined;
  return (frame, sieve) => {
    const conditions = (compiled ??= conjuncts.map((conjunct) => conditionOf(conjunct, env)));
    return PHASES.flatMap((turn) => {
      if (turn === 'sieve') return sieve === undefined ? [] : [sieve];
      return conditions.filter((each) => each.turn === turn).map((each) => narrowIn(each, frame));
    });
  };
}

function conditionOf(conjunct: Scalar, env: RowEnv): Condition {
  const ofNumbers = compileComparison(conjunct, env);
  return {
    slots: [...columnsIn(conjunct)].flatMap((id) => env.slotOf(id) ?? []),
    ofRow: env.compileOffloading(conjunct),
    ofNumbers,
    ofTexts: compileTextCondition(conjunct, env),
    turn: !isLeakproof(conjunct) ? 'as written' : ofNumbers === undefined ? 'silent' : 'cheap',
  };
}

function narrowIn({ slots, ofRow, ofNumbers, ofTexts }: Condition, frame: Frame): Narrow {
  const byRows = narrowingBy({ slots, passes: predicateIn(ofRow, frame) });
  const byTexts = ofTexts?.(frame);
  return (selection) => {
    if (ofNumbers?.(selection, frame) !== true && byTexts?.(selection) !== true) byRows(selection);
  };
}
