/**
 * Runs parts of a plan as runahead tasks (sql/exec/runahead.ts). A task's frame has no transaction, no session and its
 * own memo. Whatever could have a side effect, such as a lock, a routine or `nextval`, therefore throws and ends the
 * task.
 */
import type { Steps } from '../../base/steps.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { columnsIn, someScalar } from '../algebra/walk.ts';
import type { Compiled } from '../compile/frame.ts';
import type { RelatedTables } from '../exec/constraints/referential-ports.ts';
import { evaluating } from '../exec/evaluation-wait.ts';
import type { Operator } from '../exec/operator.ts';
import { Runahead, prefetcherOf } from '../exec/runahead.ts';
import type { Speculation } from '../exec/speculation.ts';
import { abandonTask } from '../exec/speculation.ts';
import type { Row } from '../types/datum.ts';
import type { Execution } from './execution.ts';
import { keepNoVersions } from './execution.ts';
import type { Frame } from './frame.ts';
import { rootFrame } from './frame.ts';

const NO_KV: Execution['kv'] = {
  latestGet: abandonTask,
  latestScan: abandonTask,
  largeValues: abandonTask,
  keepVersions: keepNoVersions,
  uniqueInt: abandonTask,
};

/** Only writes use the other members, and they fail earlier for lack of a transaction. */
const UNCOUNTED: Pick<RelatedTables, 'countReads' | 'countScans'> = {
  countReads: () => undefined,
  countScans: () => undefined,
};

export function speculativeExecution(
  { execution, memo, ctx }: Frame,
  speculation: Speculation,
  locker?: Execution['locker'],
): Execution {
  if (execution.speculation === speculation && locker === undefined) return execution;
  const { signal, slice, workMemBytes, memory, pause } = speculation.ports;
  return {
    signal,
    slice,
    workMemBytes,
    memory,
    pause,
    speculation,
    locker,
    kv: NO_KV,
    txn: undefined,
    reads: speculation.prefetch.reads,
    realMemo: memo,
    needsExactReads: execution.needsExactReads,
    present: execution.present && abandonTask,
    openSystemRows: abandonTask,
    parameters: execution.parameters,
    evalContext: ctx.forSpeculation?.() ?? abandonTask(),
    lock: execution.lock,
    isInBlock: false,
    isOneOfMany: false,
    related: UNCOUNTED as RelatedTables,
  };
}

export function mayReadRemotely({ execution }: Frame): boolean {
  return (execution.speculation ?? prefetcherOf(execution.reads ?? execution.txn)) !== undefined;
}

/** Returns the runahead of a loop in `frame`. Each task gets a speculative copy of that frame. */
export function runaheadIn<Item>(
  frame: Frame,
  task: (item: Item, copy: Frame) => Steps<unknown>,
  expected?: number,
): Runahead<Item> {
  const { execution, parameters, outer } = frame;
  let shared: Execution | undefined;
  const inCopy = (item: Item, speculation: Speculation): Steps<unknown> => {
    if (shared?.speculation !== speculation) shared = speculativeExecution(frame, speculation);
    return task(item, { ...rootFrame(shared), parameters, outer });
  };
  return new Runahead(execution.reads ?? execution.txn, execution, inCopy, expected);
}

export function hasCorrelatedSubquery(scalar: Scalar): boolean {
  return someScalar(scalar, (part) => part.kind === 'subquery' && columnsIn(part).size > 0);
}

/** Returns the runahead of a loop that evaluates these expressions, which have correlated subqueries, for each row. */
export function subqueryRunahead(
  expressions: readonly Compiled[],
  frame: Frame,
): Runahead<Row> | undefined {
  if (expressions.length === 0) return undefined;
  return runaheadIn(frame, (row: Row, copy) => evaluateAll(expressions, row, copy));
}

function* evaluateAll(expressions: readonly Compiled[], row: Row, frame: Frame): Steps<void> {
  for (const expression of expressions) yield* evaluating(() => expression(row, frame));
}

/** Reads at least `count` rows if there are that many, and closes the operator. */
export function* skipRows(operator: Operator, count: number): Steps<void> {
  try {
    for (let left = count; left > 0;) left -= (yield* operator.next())?.length ?? left;
  } finally {
    operator.close();
  }
}
