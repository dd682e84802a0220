/** The counters of a running COPY, as `pg_stat_progress_copy` shows them. The statement updates them in place. */
export interface CopyCounts {
  readonly direction: 'from' | 'to';
  /** 0 for the COPY of a query. */
  tableId: number;
  bytes: number;
  /** With WHERE, ON_ERROR or a BEFORE trigger, the row counts advance in batches. */
  rows: number;
  /** Rows that the WHERE clause has rejected. */
  excludedRows: number;
  /** Rows that ON_ERROR has ignored. */
  skippedRows: number;
}

export function newCopyCounts(direction: CopyCounts['direction']): CopyCounts {
  return { direction, tableId: 0, bytes: 0, rows: 0, excludedRows: 0, skippedRows: 0 };
}
