/**
 * Restarts a statement within its transaction, before the client has seen any of its results. This is needed when the
 * snapshot has to advance past something that the statement read, or when the statement was planned with a different
 * schema than its snapshot has.
 *
 * After a schema mismatch, the newest schema is tried first, because the node's cache may simply be stale. The schema
 * at the snapshot is tried next. If a lock or a write requires the newest schema, the snapshot advances instead.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { KvMark } from '../../../base/kv/kv-client.ts';
import { KvError, SchemaMismatch, isAbort } from '../../../base/kv/kv-errors.ts';
import type { CatalogMark } from '../../catalog/store/txn-catalog.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { meterOf } from '../../../base/kv/meter.ts';
import { cancellationOf } from '../../../base/cancellation.ts';
import type { SessionWith } from '../state/session-context.ts';
import type { RewindableSession, SessionMark } from '../state/session-mark.ts';
import { canRewindSession, markSession, rewindSession } from '../state/session-mark.ts';

const RESTARTS_MAX = 20;

type RestartContext = RewindableSession &
  SessionWith<'advisory' | 'block' | 'shared.catalogCache' | 'shared.env'>;

/** The point to which the transaction is rolled back when a statement restarts. */
interface StatementStart {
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
  ctx: RestartContext & SessionWith<'recorder' | 'signal'>,
  attempt: (restarts: number) => Steps<T>,
  isWriting?: () => boolean,
): Steps<T> {
  let block: TransactionBlock | undefined;
  let start = BLOCK_START;
  const { drawCount } = ctx.recorder;
  for (let restarts = 0; ; restarts++) {
    const session = markSession(ctx);
    // An attempt that started as a latest read may have opened a transaction block since the last iteration.
    if (ctx.block !== undefined && ctx.block !== block) {
      block = ctx.block;
      start = { mark: block.txn.mark(), catalogMark: block.catalog.mark() };
    }
    try {
      return yield* attempt(restarts);
    } catch (error) {
      const isOfBlock = block !== undefined && ctx.block === block;
      if (
        restarts >= RESTARTS_MAX ||
        !canRestart(error) ||
        !canRewindSession(ctx, session, 'restart')
      ) {
        if (isOfBlock) forgetUnobservedReads(ctx, session, start, error);
        throw error;
      }
      rewindSession(ctx, session);
      ctx.recorder.undoDraws(drawCount);
      const meter = meterOf(cancellationOf(ctx.signal));
      if (meter !== undefined) meter.retries++;
      const schema = restarts === 0 ? 'newest' : isWriting?.() === true ? 'moved' : 'snapshot';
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
function rewind(
  ctx: RestartContext,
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

/**
 * TXN-26: a failed statement's reads stay in the read set, because the client may have learned from its error or its
 * notices. The exception is a statement that was aborted before it had any effect. If a savepoint revives the
 * transaction, its reads cannot cause another conflict.
 */
function forgetUnobservedReads(
  ctx: RestartContext,
  session: SessionMark,
  { mark }: StatementStart,
  error: unknown,
): void {
  if (isAbort(error) && canRewindSession(ctx, session, 'restart')) ctx.block?.txn.forgetReads(mark);
}
