/**
 * A statement is *confined* if it uses nothing but the rows of some tables that its plan names. It runs no user's code,
 * and has no effect that a rollback would leave behind. So it commutes with inserts into any other table, and a routine
 * can run it while such rows are still buffered (sql/session/routines/buffered-inserts.ts).
 */
import type { InsertChange } from '../algebra/change.ts';
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { relsIn, someInRel, someScalar, waitsItself } from '../algebra/walk.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';

/**
 * Returns the ids of the tables that a statement is confined to, or undefined if it is not confined. The caller must
 * rule out routines, triggers and foreign keys.
 */
export function confinementOf(rel: Rel): readonly number[] | undefined {
  if (someInRel(rel, (scalar) => someScalar(scalar, reachesOutside))) return undefined;
  const ids: number[] = [];
  for (const part of relsIn(rel)) {
    if (part.kind === 'function' || part.kind === 'project set') return undefined;
    if (part.kind === 'change')
      ids.push((part.change.kind === 'insert' ? part.change : part.change.scan).table.id);
    if (part.kind !== 'scan') continue;
    if (isSystemRelation(part.table) || part.asOf !== undefined) return undefined;
    ids.push(part.table.id);
  }
  return ids;
}

/** Whether an INSERT evaluates only its table's own rules when it writes a batch of rows. */
export function writesPlainly({ onConflict, viewChecks, returning = [] }: InsertChange): boolean {
  const isPlain = (part: Scalar): boolean => part.kind !== 'subquery' && !reachesOutside(part);
  return (
    onConflict === undefined &&
    viewChecks.length === 0 &&
    !returning.some(({ expr }) => someScalar(expr, (part) => !isPlain(part)))
  );
}

/** A function that reads stored data may wait. */
function reachesOutside(scalar: Scalar): boolean {
  return scalar.kind === 'call' && (scalar.fn.volatility === 'volatile' || waitsItself(scalar));
}
