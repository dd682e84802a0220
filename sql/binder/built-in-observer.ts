/** Learns which built-in objects a text uses. The bound tree cannot show that, because the binder folds constants. */
import type { RoutineCall } from '../algebra/routine-call.ts';
import type { Cast } from '../types/casts/casts.ts';
import type { Collation, SqlType } from '../types/sql-type.ts';

export interface BuiltInObserver {
  /** A function, an aggregate or a window function, or else an operator. */
  call(registry: 'function' | 'operator', name: string, argTypes: readonly SqlType[]): void;
  cast(cast: Cast): void;
  /** A string literal that is read as `type`. */
  literal(type: SqlType, text: string): void;
  /** The collation of the arguments of a function or an operator. */
  collated(name: string, collation: Collation): void;
  /** A user-defined routine. What its body uses depends on the types and the collation of the call. */
  routine(call: RoutineCall): void;
}
