/**
 * Restarts a statement within its transaction, before the client has seen any of its results. This is needed when the
 * snapshot has to advance past something that the statement read, or when the statement was planned with a different
 * schema than its snapshot has.
 *
 * After a schema mismatch, the newest schema is tried first, because the node's cache may simply be stale. The schema
 * at the snapshot is tried next. If a lock or a write requires the newest schema, the snapshot advances instead.
 */
import { type MaybePromise, thenMaybe } from '../../../base/maybe-promise.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { KvMark } from '../../../base/kv/kv-txn.ts';
import {
  type KvError,
  SchemaMismatch,
  isAbort,
  isSnapshotMoved,
} from '../../../base/kv/kv-errors.ts';
import type { CatalogMark } from '../../catalog/store/txn-catalog.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { cancellationOf } from '../../../base/cancellation.ts';
import type { SessionWith } from '../state/session-context.ts';
import type { RewindableSession, SessionMark } from '../state/session-mark.ts';
import { canRewindSession, markSession, rewindSession } from '../state/session-mark.ts';
import { checkFailure, checkStatement, horizonOf, ownsDraws } from '../conflicts/newer-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

/** At least 2, because only the second restart uses the schema of the snapshot. */
const RESTARTS_MAX = threshold('statement-restart.RESTARTS_MAX', 20, 2);

type RestartContext = RewindableSession &
  SessionWith<
    | 'advisory'
    | 'block'
    | 'recorder'
    | 'reruns'
    | 'statement'
    | 'time'
    | 'signal'
    | 'tracer'
    | 'shared.catalogCache'
    | 'shared.env'
  >;

/** The point to which the transaction is rolled back when a statement restarts. */
interface StatementStart {
  readonly mark: KvMark;
  readonly catalogMark?: CatalogMark | undefined;
}

/** The state before one attempt of a statement. */
export interface RestartPoint extends StatementStart {
  readonly block: TransactionBlock | undefined;
  readonly session: SessionMark;
  readonly drawCount: number;
  /** The number of earlier attempts. */
  readonly restarts: number;
}

/** A statement that reads or changes rows. */
export interface DataStatement<T> {
  /** Whether its latest attempt modifies or locks rows, which requires the newest schema. */
  readonly isWriting: boolean;
  /** Releases the result of an attempt that has failed its check. */
  readonly discard?: (result: T) => void;
}

/** The start point for a transaction that began during the statement. */
const BLOCK_START: StatementStart = { mark: { writeSeq: 0, readCount: 0, lockCount: 0 } };

/**
 * Repeats `attempt` until it succeeds or fails with an error that a restart cannot fix. Outside a transaction block,
 * the attempt is a latest read.
 *
 * With `data`, a restart draws new values, or else must not read newer rows (TXN-41). A schema change needs neither,
 * because it reads only tables that it locks.
 */
export function* restarting<T>(
  ctx: RestartContext,
  attempt: (restarts: number) => Steps<T>,
  data?: DataStatement<T>,
): Steps<T> {
  const renews = data !== undefined && ownsDraws(ctx);
  let horizon = ctx.recorder.isReplaying ? undefined : ctx.statement?.horizon;
  for (let point = restartPoint(ctx); ; point = restartPoint(ctx, point)) {
    let result: T | undefined;
    try {
      result = yield* attempt(point.restarts);
      if (horizon !== undefined && !renews && data?.isWriting === true)
        yield* checkStatement(ctx, horizon);
      return result;
    } catch (failure) {
      if (result !== undefined) data?.discard?.(result);
      const isChecked = !renews && data?.isWriting === true;
      const error = isChecked ? yield* checkFailure(ctx, horizon, failure) : failure;
      if (ctx.block?.txn.snapshotTs !== undefined) horizon ??= horizonOf(ctx.block.txn);
      yield* wait(restartOrThrow(ctx, point, error, data?.isWriting));
      if (renews && ctx.block !== undefined) {
        ctx.block.drawOrder.forgetValues(ctx.time, ctx.block.txn);
        ctx.block.drawOrder.forgetId();
      }
    }
  }
}

export function restartPoint(ctx: RestartContext, previous?: RestartPoint): RestartPoint {
  // An attempt that started as a latest read may have opened a transaction block since the previous point.
  const opened = ctx.block === previous?.block ? undefined : ctx.block;
  return {
    session: markSession(ctx),
    block: opened ?? previous?.block,
    mark: opened?.txn.mark() ?? (previous ?? BLOCK_START).mark,
    catalogMark: opened === undefined ? previous?.catalogMark : opened.catalog.mark(),
    drawCount: previous?.drawCount ?? ctx.recorder.drawCount,
    restarts: previous === undefined ? 0 : previous.restarts + 1,
  };
}

/** Undoes a failed attempt so that the statement can run again, or throws its error if a restart cannot fix that. */
export function restartOrThrow(
  ctx: RestartContext,
  point: RestartPoint,
  error: unknown,
  isWriting = false,
): MaybePromise<void> {
  const { block, session, restarts } = point;
  const isOfBlock = block !== undefined && ctx.block === block;
  if (
    restarts >= RESTARTS_MAX.value ||
    !canRestart(error) ||
    !canRewindSession(ctx, session, 'restart')
  ) {
    if (isOfBlock) forgetUnobservedReads(ctx, session, point, error);
    throw error;
  }
  rewindSession(ctx, session);
  ctx.recorder.undoDraws(point.drawCount);
  const meter = cancellationOf(ctx.signal).meter;
  if (meter !== undefined) meter.retries++;
  ctx.tracer?.noteRerun('restart', error);
  const schema = restarts === 0 ? 'newest' : isWriting ? 'moved' : 'snapshot';
  const protecting =
    isWriting && isSnapshotMoved(error) ? ctx.reruns.protectRestart(restarts + 1) : undefined;
  return thenMaybe(protecting, () => rewind(ctx, error, schema, isOfBlock ? point : undefined));
}

export function canRestart(error: unknown): error is KvError {
  return error instanceof SchemaMismatch || isSnapshotMoved(error);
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
  block.endPast();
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
  return error.foundVersion < (shared.catalogCache.byStorageId(error.tableId)?.version ?? 0);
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
