/**
 * Lets `pg_database.datname = current_database()` find the session's database if the client connected by an alias, such
 * as `quorate` for `postgres`. The function returns the alias, but the catalog lists each database under one name.
 * pg_dump and monitoring tools rely on the comparison.
 */
import type { Rel } from '../algebra/rel.ts';
import type { CallScalar, Scalar } from '../algebra/scalar.ts';
import {
  mapInputs,
  mapScalars,
  relsIn,
  rewriteScalar,
  scalarsOf,
  someScalar,
} from '../algebra/walk.ts';

const PG_DATABASE = 1262;
const FUNCTION_NAMES: ReadonlySet<string> = new Set(['current_database', 'current_catalog']);

export function resolveDatabaseAlias(given: Rel): Rel {
  const rel = mapInputs(given, resolveDatabaseAlias);
  if (!scalarsOf(rel).some((scalar) => someScalar(scalar, isCurrentDatabase))) return rel;
  const names = relsIn(rel)
    .flatMap((each) => (each.kind === 'scan' && each.table.id === PG_DATABASE ? each.columns : []))
    .filter(({ name }) => name === 'datname');
  const isName = (side: Scalar): boolean =>
    side.kind === 'column' && names.some(({ id }) => id === side.id);
  const resolved = (scalar: Scalar): Scalar | undefined => {
    if (scalar.kind !== 'binary') return undefined;
    const { left, right } = scalar;
    if (isName(left) && isCurrentDatabase(right)) return { ...scalar, right: listedName(right) };
    if (isName(right) && isCurrentDatabase(left)) return { ...scalar, left: listedName(left) };
    return undefined;
  };
  return names.length === 0 ? rel : mapScalars(rel, (scalar) => rewriteScalar(scalar, resolved));
}

function isCurrentDatabase(scalar: Scalar): scalar is CallScalar {
  if (scalar.kind !== 'call') return false;
  return scalar.fn.routine === undefined && FUNCTION_NAMES.has(scalar.fn.name);
}

function listedName(call: CallScalar): Scalar {
  return { ...call, fn: { ...call.fn, impl: (_args, ctx) => ctx.listedDatabase } };
}
