/**
 * A function of the `coord` extension. It is an ordinary routine in the catalog, so named arguments, defaults and the
 * EXECUTE privilege work as for any other. Its language is `internal`, and its body is the symbol of the
 * implementation.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { ReplayRule } from '../../functions/replay-rules.ts';

export interface CoordFunction {
  /** Databases store this name, so it must never change. */
  readonly symbol: string;
  /** The text of CREATE FUNCTION from the unqualified name on, such as `next(name text) RETURNS bigint STRICT`. */
  readonly declaration: string;
  readonly rule: ReplayRule;
  /**
   * True if a call does not check the routine's schema fence, which saves a request. A node that has missed a cache
   * invalidation may then still run the function briefly after REVOKE EXECUTE or DROP EXTENSION.
   */
  readonly isUnfenced?: boolean;
  /**
   * Runs in the session's transaction block, with the values of the input parameters. A function that returns a set
   * returns an array of its rows (`listArray`).
   */
  readonly run: (ctx: SessionContext, args: readonly Datum[], site: CallSite) => Steps<Datum>;
}

export interface CallSite {
  readonly routine: RoutineDescriptor;
  /** The types of the parameters. A parameter that is declared `"any"` has the type of its argument. */
  readonly types: readonly SqlType[];
  /** Set if the call is part of a query with AS OF SYSTEM TIME. */
  readonly pastTs: Timestamp | undefined;
}
