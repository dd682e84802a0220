/** Builds a full or incremental sort, unless the input can deliver the rows in the requested order. */
import type { ProjectItem, SortRel } from '../../algebra/rel.ts';
import { columnsIn } from '../../algebra/walk.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { sortPage } from '../../exec/nearest/page-sort.ts';
import { SortOperator } from '../../exec/operators/sort-operator.ts';
import { approximateOrder } from '../../optimize/order-preservation.ts';
import type { Frame } from '../frame.ts';
import { sortCost } from '../explain/explain-costs.ts';
import type { PushedReduction } from '../fragments/distribute-scan.ts';
import type { PlanNode } from '../plan-node.ts';
import { markedConstant } from '../explain/format-scalar.ts';
import { compileSortKeys } from './sort-keys.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import { withCostlyColumns } from './costly-columns.ts';
import type { CutoffRequest } from '../filters/cutoff.ts';
import { requestCutoff, withCutoff } from '../filters/cutoff.ts';
import { noteSort } from './note-scan-uses.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import { LateLimitOperator } from './row-sources.ts';
import type { RowGoal } from '../row-goal.ts';
import { goalOfInput } from '../row-goal.ts';
import { SegmentedOperator } from '../../exec/operators/presorted-operators.ts';
import { LimitOperator } from '../../exec/operators/row-operators.ts';
import { chooseOrder, satisfies } from '../../optimize/order/choose-sort.ts';
import { buildPresorted, formatKeys } from './presorted-input.ts';
import type { SortChoice } from '../../optimize/order/choose-sort.ts';
import { withSortForFewMatches } from './few-matches.ts';
import { buildMergedScans } from './build-merged-scans.ts';
import { chooseAccess } from '../../optimize/access-path.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { scanOf } from '../../optimize/join-look-ups.ts';
import { essentialKeys } from '../../optimize/order/sort-orders.ts';
import { sortLookUps } from '../lookups/row-look-ups.ts';

/** A vector search is planned for this many rows whatever its limit, so that all of its pages have the same plan. */
const NEAREST_PLANNED_ROWS = 10;
/** Skipping an index entry costs this fraction of fetching its row. */
const SKIPPED_ENTRY_ROWS = 0.1;

export function buildSort(builder: PlanBuilder, rel: SortRel, needs: Needs): PlanNode {
  if (needs.isFullSort === true) return sorted(builder, rel, needs, needs.cutoff);
  if (needs.lockCutoff !== undefined) return sorted(builder, rel, needs, needs.lockCutoff);
  const limitOf = exactLimitOf(needs);
  const cutoff = limitOf && requestCutoff(rel.keys);
  const node = sorted(builder, rel, needs, cutoff);
  if (limitOf === undefined || cutoff?.sort.isUsed !== true) return node;
  return withCutoff(node, cutoff, builder.env(node.columns), limitOf);
}

function sorted(
  builder: PlanBuilder,
  rel: SortRel,
  needs: Needs,
  cutoff: CutoffRequest | undefined,
): PlanNode {
  const columns = new Set(needs.columns);
  for (const key of rel.keys) columnsIn(key.expr, columns);
  const limit = Number.isFinite(needs.limit) ? needs.limit : undefined;
  const { goal } = needs;
  const isOrdered = needs.order !== undefined && satisfies(rel.input, rel.keys, needs.order.keys);
  const order = {
    keys: rel.keys,
    limit: goalWithSkipping(rel, columns, goal) ?? limit ?? goal?.rows,
  };
  const nearest = nearestRows(builder, rel, columns, goal);
  const request = { columns, goal: order.limit ?? Infinity };
  const choice =
    nearest !== undefined || needs.isFullSort === true
      ? undefined
      : chooseOrder(builder.search, rel.input, rel.keys, request);
  // SKIP LOCKED keeps track of the candidates of a single scan.
  const mayMerge = needs.lockCutoff === undefined;
  const inOrder = (chosen: SortChoice, below: Needs): PlanNode | undefined =>
    chosen.merged !== undefined && mayMerge
      ? buildMergedScans(builder, chosen.merged, chosen.presorted, below)
      : buildPresorted(builder, rel.input, chosen, below);
  const adaptive = (node: PlanNode, cost: SortChoice): PlanNode =>
    mayMerge && cost.presorted.length > 0
      ? withSortForFewMatches(builder, node, { rel, cost, request, goal }, () =>
          builder.buildFor(rel, { ...needs, cutoff, isFullSort: true }),
        )
      : node;
  if (choice?.method === 'none') {
    const below = { columns, limit: needs.limit, goal, cutoff };
    const input = inOrder(choice, below);
    if (input !== undefined) return adaptive({ ...input, isOrdered }, choice);
  }
  // A limit must not be pushed below a sort.
  const unlimited = { columns, limit: Infinity, cutoff };
  const partial =
    choice?.method === 'incremental'
      ? inOrder(choice, {
          ...unlimited,
          goal: goalOfInput(goal, choice.inputGoal),
        })
      : undefined;
  const presorted = (partial && choice?.presorted) ?? [];
  const all = nearest ?? partial ?? builder.buildFor(rel.input, unlimited);
  noteSort(builder.found.advisors, rel.input, order);
  const made: ProjectItem[] = [];
  const localKeys = rel.keys.map((key) => {
    if (!mayOffload([key.expr])) return key;
    const column = { id: builder.newId(), name: 'key', type: key.expr.type };
    made.push({ column, expr: key.expr });
    return { ...key, expr: columnScalar(column) };
  });
  const sortedColumns = [...all.columns, ...made.map(({ column }) => column.id)];
  const env = builder.env(sortedColumns);
  const extend = withCostlyColumns(all.columns, made, env);
  const keys = compileSortKeys(localKeys, env);
  const presortedKeys = compileSortKeys(presorted, env);
  const node: PlanNode = {
    columns: sortedColumns,
    rows: all.rows,
    isOrdered,
    title: partial ? 'Incremental Sort' : 'Sort',
    cost: partial ? undefined : sortCost(limit),
    details: [
      ...formatKeys('Sort Key', rel.keys),
      ...formatKeys('Presorted Key', presorted),
      ...(limit === undefined ? [] : [`First: ${markedConstant(String(limit))}`]),
    ],
    children: [all],
    lookUps: made.length === 0 ? sortLookUps(all.lookUps, rel.keys, env) : undefined,
    open: (frame) => {
      const sortKeys = keys.map((key) => key(frame));
      const most = goal?.isExact === true ? goal.at(frame) : needs.limit;
      if (nearest !== undefined) {
        const page = { offset: goal?.offsetAt?.(frame) ?? 0, end: most };
        return sortPage(extend(nearest.open(frame), frame), sortKeys, page, frame.execution);
      }
      if (partial !== undefined) {
        const segments = new SegmentedOperator(
          extend(partial.open(frame), frame),
          presortedKeys.map((key) => key(frame)),
          (rows, returned) => new SortOperator(rows, sortKeys, frame.execution, most - returned),
          frame.execution,
        );
        return new LimitOperator(segments, 0, most);
      }
      const pushed: PushedReduction | undefined =
        most === Infinity
          ? undefined
          : { reduction: { kind: 'first', keys: rel.keys, limit: most }, env, rows: most };
      const rows = (pushed && all.spread?.(frame, pushed)) ?? all.open(frame);
      return new SortOperator(extend(rows, frame), sortKeys, frame.execution, most);
    },
  };
  return partial && choice ? adaptive(node, choice) : node;
}

