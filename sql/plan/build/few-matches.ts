/**
 * Protects `ORDER BY ... LIMIT` from matches that are rarer or later than expected. The plan that reads in order runs
 * until it has cost as much as the best plan for all rows and a sort. That plan then takes its place. Both read the same
 * snapshot and have no side effects, and the reads of both are validated.
 */
import type { Rel, SortRel } from '../../algebra/rel.ts';
import { canRepeat, inputsOf, mayBeObservedRel, relsIn } from '../../algebra/walk.ts';
import { FirstRowsOperator } from '../../exec/operators/first-rows-operator.ts';
import { ProjectOperator } from '../../exec/operators/row-operators.ts';
import type { Costed, PlanRequest } from '../../optimize/cost.ts';
import { sorting } from '../../optimize/cost.ts';
import { isAnalyzed, isLarge } from '../../optimize/estimate.ts';
import { scanOf } from '../../optimize/join-look-ups.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { Row } from '../../types/datum.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowGoal } from '../row-goal.ts';
import { MANY_ROWS } from '../row-goal.ts';

/** A switch pays for both plans, so it gains only if the ordered one can cost more than this many times the other. */
const RISK_MIN = 2;
/** Below this cost, a switch would save little, and would widen the reads that can conflict. */
const BUDGET_MIN = 5000;

interface OrderedPlan {
  readonly rel: SortRel;
  readonly cost: Costed;
  readonly request: PlanRequest;
  readonly goal: RowGoal | undefined;
}

export function withSortForFewMatches(
  builder: PlanBuilder,
  ordered: PlanNode,
  { rel, cost, request, goal }: OrderedPlan,
  buildSorted: () => PlanNode,
): PlanNode {
  if (goal?.isExact !== true || goal.rows > MANY_ROWS || cost.total < RISK_MIN * BUDGET_MIN)
    return ordered;
  if (builder.mayRepeat || !isRewriteOn('sort for few matches')) return ordered;
  if (!mayDiscard(rel.input) || !canRestart(rel)) return ordered;
  const all = builder.search.best(rel.input, { columns: request.columns, goal: Infinity });
  const costMax = Math.max(BUDGET_MIN, sorting(all, request.goal).startup);
  const sorted = cost.total > RISK_MIN * costMax ? builder.fallback(buildSorted) : undefined;
  if (sorted === undefined) return ordered;
  const picks = ordered.columns.map((id) => {
    const slot = sorted.columns.indexOf(id);
    return (row: Row) => row[slot] ?? null;
  });
  return {
    ...ordered,
    details: [...ordered.details, 'When Few Rows Match: Read All'],
    fallbacks: [sorted],
    open: (frame) => {
      // A latest read cannot be followed by a second read, and SKIP LOCKED tracks the candidates of a single scan.
      if (frame.execution.txn === undefined || frame.skipping !== undefined)
        return ordered.open(frame);
      return new FirstRowsOperator(
        {
          rows: goal.at(frame),
          costMax,
          ordered: (costBudget) => ordered.open({ ...frame, costBudget }),
          sorted: () => new ProjectOperator(sorted.open(frame), picks, 'never'),
        },
        frame.execution,
      );
    },
  };
}

/** Returns false if each row that is read in order gives a result row, so that the limit is always reached early. */
function mayDiscard(rel: Rel): boolean {
  const found = scanOf(rel);
  if (found !== undefined) return found.conjuncts.length > 0 || found.scan.guard !== undefined;
  if (rel.kind === 'join') return rel.joinKind !== 'left' || mayDiscard(rel.left);
  return rel.kind === 'filter' || inputsOf(rel).some(mayDiscard);
}

/** The rows of a CTE would outlive a failed plan. Without statistics, the costs that decide on a switch are guesses. */
function canRestart(rel: Rel): boolean {
  const parts = relsIn(rel);
  return (
    parts.some((part) => part.kind === 'scan' && isAnalyzed(part) && isLarge(part)) &&
    !parts.some((part) => part.kind === 'shared') &&
    canRepeat(rel) &&
    !mayBeObservedRel(rel)
  );
}
