/** The tables that leases and locks use, and the transactions that a node runs on them outside any session. */
import { cancellationOf } from '../../../base/cancellation.ts';
import type { BeginOptions, SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import { run, type Steps } from '../../../base/steps.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { TableCodec } from '../../exec/tables/table-codec.ts';
import type { CoordTableName } from '../coord-schema.ts';
import { coordTable, newestCoordTable, type CoordDatabase } from '../coord-tables.ts';
import type { KeyCodecs } from '../keys/key-tables.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import type { Span } from '../../../base/span.ts';
import { tableSpan } from '../../../base/kv/keyspace.ts';

export interface LeaseTables extends KeyCodecs {
  readonly renewals: TableCodec;
  readonly locks: TableCodec;
  readonly queue: TableCodec;
}

export interface LeasePorts {
  readonly database: CoordDatabase;
  readonly env: SessionEnv;
  /** Aborted when the node stops. */
  readonly signal: AbortSignal;
  /** Logs a failure of background work. */
  readonly warn: (message: string, error: unknown) => void;
  /** Whether a session that has inserted leases is still connected (loaded-leases.ts). */
  readonly isLoadRunning: () => Promise<boolean>;
}

/** The end of a lease deletes all its keys in one transaction. */
export const TXN_BYTES = 2 ** 30;
const TRIES_MAX = 100;

function* tablesBy(find: (name: CoordTableName) => Steps<TableCodec>): Steps<LeaseTables> {
  return {
    leases: yield* find('leases'),
    renewals: yield* find('lease_renewals'),
    locks: yield* find('locks'),
    queue: yield* find('lock_queue'),
    keys: yield* find('kv'),
    state: yield* find('kv_state'),
  };
}

export function leaseTablesIn(catalog: TxnCatalog): Steps<LeaseTables> {
  return tablesBy((name) => coordTable(catalog, name));
}

export function isRetryable(error: unknown): boolean {
  return error instanceof KvError && (error.ambiguous || error.retry !== 'never');
}

/**
 * Calls `attempt` with the newest tables, and again after a conflict, a schema change or an ambiguous commit. An
 * attempt must therefore cope with the effects of an earlier one.
 */
export async function retrying<T>(
  database: CoordDatabase,
  signal: AbortSignal,
  attempt: (tables: LeaseTables) => Promise<T>,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await attempt(await run(tablesBy((name) => newestCoordTable(database, name, signal))));
    } catch (error) {
      if (error instanceof SchemaMismatch) database.catalogCache.forget(error.tableId);
      if (!isRetryable(error) || tries >= TRIES_MAX || signal.aborted) throw error;
      // A session keeps its other locks, so a retry would close the same cycle.
      if (isDeadlock(error) && cancellationOf(signal).group !== undefined) throw error;
    }
  }
}

export function isDeadlock(error: unknown): error is KvError {
  return error instanceof KvError && error.code === 'deadlock';
}

export function spansOfTables({ leases, renewals, locks, queue }: LeaseTables): Span[] {
  return [leases, renewals, locks, queue].map(({ fence }) => tableSpan(fence.tableId));
}

/** An open block that has read these tables must not make a lease expire, or keep it from ending. So seals are passed. */
export function commitOnce<T>(
  { kv }: CoordDatabase,
  signal: AbortSignal,
  work: (txn: SessionTxn) => Steps<T>,
  { group, lockTimeoutMs }: Pick<BeginOptions, 'group' | 'lockTimeoutMs'> = {},
): Promise<T> {
  const options = { txnMaxBytes: TXN_BYTES, signal, group, lockTimeoutMs, retry: 'never' } as const;
  return runTransaction(kv, { ...options, passesSeals: true }, async (txn) => run(work(txn)));
}

/** Runs `work` in a transaction of its own, with the retries of `retrying`. */
export function inOwnTransaction<T>(
  database: CoordDatabase,
  signal: AbortSignal,
  work: (txn: SessionTxn, tables: LeaseTables) => Steps<T>,
): Promise<T> {
  return retrying(database, signal, (tables) =>
    commitOnce(database, signal, (txn) => work(txn, tables)),
  );
}
