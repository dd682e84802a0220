/** Substitutes parameter values into a query as constants, so that the optimizer can use them in its estimates. */
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { mapInputs, mapScalars, rewriteScalar } from '../algebra/walk.ts';
import { constant } from '../binder/expressions/coerce.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';

export interface KnownParameters {
  readonly types: readonly SqlType[];
  readonly values: readonly Datum[];
}

export function withParameters(rel: Rel, known: KnownParameters): Rel {
  const valueOf = (scalar: Scalar): Scalar | undefined => {
    if (scalar.kind !== 'parameter') return undefined;
    const value = known.values[scalar.index];
    const isSame = known.types[scalar.index]?.oid === scalar.type.oid;
    return value === undefined || !isSame ? undefined : constant(scalar.type, value);
  };
  const change = (each: Rel): Rel =>
    mapScalars(mapInputs(each, change), (scalar) => rewriteScalar(scalar, valueOf, change));
  return change(rel);
}
