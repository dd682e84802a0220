/** What this folder needs from a node and from a session. Both are implemented in the layers above it. */
import type { CoordDatabase } from './coord-tables.ts';
import type { DatabaseLeases } from './leases/database-leases.ts';
import type { DatabaseLocks } from './locks/database-locks.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../base/kv/kv-txn.ts';
import type { CatalogCache } from '../catalog/store/catalog-cache.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import type { SqlError } from '../errors/sql-error.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import type { FencingTokens } from './fencing/fencing-tokens.ts';
import type { TransactionName } from './outcomes/outcome-rows.ts';

/** The parts of the `coord` extension that a node keeps for each database. `CoordService` implements them. */
export interface CoordServices {
  database(databaseOid: number): CoordDatabase;
  leasesOf(databaseOid: number): DatabaseLeases;
  locksOf(databaseOid: number): DatabaseLocks;
  /** Schedules a sweep of `coord.outcomes`. */
  noteOutcomeWrite(databaseOid: number): void;
}

export interface CoordSession {
  readonly shared: {
    readonly kv: KvClient;
    readonly env: SessionEnv;
    readonly catalogCache: CatalogCache;
    readonly coord: CoordServices;
  };
  readonly signal: AbortSignal;
}

/** A session's transaction block. */
export interface CoordBlock {
  readonly txn: SessionTxn;
  readonly catalog: TxnCatalog;
  readonly isReadOnly: boolean;
  readonly abortedBy: unknown;
  readonly fencingTokens: FencingTokens | undefined;
  readonly name: TransactionName | undefined;
  abort(reason: SqlError): void;
}
