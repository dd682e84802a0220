/**
 * Builds materialized WITH queries, which run once for all their readers (see `WithRel`). Their rows belong to the
 * execution, and are recomputed when the outer columns that they reference change.
 */
import { must } from '../../../base/assert.ts';
import type { Rel, SharedQuery, SharedRel, WithRel } from '../../algebra/rel.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import { freeColumns, relsIn } from '../../algebra/walk.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Steps } from '../../../base/steps.ts';
import type { ExecPorts, Operator } from '../../exec/operator.ts';
import { KeyedRows } from '../../exec/operators/keyed-rows.ts';
import { ProjectOperator } from '../../exec/operators/row-operators.ts';
import { SharedRows } from '../../exec/operators/shared-rows.ts';
import type { RequestedOrder } from '../../optimize/access-path.ts';
import { rowsOf } from '../../optimize/cardinality.ts';
import { partlyReadWithEffects } from '../../optimize/order/side-effects.ts';
import { FIRST_ROW, type RowGoal } from '../row-goal.ts';
import { hasSharedOrder } from '../../optimize/order/sort-orders.ts';
import type { Subplan } from './build-subquery.ts';
import { RowKeySet } from '../../exec/spill/row-key-set.ts';
import { subplanFrames } from './build-subquery.ts';
import type { Frame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { txnOf } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import type { SharedChangeState } from '../execution.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import type { IdentityKey } from '../../types/identity.ts';
import { identityKey } from '../../types/identity.ts';
import { abandonTask } from '../../exec/speculation.ts';

export interface SharedPlan extends Subplan {
  readonly name: string;
  readonly query: SharedQuery;
  /** The slot of each of the query's columns in the rows of its plan node. */
  readonly slots: readonly number[];
  readonly isChange: boolean;
  /** True if the query may be recomputed during a statement. */
  readonly isVarying: boolean;
}

interface Builder {
  readonly found: { readonly shared: Map<number, SharedPlan> };
  subplan(rel: Rel, columns: ReadonlySet<ColumnId>, goal?: RowGoal): Subplan;
  env(columns: readonly ColumnId[]): RowEnv;
}

export function buildWith(
  builder: Builder,
  rel: WithRel,
  goal: RowGoal | undefined,
  build: (input: Rel) => PlanNode,
): PlanNode {
  const paced = partlyReadWithEffects(rel, goal !== undefined);
  const plans = rel.queries.map((query) => {
    const plan = sharedPlan(builder, query, paced.includes(query));
    builder.found.shared.set(query.id, plan);
    return plan;
  });
  const node = build(rel.input);
  const shown = plans.map(({ name, node: plan }) => ({ plan, cte: name, isRepeated: false }));
  const subplans = [...shown, ...(node.subplans ?? [])];
  if (!plans.some(({ isChange }) => isChange)) return { ...node, subplans };
  return { ...node, subplans, lookUps: undefined };
}

/**
 * Checks whether the relation's rows can change during a statement, because it depends on outer columns or on a
 * recursion's working table.
 */
export function isVarying(rel: Rel, { shared }: Builder['found']): boolean {
  if (freeColumns(rel).size > 0) return true;
  const parts = relsIn(rel);
  return parts.some((part) => {
    if (part.kind === 'shared') return shared.get(part.id)?.isVarying === true;
    if (part.kind !== 'working') return false;
    return !parts.some((other) => other.kind === 'recursion' && other.id === part.id);
  });
}

/** A query that `isPaced` is planned for all its rows, but computes them only as they are read. */
function sharedPlan(builder: Builder, query: SharedQuery, isPaced: boolean): SharedPlan {
  const { name, rel, columns } = query;
  const goal = isPaced ? { ...FIRST_ROW, rows: Math.max(1, rowsOf(rel)) } : undefined;
  const plan = builder.subplan(rel, new Set(columns.map((column) => column.id)), goal);
  return {
    ...plan,
    name,
    query,
    isChange: rel.kind === 'change',
    isVarying: isVarying(rel, builder.found),
    slots: columns.map((column) => must(plan.env.slotOf(column.id))),
  };
}

export function buildShared(
  builder: Builder,
  rel: SharedRel,
  order: RequestedOrder | undefined,
): PlanNode {
  const plan = must(builder.found.shared.get(rel.id));
  // Compiling the query's outer columns here makes the enclosing subplan depend on them too.
  const frameFor = subplanFrames(plan, builder.env([]));
  return {
    columns: rel.columns.map((column) => column.id),
    rows: plan.node.rows,
    isOrdered: order !== undefined && hasSharedOrder(rel, plan.query, order.keys),
    details: [],
    children: [],
    title: `CTE Scan on ${rel.name}`,
    open: (frame) => {
      const inner = frameFor(NO_ROW, frame);
      return sharedRows(plan, inner, identityKey(inner.outer)).reader();
    },
  };
}

/** The materialized rows of a WITH query, for the outer values with which it was last read. */
class Shared {
  readonly key: IdentityKey;
  readonly rows: SharedRows;

  constructor(key: IdentityKey, rows: SharedRows) {
    this.key = key;
    this.rows = rows;
  }
}

function sharedRows(plan: SharedPlan, frame: Frame, key: IdentityKey): SharedRows {
  // Every runahead task would compute these rows again.
  if (frame.execution.speculation !== undefined && frame.outer.length === 0) abandonTask();
  const known = frame.memo.get(plan);
  if (known instanceof Shared) {
    if (Object.is(known.key, key)) return known.rows;
    known.rows.close();
  }
  const rows = new SharedRows(`WITH query "${plan.name}"`, inOrder(plan, frame), frame.execution);
  frame.memo.set(plan, new Shared(key, rows));
  return rows;
}

/**
 * Runs a statement that has data-modifying WITH queries. Each of them runs when its rows are read. Any that remain
 * unread run at the end. As in PostgreSQL, the last one runs first, because it may read the earlier ones.
 */
export function* runWithModifyingCtes<T>(
  plans: Iterable<SharedPlan>,
  frame: Frame,
  run: () => Steps<T>,
): Steps<T> {
  const together: SharedChangeState = {
    written: new RowKeySet(txnOf(frame)),
    references: undefined,
  };
  frame.execution.together = together;
  frame.execution.memory?.closedAtEnd.add(together.written);
  const result = yield* run();
  const changes = [...plans].filter(({ isChange }) => isChange).reverse();
  for (const plan of changes) {
    const inner = { ...frame, outer: NO_ROW };
    const rows = sharedRows(plan, inner, identityKey(NO_ROW)).reader();
    while ((yield* rows.next()) !== undefined);
  }
  yield* together.references?.finish() ?? [];
  return result;
}

/** Computes all rows now, and returns an operator that reads them from a buffer. */
export function* materializeRows(open: () => Operator, ports: ExecPorts): Steps<Operator> {
  const rows = new SharedRows('SELECT', open(), ports);
  const close = (): void => rows.close();
  try {
    const first = rows.reader();
    while ((yield* first.next()) !== undefined);
    const reader = rows.reader();
    return { next: () => reader.next(), close };
  } catch (error) {
    close();
    throw error;
  }
}

function inOrder({ node, slots }: SharedPlan, frame: Frame): Operator {
  const rows = node.open(frame);
  const isSame = slots.length === node.columns.length && slots.every((slot, i) => slot === i);
  if (isSame) return rows;
  return new ProjectOperator(
    rows,
    slots.map((slot) => (row) => row[slot] ?? null),
    'never',
  );
}

/**
 * Wraps a node so that closing it also releases the frame's cached rows. Their sources may still be open if not all
 * rows were read.
 */
export function withCacheCleanup(node: PlanNode): PlanNode {
  return {
    ...node,
    open: (frame) => {
      const rows = node.open(frame);
      return {
        next: () => rows.next(),
        close: () => {
          rows.close();
          closeCachedRows(frame);
        },
      };
    },
  };
}

export function closeCachedRows({ memo }: Frame): void {
  if (memo.size === 0) return;
  for (const [, kept] of memo) {
    if (kept instanceof Shared) kept.rows.close();
    if (kept instanceof KeyedRows) kept.close();
    if (kept instanceof MemoryBudget) kept.reset();
  }
}
