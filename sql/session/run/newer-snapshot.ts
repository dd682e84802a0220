/**
 * Advances the snapshot of a transaction block where applications expect to see newer data, as they would under READ
 * COMMITTED. The block's reads are validated first (TXN-13), so this never affects serializability. Queries of the
 * system catalogs are among those reads only in a block with a stable catalog.
 */
import { must } from '../../../base/assert.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { KvError } from '../../../base/kv/kv-errors.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SessionContext, SessionWith } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

type BlockContext = Pick<SessionContext, 'block' | 'settings'>;

/** Error codes for a name that does not resolve. */
export const IS_MISSING: ReadonlySet<string> = new Set([
  SQLSTATE.UNDEFINED_TABLE,
  SQLSTATE.UNDEFINED_COLUMN,
  SQLSTATE.UNDEFINED_OBJECT,
  SQLSTATE.INVALID_SCHEMA_NAME,
]);

/**
 * Returns whether the next statement should first try to advance the snapshot. It should see what the previous holder
 * of a new advisory lock has committed. And a block that has read only the catalog has no reason to keep its snapshot.
 */
export function wantsNewerSnapshot({ block, settings }: BlockContext, usesRows = true): boolean {
  if (block === undefined) return false;
  if (block.txn.hasUsedTables) return isBehind(block, usesRows) && canAdvance(block);
  return canAdvance(block) && (isBehind(block, usesRows) || !hasStableCatalog(block, settings));
}

/** Like `wantsNewerSnapshot`, for a routine's statement. */
export function routineWantsNewerSnapshot({ block }: BlockContext, usesRows = true): boolean {
  return block !== undefined && isBehind(block, usesRows) && canAdvance(block);
}

function isBehind(block: TransactionBlock, usesRows: boolean): boolean {
  if (block.hasNewAdvisoryLock || (block.hasSkippedAdvance && usesRows)) return true;
  const { txn, drawOrder, stuckAt } = block;
  // An unused `now()` should follow the rows that a lock has revealed, even while timestamps are ahead (TXN-52).
  return txn.isTimeBehind && !drawOrder.hasTime && stuckAt !== txn.snapshotTs;
}

/**
 * A client such as pg_dump relies on its catalog queries agreeing with each other and with its data. A migration tool at
 * READ COMMITTED relies on the opposite: it takes a lock, and then looks for what the previous holder has created.
 */
export function hasStableCatalog(
  block: TransactionBlock,
  settings: BlockContext['settings'],
): boolean {
  const level = settings.config.chosenIsolation;
  return block.isReadOnly || level === 'repeatable read' || level === 'serializable';
}

export function canAdvance(block: TransactionBlock): boolean {
  const isPinned = (block.asOf ?? block.exported) !== undefined;
  return !isPinned && block.txn.snapshotTs !== undefined;
}

/** Returns the conflict that keeps the snapshot where it is, if there is one. */
export function* tryNewerSnapshot(
  block: TransactionBlock,
  to?: Timestamp,
): Steps<KvError | undefined> {
  if (block.hasNewAdvisoryLock) block.copies?.releaseSnapshot(block.txn);
  block.isBehindAdvisoryLock ||= block.hasNewAdvisoryLock;
  block.hasNewAdvisoryLock = block.hasSkippedAdvance = false;
  const conflict = yield* wait(block.txn.tryAdvance(to));
  if (conflict !== undefined) {
    block.stuckAt = block.txn.snapshotTs;
    return conflict;
  }
  block.isBehindAdvisoryLock = false;
  block.catalog.useNewest();
  return undefined;
}

/**
 * Like `tryNewerSnapshot`, within a routine. A lone statement needs no gather after an advisory lock: the lock's messages
 * have moved this node's clock above the commits of its previous holders, and all other new commits overlap the statement.
 */
export function tryNewerSnapshotInRoutine({
  block,
  statement,
  shared,
}: SessionWith<'block' | 'statement' | 'shared.kv'>): Steps<unknown> {
  const isAfterLock = statement?.isLone === true && block?.hasNewAdvisoryLock === true;
  return tryNewerSnapshot(
    must(block),
    isAfterLock && !block.hasSkippedAdvance ? shared.kv.now() : undefined,
  );
}

/** Returns whether a name may have failed to resolve only because its object is newer than the block's snapshot. */
export function mayBeNewerThanSnapshot(
  { block, shared }: SessionWith<'block' | 'shared.kv'>,
  error: unknown,
): boolean {
  if (!(error instanceof SqlError)) return false;
  if (!IS_MISSING.has(error.sqlState) && error.sqlState !== SQLSTATE.UNDEFINED_FUNCTION)
    return false;
  const ts = block !== undefined && canAdvance(block) ? block.txn.snapshotTs : undefined;
  if (ts === undefined) return false;
  return block?.catalog.isAtSnapshot === true || shared.kv.schemaChangesSince(ts).length > 0;
}