/** Returns a lower row goal if an index has the order and serves all conditions. OFFSET then skips only its entries. */
function goalWithSkipping(
  { input, keys }: SortRel,
  columns: ReadonlySet<ColumnId>,
  goal: RowGoal | undefined,
): number | undefined {
  if (goal?.skipped === undefined || goal.skipped === 0) return undefined;
  const found = scanOf(input);
  if (found === undefined || found.scan.tree !== undefined) return undefined;
  const { scan, conjuncts } = found;
  const limit = Math.ceil(
    Math.max(1, goal.rows - goal.skipped) + goal.skipped * SKIPPED_ENTRY_ROWS,
  );
  const path = chooseAccess(scan, conjuncts, { keys: essentialKeys(input, keys), limit }, columns);
  const coversAll = [...conjunctsOf(scan.guard), ...conjuncts].every((c) => path.covered.has(c));
  return path.isOrdered && coversAll ? limit : undefined;
}

/**
 * Plans the input of a top-k sort by a vector distance through a vector index, if there is one. The index's order is
 * approximate, so its first rows are taken, and the caller still sorts them.
 */
function nearestRows(
  builder: PlanBuilder,
  rel: SortRel,
  columns: ReadonlySet<ColumnId>,
  goal: RowGoal | undefined,
): PlanNode | undefined {
  if (goal?.isExact !== true) return undefined;
  const order = approximateOrder(rel.input, { keys: rel.keys, limit: NEAREST_PLANNED_ROWS });
  if (order === undefined) return undefined;
  // Further sort keys decide among the rows that tie with the last one, and one more row shows where those end.
  const hasTies = rel.keys.length > 1;
  const at = hasTies ? (frame: Frame): number => goal.at(frame) + 1 : goal.at;
  const below = { rows: NEAREST_PLANNED_ROWS, at, isExact: !hasTies };
  const wanted = { presorted: order.keys, inputGoal: NEAREST_PLANNED_ROWS };
  const input = buildPresorted(builder, rel.input, wanted, {
    columns,
    limit: Infinity,
    goal: below,
  });
  if (input === undefined) return undefined;
  const ties = hasTies ? compileSortKeys(order.keys, builder.env(input.columns)) : undefined;
  return {
    ...input,
    rows: Math.min(input.rows, goal.rows),
    spread: undefined,
    lookUps: undefined,
    open: (frame) =>
      new LateLimitOperator(
        input.open(frame),
        () => ({ limit: goal.at(frame), offset: 0 }),
        ties?.map((key) => key(frame)),
      ),
  };
}

/** Returns a function for the most rows that the parent reads, if that is known before the first row. */
export function exactLimitOf({ limit, goal }: Needs): ((frame: Frame) => number) | undefined {
  if (Number.isFinite(limit)) return () => limit;
  return goal?.isExact === true ? goal.at : undefined;
}

/** Returns the goal for a sort that the planner adds. An exact goal would allow it an approximate vector search. */
export function goalOfExactSort(rel: SortRel, goal: RowGoal | undefined): RowGoal | undefined {
  const isNearest = goal && approximateOrder(rel.input, { keys: rel.keys, limit: goal.rows });
  return goal && { rows: goal.rows, at: goal.at, isExact: goal.isExact && !isNearest };
}
