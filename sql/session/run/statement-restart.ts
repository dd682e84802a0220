/**
 * A statement that has to be run again within its transaction, before anyone has seen anything of it: the snapshot has
 * to move past something it read, or it was planned with another schema than its snapshot has.
 *
 * Of a schema that is not the one in force *at the snapshot*, the newest is tried first (the node's knowledge may just
 * be old), then that of the snapshot itself; when something insists on the newest (a lock, a write), the snapshot moves.
 */
import type { MaybePromise } from '../../../src/base/maybe-promise.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import type { KvMark } from '../../../src/kv/kv-client.ts';
import { KvError, SchemaMismatch } from '../../../src/kv/kv-errors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CatalogMark } from '../../catalog/txn-catalog.ts';
import type { SessionContext } from '../session-context.ts';
import type { TransactionBlock } from '../transaction-block.ts';
import { meterOf } from '../../../src/kv/meter.ts';
import { cancellationOf } from '../../../src/base/cancellation.ts';

const RESTARTS_MAX = 20;

/** What a statement has done in its block since can be undone. */
export interface StatementStart {
  readonly mark: KvMark;
  readonly catalogMark?: CatalogMark | undefined;
}

/** Of a block that has begun within the statement. */
const BLOCK_START: StatementStart = { mark: { writeSeq: 0, readCount: 0, lockCount: 0 } };

/**
 * Runs an attempt until it succeeds or fails for good. Outside a block the attempt is a latest read. `isWriting`, asked
 * of one that has begun: whether it changes rows, which only the newest schema can.
 */
export function* restarting<T>(
  ctx: SessionContext,
  attempt: () => Steps<T>,
  isWriting: () => boolean = () => false,
): Steps<T> {
  let block: TransactionBlock | undefined;
  let start = BLOCK_START;
  for (let restarts = 0; ; restarts++) {
    // NB: a latest read may find that it needs a block, and begin one, between two attempts.
    if (ctx.block !== undefined && ctx.block !== block) {
      block = ctx.block;
      start = { mark: block.txn.mark(), catalogMark: block.catalog.mark() };
    }
    try {
      return yield* attempt();
    } catch (error) {
      const isOfBlock = block !== undefined && ctx.block === block;
      if (restarts >= RESTARTS_MAX || !canRestart(error)) {
        if (isOfBlock) forgetUnseen(block, start.mark, error);
        throw error;
      }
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
 * Back to where the statement began, so that it can be run again. `schema`: where it was planned with another than its
 * snapshot has, whether the newest is tried next, that of the snapshot, or the newest once the snapshot has moved to it.
 */
export function rewind(
  ctx: SessionContext,
  error: KvError,
  schema: 'newest' | 'snapshot' | 'moved',
  { mark, catalogMark }: StatementStart = BLOCK_START,
): MaybePromise<void> {
  const { block, shared } = ctx;
  const isOld = isBehind(error, ctx);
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

/** Whether the snapshot has an older schema than the node knows, as in a transaction that reads the past it may. */
function isBehind(error: KvError, { block, shared }: SessionContext): boolean {
  if (block?.asOf === undefined || !(error instanceof SchemaMismatch)) return false;
  return error.foundVersion < (shared.catalogCache.byId(error.tableId)?.version ?? 0);
}

/** Ends that say nothing of what was read: a conflict, a deadlock, a lock that was not given, a cancellation. */
const SAYS_NOTHING: ReadonlySet<string> = new Set([
  SQLSTATE.QUERY_CANCELED,
  SQLSTATE.LOCK_NOT_AVAILABLE,
]);

/**
 * A statement has failed before anyone has seen anything of it: if a savepoint brings the block back, it has read
 * nothing.
 */
export function forgetUnseen(
  block: TransactionBlock | undefined,
  mark: KvMark,
  error: unknown,
): void {
  const isSilent =
    error instanceof KvError || (error instanceof SqlError && SAYS_NOTHING.has(error.sqlState));
  if (isSilent) block?.txn.forgetReads(mark);
}
