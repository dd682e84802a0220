/**
 * Finds the subexpressions that have the same value for all rows of an execution but cannot be folded at planning time,
 * because they use parameters or settings such as the time zone. An example is the array in `day = ANY
 * ('{2024-01-01,2024-02-01}')`. They are evaluated on first use, once per execution.
 */
import type { Scalar } from '../algebra/scalar.ts';
import { mayWait, operandsOf, someScalar } from '../algebra/walk.ts';
import type { Datum } from '../types/datum.ts';
import { isStringCategory } from '../types/type-registry.ts';
import { isUnknown } from '../types/sql-type.ts';
import type { Compiled } from './frame.ts';
import { hasOwnMemo } from './frame.ts';
import { costlyCallOf } from './costly-calls.ts';

/**
 * Returns the largest invariant subexpressions that cost more to evaluate than to look up, or undefined if there are
 * none.
 */
export function costlyInvariants(scalar: Scalar): ReadonlySet<Scalar> | undefined {
  let found: Set<Scalar> | undefined;
  const visit = (part: Scalar): 'varying' | 'cheap' | 'costly' => {
    const operands = operandsOf(part);
    const kinds = operands.map(visit);
    if (!isVarying(part) && !kinds.includes('varying')) {
      return isCostly(part) || kinds.includes('costly') ? 'costly' : 'cheap';
    }
    operands.forEach((operand, i) => {
      if (kinds[i] === 'costly') (found ??= new Set()).add(operand);
    });
    return 'varying';
  };
  // Constant folding skips costly calls, so the whole expression may be a costly invariant.
  if (visit(scalar) === 'costly' && !someScalar(scalar, ({ kind }) => kind === 'parameter')) {
    return new Set([scalar]);
  }
  return found;
}

/**
 * Checks whether a node's own value can differ between rows. A stable function counts as varying, because
 * `current_setting` must see what `set_config` did for an earlier row.
 */
function isVarying(scalar: Scalar): boolean {
  if (scalar.kind === 'call') {
    return scalar.fn.volatility !== 'immutable' || mayWait({ ...scalar, args: [] });
  }
  return scalar.kind === 'column' || scalar.kind === 'subquery' || scalar.kind === 'tested';
}

function isCostly(scalar: Scalar): boolean {
  if (scalar.kind === 'binary') return costlyCallOf(scalar) !== undefined;
  if (scalar.kind !== 'cast') return scalar.kind === 'call';
  const { type } = scalar.operand;
  const isParsed = isUnknown(type) || isStringCategory(type);
  return !scalar.cast.isRelabel && (isParsed || type.element !== undefined);
}

export function oncePerExecution(compiled: Compiled): Compiled {
  return (row, frame) => {
    if (!hasOwnMemo(frame)) return compiled(row, frame);
    let value = frame.memo.get(compiled) as Datum | undefined;
    if (value === undefined) frame.memo.set(compiled, (value = compiled(row, frame)));
    return value;
  };
}
