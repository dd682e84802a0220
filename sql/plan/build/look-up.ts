/**
 * Fetches the right-side matches for a lookup join. Point reads for several left rows are batched, and any other plan
 * is opened once per left row. No lookup is made for a left row whose own columns rule out a match.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Frame } from '../frame.ts';
import type { MemoryPorts } from '../../exec/memory-budget.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Predicate } from '../../compile/row-env.ts';
import type { LookUp } from '../../exec/operators/loop-joins.ts';
import type { Row } from '../../types/datum.ts';
import type { LookUps, PlanNode } from '../plan-node.ts';
import { must } from '../../../base/assert.ts';

type Answer = () => readonly Row[];

interface LookUpOptions {
  /** Builds the right side's frame for a left row. */
  readonly frameOf: (row: Row) => Frame;
  /** Selects the left rows that need a lookup. If undefined, all rows do. */
  readonly isAsked: Predicate | undefined;
  /** True if one match is enough, as in a semi-join. */
  readonly isFirstOnly: boolean;
}

export function lookUpIn(node: PlanNode, { execution }: Frame, asking: LookUpOptions): LookUp {
  const { lookUps } = node;
  if (lookUps === undefined || execution.txn === undefined) {
    return { kind: 'each', find: (row) => lookUp(node, row, asking) };
  }
  return { kind: 'batch', find: (rows) => lookUpSome(lookUps, rows, asking, execution) };
}

const NONE: readonly Row[] = [];
const noMatch: Answer = () => NONE;

/**
 * Returns one answer per left row. The batch may be incomplete, so the list ends before the first row that was
 * requested but not fetched.
 */
function* lookUpSome(
  lookUps: LookUps,
  rows: readonly Row[],
  { frameOf, isAsked }: LookUpOptions,
  ports: MemoryPorts,
): Steps<readonly Answer[]> {
  const asked = isAsked && rows.map(isAsked);
  const frames: Frame[] = [];
  for (let i = 0; i < rows.length; i++) {
    if (asked?.[i] !== false) frames.push(frameOf(must(rows[i])));
  }
  const found = yield* lookUps(frames);
  const budget = MemoryBudget.forUnspillable('lookup join', ports);
  const answers: Answer[] = [];
  for (let i = 0, at = 0; i < rows.length; i++) {
    const make = asked?.[i] === false ? noMatch : found[at++];
    if (make === undefined) break;
    answers.push(() => budgeted(make(), budget));
  }
  return answers;
}

function budgeted(rows: readonly Row[], budget: MemoryBudget): readonly Row[] {
  for (const row of rows) budget.addRow(row);
  budget.reset();
  return rows;
}

function* lookUp(
  node: PlanNode,
  left: Row,
  { frameOf, isAsked, isFirstOnly }: LookUpOptions,
): Steps<readonly Row[]> {
  if (isAsked?.(left) === false) return NONE;
  const frame = frameOf(left);
  const operator = node.open(frame);
  const budget = MemoryBudget.forUnspillable('lookup join', frame.execution);
  const rows: Row[] = [];
  let counted = 0;
  try {
    for (let b = yield* operator.next(); b !== undefined; b = yield* operator.next()) {
      if (isFirstOnly) return b;
      // The newest batch is counted by the operator that made it.
      for (; counted < rows.length; counted++) budget.addRow(must(rows[counted]));
      for (const row of b) rows.push(row);
    }
  } finally {
    operator.close();
    budget.reset();
  }
  return rows;
}
