/**
 * Builds WITH RECURSIVE (see `RecursionRel`). The recursive term reads the rows of the previous step, the working
 * table, through a separate plan node.
 */
import { must } from '../../../base/assert.ts';
import type { ProjectItem, RecursionRel, Rel, RelColumn, WorkingRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import type { Operator } from '../../exec/operator.ts';
import { RecursionOperator } from '../../exec/operators/recursion-operator.ts';
import { rowKeyFor } from '../../exec/row-keys.ts';
import type { RowStore } from '../../exec/spill/row-store.ts';
import { closeCachedRows } from './build-shared.ts';
import type { Frame } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import { rowsOf } from '../../optimize/cardinality.ts';

interface Builder {
  /** For each recursion id, the key under which a frame's memo holds the working table. */
  readonly found: { readonly working: Map<number, object> };
  build(rel: Rel): PlanNode;
}

export function buildRecursion(builder: Builder, rel: RecursionRel): PlanNode {
  const { name, id, isAll, columns } = rel;
  const token = {};
  builder.found.working.set(id, token);
  const start = builder.build(inOrder(rel.start, columns));
  const step = builder.build(inOrder(rel.step, columns));
  const keyOf = isAll ? undefined : rowKeyFor(columns.map((column) => column.type));
  return {
    columns: columns.map((column) => column.id),
    rows: rowsOf(rel),
    isOrdered: false,
    details: [],
    children: [start, step],
    title: `Recursive ${isAll ? 'Append' : 'Union'}`,
    open: (frame) => {
      const next = (rows: RowStore): Operator => openStep(step, frame, { token, rows });
      const recursion = { name, keyOf, start: start.open(frame), step: next };
      return new RecursionOperator(recursion, frame.execution);
    },
  };
}

export function buildWorking(builder: Builder, rel: WorkingRel): PlanNode {
  const token = must(builder.found.working.get(rel.id));
  return {
    columns: rel.columns.map((column) => column.id),
    rows: rowsOf(rel),
    isOrdered: false,
    details: [],
    children: [],
    title: `Last Rows of ${rel.name}`,
    open: ({ memo }) => (must(memo.get(token)) as RowStore).reader(),
  };
}

/** The key under which a step's memo refers to the statement's memo. */
const STATEMENT_MEMO_KEY = {};

/** Returns the statement-level memo, for values that are the same in all steps of a recursion. */
export function statementMemo({ memo }: Frame): Frame['memo'] {
  return (memo.get(STATEMENT_MEMO_KEY) as Frame['memo'] | undefined) ?? memo;
}

/**
 * Opens one step with its own memo. Cached subquery results must not outlive the step, because the next step has a
 * different working table.
 */
function openStep(
  step: PlanNode,
  frame: Frame,
  last: { readonly token: object; readonly rows: RowStore },
): Operator {
  const memo = new Map(frame.memo)
    .set(last.token, last.rows)
    .set(STATEMENT_MEMO_KEY, statementMemo(frame));
  const rows = step.open({ ...frame, memo });
  return {
    next: () => rows.next(),
    close: () => {
      rows.close();
      for (const [key] of frame.memo) memo.delete(key);
      closeCachedRows({ ...frame, memo });
    },
  };
}

function inOrder(rel: Rel, columns: readonly RelColumn[]): Rel {
  const given = outputColumns(rel);
  const items = columns.map((column, i): ProjectItem => {
    return { column, expr: columnScalar(must(given[i])) };
  });
  return { kind: 'project', input: rel, items };
}
