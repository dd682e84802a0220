/**
 * Fetches the right-side matches for a lookup join. Point reads for several left rows are batched, and any other plan
 * is opened once per left row, with runahead. No lookup is made for a left row whose own columns rule out a match.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Frame } from '../frame.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Operator } from '../../exec/operator.ts';
import type { LookUp, Matches } from '../../exec/operators/loop-joins.ts';
import type { Row } from '../../types/datum.ts';
import type { LookUps, PlanNode } from '../plan-node.ts';
import { must } from '../../../base/assert.ts';
import { NO_STEPS } from '../../../base/steps.ts';
import { BATCH_ROWS } from '../../exec/operator.ts';
import { mayReadRemotely, runaheadIn, skipRows } from '../speculative-frames.ts';
import { identityKey } from '../../types/identity.ts';
import { LateralCache } from './lateral-cache.ts';

type Answer = () => readonly Row[];

interface LookUpOptions {
  /** Builds the right side's frame for a left row. */
  readonly frames: (row: Row, frame: Frame) => Frame;
  /** Selects the left rows that need a lookup. If undefined, all rows do. */
  readonly isAsked: ((row: Row, frame: Frame) => boolean) | undefined;
  /** True if one match is enough, as in a semi-join. */
  readonly isFirstOnly: boolean;
  /** The estimated cost of one lookup. */
  readonly cost: number;
  /** True if the matches are kept for left rows with the same outer values. */
  readonly isCached?: boolean;
}

export function lookUpIn(node: PlanNode, frame: Frame, asking: LookUpOptions): LookUp {
  const { execution } = frame;
  const { lookUps } = node;
  if (lookUps === undefined || (execution.txn ?? execution.speculation) === undefined) {
    const task = (row: Row, copy: Frame): Steps<void> =>
      asking.isAsked?.(row, copy) === false
        ? NO_STEPS
        : skipRows(node.open(asking.frames(row, copy)), asking.isFirstOnly ? 1 : BATCH_ROWS);
    return {
      kind: 'each',
      find: (row) => lookUp(node, row, asking, frame),
      runahead: (expected) => runaheadIn(frame, task, expected),
    };
  }
  return {
    kind: 'batch',
    mayBeRemote: mayReadRemotely(frame),
    find: (rows) => lookUpSome(lookUps, rows, asking, frame),
  };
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
  { frames, isAsked, cost }: LookUpOptions,
  frame: Frame,
): Steps<readonly Answer[]> {
  const asked = isAsked && rows.map((row) => isAsked(row, frame));
  const inner: Frame[] = [];
  for (let i = 0; i < rows.length; i++) {
    if (asked?.[i] !== false) inner.push(frames(must(rows[i]), frame));
  }
  const found = yield* lookUps(inner);
  frame.costBudget?.spend(found.length * cost);
  const budget = MemoryBudget.forUnspillable('lookup join', frame.execution);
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

/** The matches of a left row are streamed once this many have been collected. */
const COLLECTED_ROWS = 100;

function* lookUp(
  node: PlanNode,
  left: Row,
  { frames, isAsked, isFirstOnly, cost, isCached }: LookUpOptions,
  outer: Frame,
): Steps<Matches> {
  if (isAsked?.(left, outer) === false) return { rows: NONE, rest: undefined };
  const frame = frames(left, outer);
  const cache = isCached === true ? LateralCache.of(node, frame) : undefined;
  const key = cache === undefined ? null : identityKey(frame.outer);
  const known = cache?.get(key);
  if (known !== undefined) return { rows: known, rest: undefined };
  outer.costBudget?.spend(cost);
  const operator = node.open(frame);
  const budget = MemoryBudget.forUnspillable('lookup join', frame.execution);
  const rows: Row[] = [];
  let counted = 0;
  let rest: Operator | undefined;
  try {
    for (let b = yield* operator.next(); b !== undefined; b = yield* operator.next()) {
      if (isFirstOnly) return { rows: b, rest };
      // The newest batch is counted by the operator that made it.
      for (; counted < rows.length; counted++) budget.addRow(must(rows[counted]));
      for (const row of b) rows.push(row);
      if (rows.length < COLLECTED_ROWS) continue;
      rest = operator;
      break;
    }
  } finally {
    if (rest === undefined) operator.close();
    budget.reset();
  }
  if (rest === undefined) cache?.set(key, rows);
  return { rows, rest };
}
