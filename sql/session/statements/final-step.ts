/**
 * The end of COMMIT. Some of its work takes locks that unrelated transactions need: those of the roles, of an
 * extension's tables and of the notification queue. All such work belongs in the transaction's *final step*, which the
 * commit undoes while it waits for another transaction, and then runs again (TXN-53).
 *
 * The locks are taken in that order. An open block can hold the first for any time, and the last blocks every NOTIFY.
 */
import { type Steps, run, wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { CatalogMark } from '../../catalog/store/txn-catalog.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { lockChangedMembers } from './member-commit.ts';
import { checkRoleConditions, isRolesConflict, writeRoleEdits } from './role-commit.ts';

const ROLE_TRIES_MAX = 5;

/** Commits the block's transaction. Returns the commit timestamp, or undefined if it has written nothing. */
export function* commitTxn(
  ctx: SessionContext,
  block: TransactionBlock,
): Steps<Timestamp | undefined> {
  const { catalog, txn, versions } = block;
  const { notifications } = ctx;
  if (catalog.hasChanged || (versions !== undefined && notifications.count > 0))
    return yield* commitAfterFinalStep(ctx, block);
  // Notifications alone often need no lock. If they do, the queue makes its append the final step.
  if (notifications.count > 0) yield* notifications.send(txn, false);
  if (versions !== undefined) yield* versions.beforeCommit(txn);
  const { hasWrites } = txn;
  const ts = yield* wait(txn.commit(block.log !== undefined));
  return hasWrites ? ts : undefined;
}

/** If only the roles descriptor makes validation fail, the snapshot advances, and the step checks the roles again. */
function* commitAfterFinalStep(
  ctx: SessionContext,
  block: TransactionBlock,
): Steps<Timestamp | undefined> {
  const { catalog } = block;
  let before: CatalogMark | undefined;
  for (let tries = 1; ; tries++) {
    try {
      yield* wait(
        block.txn.runFinalStep(() => {
          if (before === undefined) before = catalog.mark();
          else catalog.rollbackTo(before);
          return run(finalStep(ctx, block, tries > 1));
        }),
      );
      const { hasWrites } = block.txn;
      const staysOpen = block.log !== undefined || hasRoleConditions(block);
      const ts = yield* wait(block.txn.commit(staysOpen));
      return hasWrites ? ts : undefined;
    } catch (error) {
      if (!isRolesConflict(error) || !hasRoleConditions(block) || tries >= ROLE_TRIES_MAX)
        throw error;
    }
  }
}

function* finalStep(ctx: SessionContext, block: TransactionBlock, isRetry: boolean): Steps<void> {
  const { catalog, versions } = block;
  if (catalog.hasChanged) {
    if (catalog.roleDependencies.hasPendingEdits) yield* writeRoleEdits(ctx, block);
    if (hasRoleConditions(block)) yield* checkRoleConditions(block, isRetry);
    yield* lockChangedMembers(block);
  }
  // After this mark, a read that has changed is a conflict, and not a reason to restart a statement.
  block.txn.mark();
  yield* ctx.notifications.send(block.txn, true);
  if (versions !== undefined) yield* versions.beforeCommit(block.txn);
}

function hasRoleConditions({ catalog }: TransactionBlock): boolean {
  return catalog.hasChanged && catalog.roleDependencies.hasPendingConditions;
}
