/**
 * Pairs parameter values with a plan (TXN-28). A datum has no type tag, and a schema change can make the planner infer
 * other parameter types. So a plan gets values only through `withValues`, which checks that they were decoded for it.
 */
import type { Steps } from '../../../base/steps.ts';
import { SqlError, serializationFailure } from '../../errors/sql-error.ts';
import type { Datum } from '../../types/datum.ts';
import { type SqlType, typeOid } from '../../types/sql-type.ts';
import type { DecodeParameters } from '../session-api.ts';
import type { PlanKey } from './plan-cache.ts';

export interface BoundParameters {
  readonly values: readonly Datum[];
  /**
   * The types that `values` were decoded for. Empty for the variables of a routine, whose types the planner is given.
   */
  readonly types: readonly SqlType[];
  /** Set if the client has not committed itself to `types`. */
  readonly decodeAs?: DecodeParameters | undefined;
  /** Set if a value was a text such as 'now'. Returns the values with the time of the present run (TXN-41). */
  readonly atPresentTime?: (() => readonly Datum[]) | undefined;
}

export const NO_PARAMETERS: BoundParameters = { values: [], types: [] };

/** A plan, or the binding of a CALL. */
interface Typed {
  readonly parameterTypes: readonly SqlType[];
}

/** The part of a statement that tells the planner the types of its parameters. */
interface Declaring {
  declaredTypes: readonly (SqlType | undefined)[];
  key?: PlanKey | undefined;
}

export interface WithValues<T> {
  readonly plan: T;
  readonly parameters: readonly Datum[];
}

/** Plans a statement with `make`, which reads `statement.declaredTypes`, and returns values that fit the plan. */
export function* withValues<T extends Typed>(
  statement: Declaring,
  { values: bound, types, decodeAs, atPresentTime }: BoundParameters,
  make: () => Steps<T>,
): Steps<WithValues<T>> {
  const values = atPresentTime?.() ?? bound;
  if (decodeAs !== undefined) {
    const plan = yield* make();
    const parameters = fit(types, plan.parameterTypes) ? values : decodeAs(plan.parameterTypes);
    if (parameters !== undefined) return { plan, parameters };
  }
  const plan = yield* keepingTypes(statement, types, make);
  if (types.length === 0 || fit(types, plan.parameterTypes)) return { plan, parameters: values };
  throw serializationFailure('The fields of the type of a parameter changed after it was bound.');
}

/**
 * Plans a statement whose client relies on the parameter types `types`. If the planner now infers others, the statement
 * declares `types` from then on. As in PostgreSQL, its values are then cast, or planning fails.
 */
export function* keepingTypes<T extends Typed>(
  statement: Declaring,
  types: readonly SqlType[],
  make: () => Steps<T>,
): Steps<T> {
  if (types.length === 0 || statement.declaredTypes === types) return yield* make();
  try {
    const plan = yield* make();
    const isSame = (type: SqlType, i: number): boolean => isSameType(type, plan.parameterTypes[i]);
    if (types.every(isSame)) return plan;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
  }
  statement.declaredTypes = types;
  statement.key = undefined;
  return yield* make();
}

/**
 * Returns whether values that were decoded for the types `decoded` mean the same to a plan with the types `planned`.
 */
export function fit(decoded: readonly SqlType[], planned: readonly SqlType[]): boolean {
  if (decoded === planned) return true;
  if (decoded.length !== planned.length) return false;
  for (let i = 0; i < decoded.length; i++)
    if (decoded[i] !== planned[i] && !hasLayout(decoded[i] as SqlType, planned[i])) return false;
  return true;
}

function isSameType(type: SqlType, other: SqlType | undefined): other is SqlType {
  return other !== undefined && typeOid(type) === typeOid(other);
}

/** The labels of an enum do not matter, because its datums are ranks that never change. */
function hasLayout(type: SqlType, other: SqlType | undefined): boolean {
  if (type === other) return true;
  if (!isSameType(type, other)) return false;
  if (type.element !== undefined) return hasLayout(type.element, other.element);
  const [fields = [], others = []] = [type.fields, other.fields];
  return (
    fields.length === others.length &&
    fields.every((each, i) => each.name === others[i]?.name && hasLayout(each.type, others[i].type))
  );
}
