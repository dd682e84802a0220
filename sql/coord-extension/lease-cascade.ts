/**
 * Deletes the ephemeral rows of a lease within the transaction that revokes it.
 *
 * Any role may reference `coord.leases`, so the deletion can run code that the caller has no reason to trust. It runs
 * in a nested session, which shares the caller's transaction but not its user, query, cursors, temporary tables or
 * fencing tokens. If the deletion fails or is slow, it is undone and the caller's transaction continues.
 */
import { cancellationOf } from '../../base/cancellation.ts';
import { isAbort } from '../../base/kv/kv-errors.ts';
import type { Steps } from '../../base/steps.ts';
import { notSupported, queryCanceled } from '../errors/sql-error.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import { checkDeferred } from '../session/statements/deferred-checks.ts';
import type { TransactionBlock } from '../session/transaction/transaction-block.ts';
import { deleteLeases, dropPrivileges } from './internal-statements.ts';

/**
 * The time limit of the deletion, which leaves time for an automatic retry after a conflict. It also gets at most half
 * of the caller's `statement_timeout`.
 */
const CASCADE_MS = 4000;
/** A trigger may revoke further leases, and each level opens a session. */
const TRIGGER_DEPTH_MAX = 32;

export interface CascadeResult {
  readonly isDeleted: boolean;
  /** True if a trigger has written `coord.kv`. The caller's commit must then write the revision row. */
  readonly hasWrittenKeys: boolean;
}

const NOT_DELETED: CascadeResult = { isDeleted: false, hasWrittenKeys: false };

export function* tryCascade(ctx: SessionContext, id: bigint): Steps<CascadeResult> {
  const outer = ctx.ensureBlock();
  const { txn, catalog } = outer;
  const { coord, env } = ctx.shared;
  const leases = coord.leasesOf(catalog.database);
  if (ctx.triggers.depth >= TRIGGER_DEPTH_MAX || !leases.mayCascadeAgain(id)) return NOT_DELETED;
  const startMs = env.clock.monotonicMs();
  const { clientUser, statementTimeoutMs, lockTimeoutMs } = ctx.settings.config;
  const [mark, notificationCount] = [txn.mark(), ctx.notifications.count];
  const changedBefore = new Map(
    Array.from(outer.changes.byTable, ([tableId, { rows }]) => [tableId, rows]),
  );
  const nested = ctx.openNested();
  const inner = nested.ctx.beginBlock(false, { within: outer });
  nested.ctx.triggers.depth = ctx.triggers.depth;
  nested.ctx.triggers.shareSettings(clientUser.oid, ctx.settings.applicationValues());
  const limitMs = Math.min(CASCADE_MS, statementTimeoutMs / 2 || Infinity);
  const timer = env.scheduler.after(limitMs, () =>
    nested.abort(queryCanceled('the deletion took too long')),
  );
  const cancel = (): void => nested.abort(ctx.signal.reason);
  cancellationOf(ctx.signal).onCancel(cancel);
  txn.listenTo(nested.ctx.signal);
  try {
    ctx.signal.throwIfAborted();
    yield* cascade(nested.ctx, inner, id, lockTimeoutMs);
    ctx.notifications.adopt(nested.ctx.notifications);
    // The calling statement may be about to change one of the deleted rows.
    for (const [tableId, { rows }] of outer.changes.byTable)
      if (rows !== changedBefore.get(tableId)) ctx.triggers.noteWritten(tableId);
    return { isDeleted: true, hasWrittenKeys: inner.hasUnchecked };
  } catch (error) {
    ctx.signal.throwIfAborted();
    // The background deletion repeats any other error, and logs it.
    if (isAbort(error)) throw error;
    // TXN-26: the reads stay, because the caller learns that the deletion has failed.
    txn.rollbackTo(mark);
    ctx.notifications.undoSince(notificationCount);
    return NOT_DELETED;
  } finally {
    timer.cancel();
    leases.noteCascade(id, env.clock.monotonicMs() - startMs);
    cancellationOf(ctx.signal).offCancel(cancel);
    txn.listenTo(ctx.signal);
    // A statement of the deletion may have advanced the snapshot.
    if (inner.catalog.isAtSnapshot) catalog.refresh();
    else catalog.useNewest();
    nested.close();
  }
}

function* cascade(
  ctx: SessionContext,
  block: TransactionBlock,
  id: bigint,
  lockTimeoutMs: number,
): Steps<void> {
  const { catalog } = block;
  const { writes } = catalog.mark();
  yield* dropPrivileges(ctx, lockTimeoutMs);
  yield* deleteLeases(ctx, [id]);
  block.deferred.set(undefined, false);
  yield* checkDeferred(ctx, block, false);
  // The caller's running statement and its cursors would not notice the change.
  if (catalog.mark().writes !== writes || catalog.roleDependencies.hasPendingEdits)
    throw notSupported('cannot change the schema while a lease is revoked');
}
