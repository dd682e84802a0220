/** Decides whether INSERT ... ON CONFLICT may compute its rows in batches, so that their keys are known in advance. */
import type { InsertChange } from '../../algebra/change.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import {
  canRepeat,
  isVolatile,
  mayBeObserved,
  mayBeObservedRel,
  isSettingChange,
  scalarsOf,
  someScalar,
  waitsItself,
} from '../../algebra/walk.ts';
import { checksOf } from '../../compile/table-checks.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';

/** Defaults such as `nextval` do not prevent batches, as long as no other expression draws values between them. */
export function mayBatchUpserts(change: InsertChange): boolean {
  const { onConflict, source, values, returning, policyChecks, table } = change;
  if (onConflict === undefined) return false;
  if (source.kind === 'values' && source.rows.length === 1) return false;
  const { update } = onConflict;
  const later = [...(update?.set ?? []), ...(returning ?? [])].map(({ expr }) => expr);
  if (update?.where !== undefined) later.push(update.where);
  const policies = [...policyChecks, ...(update?.policyChecks ?? [])];
  return (
    isRewriteOn('batched upserts') &&
    values.every((value) => value === undefined || isPlain(value)) &&
    !later.some(mayBeObserved) &&
    !policies.some(({ condition }) => isVolatile(condition)) &&
    !checksOf(table).some(({ needsSession }) => needsSession === true)
  );
}

/** Returns false if the source could tell whether its earlier rows have been written, when it computes further ones. */
export function isPlainSource({ source }: InsertChange): boolean {
  return source.kind === 'values'
    ? scalarsOf(source).every(isPlain)
    : !mayBeObservedRel(source) && canRepeat(source);
}

/** Returns false if the expression could read the table or change a setting. */
function isPlain(value: Scalar): boolean {
  return !someScalar(value, (part) => {
    const isNextval =
      part.kind === 'call' && part.fn.name === 'nextval' && part.fn.routine === undefined;
    return (waitsItself(part) && !isNextval) || isSettingChange(part);
  });
}
