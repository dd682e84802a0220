/** Finds the tables of the `coord` extension, in a session or outside one. */
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { Steps } from '../../base/steps.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import type { CatalogCache } from '../catalog/store/catalog-cache.ts';
import { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { codecOf, type TableCodec } from '../exec/tables/table-codec.ts';
import { COORD, type CoordTableName } from './coord-schema.ts';

/** One database, as a node sees it outside any session. */
export interface CoordDatabase {
  readonly kv: KvClient;
  readonly catalogCache: CatalogCache;
}

const PATH = [COORD];

/** Returns the table as a transaction sees it, including one that has just created the extension. */
export function* coordTable(catalog: TxnCatalog, name: CoordTableName): Steps<TableCodec> {
  return required(yield* catalog.inPath(PATH, name));
}

/**
 * Returns the newest version of the table that the node knows. After a `SchemaMismatch`, the caller must remove the
 * table from the catalog cache and try again.
 */
export function* newestCoordTable(
  { kv, catalogCache }: CoordDatabase,
  name: CoordTableName,
  signal: AbortSignal,
): Steps<TableCodec> {
  const cached = catalogCache.byName(COORD, name);
  if (cached !== undefined) return required(cached);
  const txn = kv.begin({ txnMaxBytes: 0, signal });
  try {
    const catalog = new TxnCatalog(txn, kv, catalogCache, { signal });
    return required(yield* catalog.newest.inPath(PATH, name));
  } finally {
    txn.rollback();
  }
}

function required(found: Descriptor | undefined): TableCodec {
  if (found?.kind === 'table' && found.extensionOid !== undefined) return codecOf(found);
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `extension "${COORD}" is not installed`, {
    hint: `Run CREATE EXTENSION ${COORD} in this database.`,
  });
}
