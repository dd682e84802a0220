/** Plans a sort, unless its input can deliver the rows in the requested order. */
import type { ProjectItem, Rel, SortRel } from '../../algebra/rel.ts';
import { columnsIn } from '../../algebra/walk.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { sortPage } from '../../exec/nearest/page-sort.ts';
import { SortOperator } from '../../exec/operators/sort-operator.ts';
import { approximateOrder } from '../../optimize/order-preservation.ts';
import { costUntil } from '../../optimize/cost.ts';
import { comesInOrder } from './build-window.ts';
import type { Frame } from '../frame.ts';
import { sortCost } from '../explain/explain-costs.ts';
import type { PushedReduction } from '../fragments/distribute-scan.ts';
import type { PlanNode } from '../plan-node.ts';
import { formatSortKey, markedConstant } from '../explain/format-scalar.ts';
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

/**
 * Counts, for each sort, how often its input was planned in the hope of getting ordered rows and turned out unordered.
 * The input is then planned again, including all nested sorts, so without a limit the planning work would double with
 * each level of nesting.
 */
const failedOrders = new WeakMap<SortRel, number>();
const ORDER_ATTEMPTS_MAX = 4;
/** A vector search is planned for this many rows whatever its limit, so that all of its pages have the same plan. */
const NEAREST_PLANNED_ROWS = 10;

export function buildSort(builder: PlanBuilder, rel: SortRel, needs: Needs): PlanNode {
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
  const order = { keys: rel.keys, limit: limit ?? goal?.rows };
  const isGiven = comesInOrder(rel.input, order);
  const failures = failedOrders.get(rel) ?? 0;
  const isCheaper = (): boolean => {
    const request = { columns, goal: order.limit ?? Infinity };
    const given = builder.search.ordered(rel.input, rel.keys, request);
    const best = builder.search.best(rel, request);
    return given !== undefined && costUntil(given, request.goal) <= costUntil(best, request.goal);
  };
  const mayBeOrdered = isGiven || isOverScan(rel.input) || isCheaper();
  const nearest =
    failures < ORDER_ATTEMPTS_MAX ? nearestRows(builder, rel, columns, goal) : undefined;
  if (nearest === undefined && mayBeOrdered && failures < ORDER_ATTEMPTS_MAX) {
    const known = builder.found.scans.length;
    const input = builder.buildFor(rel.input, { columns, order, limit: needs.limit, goal, cutoff });
    if (input.isOrdered) return input;
    builder.found.scans.length = known;
    failedOrders.set(rel, failures + 1);
  }
  // A limit must not be pushed below a sort.
  const all = nearest ?? builder.buildFor(rel.input, { columns, limit: Infinity, cutoff });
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
  return {
    columns: sortedColumns,
    rows: all.rows,
    isOrdered: false,
    title: 'Sort',
    cost: sortCost(limit),
    details: [
      `Sort Key: ${rel.keys.map(formatSortKey).join(', ')}`,
      ...(limit === undefined ? [] : [`First: ${markedConstant(String(limit))}`]),
    ],
    children: [all],
    open: (frame) => {
      const sortKeys = keys.map((key) => key(frame));
      const most = goal?.isExact === true ? goal.at(frame) : needs.limit;
      if (nearest !== undefined) {
        const page = { offset: goal?.offsetAt?.(frame) ?? 0, end: most };
        return sortPage(extend(nearest.open(frame), frame), sortKeys, page, frame.execution);
      }
      const pushed: PushedReduction | undefined =
        most === Infinity
          ? undefined
          : { reduction: { kind: 'first', keys: rel.keys, limit: most }, env, rows: most };
      const rows = (pushed && all.spread?.(frame, pushed)) ?? all.open(frame);
      return new SortOperator(extend(rows, frame), sortKeys, frame.execution, most);
    },
  };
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
  const known = builder.found.scans.length;
  const input = builder.buildFor(rel.input, { columns, order, limit: Infinity, goal: below });
  if (!input.isOrdered) {
    builder.found.scans.length = known;
    failedOrders.set(rel, (failedOrders.get(rel) ?? 0) + 1);
    return undefined;
  }
  const ties = hasTies ? compileSortKeys(order.keys, builder.env(input.columns)) : undefined;
  return {
    ...input,
    rows: Math.min(input.rows, goal.rows),
    spread: undefined,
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

/**
 * Returns true if the relation reads a single table. An index may then supply the order, and planning the relation
 * twice is cheap.
 */
function isOverScan(rel: Rel): boolean {
  switch (rel.kind) {
    case 'scan':
      return true;
    case 'filter':
    case 'project':
    case 'lock':
    case 'limit':
    case 'aggregate':
      return isOverScan(rel.input);
    default:
      return false;
  }
}
