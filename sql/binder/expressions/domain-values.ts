/**
 * Converts between domains and their base types. A value enters a domain through a call that checks its constraints,
 * and leaves it with no runtime work.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import type { ScalarImpl } from '../../functions/function-types.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { typeOid, withoutDomain } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { callOf } from '../calls/call-of.ts';

const CHECKED = 'checked as';

/**
 * Gives `value` the type `type` and checks all domain constraints, including those of elements and fields. Apart from
 * domains, `value` must already have that type.
 */
export function withDomainChecks(ctx: BindContext, value: Scalar, type: SqlType): Scalar {
  const check = ctx.checkerOf(type);
  if (check === undefined) return type.domain === undefined ? value : { ...value, type };
  for (let { domain } = type; domain !== undefined; { domain } = domain.base) {
    for (const { types } of domain.checks) ctx.checkStoredCalls(types);
  }
  const impl: ScalarImpl = ([given = null], context) => {
    check.run(given, context);
    return given;
  };
  const call = callOf(`${CHECKED} ${typeOid(type)}`, type, [value], impl, false);
  const { isImmutable, routine, asksForNames, mayWait } = check;
  if (call.kind !== 'call') return call;
  if (routine !== undefined) ctx.noteRoutineCall('volatile');
  return {
    ...call,
    fn: {
      ...call.fn,
      routine,
      asksForNames,
      mayWait,
      volatility: isImmutable ? 'immutable' : 'stable',
    },
  };
}

/**
 * Returns true if the value is known to satisfy its domain. Having the type is not enough: the NULL of a CASE without
 * ELSE was never checked.
 */
export function isChecked(scalar: Scalar): boolean {
  return scalar.kind === 'column' || (scalar.kind === 'call' && scalar.fn.name.startsWith(CHECKED));
}

export function asBaseValue(scalar: Scalar): Scalar {
  const { type } = scalar;
  return type.domain === undefined ? scalar : { ...scalar, type: withoutDomain(type) };
}
