/** A prepared statement, from a Parse message or from PREPARE. */
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { PlanKey, ReadyPlan } from './plan-cache.ts';
import type { PreparedDescription } from '../session-api.ts';

export interface PreparedStatement {
  readonly text: string;
  /** The SQL text of the PREPARE command. Undefined if the statement came from a Parse message. */
  readonly source?: string;
  /** Undefined if the text is empty. */
  readonly parsed: ParsedStatement | undefined;
  /** The parameter types in the Parse message. Set only for the unnamed statement. */
  readonly typeOids?: readonly number[] | undefined;
  readonly declaredTypes: readonly (SqlType | undefined)[];
  /** Parameter types and result columns, cached when the statement is first described. */
  description: PreparedDescription | undefined;
  /** The plan that the statement last ran with. */
  ready?: ReadyPlan | undefined;
  /** The plan cache key, maintained by planned-runner.ts. */
  key?: PlanKey | undefined;
}
