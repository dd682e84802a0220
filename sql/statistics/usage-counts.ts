/**
 * Counts the transactions, scans and rows of this node's sessions, for the `pg_stat_*` views. The counts are kept in
 * memory. As in PostgreSQL, a sequential scan is counted under the OID of its table, and any other under that of its
 * index.
 */
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { isTemporaryId } from '../catalog/temporary/temporary-ids.ts';
import { threshold } from '../../base/thresholds.ts';

/** At this many tables, all counts of tables and indexes start over. */
const COUNTED_MAX = 50_000;
/** The estimated size of the counts of a table and its indexes. */
const TABLE_BYTES = 400;
/** One search for dropped tables ends after it has looked up this many that still exist. */
const LOOKUPS_MAX = threshold('usage-counts.LOOKUPS_MAX', 100, 1);

export interface ScanCount {
  readonly oid: number;
  scans: number;
  /** The start of the last statement that scanned it, in Unix milliseconds. */
  lastMs: number;
}

/** Rows that were written, read by a sequential scan, or fetched through an index. */
export const ROW_COUNTS = ['insert', 'update', 'delete', 'scan', 'fetch'] as const;
export type RowUse = (typeof ROW_COUNTS)[number];

export const DATABASE_COUNTS = [
  ...ROW_COUNTS,
  'commits',
  'rollbacks',
  'deadlocks',
  'sessions',
  'backends',
] as const;
export type DatabaseCounts = Record<(typeof DATABASE_COUNTS)[number], number>;

interface TableCounts extends Record<RowUse, number> {
  scans: readonly ScanCount[];
}

export type UsagePart = 'tables' | 'databases';

export interface NodeUsage {
  /** When counting began, in Unix milliseconds. */
  readonly sinceMs: number;
  /** The OID, the number of scans and the time of the last scan, for each table and index in turn. */
  readonly counts: readonly number[];
  /** For a requested part, each OID followed by its `ROW_COUNTS` or `DATABASE_COUNTS`. */
  readonly rows: readonly (readonly number[])[];
}

export class UsageCounts {
  readonly #clock: { wallMs(): number };
  readonly #memory: { usageBytes: number };
  /** The table that was looked up least recently comes first. */
  readonly #tables = new Map<number, TableCounts>();
  readonly #databases = new Map<number, DatabaseCounts>();
  #sinceMs: number;

  constructor(clock: { wallMs(): number }, memory: { usageBytes: number }) {
    this.#clock = clock;
    this.#memory = memory;
    this.#sinceMs = clock.wallMs();
  }

  /** Returns the counts that the sessions of a database increment. */
  ofDatabase(oid: number): DatabaseCounts {
    let counts = this.#databases.get(oid);
    if (counts === undefined) {
      counts = Object.fromEntries(DATABASE_COUNTS.map((name) => [name, 0])) as DatabaseCounts;
      this.#databases.set(oid, counts);
    }
    return counts;
  }

  addRows(database: DatabaseCounts, tableId: number, use: RowUse, rows: number): void {
    const table = this.#tables.get(tableId) ?? this.#addTable(tableId);
    if (table === undefined) return;
    table[use] += rows;
    database[use] += rows;
  }

  addScans(
    table: TableDescriptor,
    oid: number,
    scans: number,
    lastMs = this.#clock.wallMs(),
  ): void {
    const counts = this.#tables.get(table.id) ?? this.#addTable(table.id);
    if (counts === undefined) return;
    for (let i = 0; i < counts.scans.length; i++) {
      const known = counts.scans[i] as ScanCount;
      if (known.oid !== oid) continue;
      known.scans += scans;
      known.lastMs = Math.max(known.lastMs, lastMs);
      return;
    }
    addScanCount(counts, table, { oid, scans, lastMs });
  }

  #addTable(id: number): TableCounts | undefined {
    // The ids of temporary objects are unique only within their session.
    if (isTemporaryId(id)) return undefined;
    if (this.#tables.size >= COUNTED_MAX) {
      this.#tables.clear();
      this.#sinceMs = this.#clock.wallMs();
    }
    const counts = { insert: 0, update: 0, delete: 0, scan: 0, fetch: 0, scans: [] };
    this.#tables.set(id, counts);
    this.#charge();
    return counts;
  }

  #charge(): void {
    this.#memory.usageBytes = this.#tables.size * TABLE_BYTES;
  }

  keepDatabases(live: readonly { readonly oid: number }[]): void {
    const oids = new Set(live.map(({ oid }) => oid));
    for (const oid of this.#databases.keys()) if (!oids.has(oid)) this.#databases.delete(oid);
  }

  /** Unlike a listener for DROP, this also finds the tables whose creation was rolled back. */
  async forgetDroppedTables(
    isCached: (id: number) => boolean,
    lookUp: (id: number) => Promise<unknown>,
  ): Promise<void> {
    let lookups = 0;
    for (const [id, counts] of [...this.#tables].filter(([each]) => !isCached(each))) {
      const written = counts.insert;
      // The transaction that creates the table may commit during the lookup.
      const exists = (await lookUp(id)) !== undefined || counts.insert !== written;
      if (this.#tables.delete(id) && exists) this.#tables.set(id, counts);
      this.#charge();
      if (exists && ++lookups >= LOOKUPS_MAX.value) return;
    }
  }

  /** Reports the scans, or else the given part. */
  report(
    part: UsagePart | undefined,
    sessions: Iterable<{ readonly database: number }>,
  ): NodeUsage {
    const sinceMs = this.#sinceMs;
    if (part === 'tables') return { sinceMs, counts: [], rows: listed(this.#tables, ROW_COUNTS) };
    if (part === 'databases') {
      for (const counts of this.#databases.values()) counts.backends = 0;
      for (const { database } of sessions) {
        const counts = this.#databases.get(database);
        if (counts !== undefined) counts.backends++;
      }
      return { sinceMs, counts: [], rows: listed(this.#databases, DATABASE_COUNTS) };
    }
    const counts: number[] = [];
    for (const table of this.#tables.values())
      for (const { oid, scans, lastMs } of table.scans) counts.push(oid, scans, lastMs);
    return { sinceMs, counts, rows: [] };
  }
}

function addScanCount(counts: TableCounts, table: TableDescriptor, first: ScanCount): void {
  // Dropped indexes are forgotten late, because the transaction that has dropped one may still roll back.
  const live = [table.id, table.primary.oid, ...table.indexes.map((index) => index.oid)];
  if (counts.scans.length > 2 * live.length)
    counts.scans = counts.scans.filter((each) => live.includes(each.oid));
  counts.scans = counts.scans.concat(first);
}

function listed<Name extends string>(
  all: ReadonlyMap<number, Record<NoInfer<Name>, number>>,
  names: readonly Name[],
): number[][] {
  return Array.from(all, ([oid, counts]) => [oid, ...names.map((name) => counts[name])]);
}
