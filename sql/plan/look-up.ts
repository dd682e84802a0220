/**
 * Fetches the right-side matches for a lookup join. Point reads for several left rows are batched, and any other plan
 * is opened once per left row. No lookup is made for a left row whose own columns rule out a match.
 */
import type { Steps } from '../../src/base/steps.ts';
import type { Frame } from '../compile/frame.ts';
import type { MemoryPorts } from '../exec/memory-budget.ts';
import { MemoryBudget } from '../exec/memory-budget.ts';
import type { Predicate } from '../exec/operator.ts';
import type { LookUp } from '../exec/operators/loop-joins.ts';
import type { Row } from '../types/datum.ts';
import type { LookUps, PlanNode } from './plan-node.ts';
import { must } from '../../src/base/assert.ts';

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
  const { frameOf, isFirstOnly, isAsked = () => true } = asking;
  const { lookUps } = node;
  if (lookUps === undefined || execution.txn === undefined) {
    return {
      kind: 'each',
      *find(row) {
        return isAsked(row) ? yield* lookUp(node, frameOf(row), isFirstOnly) : NONE;
      },
    };
  }
  return {
    kind: 'batch',
    *find(rows) {
      const asked = rows.map(isAsked);
      const frames = rows.filter((_, i) => asked[i]).map(frameOf);
      return answers(asked, yield* lookUpSome(lookUps, frames, execution));
    },
  };
}

const NONE: readonly Row[] = [];

/**
 * Aligns the lookup results with the left rows. The batch may be incomplete, so the list ends before the first row that
 * was requested but not fetched.
 */
function answers(asked: readonly boolean[], found: readonly Answer[]): readonly Answer[] {
  const all: Answer[] = [];
  let at = 0;
  for (const isAsked of asked) {
    const answer = isAsked ? found[at++] : () => NONE;
    if (answer === undefined) break;
    all.push(answer);
  }
  return all;
}

function* lookUpSome(
  lookUps: LookUps,
  frames: readonly Frame[],
  ports: MemoryPorts,
): Steps<readonly Answer[]> {
  const found = yield* lookUps(frames);
  return found.map((make) => () => budgeted(make(), ports));
}

function budgeted(rows: readonly Row[], ports: MemoryPorts): readonly Row[] {
  const budget = MemoryBudget.forUnspillable('lookup join', ports);
  for (const row of rows) budget.addRow(row);
  budget.reset();
  return rows;
}

function* lookUp(node: PlanNode, frame: Frame, isFirstOnly: boolean): Steps<readonly Row[]> {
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
