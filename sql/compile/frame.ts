/**
 * The runtime state that compiled expressions and plan nodes see. Each execution has one frame. A further frame is
 * created each time a subquery or the right side of a lateral join is opened, and holds the correlated column values in
 * `outer`.
 */
import type { KvTxn, LockOptions } from '../../src/base/kv/kv-client.ts';
import type { LockTarget } from '../algebra/rel.ts';
import { internalError } from '../errors/sql-error.ts';
import type { ChangeReader } from '../exec/operators/change-operator.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { Execution } from '../plan/statement-planner.ts';
import type { Cutoff } from '../plan/filters/cutoff.ts';

export interface Frame {
  readonly execution: Execution;
  readonly parameters: readonly Datum[];
  readonly ctx: EvalContext;
  readonly outer: readonly Datum[];
  /** Cached results of subqueries and invariant expressions. All frames of an execution share it. */
  readonly memo: Map<object, unknown>;
  /** For a data-modifying CTE, the statement that reads its rows. */
  readonly reader?: ChangeReader;
  /** Set for the nodes below a sort with a limit. */
  readonly cutoff?: Cutoff;
}

/** A compiled expression. The row must have the slot layout of the plan node that it was compiled for. */
export type Compiled = (row: Row, frame: Frame) => Datum;

export const NO_ROW: Row = [];

export function txnOf({ execution }: Frame): KvTxn {
  if (execution.txn === undefined) throw internalError('cannot modify rows without a transaction');
  return execution.txn;
}

export function lockOptionsOf(target: LockTarget, { execution }: Frame): LockOptions {
  const { strength, wait } = target;
  return { strength, wait, timeoutMs: execution.lock.timeoutMs };
}

/** Returns the frame for a point plan, which has no subqueries and so needs no memo. */
export function pointFrame(execution: Execution): Frame {
  const { parameters, evalContext } = execution;
  return { execution, parameters, ctx: evalContext, outer: NO_ROW, memo: NO_MEMO };
}

const NO_MEMO = new Map<object, unknown>();

/**
 * Returns false for point plans and for expressions that are evaluated outside a plan. Their memo outlives the
 * parameters, so it must not cache values.
 */
export function hasOwnMemo({ memo, execution }: Frame): boolean {
  return memo !== NO_MEMO && (execution as Execution | undefined) !== undefined;
}

export function rootFrame(execution: Execution): Frame {
  const { parameters, evalContext } = execution;
  return { execution, parameters, ctx: evalContext, outer: NO_ROW, memo: new Map() };
}
