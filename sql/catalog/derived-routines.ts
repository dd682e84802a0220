/**
 * What is made of functions: aggregates, operators and casts. Each is kept as a routine without a body, so that names,
 * overloads, owners and dependencies are those of functions. A cast takes both of its types: see `CAST_NAME`.
 */
import type { Scalar } from '../algebra/scalar.ts';
import type { CastContext } from '../types/casts.ts';
import type { SqlType } from '../types/sql-type.ts';

/** A function that is called. */
export interface Callee {
  readonly oid: number;
  /** Of one of the system. */
  readonly name?: string | undefined;
  readonly isStrict: boolean;
}

export interface AggregateDefinition {
  readonly step: Callee;
  readonly stateType: SqlType;
  /** The text of the first state; missing: NULL. */
  readonly initial?: string | undefined;
  readonly final?: Callee | undefined;
  /** `final` takes a NULL for each argument, too. */
  readonly isFinalExtra: boolean;
}

/** One of these. */
export interface Derivation {
  readonly aggregate?: AggregateDefinition | undefined;
  readonly operator?: Callee | undefined;
  /** Without a function through the text of the value. */
  readonly cast?: { readonly context: CastContext; readonly by?: Callee | undefined } | undefined;
}

/** An aggregate as it is called in one place. Its expressions have the state as first parameter, then the arguments. */
export interface Folding {
  /** Undefined: NULL, or the first value if `isStrict`. */
  readonly initial: Scalar | undefined;
  readonly step: Scalar;
  /** Rows with a NULL are left out, and a state that has become NULL stays so. */
  readonly isStrict: boolean;
  readonly final: Scalar;
}

/** Ids of the functions of users that it calls. */
export function calleeIds({ aggregate, operator, cast }: Derivation): readonly number[] {
  const all = [aggregate?.step, aggregate?.final, operator, cast?.by];
  return all.flatMap((callee) =>
    callee === undefined || callee.name !== undefined ? [] : callee.oid,
  );
}
