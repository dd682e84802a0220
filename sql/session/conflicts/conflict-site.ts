/**
 * Works out which statement and which table a serialization conflict concerns. The error message
 * (conflict-message.ts) and `pg_stat_conflicts` both report this.
 */
import type { Steps } from '../../../src/base/steps.ts';
import { tableIdOf } from '../../../src/base/kv/keyspace.ts';
import { KvError, ReadConflict, SchemaMismatch } from '../../../src/base/kv/kv-errors.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { newestIn } from '../../catalog/txn-catalog.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SessionContext } from '../session-context.ts';
import { BlockStatement } from './block-statement.ts';

export function isSerializationFailure(error: unknown): error is SqlError {
  return error instanceof SqlError && error.sqlState === SQLSTATE.SERIALIZATION_FAILURE;
}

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

export function cachedTable(
  { shared }: SessionContext,
  id: number | undefined,
): TableDescriptor | undefined {
  const found = id === undefined ? undefined : shared.catalogCache.byId(id);
  return found?.kind === 'table' ? found : undefined;
}

/**
 * Loads the table of a conflict into the node's cache, so that it can be named. A block that changes the schema reads
 * descriptors without caching them. If the catalog is unavailable, the table stays unnamed.
 */
export function* cacheConflictTable(ctx: SessionContext, error: unknown): Steps<void> {
  const { kv, catalogCache } = ctx.shared;
  const id = isSerializationFailure(error) ? conflictTableId(error) : undefined;
  if (id === undefined || catalogCache.byId(id) !== undefined) return;
  try {
    const descriptor = yield* newestIn(kv, catalogCache, id, ctx.signal);
    if (descriptor !== undefined) catalogCache.put(descriptor);
  } catch (failure) {
    if (!(failure instanceof KvError)) throw failure;
  }
}
