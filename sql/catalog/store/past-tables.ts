/** Finds the version of a table at an earlier time, for the privilege checks of etcd's API (ACCESS-2). */
import { must } from '../../../base/assert.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../descriptors.ts';
import type { CatalogCache } from './catalog-cache.ts';
import { decodeDescriptor } from './descriptor-codec.ts';

interface Source {
  readonly kv: KvClient;
  readonly catalogCache: CatalogCache;
}

/** The commit timestamps of cached descriptors. */
const WRITTEN_AT = new WeakMap<TableDescriptor, Timestamp>();

/** Returns true only if `table` was already the current version at `ts`. */
export function isKnownCurrentAt(table: TableDescriptor, ts: Timestamp): boolean {
  return (WRITTEN_AT.get(table) ?? Infinity) <= ts;
}

/** Returns the version of `table` at `ts`, or undefined if it did not exist. Throws `too_old` if that is not known. */
export async function tableAt(
  source: Source,
  table: TableDescriptor,
  ts: Timestamp,
  signal: AbortSignal,
): Promise<TableDescriptor | undefined> {
  if (isKnownCurrentAt(table, ts)) return table;
  try {
    // Unlike a read of the present, this may succeed without a quorum.
    return await read(source, table, ts, signal);
  } catch (error) {
    // The catalog's history may be shorter than the table's.
    if (!(error instanceof KvError) || error.code !== 'too_old') throw error;
    if (!WRITTEN_AT.has(table)) await read(source, table, undefined, signal);
    if (isKnownCurrentAt(table, ts)) return table;
    throw error;
  }
}

async function read(
  { kv, catalogCache }: Source,
  table: TableDescriptor,
  asOf: Timestamp | undefined,
  signal: AbortSignal,
): Promise<TableDescriptor | undefined> {
  const txn = kv.begin({ txnMaxBytes: 0, signal, asOf });
  try {
    const [row] = await txn.getVersions([catalogCache.keys.descriptor(table.id)], undefined);
    const found = row && decodeDescriptor(row.value);
    if (found?.kind !== 'table') return undefined;
    if (found.version === table.version) WRITTEN_AT.set(table, must(row?.ts));
    return found;
  } finally {
    txn.rollback();
  }
}
