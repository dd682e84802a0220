/** The order of rows by evaluated keys, as ORDER BY has it. */
import type { Comparator } from '../types/compare.ts';
import type { Datum } from '../types/datum.ts';
import type { Evaluate } from './operator.ts';
import type { Selection } from './vectors/selection.ts';

export interface SortKey {
  readonly evaluate: Evaluate;
  /** Of two values that are not null. */
  readonly compare: Comparator;
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
  /** Takes out rows whose value is behind this one, as far as that is quickly seen. */
  readonly cutOff?: ((selection: Selection, last: Datum) => void) | undefined;
}

/** Compares evaluated sort keys, nulls placed as the keys say. */
export function compareKeys(
  keys: readonly SortKey[],
  a: readonly Datum[],
  b: readonly Datum[],
): number {
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i];
    if (key === undefined) break;
    const x = a[i] ?? null;
    const y = b[i] ?? null;
    if (x === null || y === null) {
      if (x === y) continue;
      return (x === null) === key.isNullsFirst ? -1 : 1;
    }
    const order = key.compare(x, y);
    if (order !== 0) return key.isDescending ? -order : order;
  }
  return 0;
}
