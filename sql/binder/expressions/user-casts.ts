/** Binds user-defined casts. They are considered only if no built-in cast applies in the cast context. */
import type { Scalar } from '../../algebra/scalar.ts';
import { CAST_NAME } from '../../parser/ast/ast-derived.ts';
import type { CastContext } from '../../types/casts/casts.ts';
import { isAllowedIn, mustFindCast } from '../../types/casts/casts.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { UNKNOWN, typeOid, withModifier } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import type { BindContext } from '../bind-context.ts';
import { routineScalar } from '../calls/routine-scalars.ts';

/**
 * Converts a value to `to` with a user-defined cast, ignoring the type modifier. Returns undefined if no such cast
 * applies.
 */
export function applyUserCast(
  ctx: BindContext,
  value: Scalar,
  to: SqlType,
  context: CastContext,
): Scalar | undefined {
  const from = value.type;
  const found = ctx.catalog.routines?.(CAST_NAME.schema, CAST_NAME.name).find(({ parameters }) => {
    return parameters.every(({ type }, i) => typeOid(type) === typeOid(i === 0 ? from : to));
  });
  if (found?.cast === undefined || !isAllowedIn(found.cast.context, context)) return undefined;
  ctx.notes?.routine({}, found);
  const type = withModifier(to, -1);
  const { by } = found.cast;
  if (by === undefined) {
    const read = mustFindCast(UNKNOWN, type, 'explicit');
    const apply: typeof read.apply = (datum, format) =>
      read.apply(encodeText(from, datum, format), format);
    const cast = { from, to: type, isRelabel: false, isImmutable: false, apply };
    return { kind: 'cast', type, operand: value, cast };
  }
  const routine = ctx.catalog.byId(by.oid);
  if (routine?.kind !== 'routine') return undefined;
  ctx.catalog.dependOn?.(routine);
  const { isInPolicy, filtersPast, asOf } = ctx;
  const call = { routine, types: [from], result: type, isInPolicy, filtersPast, asOf };
  return routineScalar(ctx, call, [value]);
}
