/**
 * Plans conditions that do not depend on the row, such as `WHERE 1 = 0`, `WHERE $1` or an uncorrelated `WHERE EXISTS
 * (SELECT ...)`. The condition is evaluated once, and the input is opened only if the result is true.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { OneTimeFilterOperator } from '../../exec/operators/row-operators.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { lookUpIf } from '../lookups/row-look-ups.ts';
import { hasCorrelatedSubquery } from '../speculative-frames.ts';

export function oneTimeFilter(input: PlanNode, condition: Scalar, env: RowEnv): PlanNode {
  const compiled = env.compileOffloading(condition);
  const isNever = condition.kind === 'constant' && condition.value !== true;
  const lookUps = hasCorrelatedSubquery(condition) ? undefined : input.lookUps;
  return {
    columns: input.columns,
    rows: input.rows,
    isOrdered: input.isOrdered,
    title: 'Result',
    details: [`One-Time Filter: ${formatScalar(condition)}`],
    children: isNever ? [] : [input],
    lookUps: lookUps && ((...args) => lookUpIf(compiled, lookUps, ...args)),
    open: (frame) =>
      new OneTimeFilterOperator(
        () => compiled(NO_ROW, frame) === true,
        () => input.open(frame),
      ),
  };
}
