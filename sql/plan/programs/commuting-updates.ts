/**
 * Recognizes the assignments that may be deferred (TXN-42). A client can order its own records, such as a history with
 * its own times, by the replies to its updates. That order cannot contradict a row whose updates commute.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { operandsOf, someScalar } from '../../algebra/walk.ts';
import { replayRuleOf } from '../../functions/replay-rules.ts';
import type { RowChange } from '../../programs/row-change.ts';
import { withoutCasts } from '../column-uses.ts';

/**
 * Accepts `n = n + $1` and `n = coalesce(n, 0) - 1`. It also accepts `changed = now()`, which is not in the order of the
 * locks anyway. The first `columnCount` slots are the stored row.
 */
export function commutes(
  { ordinal, expr }: RowChange['set'][number],
  columnCount: number,
): boolean {
  const value = withoutCasts(expr);
  if (value.kind === 'call') return replayRuleOf(value.fn).snapshot === 'now';
  if (value.kind !== 'binary') return false;
  const ignoresRow = (scalar: Scalar): boolean =>
    !someScalar(scalar, (part) => part.kind === 'column' && part.id < columnCount);
  const isOwnValue = (scalar: Scalar): boolean => {
    const bare = withoutCasts(scalar);
    if (bare.kind !== 'coalesce') return bare.kind === 'column' && bare.id === ordinal;
    return operandsOf(bare).every((each, i) => (i === 0 ? isOwnValue(each) : ignoresRow(each)));
  };
  const { left, right, operator } = value;
  if (operator.symbol === '+' && ignoresRow(left)) return isOwnValue(right);
  return ['+', '-'].includes(operator.symbol) && isOwnValue(left) && ignoresRow(right);
}
