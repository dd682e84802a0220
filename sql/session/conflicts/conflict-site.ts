/**
 * Works out which statement and which table a serialization conflict concerns. The error message
 * (conflict-message.ts) and `pg_stat_conflicts` both report this.
 */
import { CATALOG_SPAN, tableIdOf } from '../../../base/kv/keyspace.ts';
import {
  BlockedCommit,
  KvError,
  LeaderChange,
  ReadConflict,
  SchemaMismatch,
} from '../../../base/kv/kv-errors.ts';
import { spanContains } from '../../../base/span.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isSerializationFailure } from '../../errors/sql-error.ts';
import { BlockStatement } from './block-statement.ts';
import type { SharedState } from '../node/shared-state.ts';

/** Returns the key-value layer's error behind a 40001, or the error itself if it has not been translated. */
function causeOf(error: unknown): unknown {
  return isSerializationFailure(error) ? error.cause : error;
}

/** Returns the statement whose read was invalidated, if it is known. */
export function readerOf(error: unknown): BlockStatement | undefined {
  const cause = causeOf(error);
  const statement = cause instanceof ReadConflict ? cause.statement : undefined;
  return statement instanceof BlockStatement ? statement : undefined;
}

/** Returns the id of the table on which the conflict occurred. Without a key, that is the only table that was read. */
export function conflictTableId(error: unknown): number | undefined {
  const cause = causeOf(error);
  if (cause instanceof SchemaMismatch) return cause.tableId;
  if (!(cause instanceof ReadConflict)) return undefined;
  if (cause.key !== undefined) return tableIdOf(cause.key);
  return cause.tableIds.length === 1 ? cause.tableIds[0] : undefined;
}

/** The column `cause` of `pg_stat_conflicts`. */
export type ConflictCause = 'data' | 'catalog' | 'leader change' | 'other';

export function conflictCauseOf(error: unknown): ConflictCause {
  const cause = causeOf(error);
  if (cause instanceof LeaderChange) return 'leader change';
  if (cause instanceof BlockedCommit) return 'other';
  if (cause instanceof SchemaMismatch) return 'catalog';
  if (cause instanceof ReadConflict)
    return cause.key !== undefined && spanContains(CATALOG_SPAN, cause.key) ? 'catalog' : 'data';
  return cause instanceof KvError && cause.code === 'snapshot_moved' ? 'data' : 'other';
}

export function cachedTable(
  { catalogCache }: Pick<SharedState, 'catalogCache'>,
  id: number | undefined,
): TableDescriptor | undefined {
  const found = id === undefined ? undefined : catalogCache.byStorageId(id);
  return found?.kind === 'table' ? found : undefined;
}
