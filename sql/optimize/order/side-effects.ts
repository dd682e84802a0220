/** Keeps `ORDER BY ... LIMIT` from skipping the side effects of a subquery in FROM, such as calls of `nextval`. */
import type { Rel } from '../../algebra/rel.ts';
import { hasSideEffects, inputsOf, isVolatileRel } from '../../algebra/walk.ts';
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
