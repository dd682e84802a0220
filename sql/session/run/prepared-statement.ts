/** A prepared statement, from a Parse message or from PREPARE. */
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { type PlanKey, type ReadyPlan, isReady } from './plan-cache.ts';
import type { PreparedDescription } from '../session-api.ts';
import type { Settings } from '../settings/settings.ts';
import { type BoundParameters, fit } from './bound-parameters.ts';

export interface PreparedStatement {
  readonly text: string;
  /** The SQL text of the PREPARE command. Undefined if the statement came from a Parse message. */
  readonly source?: string;
  /** Undefined if the text is empty. */
  readonly parsed: ParsedStatement | undefined;
  /** The parameter types in the Parse message. Set only for the unnamed statement. */
  readonly typeOids?: readonly number[] | undefined;
  /** The types that the client declared. `keepingTypes` replaces them after a schema change. */
  declaredTypes: readonly (SqlType | undefined)[];
  /** Parameter types and result columns, cached when the statement is first described. */
  description: PreparedDescription | undefined;
  /** The plan that the statement last ran with. */
  ready?: ReadyPlan | undefined;
  /** The plan cache key, maintained by planned-runner.ts. */
  key?: PlanKey | undefined;
}

/** The description of a statement without parameters or result columns. */
export const NO_DESCRIPTION: PreparedDescription = {
  parameterTypes: [],
  columns: undefined,
  madeAt: undefined,
};

/** Returns the plan that the statement last ran with, if it is still valid and can take these values (TXN-28). */
export function readyPlanFor(
  { ready }: PreparedStatement,
  { types, atPresentTime }: Pick<BoundParameters, 'types' | 'atPresentTime'>,
  settings: Settings,
): ReadyPlan | undefined {
  if (ready === undefined || !isReady(ready, settings)) return undefined;
  const planned = ready.known.plan.parameterTypes;
  const isUsable = types === planned || fit(types, planned);
  return isUsable && atPresentTime === undefined ? ready : undefined;
}
