/** A statement to run, and the circumstances in which it runs. */
import type { BoundParameters } from './bound-parameters.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Portal } from './portal.ts';
import type { PreparedStatement } from './prepared-statement.ts';
import type { ResultSink } from '../session-api.ts';
import type { Variables } from '../../binder/variables.ts';

export interface Job {
  readonly text: string;
  readonly parsed: ParsedStatement;
  readonly parameters: BoundParameters;
  readonly prepared?: PreparedStatement;
  readonly portal?: Portal;
  /** Variables of the routine that contains the statement. */
  readonly variables?: Variables;
  /** For DECLARE CURSOR in a routine that caches the plan of the query. It is called once for each attempt. */
  readonly cursorPlan?: (() => Steps<Plan>) | undefined;
}

export interface RunMode {
  readonly sink: ResultSink;
  /** Row limit. 0 means no limit. */
  readonly maxRows: number;
  /** True for the last statement of a Query message or before a Sync. An implicit transaction ends with it. */
  readonly isLast: boolean;
  /** True if the statement is both the first and the last. Outside a transaction block, it runs in autocommit mode. */
  readonly isAlone: boolean;
}
