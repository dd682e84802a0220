/** Lets `quorate/testing` see what each transaction reads, locks and writes. A server has no observer. */
import type { Execution } from '../../plan/execution.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import type { SessionContext } from '../state/session-context.ts';

/** A statement of a routine, within the text that it was parsed from. */
export interface NestedText {
  readonly text: string;
  readonly parsed: ParsedStatement;
}

export interface TransactionObserver {
  /** While this is true, no statement runs as a row program, because those bypass `onPlan`. */
  readonly isOn: boolean;
  /** Called again without `onEnd` if a block is replaced, as for a retry. */
  onBegin(ctx: SessionContext): void;
  /** Called before a plan is opened. It may replace `execution.txn`, and set `execution.onScan`. */
  onPlan(
    ctx: SessionContext,
    plan: Plan,
    execution: Execution,
    nested: NestedText | undefined,
  ): void;
  onEnd(ctx: SessionContext, isCommitted: boolean): void;
}
