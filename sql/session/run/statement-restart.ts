/**
 * Restarts a statement within its transaction, before the client has seen any of its results. This is needed when the
 * snapshot has to advance past something that the statement read, or when the statement was planned with a different
 * schema than its snapshot has.
 *
 * After a schema mismatch, the newest schema is tried first, because the node's cache may simply be stale. The schema
 * at the snapshot is tried next. If a lock or a write requires the newest schema, the snapshot advances instead.
 */
import type { MaybePromise } from '../../../src/base/maybe-promise.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import type { KvMark } from '../../../src/base/kv/kv-client.ts';
import { KvError, SchemaMismatch } from '../../../src/base/kv/kv-errors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CatalogMark } from '../../catalog/store/txn-catalog.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { meterOf } from '../../../src/base/kv/meter.ts';
import { cancellationOf } from '../../../src/base/cancellation.ts';
import type { SessionWith } from '../state/session-context.ts';

const RESTARTS_MAX = 20;

/** The point to which the transaction is rolled back when a statement restarts. */
export interface StatementStart {
  readonly mark: KvMark;
  readonly catalogMark?: CatalogMark | undefined;
}

/** The start point for a transaction that began during the statement. */
const BLOCK_START: StatementStart = { mark: { writeSeq: 0, readCount: 0, lockCount: 0 } };

/**
 * Repeats `attempt` until it succeeds or fails with an error that a restart cannot fix. Outside a transaction block,
 * the attempt is a latest read. `isWriting` reports whether the failed attempt modifies rows, which requires the newest
 * schema.
 */
export function* restarting<T>(
  ctx: SessionWith<
    'advisory' | 'block' | 'recorder' | 'signal' | 'slots' | 'shared.catalogCache' | 'shared.env'
  >,
  attempt: () => Steps<T>,
  isWriting: () => boolean = () => false,
): Steps<T> {
  let block: TransactionBlock | undefined;
  let start = BLOCK_START;
  const { drawCount } = ctx.recorder;
  const { changeCount } = ctx.slots;
  for (let restarts = 0; ; restarts++) {
    // An attempt that started as a latest read may have opened a transaction block since the last iteration.
    if (ctx.block !== undefined && ctx.block !== block) {
      block = ctx.block;
      start = { mark: block.txn.mark(), catalogMark: block.catalog.mark() };
    }
    try {
      return yield* attempt();
    } catch (error) {
      const isOfBlock = block !== undefined && ctx.block === block;
      if (restarts >= RESTARTS_MAX || !canRestart(error) || ctx.slots.changeCount !== changeCount) {
        if (isOfBlock) forgetUnobservedReads(block, start.mark, error);
        throw error;
      }
      ctx.recorder.undoDraws(drawCount);
      const meter = meterOf(cancellationOf(ctx.signal));
      if (meter !== undefined) meter.retries++;
      const schema = restarts === 0 ? 'newest' : isWriting() ? 'moved' : 'snapshot';
      yield* wait(rewind(ctx, error, schema, isOfBlock ? start : undefined));
    }
  }
}

export function canRestart(error: unknown): error is KvError {
  if (error instanceof SchemaMismatch) return true;
  return error instanceof KvError && error.code === 'snapshot_moved';
}

/**
 * Rolls back to the start of the statement so that it can run again. After a schema mismatch, `schema` selects what to
 * try next: the newest schema, the schema at the snapshot, or (`'moved'`) the newest schema after advancing the
 * snapshot.
 */
export function rewind(
  ctx: SessionWith<'advisory' | 'block' | 'shared.catalogCache' | 'shared.env'>,
  error: KvError,
  schema: 'newest' | 'snapshot' | 'moved',
  { mark, catalogMark }: StatementStart = BLOCK_START,
): MaybePromise<void> {
  const { block, shared } = ctx;
  const isOld = isSnapshotSchemaOlder(error, ctx);
  if (error instanceof SchemaMismatch && !isOld) shared.catalogCache.forget(error.tableId);
  shared.env.counters.statementRestarts++;
  ctx.advisory.undoStatement();
  if (block === undefined) return undefined;
  block.endPresent();
  const { txn, catalog } = block;
  if (catalogMark !== undefined) catalog.rollbackTo(catalogMark);
  if (error instanceof SchemaMismatch && !catalog.isAtSnapshot && schema !== 'moved') {
    txn.rollbackTo(mark);
    if (isOld || schema === 'snapshot') catalog.useSnapshot();
    return undefined;
  }
  return txn.restart(mark).then(() => {
    catalog.useNewest();
  });
}

/**
 * Returns whether the snapshot has an older schema than the node's cache, which can happen in a historical transaction.
 */
function isSnapshotSchemaOlder(
  error: KvError,
  { block, shared }: SessionWith<'block' | 'shared.catalogCache'>,
): boolean {
  if (block?.asOf === undefined || !(error instanceof SchemaMismatch)) return false;
  return error.foundVersion < (shared.catalogCache.byId(error.tableId)?.version ?? 0);
}

/** Errors that reveal nothing about the data read. Conflicts and deadlocks also qualify, but arrive as `KvError`. */
const REVEALS_NO_DATA: ReadonlySet<string> = new Set([
  SQLSTATE.QUERY_CANCELED,
  SQLSTATE.LOCK_NOT_AVAILABLE,
]);

/**
 * Removes a failed statement's reads from the read set if its error reveals nothing about them. If a savepoint revives
 * the transaction, those reads cannot cause a conflict.
 */
export function forgetUnobservedReads(
  block: TransactionBlock | undefined,
  mark: KvMark,
  error: unknown,
): void {
  const isSilent =
    error instanceof KvError || (error instanceof SqlError && REVEALS_NO_DATA.has(error.sqlState));
  if (isSilent) block?.txn.forgetReads(mark);
}
