/**
 * Narrows a scan by the value of a scalar subquery that does not depend on its rows, as in `page = (SELECT ...)`
 * (join-values.ts). The subquery runs before the scan instead of at its first row. The scan's own condition then finds
 * the cached result.
 */
import type { Steps } from '../../../base/steps.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { hasSubquery, usesAny } from '../../algebra/walk.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Frame } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import type { JoinValues } from './join-values.ts';
import { AfterValues, joinValuesIn, narrowedFrame } from './join-values.ts';
import type { Narrowing } from './narrowing.ts';

/** The errors that a condition raises only if a row needs its value: cardinality violations and data exceptions. */
const DEFERRED_SQLSTATES = /^2[12]/;

/** Returns the conditions that compare the scan's rows with a subquery that does not depend on them. */
export function subqueryComparisons(scan: ScanRel, conjuncts: readonly Scalar[]): Scalar[] {
  return conjuncts.filter((condition) => {
    if (condition.kind !== 'binary' && condition.kind !== 'quantified') return false;
    const sides = [condition.left, condition.right];
    return sides.some((side) => hasSubquery(side) && !usesAny(side, outputIds(scan)));
  });
}

export function narrowedScan(node: PlanNode, narrowing: Narrowing | undefined): PlanNode {
  if (narrowing === undefined) return node;
  return {
    ...node,
    open: (frame, sieve) => {
      const values = joinValuesIn(narrowing, frame);
      if (values === undefined) return node.open(frame, sieve);
      const rows = node.open(narrowedFrame(frame, values), sieve);
      return new AfterValues(rows, () => collect(values, frame), frame.execution);
    },
  };
}

function* collect(values: JoinValues, frame: Frame): Steps<void> {
  try {
    for (const { value } of values.narrowing.operands)
      yield* evaluating(() => value(NO_ROW, frame));
    values.add(NO_ROW, frame);
  } catch (error) {
    if (!(error instanceof SqlError) || !DEFERRED_SQLSTATES.test(error.sqlState)) throw error;
    values.widen();
  }
}
