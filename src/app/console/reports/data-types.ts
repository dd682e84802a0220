/** The data of the Data tab. The browser code imports this file too. */

export interface DataReport {
  /** The databases that the viewer may connect to. */
  readonly databases: readonly DatabaseSummary[];
  /** The database that the request's argument names. By default, it is the viewer's own, or one that has tables. */
  readonly chosen: string | undefined;
  /** The largest tables of that database. */
  readonly tables: readonly TableSummary[];
  /** Its largest indexes that enforce no constraint and were never scanned. */
  readonly unused: readonly IndexSummary[];
  readonly counting: ScanCounting;
  readonly ranges: readonly RangeSummary[];
  /** True if some sizes are missing only because their first measurement is not finished. */
  readonly isMeasuring: boolean;
}

/** The indexes of the table whose OID is the request's argument. */
export interface IndexesReport {
  readonly indexes: readonly IndexSummary[];
}

export interface Amount {
  readonly value: number;
  /** True if the value comes from a sample, or may miss recent writes. */
  readonly isEstimate: boolean;
}

export interface DatabaseSummary {
  readonly name: string;
  /** Includes partitions and materialized views. */
  readonly tableCount: number;
  /** As `pg_database_size` reports it. Absent if it is not known. */
  readonly bytes?: Amount | undefined;
  readonly unusedCount: number;
}

export interface Placement {
  readonly rangeCount: number;
  /** The nodes that lead those ranges. */
  readonly leaders: readonly number[];
}

/** The numbers of a partitioned table are the sums of its partitions. */
export interface TableSummary extends Placement {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
  readonly kind: 'table' | 'partitioned' | 'partition' | 'materialized view';
  /** The name of a partition's parent. */
  readonly parent?: string | undefined;
  /** Absent if it is not known, or if `isHidden`. */
  readonly rows?: Amount | undefined;
  /** True if the viewer may not read all rows of the table. */
  readonly isHidden: boolean;
  /** The size of the rows and of all indexes. */
  readonly bytes?: Amount | undefined;
  readonly indexBytes?: Amount | undefined;
  readonly sequentialScans: number;
  /** The concurrency mode of the table, and why it is in that mode. */
  readonly concurrency: { readonly mode: string; readonly reason: string };
}

/** The numbers of a partitioned table's index are the sums of the partitions' indexes. */
export interface IndexSummary extends Placement {
  readonly oid: number;
  readonly name: string;
  readonly schema: string;
  readonly table: string;
  readonly definition: string;
  /** True for the primary key, which stores the table's rows. Its size is theirs. */
  readonly holdsRows: boolean;
  readonly isBuilding: boolean;
  /** The foreign key that needs the index when a referenced row is deleted. */
  readonly foreignKey?: string | undefined;
  readonly bytes?: Amount | undefined;
  readonly scans: number;
  /** The time of the last scan, in Unix milliseconds. */
  readonly lastScanMs?: number | undefined;
}

/** Says how complete the scan counts are. Each node counts from its start. */
export interface ScanCounting {
  /** The node that began to count last. */
  readonly node: number;
  /** When it began, in Unix milliseconds, and how long ago that is. */
  readonly sinceMs: number;
  readonly forMs: number;
  /** The nodes whose counts are missing. */
  readonly missing: readonly number[];
}

export interface RangeSummary {
  readonly id: number;
  readonly name: string;
  /** The values in the range's start key. Empty unless the viewer is a superuser. */
  readonly from: string;
  readonly leader?: number | undefined;
  /** The stored size, which is compressed and includes old versions. */
  readonly bytes: number;
  readonly requestsPerSecond: number;
}

/** The sessions behind the transactions of the Live tab. */
export interface TransactionsReport {
  readonly owners: readonly TransactionOwner[];
}

export interface TransactionOwner {
  /** The transaction's id in the cluster snapshot, such as `1.17845`. */
  readonly id: string;
  /** The login name, and the role that it stands for. */
  readonly user: string;
  readonly role: string;
  readonly database: string;
  /** The running statement, or the last one. Absent if the viewer may not see it. */
  readonly query?: string | undefined;
}
