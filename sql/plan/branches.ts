/**
 * Opens the branches of an append or merge with runahead: partitions, the inputs of a UNION, or the index scans of an OR.
 * While one branch waits for another node, the first rows of the later ones are prefetched.
 */
import type { Batch, Operator } from '../exec/operator.ts';
import { BATCH_ROWS, Yielder, visitRows } from '../exec/operator.ts';
import { CoalesceOperator } from '../exec/operators/coalesce-operator.ts';
import type { Steps } from '../../base/steps.ts';
import type { Frame } from './frame.ts';
import type { PlanNode } from './plan-node.ts';
import type { RowGoal } from './row-goal.ts';
import { mayReadRemotely, runaheadIn, skipRows } from './speculative-frames.ts';
import { AppendOperator } from '../exec/operators/row-operators.ts';
import { wait } from '../../base/steps.ts';
import type { SortKey } from '../exec/key-order.ts';
import { TableMergeAppendOperator } from '../exec/operators/append-operators.ts';

type Branch = Pick<PlanNode, 'open'>;

/** Returns a function for each branch that opens it. They must be in the order in which they are first read. */
export type OpenersOf = (branches: readonly Branch[]) => (() => Operator)[];

interface BranchOptions {
  readonly goal?: RowGoal | undefined;
  /** True if every branch is read, whatever the goal. */
  readonly isMerged?: boolean;
  /** True if no branch has a side effect, so that their batches may be combined. */
  readonly isPure?: boolean;
}

export function openBranches(
  frame: Frame,
  { goal, isMerged, isPure }: BranchOptions,
  combine: (openersOf: OpenersOf) => Operator,
): Operator {
  const { execution } = frame;
  if (!mayReadRemotely(frame))
    return combine((branches) => branches.map((branch) => () => branch.open(frame)));
  const rows = goal?.at(frame) ?? Infinity;
  const runahead = runaheadIn(
    frame,
    (branch: Branch, copy) => skipRows(branch.open(copy), Math.min(rows, BATCH_ROWS.value)),
    isMerged === true ? Infinity : rows,
  );
  const yielder = new Yielder(execution);
  const all = combine((branches) =>
    branches.map((branch, at) => (): Operator => {
      const input = branch.open(frame);
      return {
        next: (): Steps<Batch | undefined> => runahead.during(input.next(), branches, at),
        visit: (visit, first) =>
          runahead.during(visitRows(input, visit, yielder, first), branches, at),
        close: () => input.close(),
      };
    }),
  );
  const output = isPure === true ? new CoalesceOperator(all, execution, rows) : all;
  return {
    next: () => output.next(),
    visit: (visit, first) => visitRows(output, visit, yielder, first),
    close: () => {
      output.close();
      runahead.close();
    },
  };
}

/** Returns the rows of one branch after another. */
export function appendBranches(
  branches: readonly Branch[],
  frame: Frame,
  options: BranchOptions = {},
): Operator {
  return openBranches(
    frame,
    options,
    (openersOf) => new AppendOperator(openersOf(branches).map((open) => open())),
  );
}

/** Merges branches that are all in the order of `keys`. `goal` is that of each branch. */
export function mergeBranches(
  branches: readonly Branch[],
  keys: readonly SortKey[],
  frame: Frame,
  goal: RowGoal | undefined,
): Operator {
  return openBranches(
    frame,
    { goal, isMerged: true },
    (openersOf) => new TableMergeAppendOperator(() => wait(openersOf(branches)), keys),
  );
}
