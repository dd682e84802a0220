/**
 * Queries of WITH that run on their own, once for all who read them: see `WithRel`. Their rows belong to the execution,
 * and are made anew when the columns that they take from outside have other values.
 */
import { must } from '../../src/base/assert.ts';
import type { Rel, SharedQuery, SharedRel, WithRel } from '../algebra/rel.ts';
import type { ColumnId } from '../algebra/scalar.ts';
import { freeColumns, relsIn } from '../algebra/walk.ts';
import { MemoryBudget } from '../exec/memory-budget.ts';
import type { Steps } from '../../src/base/steps.ts';
import type { ExecPorts, Operator } from '../exec/operator.ts';
import { KeyedRows } from '../exec/operators/keyed-rows.ts';
import { ProjectOperator } from '../exec/operators/row-operators.ts';
import { SharedRows } from '../exec/operators/shared-rows.ts';
import type { Subplan } from './build-subquery.ts';
import { RowKeySet } from '../exec/spill/row-key-set.ts';
import { subplanFrames } from './build-subquery.ts';
import type { Frame } from '../compile/frame.ts';
import { NO_ROW, txnOf } from '../compile/frame.ts';
import type { PlanNode } from './plan-node.ts';
import type { ChangesTogether } from './statement-planner.ts';
import type { RowEnv } from '../compile/row-env.ts';
import type { IdentityKey } from '../types/identity.ts';
import { identityKey } from '../types/identity.ts';

export interface SharedPlan extends Subplan {
  readonly name: string;
  /** Where the query's columns are in the rows of its node. */
  readonly slots: readonly number[];
  readonly isChange: boolean;
  /** It may be made anew within a statement. */
  readonly isVarying: boolean;
}

interface Builder {
  readonly found: { readonly shared: Map<number, SharedPlan> };
  subplan(rel: Rel, columns: ReadonlySet<ColumnId>): Subplan;
  env(columns: readonly ColumnId[]): RowEnv;
}

export function buildWith(
  builder: Builder,
  rel: WithRel,
  build: (input: Rel) => PlanNode,
): PlanNode {
  const plans = rel.queries.map((query) => {
    const plan = sharedPlan(builder, query);
    builder.found.shared.set(query.id, plan);
    return plan;
  });
  const node = build(rel.input);
  const shown = plans.map(({ name, node: plan }) => ({ plan, cte: name, isRepeated: false }));
  const subplans = [...shown, ...(node.subplans ?? [])];
  if (!plans.some(({ isChange }) => isChange)) return { ...node, subplans };
  return { ...node, subplans, point: undefined, lookUps: undefined };
}

/** Whether its rows are made of something that is not the same throughout a statement. */
export function isVarying(rel: Rel, { shared }: Builder['found']): boolean {
  if (freeColumns(rel).size > 0) return true;
  const parts = relsIn(rel);
  return parts.some((part) => {
    if (part.kind === 'shared') return shared.get(part.id)?.isVarying === true;
    if (part.kind !== 'working') return false;
    return !parts.some((other) => other.kind === 'recursion' && other.id === part.id);
  });
}

function sharedPlan(builder: Builder, { name, rel, columns }: SharedQuery): SharedPlan {
  const plan = builder.subplan(rel, new Set(columns.map((column) => column.id)));
  return {
    ...plan,
    name,
    isChange: rel.kind === 'change',
    isVarying: isVarying(rel, builder.found),
    slots: columns.map((column) => must(plan.env.slotOf(column.id))),
  };
}

export function buildShared(builder: Builder, rel: SharedRel): PlanNode {
  const plan = must(builder.found.shared.get(rel.id));
  // NB: so that whatever this relation is part of depends on the query's outer columns too.
  const frameFor = subplanFrames(plan, builder.env([]));
  return {
    columns: rel.columns.map((column) => column.id),
    rows: plan.node.rows,
    isOrdered: false,
    details: [],
    children: [],
    title: `CTE Scan on ${rel.name}`,
    open: (frame) => {
      const inner = frameFor(NO_ROW, frame);
      return sharedRows(plan, inner, identityKey(inner.outer)).reader();
    },
  };
}

/** What an execution has of a shared query: its rows for the outer values that it has been read with last. */
class Shared {
  readonly key: IdentityKey;
  readonly rows: SharedRows;

  constructor(key: IdentityKey, rows: SharedRows) {
    this.key = key;
    this.rows = rows;
  }
}

function sharedRows(plan: SharedPlan, frame: Frame, key: IdentityKey): SharedRows {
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
 * Does all that a statement with changes in its WITH does. Who reads the rows of a change runs it; those that nobody has
 * read come at the end, the last one first, as in Postgres: it may read those before it.
 */
export function* runTogether<T>(
  plans: Iterable<SharedPlan>,
  frame: Frame,
  run: () => Steps<T>,
): Steps<T> {
  const together: ChangesTogether = { written: new RowKeySet(txnOf(frame)), references: undefined };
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

/** All rows, which are made now and kept until they are fetched. */
export function* madeRows(open: () => Operator, ports: ExecPorts): Steps<Operator> {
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

/** The same node, whose end is that of what it keeps too: there may be more rows than anyone has read. */
export function closingKept(node: PlanNode): PlanNode {
  return {
    ...node,
    open: (frame) => {
      const rows = node.open(frame);
      return {
        next: () => rows.next(),
        close: () => {
          rows.close();
          closeKept(frame);
        },
      };
    },
  };
}

export function closeKept({ memo }: Frame): void {
  for (const kept of memo.values()) {
    if (kept instanceof Shared) kept.rows.close();
    if (kept instanceof KeyedRows) kept.close();
    if (kept instanceof MemoryBudget) kept.reset();
  }
}
