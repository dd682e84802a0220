/**
 * The cluster-wide state that decides when a table is analyzed automatically. Each changed table has one catalog row.
 * Client transactions never read or write these rows, so the rows cause no conflicts for them.
 */
import type { Key } from '../../base/span.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import { MAINTENANCE_SPAN } from '../catalog/store/catalog-keys.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { Analyses } from '../catalog/tables/statistics.ts';

export interface TableMaintenance {
  readonly tableId: number;
  /** Rows inserted, updated or deleted since the table was last analyzed. */
  readonly changes: number;
  /** Number of ANALYZE statements that had run on the table when `changes` was counted. */
  readonly afterCount: number;
  /** Count and time of the table's automatic analyses. */
  readonly analyses?: Analyses | undefined;
  /** Work time of the last automatic analysis, excluding its pauses. */
  readonly workedMs?: number | undefined;
}

/**
 * Returns the table's current maintenance state. The change count is reset if an ANALYZE statement has run since it was
 * stored.
 */
export function maintenanceOf(
  table: TableDescriptor,
  stored: TableMaintenance | undefined,
): TableMaintenance {
  const afterCount = table.analyses?.count ?? 0;
  if (stored !== undefined && stored.afterCount >= afterCount) return stored;
  return { ...stored, tableId: table.id, changes: 0, afterCount };
}

/** Reads the maintenance state of all tables, keyed by table ID. */
export async function readAllMaintenance(
  kv: KvClient,
  signal: AbortSignal,
): Promise<ReadonlyMap<number, TableMaintenance>> {
  const all = new Map<number, TableMaintenance>();
  const txn = kv.begin({ txnMaxBytes: 1, signal });
  try {
    const cursor = txn.scan(MAINTENANCE_SPAN, undefined);
    for (let rows = await cursor.next(); rows; rows = await cursor.next()) {
      for (const { value } of rows) {
        const maintenance = decode(value) as TableMaintenance;
        all.set(maintenance.tableId, maintenance);
      }
    }
    return all;
  } finally {
    txn.rollback();
  }
}

export async function readJson<T>(txn: KvTxn, key: Key): Promise<T | undefined> {
  const bytes = await txn.get(key, undefined);
  return bytes && (decode(bytes) as T);
}

export async function writeJson(txn: KvTxn, key: Key, value: object): Promise<void> {
  await txn.put(key, Buffer.from(JSON.stringify(value), 'utf8'), undefined);
}

function decode(bytes: Uint8Array): unknown {
  return JSON.parse(Buffer.from(bytes).toString('utf8'));
}
