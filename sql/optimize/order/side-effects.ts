/** Keeps a LIMIT from skipping or adding the side effects of a subquery, such as calls of `nextval`. */
import type { Rel, SharedQuery, WithRel } from '../../algebra/rel.ts';
import {
  hasSideEffects,
  inputsOf,
  isVolatileRel,
  scalarsOf,
  someScalar,
} from '../../algebra/walk.ts';
import { isLateral } from '../join-sides.ts';

/**
 * Returns true if a select list in the relation has side effects. PostgreSQL passes no order into such a subquery, so a
 * sort or grouping above it reads all its rows. A lateral subquery runs on demand, and does not count.
 */
export function projectsSideEffects(rel: Rel): boolean {
  if (!isVolatileRel(rel)) return false;
  if (rel.kind === 'project' && rel.items.some(({ expr }) => hasSideEffects(expr))) return true;
  const inputs = rel.kind === 'join' && isLateral(rel) ? [rel.left] : inputsOf(rel);
  return inputs.some(projectsSideEffects);
}

/**
 * Returns the WITH queries that call volatile functions, and whose readers may stop before the last row.
 * `mayStop` is true if the consumer of `rel` itself may do so.
 */
export function partlyReadWithEffects(rel: WithRel, mayStop: boolean): readonly SharedQuery[] {
  const withEffects = rel.queries.filter(
    (query) => query.rel.kind !== 'change' && isVolatileRel(query.rel),
  );
  if (withEffects.length === 0) return withEffects;
  const ids = new Set<number>();
  collectPartlyRead(rel, mayStop, ids);
  return withEffects.filter(({ id }) => ids.has(id));
}

function collectPartlyRead(rel: Rel, mayStop: boolean, ids: Set<number>): void {
  if (rel.kind === 'with') {
    collectPartlyRead(rel.input, mayStop, ids);
    // A query reads only earlier ones.
    for (const query of rel.queries.toReversed())
      collectPartlyRead(query.rel, ids.has(query.id), ids);
    return;
  }
  if (rel.kind === 'shared' && mayStop) ids.add(rel.id);
  const readsAll = rel.kind === 'aggregate' || rel.kind === 'change';
  for (const input of inputsOf(rel))
    collectPartlyRead(input, rel.kind === 'limit' || (mayStop && !readsAll), ids);
  for (const scalar of scalarsOf(rel)) {
    someScalar(scalar, (part) => {
      if (part.kind === 'subquery') collectPartlyRead(part.query, part.mode !== 'scalar', ids);
      return false;
    });
  }
}
