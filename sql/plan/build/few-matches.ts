/**
 * Protects `ORDER BY ... LIMIT` from matches that are rarer or later than expected. The plan that reads in order runs
 * until it has cost as much as the best plan for all rows and a sort. That plan then takes its place. Both read the same
 * snapshot and have no side effects, and the reads of both are validated.
 */
import type { Rel, SortRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import { canRepeat, inputsOf, mayBeObservedRel, relsIn, scalarsOf } from '../../algebra/walk.ts';
import { FirstRowsOperator } from '../../exec/operators/first-rows-operator.ts';
import { ProjectOperator } from '../../exec/operators/row-operators.ts';
import type { Costed, PlanRequest } from '../../optimize/cost.ts';
import { rowsOf } from '../../optimize/cardinality.ts';
import { sorting, withColumnsOf } from '../../optimize/cost.ts';
import { isAnalyzed, isLarge } from '../../optimize/estimate.ts';
import { scanOf } from '../../optimize/join-look-ups.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { Row } from '../../types/datum.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowGoal } from '../row-goal.ts';
import { MANY_ROWS } from '../row-goal.ts';
import { hashCost } from './hashed-subquery.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A switch pays for both plans, so it gains only if the ordered one can cost more than this many times the other. */
const RISK_MIN = threshold('few-matches.RISK_MIN', 2, 1);
/** Below this cost, a switch would save little, and would widen the reads that can conflict. */
const BUDGET_MIN = threshold('few-matches.BUDGET_MIN', 5000, 1);
/** Decoding one value and passing it through a join. */
const VALUE_COST = 0.3;
const VALUES_RATIO_MAX = 1.5;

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
  if (
    goal?.isExact !== true ||
    goal.rows > MANY_ROWS.value ||
    cost.total < RISK_MIN.value * BUDGET_MIN.value
  )
    return ordered;
  if (builder.mayRepeat || !isRewriteOn('sort for few matches')) return ordered;
  if (!mayDiscard(rel.input) || !canRestart(rel)) return ordered;
  const all = builder.search.best(rel.input, { columns: request.columns, goal: Infinity });
  const planned = Math.max(BUDGET_MIN.value, sorting(all, request.goal).startup);
  const sorted = cost.total > RISK_MIN.value * planned ? builder.fallback(buildSorted) : undefined;
  if (sorted === undefined) return ordered;
  // The replacing plan may look up a large table instead of reading it, so the addition is limited.
  const values = joinedValuesCost(rel.input, request.columns);
  const costMax = planned + Math.min(values, planned * VALUES_RATIO_MAX);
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

/**
 * Estimates the work that the joins of the replacing plan spend on values, which the cost model leaves out. They decode
 * every column of their tables' rows and hash the keys, whereas a top-k sort of one table decodes few of its rows.
 */
function joinedValuesCost(rel: Rel, wanted: ReadonlySet<ColumnId>): number {
  const columns = withColumnsOf(wanted, scalarsOf(rel));
  let cost = 0;
  for (const input of inputsOf(rel)) {
    cost += joinedValuesCost(input, columns);
    if (rel.kind !== 'join' || scanOf(input) === undefined) continue;
    const decoded = outputColumns(input).filter(({ id }) => columns.has(id));
    const compared = withColumnsOf([], scalarsOf(rel));
    const keyCost = hashCost(decoded.filter(({ id }) => compared.has(id)));
    cost += rowsOf(input) * (decoded.length * VALUE_COST + keyCost);
  }
  return cost;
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
