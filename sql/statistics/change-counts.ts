/** How many rows of which tables have been changed: by a transaction, or by all that a node has committed lately. */
import { isTemporaryId } from '../catalog/temporary/temporary-ids.ts';

/** Changes of further tables are not counted. */
const TABLES_MAX = 20_000;

const NONE: ReadonlyMap<number, number> = new Map();

export class ChangeCounts {
  /** Made for the first change: most transactions have none. */
  #counts: Map<number, number> | undefined;

  /** All that were ever added. */
  total = 0;

  get byTable(): ReadonlyMap<number, number> {
    return this.#counts ?? NONE;
  }

  add(tableId: number, rows: number): void {
    if (rows === 0 || isTemporaryId(tableId)) return;
    this.total += rows;
    const counts = (this.#counts ??= new Map<number, number>());
    const known = counts.get(tableId);
    if (known !== undefined || counts.size < TABLES_MAX) counts.set(tableId, (known ?? 0) + rows);
  }

  addTo(other: ChangeCounts): void {
    this.#counts?.forEach((rows, tableId) => other.add(tableId, rows));
  }

  /** So many of them are accounted for. */
  forget(tableId: number, rows = Infinity): void {
    const left = (this.#counts?.get(tableId) ?? 0) - rows;
    if (left > 0) this.#counts?.set(tableId, left);
    else this.#counts?.delete(tableId);
  }
}
