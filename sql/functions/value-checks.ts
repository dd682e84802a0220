/**
 * Checks a value against the constraints of its domain, and against the domains of its elements and fields. The check
 * is compiled once per type.
 */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { Domain, DomainCheck, SqlType } from '../types/sql-type.ts';
import { hasDomains } from '../types/user-types.ts';
import { displayName } from '../types/type-registry.ts';
import { withoutDomain } from '../types/sql-type.ts';
import type { EvalContext } from './eval-context.ts';
import type { CalledRoutine } from './function-types.ts';

export interface ValueCheck {
  /** True if the check always gives the same result for the same value. */
  readonly isImmutable: boolean;
  /**
   * One of the user-defined functions that the check calls, and the most volatile of them. Such a call may suspend
   * the evaluation, for example to read a table.
   */
  readonly routine?: CalledRoutine | undefined;
  /** True if the check looks up object names, as a cast to `regclass` does. */
  readonly asksForNames?: boolean;
  /** True if the check may suspend the evaluation, as `nextval` does. */
  readonly mayWait?: boolean;
  /** Throws 23502 for a NOT NULL violation and 23514 for a CHECK violation. */
  readonly run: (value: Datum, ctx: EvalContext) => void;
}

/** Returns the check for a type, or undefined if every value is valid. */
export type CheckerOf = (type: SqlType) => ValueCheck | undefined;

interface DomainCondition extends Omit<ValueCheck, 'run'> {
  readonly test: (value: Datum, ctx: EvalContext) => Datum;
}

type CompileCondition = (domain: Domain, check: DomainCheck) => DomainCondition;

export function checkersBy(compile: CompileCondition): CheckerOf {
  const known = new WeakMap<SqlType, ValueCheck | undefined>();
  const checkerOf: CheckerOf = (type) => {
    if (!hasDomains(type)) return undefined;
    if (!known.has(type)) {
      const parts = partChecks(withoutDomain(type), checkerOf);
      known.set(type, allOf([...parts, ...domainChecks(type, compile)]));
    }
    return known.get(type);
  };
  return checkerOf;
}

function partChecks({ element, fields = [] }: SqlType, checkerOf: CheckerOf): ValueCheck[] {
  const parts = element === undefined ? fields.map(({ type }) => type) : [element];
  return parts.flatMap((part, at) => {
    const check = checkerOf(part);
    if (check === undefined) return [];
    const run: ValueCheck['run'] = (value, ctx) => {
      if (value === null) return;
      const { elements } = value as ArrayValue;
      if (element === undefined) check.run(elements[at] ?? null, ctx);
      else for (const each of elements) check.run(each, ctx);
    };
    return [{ ...check, run }];
  });
}

/**
 * Returns a domain's checks in evaluation order: NOT NULL first, then the CHECK constraints from the innermost domain
 * outward, sorted by name within each domain.
 */
function domainChecks(type: SqlType, compile: CompileCondition): ValueCheck[] {
  const domains: Domain[] = [];
  for (let each = type.domain; each !== undefined; each = each.base.domain) domains.unshift(each);
  const shown = displayName(type);
  const place = { schema: type.domain?.schema, dataType: type.domain?.name };
  const notNull: ValueCheck['run'] = (value) => {
    if (value !== null) return;
    const message = `domain ${shown} does not allow null values`;
    throw new SqlError(SQLSTATE.NOT_NULL_VIOLATION, message, place);
  };
  const conditions = domains.flatMap((domain) =>
    domain.checks
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map((check): ValueCheck => {
        const { test, ...traits } = compile(domain, check);
        const run: ValueCheck['run'] = (value, ctx) => {
          if (test(value, ctx) !== false) return;
          const message = `value for domain ${shown} violates check constraint "${check.name}"`;
          const fields = { ...place, constraint: check.name };
          throw new SqlError(SQLSTATE.CHECK_VIOLATION, message, fields);
        };
        return { ...traits, run };
      }),
  );
  const isNotNull = domains.some((domain) => domain.isNotNull);
  return isNotNull ? [{ isImmutable: true, run: notNull }, ...conditions] : conditions;
}

/** Whether a check's function may see the earlier rows of its statement. A stable one can call a volatile one. */
export function maySeeWrites({ volatility }: CalledRoutine): boolean {
  return volatility !== 'immutable';
}

export function preferVolatile(routines: readonly CalledRoutine[]): CalledRoutine | undefined {
  return (
    routines.find(({ volatility }) => volatility === 'volatile') ??
    routines.find(maySeeWrites) ??
    routines[0]
  );
}

function allOf(checks: readonly ValueCheck[]): ValueCheck | undefined {
  if (checks.length < 2) return checks[0];
  return {
    isImmutable: checks.every(({ isImmutable }) => isImmutable),
    asksForNames: checks.some(({ asksForNames }) => asksForNames === true),
    mayWait: checks.some(({ mayWait }) => mayWait === true),
    routine: preferVolatile(checks.flatMap(({ routine }) => routine ?? [])),
    run(value, ctx): void {
      for (const { run } of checks) run(value, ctx);
    },
  };
}
