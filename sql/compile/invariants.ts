/**
 * Finds the subexpressions that have the same value for all rows of an execution but cannot be folded at planning time,
 * because they use parameters or settings such as the time zone. An example is the array in `day = ANY
 * ('{2024-01-01,2024-02-01}')`. They are evaluated on first use, once per execution.
 */
import type { Scalar } from '../algebra/scalar.ts';
import { mayWait, operandsOf, someScalar } from '../algebra/walk.ts';
import type { Datum } from '../types/datum.ts';
import { isVariableSize } from '../types/datum-size.ts';
import { isUnknown } from '../types/sql-type.ts';
import type { Compiled } from './frame.ts';
import { hasOwnMemo } from './frame.ts';
import { costlyCallOf } from './costly-calls.ts';

/**
 * Returns the largest invariant subexpressions that cost more to evaluate than to look up, or undefined if there are
 * none.
 */
export function costlyInvariants(
  scalar: Scalar,
  withTimeBounds = true,
): ReadonlySet<Scalar> | undefined {
  let found: Set<Scalar> | undefined;
  const visit = (part: Scalar): 'varying' | 'cheap' | 'costly' => {
    const operands = operandsOf(part);
    const kinds = operands.map(visit);
    if (!isVarying(part) && !kinds.includes('varying')) {
      return isCostly(part) || kinds.includes('costly') ? 'costly' : 'cheap';
    }
    const isComparison = part.kind === 'binary' && part.type.name === 'bool';
    operands.forEach((operand, i) => {
      if (kinds[i] === 'costly' || (withTimeBounds && isComparison && isTimeBound(operand)))
        (found ??= new Set()).add(operand);
    });
    return 'varying';
  };
  // Constant folding skips costly calls, so the whole expression may be a costly invariant.
  if (visit(scalar) === 'costly' && !someScalar(scalar, ({ kind }) => kind === 'parameter')) {
    return new Set([scalar]);
  }
  return found;
}

/** Stable functions that parse or print their arguments. Like casts, they depend only on settings that define formats. */
const CONVERSIONS: ReadonlySet<string> = new Set(
  `to_tsquery plainto_tsquery phraseto_tsquery websearch_to_tsquery to_tsvector unaccent to_char to_date to_timestamp
  to_number concat concat_ws format array_to_string to_json to_jsonb json_build_array json_build_object
  jsonb_build_array jsonb_build_object`.split(/\s+/),
);

/**
 * Checks whether a node's own value can differ between rows. Other stable functions count as varying, because
 * `current_setting` must see what `set_config` did for an earlier row.
 */
function isVarying(scalar: Scalar): boolean {
  if (scalar.kind === 'call') {
    const { volatility, name } = scalar.fn;
    const isFixed =
      volatility === 'immutable' || (volatility === 'stable' && CONVERSIONS.has(name));
    return !isFixed || mayWait({ ...scalar, args: [] });
  }
  return scalar.kind === 'column' || scalar.kind === 'subquery' || scalar.kind === 'tested';
}

/** Stable functions of the transaction's time and the time zone. An execution fixes both on first use. */
const TIME_FUNCTIONS: ReadonlySet<string> = new Set(
  `now transaction_timestamp current_timestamp current_date localtimestamp date_trunc date_part extract date
  timezone`.split(/\s+/),
);

/** Checks for an operand such as `now() - interval '7 days'`, with which a condition compares every row. */
function isTimeBound(scalar: Scalar): boolean {
  const isOfTime = (part: Scalar): boolean =>
    part.kind === 'call' && part.fn.volatility === 'stable' && TIME_FUNCTIONS.has(part.fn.name);
  if (someScalar(scalar, (part) => isVarying(part) && !isOfTime(part))) return false;
  return someScalar(scalar, isOfTime) && !mayWait(scalar);
}

/** Any work on a value of variable size counts, because a parameter's value may be long. */
function isCostly(scalar: Scalar): boolean {
  if (scalar.kind === 'call' || costlyCallOf(scalar) !== undefined) return true;
  const isRelabel = scalar.kind === 'collate' || (scalar.kind === 'cast' && scalar.cast.isRelabel);
  const operands = isRelabel ? [] : operandsOf(scalar);
  const isLong = ({ type }: Scalar): boolean => isUnknown(type) || isVariableSize(type);
  return operands.length > 0 && (isLong(scalar) || operands.some(isLong));
}

export function oncePerExecution(compiled: Compiled): Compiled {
  return (row, frame) => {
    if (!hasOwnMemo(frame)) return compiled(row, frame);
    let value = frame.memo.get(compiled) as Datum | undefined;
    if (value === undefined) frame.memo.set(compiled, (value = compiled(row, frame)));
    return value;
  };
}
