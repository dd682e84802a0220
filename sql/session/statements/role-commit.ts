/**
 * The part of COMMIT that checks what a block's schema changes need from the roles (role-dependencies.ts). The roles
 * descriptor joins the read set only here, so the checked version is the one at the commit timestamp.
 * After the commit, a change of the roles is published (ACCESS-1).
 */
import type { KvMark, LockOptions, SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError, ReadConflict, ignoreKvError } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { ROLES_ID } from '../../catalog/roles/roles-descriptor.ts';
import { ROLES_KEY } from '../../catalog/store/catalog-scans.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { makeEditor } from './session-editor.ts';
import { TS_ZERO, maxTimestamp } from '../../../base/timestamp.ts';

/** The wait is short, because an open block that has changed a role holds this lock until it ends. */
const SHARED_LOCK: LockOptions = { strength: 'key share', wait: 'block', timeoutMs: 1000 };

/** Applies the block's edits to the newest roles descriptor. */
export function* writeRoleEdits(ctx: SessionContext, block: TransactionBlock): Steps<void> {
  const hooks = { note: () => undefined, buildLater: undefined };
  // After this mark, a read that has changed is a conflict, and not a reason to restart a statement.
  block.txn.mark();
  yield* makeEditor(ctx, block, { text: '' }, hooks).writeRoleEdits();
}

/** Checks the block's conditions on the roles. `isRetry` says that a role change has made the last commit fail. */
export function* checkRoleConditions(
  { txn, catalog }: TransactionBlock,
  isRetry: boolean,
): Steps<void> {
  const mark = txn.mark();
  let roles = yield* catalog.storedRoles();
  if (isRetry || roles.version < (yield* catalog.roles()).version) {
    yield* advance(txn, mark, isRetry);
    roles = yield* catalog.storedRoles();
  }
  // The conditions may have come from an outdated cache, which would make every retry fail too.
  catalog.newest.noteRoles(roles);
  catalog.roleDependencies.replayOn(roles);
}

/**
 * ACCESS-1: publishes the revocation mark of a block that has committed. A statement that changed nothing does so too,
 * because it may repeat one whose gateway failed between the commit and the publication.
 */
export async function publishRoleChange(
  { shared, lastCommitTs = TS_ZERO }: SessionContext,
  { txn }: TransactionBlock,
): Promise<void> {
  const ts = maxTimestamp(lastCommitTs, txn.snapshotTs ?? TS_ZERO);
  try {
    // The read spares this node's next statement a wait.
    await Promise.all([
      shared.kv.revocations.publish(ts),
      shared.nodeRoles.read().catch(ignoreKvError),
    ]);
  } catch (error) {
    ignoreKvError(error);
    const message =
      'the change of the roles has committed, but some nodes may not enforce it yet; repeat the statement';
    throw new KvError('ambiguous', message, undefined, error);
  }
}

export function isRolesConflict(error: unknown): boolean {
  return error instanceof ReadConflict && error.key === ROLES_KEY;
}

/** Moves the snapshot to the present. With `locks`, tries to keep further role changes out until the commit. */
function* advance(txn: SessionTxn, mark: KvMark, locks: boolean): Steps<void> {
  txn.forgetReads(mark);
  try {
    if (locks) yield* wait(txn.lockTable(ROLES_ID, SHARED_LOCK));
  } catch (error) {
    if (!(error instanceof KvError) || error.code !== 'lock_timeout') throw error;
  }
  yield* wait(txn.restart(mark));
}
