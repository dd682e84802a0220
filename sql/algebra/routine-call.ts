/** The binding of a call to a user-defined function, procedure or aggregate. */
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { Scalar } from './scalar.ts';

/** A routine as it is called at one call site, with its polymorphic types resolved. */
export interface RoutineCall {
  readonly routine: RoutineDescriptor;
  /** The resolved types of all parameters. */
  readonly types: readonly SqlType[];
  /** The type of the result, or of each row for a set-returning function. */
  readonly result: SqlType;
  /** Set for a user-defined aggregate. The call's only argument is then the collected input of the group. */
  readonly folding?: BoundUserAggregate;
  /**
   * True if the function is immutable and its arguments are the same for all rows, so a statement calls it only once.
   */
  readonly isInvariant?: boolean;
  /**
   * True if a query may reuse the result for identical arguments. That is limited to policies, whose number of
   * evaluations depends on the plan anyway. Elsewhere, a program can rely on one call per row, as for its notices.
   */
  readonly isReusable?: boolean;
  /** True if the call is part of a policy. It then reads current data even during a historical read. */
  readonly isInPolicy?: boolean;
  /** True if the call decides what a historical read shows. It then reads the data of that time (ACCESS-2). */
  readonly filtersPast?: boolean;
  /** The index of the AS OF SYSTEM TIME clause that applies to the call. */
  readonly asOf?: number | undefined;
}

/**
 * A user-defined aggregate, bound for one call site. In its expressions the first parameter is the state, and the
 * others are the arguments.
 */
export interface BoundUserAggregate {
  /** The initial state. If undefined, the state starts as NULL, or as the first input value if `isStrict` is set. */
  readonly initial: Scalar | undefined;
  readonly step: Scalar;
  /** If true, rows with a NULL argument are skipped, and a state that has become NULL stays NULL. */
  readonly isStrict: boolean;
  readonly final: Scalar;
}
