/** Learns which built-in objects a text uses. The bound tree cannot show that, because the binder folds constants. */
import type { Cast } from '../types/casts/casts.ts';
import type { SqlType } from '../types/sql-type.ts';

export interface BuiltInObserver {
  /** A function, an aggregate or a window function, or else an operator. */
  call(registry: 'function' | 'operator', name: string, argTypes: readonly SqlType[]): void;
  cast(cast: Cast): void;
}
