/**
 * The prefilter of a top-N sort. It removes the rows of a selection that cannot be among the first N: those that sort
 * after the sort's current cutoff, and those that N other rows of the selection precede. The second rule keeps the sort
 * fast if the input arrives in the opposite order, as for the newest rows of a table. The prefilter cannot yield, so it
 * gives up if the keys are expensive.
 */
import { must } from '../../../base/assert.ts';
import type { Datum } from '../../types/datum.ts';
import type { SortKey } from '../key-order.ts';
import type { Selection } from './selection.ts';

/** The index that stands for the cutoff in a `RowOrder`. */
export const CUTOFF = -1;

/**
 * Compares two selected rows by one sort key, including its direction and the position of NULLs. The arguments are
 * indexes into `Selection.places`, and `b` may be `CUTOFF`.
 */
export type RowOrder = (a: number, b: number) => number;

/** Prepares a `RowOrder`, which is valid until the selection changes. `cutoff` is the cutoff's value of the key. */
export type SelectionOrder = (selection: Selection, cutoff: Datum) => RowOrder;

export function keepFirstRows(
  selection: Selection,
  keys: readonly SortKey[],
  cutoff: readonly Datum[] | undefined,
  limit: number,
): void {
  const unordered = keys.findIndex((key) => key.selectionOrder === undefined);
  if (unordered === 0 || limit < 1 || keys.length === 0) return;
  // The sort is stable, so an earlier row precedes an equal one. If a key cannot be compared here, ties must be kept.
  const keepsTies = unordered > 0;
  const known = keepsTies ? keys.slice(0, unordered) : keys;
  if (cutoff !== undefined) {
    const order = orderOf(selection, known, cutoff);
    keepWhere(selection, (row) => (order(row, CUTOFF) || (keepsTies ? 0 : 1)) <= 0);
  }
  if (selection.count <= 2 * limit) return;
  const order = orderOf(selection, known, undefined);
  const last = nthRow(selection, limit, order);
  if (last === undefined) return;
  keepWhere(selection, (row) => (order(row, last) || (keepsTies ? 0 : row - last)) <= 0);
}

/** Combines the keys. Each later key is prepared only when two rows tie on the earlier ones. */
function orderOf(
  selection: Selection,
  keys: readonly SortKey[],
  cutoff: readonly Datum[] | undefined,
): RowOrder {
  const prepare = (key: number): RowOrder => {
    return must(keys[key]?.selectionOrder)(selection, cutoff?.[key] ?? null);
  };
  const first = prepare(0);
  if (keys.length === 1) return first;
  const later: RowOrder[] = [];
  return (a, b) => {
    let order = first(a, b);
    for (let key = 1; order === 0 && key < keys.length; key++) {
      order = (later[key - 1] ??= prepare(key))(a, b);
    }
    return order;
  };
}

/** Returns the row that comes `n`-th in stable order. */
function nthRow(selection: Selection, n: number, order: RowOrder): number | undefined {
  const { count } = selection;
  const precedes = (a: number, b: number): boolean =>
    !selection.isOverdue && (order(a, b) || a - b) < 0;
  // Start at the better end. If the rows are roughly sorted, most of them then need only one comparison.
  const isBackward = precedes(count - 1, 0);
  const best: number[] = [];
  for (let i = 0; i < count; i++) {
    const row = isBackward ? count - 1 - i : i;
    if (i >= n && !precedes(row, best[n - 1] ?? 0)) continue;
    let at = Math.min(i, n - 1);
    for (; at > 0 && precedes(row, best[at - 1] ?? 0); at--) best[at] = best[at - 1] ?? 0;
    best[at] = row;
  }
  return selection.isOverdue ? undefined : best[n - 1];
}

/** Working space of `keepWhere`, which must not move rows while an order still refers to their indexes. */
const keptPlaces: number[] = [];

function keepWhere(selection: Selection, isKept: (row: number) => boolean): void {
  const { places, count } = selection;
  let kept = 0;
  for (let row = 0; row < count; row++)
    if (selection.isOverdue || isKept(row)) keptPlaces[kept++] = places[row] ?? 0;
  for (let row = 0; row < kept; row++) places[row] = keptPlaces[row] ?? 0;
  selection.count = kept;
}
