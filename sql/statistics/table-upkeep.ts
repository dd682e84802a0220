/**
 * What the cluster keeps to know when a table is to be analyzed: a row of the catalog for each table that has been changed.
 * No transaction of a client reads or writes these rows, so none can be in conflict over them.
 */
import type { Key } from '../../src/base/span.ts';
import type { KvClient, KvTxn } from '../../src/kv/kv-client.ts';
import { UPKEEP_SPAN } from '../catalog/catalog-keys.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { Analyses } from '../catalog/statistics.ts';

export interface TableUpkeep {
  readonly tableId: number;
  /** Rows inserted, updated or deleted since it was analyzed last. */
  readonly changes: number;
  /** How many statements had analyzed it when these were counted. */
  readonly afterCount: number;
  /** By a node, unasked. */
  readonly analyses?: Analyses | undefined;
  /** How long the last of these has worked, without its pauses. */
  readonly workedMs?: number | undefined;
}

/** What holds of it now: a statement may have analyzed the table since. */
export function upkeepOf(table: TableDescriptor, stored: TableUpkeep | undefined): TableUpkeep {
  const afterCount = table.analyses?.count ?? 0;
  if (stored !== undefined && stored.afterCount >= afterCount) return stored;
  return { ...stored, tableId: table.id, changes: 0, afterCount };
}

/** By table. */
export async function allUpkeep(
  kv: KvClient,
  signal: AbortSignal,
): Promise<ReadonlyMap<number, TableUpkeep>> {
  const all = new Map<number, TableUpkeep>();
  const txn = kv.begin({ txnMaxBytes: 1, signal });
  try {
    const cursor = txn.scan(UPKEEP_SPAN, undefined);
    for (let rows = await cursor.next(); rows; rows = await cursor.next()) {
      for (const { value } of rows) {
        const upkeep = decode(value) as TableUpkeep;
        all.set(upkeep.tableId, upkeep);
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
