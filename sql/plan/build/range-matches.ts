/**
 * Finds the rows of a table that match a few outer rows by a range, as in `e.at > w.since`. No estimate says how wide
 * those ranges are, so the lookups run under a budget, and a scan replaces them if they exceed it.
 */
import type { Rel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { usesAny } from '../../algebra/walk.ts';
import { isValueError } from '../../errors/plan-dependent.ts';
import { budgetedRead } from '../../exec/operators/budgeted-read.ts';
import { READ_AHEAD_ROWS_MAX } from '../../exec/operators/few-keys-operator.ts';
import { CostBudget } from '../../exec/operators/first-rows-operator.ts';
import type { JoinShape } from '../../exec/operators/join-operators.ts';
import { LookupJoinOperator } from '../../exec/operators/loop-joins.ts';
import type { Operator } from '../../exec/operator.ts';
import { ProjectOperator, RowsOperator } from '../../exec/operators/row-operators.ts';
import { DistinctOperator } from '../../exec/operators/hash-operators.ts';
import { chooseAccess } from '../../optimize/access-path.ts';
import { canPush, scanOf } from '../../optimize/join-look-ups.ts';
import { filtered } from '../../optimize/push-filters.ts';
import type { Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import { usesOuterValues } from './build-keyed.ts';
import { subplanFrames } from './build-subquery.ts';
import { RUN_COST } from './hashed-subquery.ts';
import { lookUpIn } from './look-up.ts';

/** The part of a scan's cost that the lookups may spend. */
const BUDGET_FRACTION = 0.5;

/** Finds the rows of one side of a join for up to `keysMax` keys of the other side. It returns each row once. */
export interface Driven {
  readonly node?: PlanNode;
  readonly keysMax: number;
  matchesOf(rows: Row[], frame: Frame): Operator;
}

/** `whole` is the plan for all rows of `rel`, and `driver` supplies the outer rows. */
export function planRangeMatches(
  builder: PlanBuilder,
  rel: Rel,
  ties: readonly Scalar[],
  { whole, driver }: { readonly whole: PlanNode; readonly driver: PlanNode },
): Driven | undefined {
  const found = scanOf(rel);
  if (found === undefined || found.scan.tree !== undefined) return undefined;
  // With statistics, an unknown bound would be assumed to match too many rows for an index.
  const scan = { ...found.scan, statistics: undefined };
  const own = outputIds(scan);
  const bounds = ties.filter((tie) => usesAny(tie, own) && canPush(tie, own));
  const conjuncts = [...found.conjuncts, ...bounds];
  const ids = [...whole.columns, scan.keyColumn.id];
  const columns = new Set(ids);
  if (!usesOuterValues(chooseAccess(scan, conjuncts, undefined, columns), own)) return undefined;
  const costMax = builder.search.best(rel, { columns, goal: Infinity }).total * BUDGET_FRACTION;
  if (costMax < RUN_COST) return undefined;
  const subplan = builder.fallback(() => builder.subplan(filtered(scan, conjuncts), columns));
  if (subplan === undefined) return undefined;
  const { node } = subplan;
  const frameOf = subplanFrames(subplan, builder.env(driver.columns));
  const frames = (row: Row, outer: Frame): Frame => ({
    ...frameOf(row, outer),
    costBudget: outer.costBudget,
  });
  // Batched lookups do not charge the rows that they read to the budget.
  const options = {
    node: { ...node, lookUps: undefined },
    frames,
    isAsked: undefined,
    isFirstOnly: false,
    cost: RUN_COST,
    isCached: false,
  };
  const rightSlots = ids.map((id) => node.columns.indexOf(id));
  const shape: JoinShape = { kind: 'inner', leftSlots: [], rightSlots, condition: undefined };
  const picks = whole.columns.map((_, slot) => (row: Row) => row[slot] ?? null);
  return {
    node,
    keysMax: Math.min(Math.floor(costMax / RUN_COST), READ_AHEAD_ROWS_MAX.value),
    matchesOf: (rows, frame) => {
      const { execution } = frame;
      const costBudget = new CostBudget(costMax, frame.costBudget);
      const find = lookUpIn(options, { ...frame, costBudget });
      const matches = new LookupJoinOperator(new RowsOperator(rows), find, shape, execution);
      const distinct = new DistinctOperator(matches, (row) => row.at(-1) as string, execution);
      const input = new ProjectOperator(distinct, picks, 'never');
      // A bound may fail for an outer row that another condition of the join rejects.
      const attempt = { input, instead: () => whole.open(frame), isAvoidable: isValueError };
      return budgetedRead(attempt, execution);
    },
  };
}
