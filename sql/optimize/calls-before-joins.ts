/**
 * Tests a condition with a user's function at its table instead of after the joins, if an index serves it or if that
 * needs no more calls. Filter pushdown leaves such a condition above the inner joins, because they may discard most
 * rows.
 *
 * The function then also sees rows without a match. If it fails for one, the plan is replaced (error-fallback.ts).
 */
import type { JoinRel, Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { mapInputs, usesAny } from '../algebra/walk.ts';
import { and } from '../binder/expressions/predicates.ts';
import { rowsOf } from './cardinality.ts';
import { conjunctsOf, isRowCall } from './conditions.ts';
import { isAnalyzed } from './estimate.ts';
import { scanOf } from './join-look-ups.ts';
import { filtered } from './push-filters.ts';
import { isRewriteOn } from './rewrites.ts';
import { costScan } from './scan-cost.ts';
import { atInput } from './subqueries-before-joins.ts';
import { pairsOf } from './subquery-join-keys.ts';

export function callsBeforeJoins(given: Rel): Rel {
  if (!isRewriteOn('calls before joins')) return given;
  const rel = mapInputs(given, callsBeforeJoins);
  if (rel.kind === 'join') return withCallsAtRight(rel);
  if (rel.kind !== 'filter' || rel.input.kind !== 'join') return rel;
  const conjuncts = conjunctsOf(rel.condition);
  if (!conjuncts.some(isRowCall)) return rel;
  const { input, kept } = moved(rel.input, conjuncts, rowsOf(rel.input));
  return input === rel.input ? rel : filtered(input, kept);
}

/** A condition of a left, semi or anti join can filter the right side, if it uses only that. */
function withCallsAtRight(join: JoinRel): Rel {
  if (join.joinKind === 'right' || join.joinKind === 'full') return join;
  const conjuncts = conjunctsOf(join.condition);
  if (!conjuncts.some(isRowCall)) return join;
  const left = outputIds(join.left);
  const { input, kept } = moved(join.right, conjuncts, pairsOf(join), (c) => !usesAny(c, left));
  if (input === join.right) return join;
  return { ...join, right: input, condition: kept.length === 0 ? undefined : and(kept) };
}

/** `calls` is the number of rows for which the conditions would run where they are. */
function moved(
  rel: Rel,
  conjuncts: readonly Scalar[],
  calls: number,
  mayMove: (condition: Scalar) => boolean = () => true,
): { readonly input: Rel; readonly kept: readonly Scalar[] } {
  let input = rel;
  const kept = conjuncts.filter((condition) => {
    if (!isRowCall(condition) || !mayMove(condition)) return true;
    const pays = (side: Rel): boolean =>
      rowsOf(side) <= calls || lacksStatistics(side) || isIndexed(side, condition);
    const result = atInput(input, condition, pays);
    input = result ?? input;
    return result === undefined;
  });
  return { input, kept };
}

function lacksStatistics(rel: Rel): boolean {
  const found = scanOf(rel);
  return found !== undefined && !isAnalyzed(found.scan);
}

/** Only an index can make a scan cheaper with a further condition. */
function isIndexed(rel: Rel, condition: Scalar): boolean {
  const found = scanOf(rel);
  if (found === undefined) return false;
  const request = { columns: outputIds(rel), goal: Infinity };
  const narrowed = { ...found, conjuncts: [...found.conjuncts, condition] };
  return costScan(narrowed, [], request).total < costScan(found, [], request).total;
}
