/**
 * The end of COMMIT. Some of its work takes locks that unrelated transactions need: those of the roles, of an
 * extension's tables and of the notification queue. All such work belongs in the transaction's *final step*, which the
 * commit undoes while it waits for another transaction, and then runs again (TXN-53).
 *
 * The locks are taken in that order. An open block can hold the first for any time, and the last blocks every NOTIFY.
 */
import { type Steps, run, wait } from '../../../base/steps.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { CatalogMark } from '../../catalog/store/txn-catalog.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { lockChangedMembers } from './member-commit.ts';
import { checkRoleConditions, isRolesConflict, writeRoleEdits } from './role-commit.ts';

const ROLE_TRIES_MAX = 5;

/** Commits the block's transaction. Returns the commit timestamp, or undefined if it has written nothing. */
export function commitTxn(
  ctx: SessionContext,
  block: TransactionBlock,
): Steps<Timestamp | undefined> {
  const hasVersions = block.versions !== undefined;
  const hasNotifications = ctx.notifications.count > 0;
  if (block.catalog.hasChanged || (hasVersions && hasNotifications))
    return commitAfterFinalStep(ctx, block);
  // Notifications alone often need no lock. If they do, the queue makes its append the final step.
  if (hasNotifications) return commitAfter(ctx.notifications.send(block.txn, false), block);
  if (block.versions !== undefined)
    return commitAfter(block.versions.beforeCommit(block.txn), block);
  return commitNow(block.txn, block.log !== undefined);
}

function* commitAfter(
  work: Steps<void>,
  { txn, log }: TransactionBlock,
): Steps<Timestamp | undefined> {
  yield* work;
  return yield* commitNow(txn, log !== undefined);
}

function commitNow(txn: SessionTxn, staysOpen: boolean): Steps<Timestamp | undefined> {
  const { hasWrites } = txn;
  const committing = wait(txn.commit(staysOpen));
  return hasWrites ? committing : withoutResult(committing);
}

function* withoutResult(steps: Steps<unknown>): Steps<undefined> {
  yield* steps;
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
      return yield* commitNow(block.txn, block.log !== undefined || hasRoleConditions(block));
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
