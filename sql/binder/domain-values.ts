/** Expressions become values of domains by a call that checks them, and values of the base type as they are. */
import type { Scalar } from '../algebra/scalar.ts';
import type { ScalarImpl } from '../functions/function-types.ts';
import type { SqlType } from '../types/sql-type.ts';
import { typeOid, withoutDomain } from '../types/sql-type.ts';
import type { BindContext } from './bind-context.ts';
import { callOf } from './call-of.ts';

const CHECKED = 'checked as';

/** `value` is of the base type of `type`, or of `type` but for what domains within it ask. */
export function checkedAs(ctx: BindContext, value: Scalar, type: SqlType): Scalar {
  const check = ctx.checkerOf(type);
  if (check === undefined) return type.domain === undefined ? value : { ...value, type };
  for (let { domain } = type; domain !== undefined; { domain } = domain.base) {
    for (const { types } of domain.checks) ctx.callsHeld(types);
  }
  const impl: ScalarImpl = ([given = null], context) => {
    check.run(given, context);
    return given;
  };
  const call = callOf(`${CHECKED} ${typeOid(type)}`, type, [value], impl, false);
  const { isImmutable, routine, asksForNames } = check;
  if (call.kind !== 'call') return call;
  if (routine !== undefined) ctx.runs('volatile');
  return {
    ...call,
    fn: { ...call.fn, routine, asksForNames, volatility: isImmutable ? 'immutable' : 'stable' },
  };
}

/** It has been made a value of its type, whereas the NULL of a CASE without ELSE, say, only has that type. */
export function isChecked(scalar: Scalar): boolean {
  return scalar.kind === 'column' || (scalar.kind === 'call' && scalar.fn.name.startsWith(CHECKED));
}

export function asBaseValue(scalar: Scalar): Scalar {
  const { type } = scalar;
  return type.domain === undefined ? scalar : { ...scalar, type: withoutDomain(type) };
}
