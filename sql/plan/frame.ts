/** The frame (sql/compile/frame.ts) in which plan nodes run. */
import type { RowLocker } from '../exec/operators/lock-operators.ts';
import type { CandidateReads } from '../../base/kv/candidate-reads.ts';
import type { KvTxn, LockOptions } from '../../base/kv/kv-txn.ts';
import type { LockTarget } from '../algebra/rel.ts';
import type { ColumnId } from '../algebra/scalar.ts';
import { type ScalarFrame, LazyMemo } from '../compile/frame.ts';
import { NO_MEMO, NO_ROW } from '../compile/frame.ts';
import { internalError } from '../errors/sql-error.ts';
import type { ChangeReader } from '../exec/operators/change-operator.ts';
import type { CostBudget } from '../exec/operators/first-rows-operator.ts';
import type { Row } from '../types/datum.ts';
import type { Execution } from './execution.ts';
import type { JoinValues } from './filters/join-values.ts';

/** Every frame has all properties, because V8 is 25 times slower at adding one to a copy than at replacing one. */
export interface Frame extends ScalarFrame {
  readonly execution: Execution;
  /** For a data-modifying CTE, the statement that reads its rows. */
  readonly reader: ChangeReader | undefined;
  /** Set for the nodes below a sort with a limit. */
  readonly cutoff: Cutoff | undefined;
  /** Set in a plan that is replaced if it costs too much. Scans and lookup joins charge their work to it. */
  readonly costBudget: CostBudget | undefined;
  /** The values of the joins above that narrow the reads of scans below. */
  readonly joinValues: readonly JoinValues[] | undefined;
  /** Set for the nodes below SKIP LOCKED. `keyColumns` identifies the scans whose rows may be skipped. */
  readonly skipping:
    | { readonly keyColumns: readonly ColumnId[]; readonly reads: CandidateReads }
    | undefined;
}

/** The cutoff of one execution of a sort (filters/cutoff.ts). */
export interface Cutoff {
  /** Identifies the sort. */
  readonly sort: object;
  /** The values of the sort keys. They are set at most once. */
  last: Row | undefined;
}

/** Returns where the scan with this key column records its reads, if it finds candidates for SKIP LOCKED. */
export function candidatesOf({ skipping }: Frame, keyColumn: ColumnId): CandidateReads | undefined {
  return skipping?.keyColumns.includes(keyColumn) === true ? skipping.reads : undefined;
}

export function txnOf({ execution }: Frame): KvTxn {
  if (execution.txn === undefined) throw internalError('cannot modify rows without a transaction');
  return execution.txn;
}

export function lockerOf(frame: Frame): RowLocker {
  return frame.execution.locker ?? txnOf(frame);
}

export function lockOptionsOf(
  target: LockTarget,
  { execution }: Frame,
  isTentative = false,
): LockOptions {
  const { strength, wait, isImplicit } = target;
  const { timeoutMs } = execution.lock;
  return { strength, wait, timeoutMs, isImplicit, isClause: isImplicit !== true, isTentative };
}

/** Returns the frame for a row program, which has no subqueries and so needs no memo. */
export function programFrame(execution: Execution): Frame {
  return newFrame(execution, execution.parameters, execution.evalContext, NO_ROW, NO_MEMO);
}

export function rootFrame(execution: Execution): Frame {
  return newFrame(execution, execution.parameters, execution.evalContext, NO_ROW, new LazyMemo());
}

/** Returns the frame for a subquery, which the plan nodes above it do not affect. */
export function subqueryFrame({ execution, parameters, ctx, memo }: Frame, outer: Row): Frame {
  return newFrame(execution, parameters, ctx, outer, memo);
}

function newFrame(
  execution: Execution,
  parameters: Frame['parameters'],
  ctx: Frame['ctx'],
  outer: Frame['outer'],
  memo: Frame['memo'],
): Frame {
  return {
    execution,
    parameters,
    ctx,
    outer,
    memo,
    reader: undefined,
    cutoff: undefined,
    costBudget: undefined,
    joinValues: undefined,
    skipping: undefined,
  };
}
