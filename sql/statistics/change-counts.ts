/**
 * Counts of changed rows per table, either for one transaction or for the transactions that a node has recently
 * committed.
 */
import { isTemporaryId } from '../catalog/temporary/temporary-ids.ts';
import { ROW_WRITES, type RowWrite } from '../exec/scan-tally.ts';
import type { DatabaseCounts, UsageCounts } from './usage-counts.ts';

/** Maximum number of tables tracked. Changes to further tables are not counted per table. */
const TABLES_MAX = 20_000;

/** The changes that a node has committed, and has not yet reported for automatic analysis. */
export class ChangeCounts {
  readonly byTable = new Map<number, number>();

  add(tableId: number, rows: number): void {
    const counts = this.byTable;
    const known = counts.get(tableId);
    if (rows > 0 && (known !== undefined || counts.size < TABLES_MAX))
      counts.set(tableId, (known ?? 0) + rows);
  }

  /** Subtracts `rows` changes that have been accounted for from a table's count. By default it clears the count. */
  forget(tableId: number, rows = Infinity): void {
    const left = (this.byTable.get(tableId) ?? 0) - rows;
    if (left > 0) this.byTable.set(tableId, left);
    else this.byTable.delete(tableId);
  }
}

interface TableChanges extends Record<RowWrite, number> {
  readonly tableId: number;
  rows: number;
}

const NONE: ReadonlyMap<number, TableChanges> = new Map();

export class TransactionChanges {
  /** Allocated on the first change, because most transactions change nothing. */
  #tables: Map<number, TableChanges> | undefined;
  total = 0;

  get byTable(): ReadonlyMap<number, Readonly<TableChanges>> {
    return this.#tables ?? NONE;
  }

  add(tableId: number, kind: RowWrite, rows: number): void {
    if (rows === 0 || isTemporaryId(tableId)) return;
    this.total += rows;
    const tables = (this.#tables ??= new Map<number, TableChanges>());
    let table = tables.get(tableId);
    if (table === undefined) {
      if (tables.size >= TABLES_MAX) return;
      tables.set(tableId, (table = { tableId, rows: 0, insert: 0, update: 0, delete: 0 }));
    }
    table.rows += rows;
    table[kind] += rows;
  }

  /** Adds the changes to the counts of the node, after the commit. */
  addTo(
    { changes, usage }: { readonly changes: ChangeCounts; readonly usage: UsageCounts },
    database: DatabaseCounts,
  ): void {
    if (this.#tables === undefined) return;
    for (const table of this.#tables.values()) {
      changes.add(table.tableId, table.rows);
      for (let i = 0; i < ROW_WRITES.length; i++) {
        const kind = ROW_WRITES[i] as RowWrite;
        if (table[kind] > 0) usage.addRows(database, table.tableId, kind, table[kind]);
      }
    }
  }
}
