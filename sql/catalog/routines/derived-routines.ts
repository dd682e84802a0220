/**
 * User-defined aggregates, operators and casts, which are all defined in terms of functions. Each is stored as a
 * routine without a body, so names, overloading, ownership and dependencies work as they do for functions. A cast has
 * its source and target types as parameters (see `CAST_NAME`).
 */
import type { CastContext } from '../../types/casts/casts.ts';
import type { SqlType } from '../../types/sql-type.ts';

/** A function that implements an aggregate, operator or cast. */
export interface Callee {
  readonly oid: number;
  /** The function's name. Set only for built-in functions. */
  readonly name?: string | undefined;
  readonly isStrict: boolean;
}

export interface AggregateDefinition {
  readonly step: Callee;
  readonly stateType: SqlType;
  /** The initial state as text (INITCOND). If absent, the initial state is NULL. */
  readonly initial?: string | undefined;
  readonly final?: Callee | undefined;
  /** FINALFUNC_EXTRA: `final` also receives a NULL for each argument of the aggregate. */
  readonly isFinalExtra: boolean;
}

/** The definition of an aggregate, operator or cast. At most one field is set. */
export interface Derivation {
  readonly aggregate?: AggregateDefinition | undefined;
  readonly operator?: Callee | undefined;
  /** A cast without a function (`by`) converts through the value's text form. */
  readonly cast?: { readonly context: CastContext; readonly by?: Callee | undefined } | undefined;
}

/** Returns the ids of the user-defined functions that an aggregate, operator or cast calls. */
export function calleeIds({ aggregate, operator, cast }: Derivation): readonly number[] {
  const all = [aggregate?.step, aggregate?.final, operator, cast?.by];
  return all.flatMap((callee) =>
    callee === undefined || callee.name !== undefined ? [] : callee.oid,
  );
}
