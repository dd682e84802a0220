/**
 * Converts between domains and their base types. A value enters a domain through a call that checks its constraints,
 * and leaves it with no runtime work.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import type { ResolvedFunction } from '../../functions/function-types.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { typeOid, withoutDomain } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import type { ValueCheck } from '../../functions/value-checks.ts';
import { isDefaultCollation, ownCollation } from '../../types/text/collation.ts';

/** The name of the function that checks a domain's constraints begins with this. */
export const DOMAIN_CHECK = 'checked as';

/**
 * Gives `value` the type `type` and checks all domain constraints, including those of elements and fields. Apart from
 * domains, `value` must already have that type.
 */
export function withDomainChecks(ctx: BindContext, value: Scalar, type: SqlType): Scalar {
  const check = ctx.checkerOf(type);
  if (check === undefined) return type.domain === undefined ? value : relabeled(value, type);
  for (let { domain } = type; domain !== undefined; { domain } = domain.base) {
    for (const { types } of domain.checks) ctx.checkStoredCalls(types);
  }
  if (check.routine !== undefined) ctx.noteRoutineCall('volatile');
  return { kind: 'call', type, fn: domainCheckFunction(type, value.type, check), args: [value] };
}

/** The value keeps its collation, unless that is implicit and the domain has one. */
function relabeled(value: Scalar, domain: SqlType): Scalar {
  const collation = ownCollation(value.type);
  const own = ownCollation(domain);
  const isKept = own === undefined || isDefaultCollation(own) || collation?.isExplicit === true;
  return { ...value, type: collation !== undefined && isKept ? { ...domain, collation } : domain };
}

export function domainCheckFunction(
  type: SqlType,
  from: SqlType,
  check: ValueCheck,
): ResolvedFunction {
  const { isImmutable, routine, asksForNames, mayWait } = check;
  return {
    name: `${DOMAIN_CHECK} ${typeOid(type)}`,
    argTypes: [from],
    resultType: type,
    isStrict: false,
    volatility: isImmutable ? 'immutable' : 'stable',
    impl: ([given = null], context) => {
      check.run(given, context);
      return given;
    },
    // A stable function can call a volatile one, so the check must follow the statement's earlier writes.
    routine: routine?.volatility === 'stable' ? { ...routine, volatility: 'volatile' } : routine,
    asksForNames,
    mayWait,
  };
}

/**
 * Returns true if the value is known to satisfy its domain. Having the type is not enough: the NULL of a CASE without
 * ELSE was never checked.
 */
export function isChecked(scalar: Scalar): boolean {
  return (
    scalar.kind === 'column' || (scalar.kind === 'call' && scalar.fn.name.startsWith(DOMAIN_CHECK))
  );
}

export function asBaseValue(scalar: Scalar): Scalar {
  const { type } = scalar;
  return type.domain === undefined ? scalar : { ...scalar, type: withoutDomain(type) };
}
