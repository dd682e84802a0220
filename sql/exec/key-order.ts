/** Compares rows by their evaluated sort keys, with the semantics of ORDER BY. */
import type { Comparator, SortOrder } from '../types/compare.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { Evaluate } from '../compile/row-env.ts';
import type { SelectionOrder } from './vectors/first-rows.ts';

export interface SortKey {
  readonly evaluate: Evaluate;
  /** Compares two non-null values. */
  readonly compare: Comparator;
  readonly abbreviate?: SortOrder['abbreviate'];
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
  /** Compares the rows of a selection by this key, for the prefilter of a top-N sort. */
  readonly selectionOrder?: SelectionOrder | undefined;
}

export function evaluateKeys(keys: readonly SortKey[], row: Row): readonly Datum[] {
  if (keys.length === 1) return [keys[0]?.evaluate(row) ?? null];
  const values = new Array<Datum>(keys.length);
  for (let i = 0; i < keys.length; i++) values[i] = keys[i]?.evaluate(row) ?? null;
  return values;
}

export function compareKeys(
  keys: readonly Omit<SortKey, 'evaluate'>[],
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
