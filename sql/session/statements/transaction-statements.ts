/**
 * BEGIN, COMMIT, ROLLBACK and savepoints. All isolation levels are accepted, and each provides strict serializability.
 * Misuse that PostgreSQL only warns about is a warning here too.
 */
import { endSkipping } from '../conflicts/skipped-waits.ts';
import { confirmedError } from '../run/confirmed-error.ts';
import { must } from '../../../base/assert.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type {
  Begin,
  Commit,
  Rollback,
  SetTransaction,
  TransactionModes,
} from '../../parser/ast/ast-statement.ts';
import { blameStaleToken } from '../../coord/fencing/stale-tokens.ts';
import { explainNamedConflict, writeCommitted } from '../../coord/outcomes/named-commit.ts';
import { checkDeferred } from './deferred-checks.ts';
import type { ResultSink } from '../session-api.ts';
import { asOfTimestamp } from '../run/as-of-time.ts';
import type { SessionContext, SessionWith } from '../state/session-context.ts';
import type { Job, RunMode } from '../run/job.ts';
import { changeSetting, joinMessage } from './setting-statements.ts';
import { commitTxn } from './final-step.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { mayNeedCommitTurn, takeCommitTurn } from '../conflicts/table-modes.ts';
import {
  applyModes,
  modeSettings,
  chainedModesOf,
  setMode,
} from '../settings/transaction-modes.ts';
import { dropAtCommit } from './temporary-statements.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { findSnapshot } from '../transaction/exported-snapshots.ts';
import { requireTransactionBlock } from './block-checks.ts';
import { Yielder } from '../../exec/operator.ts';
import { forgetSources } from '../conflicts/copies.ts';
import { writeReaderMarkers } from '../conflicts/view-readers.ts';
import { isOfTransaction } from '../state/session-portals.ts';
import { type KvError, isAbort } from '../../../base/kv/kv-errors.ts';
import { publishRoleChange } from './role-commit.ts';
import { commitAddsWrites } from '../conflicts/seals.ts';

type RollbackContext = Pick<
  SessionContext,
  'block' | 'databaseCounts' | 'leaveBlock' | 'portals' | 'settings'
>;

export function begin(
  ctx: SessionContext,
  { text }: Pick<Job, 'text'>,
  statement: Begin,
  sink: ResultSink,
): string {
  const { block } = ctx;
  if (block === undefined) beginBlock(ctx, statement.modes, text);
  else {
    if (block.isExplicit) warn(ctx, sink, '25001', 'there is already a transaction in progress');
    applyModes(ctx, readingAsOf(ctx, block, statement.modes, text), statement.modes);
    must(ctx.block).isExplicit = true;
  }
  return statement.isStart ? 'START TRANSACTION' : 'BEGIN';
}

function beginBlock(ctx: SessionContext, modes: TransactionModes, text = ''): void {
  const { asOf: clause, readOnly: isReadOnly } = modes;
  const asOf = clause && asOfTimestamp(ctx, clause, { text, ...NO_PARAMETERS });
  const block = ctx.beginBlock(true, { isReadOnly, asOf });
  if (asOf !== undefined) setMode(ctx, block, 'transaction_read_only', 'on');
  try {
    applyModes(ctx, block, modes);
  } catch (error) {
    abandonBlock(ctx);
    throw error;
  }
}

const NO_PARAMETERS = { parameters: [], parameterTypes: [] };

/**
 * If the modes include AS OF SYSTEM TIME, replaces the transaction block with a historical one. Returns the block to
 * use.
 */
function readingAsOf(
  ctx: SessionContext,
  block: TransactionBlock,
  { asOf: clause }: TransactionModes,
  text: string,
): TransactionBlock {
  if (clause === undefined) return block;
  if (!block.isFresh || block.hasSavepoints) {
    const where = block.isFresh ? 'in a subtransaction' : 'after a query';
    throw new SqlError(
      SQLSTATE.ACTIVE_SQL_TRANSACTION,
      `AS OF SYSTEM TIME cannot be set ${where}`,
      {
        hint: 'Set it at the start of the transaction, or for one query with SELECT ... FROM ... AS OF SYSTEM TIME.',
      },
    ).at(text, clause.position);
  }
  return replaceWithHistorical(ctx, block, asOfTimestamp(ctx, clause, { text, ...NO_PARAMETERS }));
}

export function replaceWithHistorical(
  ctx: Pick<SessionContext, 'beginBlock' | 'settings'>,
  block: TransactionBlock,
  asOf: Timestamp,
): TransactionBlock {
  const past = ctx.beginBlock(block.isExplicit, { asOf, insteadOf: block });
  past.adopt(block);
  block.rollback();
  setMode(ctx, past, 'transaction_read_only', 'on');
  return past;
}

export function commit(ctx: SessionContext, statement: Commit, sink: ResultSink): Steps<string> {
  const { block } = ctx;
  const isPlain =
    block?.isExplicit === true &&
    !block.isFailed &&
    block.abortedBy === undefined &&
    !statement.andChain;
  return isPlain ? commitBlock(ctx, 'COMMIT') : commitOrRollBack(ctx, statement, sink);
}

function* commitOrRollBack(
  ctx: SessionContext,
  statement: Commit,
  sink: ResultSink,
): Steps<string> {
  const { block } = ctx;
  if (block === undefined || !block.isExplicit) {
    if (statement.andChain) throw chainOutside('COMMIT AND CHAIN');
    warn(ctx, sink, '25P01', 'there is no transaction in progress');
    if (block !== undefined) yield* commitBlock(ctx);
    return 'COMMIT';
  }
  const { isFailed, abortedBy } = block;
  if (abortedBy !== undefined) {
    yield* rollBackAndWait(ctx);
    throw abortedBy;
  }
  const next = statement.andChain ? modesForChain(ctx, block) : undefined;
  yield* isFailed ? rollBackAndWait(ctx) : commitBlock(ctx);
  if (next !== undefined) beginChained(ctx, next);
  return isFailed ? 'ROLLBACK' : 'COMMIT';
}

export function* rollback(
  ctx: SessionContext,
  statement: Rollback,
  sink: ResultSink,
): Steps<string> {
  const { block } = ctx;
  if (block === undefined || !block.isExplicit) {
    if (statement.andChain) throw chainOutside('ROLLBACK AND CHAIN');
    warn(ctx, sink, '25P01', 'there is no transaction in progress');
  }
  const next = statement.andChain ? modesForChain(ctx, block) : undefined;
  yield* rollBackAndWait(ctx);
  if (next !== undefined) beginChained(ctx, next);
  return 'ROLLBACK';
}

export function savepoint(
  ctx: Pick<SessionContext, 'block' | 'routines' | 'settings'>,
  name: string,
): string {
  requireTransactionBlock(ctx, 'SAVEPOINT').savepoint(name, ctx.settings);
  return 'SAVEPOINT';
}

export function releaseSavepoint(
  ctx: Pick<SessionContext, 'block' | 'routines' | 'settings'>,
  name: string,
): string {
  requireTransactionBlock(ctx, 'RELEASE SAVEPOINT').release(name, ctx.settings);
  return 'RELEASE';
}

export function* rollbackToSavepoint(
  ctx: Pick<SessionContext, 'block' | 'routines' | 'settings'>,
  name: string,
): Steps<string> {
  const block = requireTransactionBlock(ctx, 'ROLLBACK TO SAVEPOINT');
  block.rollbackTo(name, ctx.settings);
  ctx.settings.renewUser();
  yield* block.whenUnlocked();
  return 'ROLLBACK';
}

/**
 * Returns the modes for the next transaction of AND CHAIN. In a failed block, modes set since the last savepoint or
 * BEGIN are undone, but modes inherited from an earlier chain are kept.
 */
function modesForChain(
  ctx: Pick<SessionContext, 'settings'>,
  block: TransactionBlock | undefined,
): TransactionModes {
  if (block?.isFailed !== true) return chainedModesOf(ctx);
  const readOnly = block.wasReadOnlyAtSavepoint;
  if (readOnly !== undefined) return { ...chainedModesOf(ctx), readOnly };
  return block.chainedModes ?? { isolation: undefined, readOnly: undefined, deferrable: undefined };
}

function beginChained(ctx: SessionContext, modes: TransactionModes): void {
  beginBlock(ctx, modes);
  must(ctx.block).chainedModes = chainedModesOf(ctx);
}

export function* setTransaction(
  ctx: SessionContext,
  { text }: Pick<Job, 'text'>,
  statement: SetTransaction,
  mode: RunMode,
): Steps<string> {
  const { modes, snapshot } = statement;
  const { sink } = mode;
  joinMessage(ctx, mode);
  if (snapshot !== undefined) return yield* importSnapshot(ctx, snapshot, sink);
  if (statement.isSessionDefault) {
    if (modes.asOf !== undefined) {
      throw notSupported('AS OF SYSTEM TIME can be set for a transaction, but not for a session');
    }
    for (const [name, value] of modeSettings(modes)) {
      changeSetting(ctx, `default_${name}`, value, false);
    }
    return 'SET';
  }
  if (ctx.block === undefined) {
    warn(ctx, sink, '25P01', 'SET TRANSACTION can only be used in transaction blocks');
  } else applyModes(ctx, readingAsOf(ctx, ctx.block, modes, text), modes);
  return 'SET';
}

/** SET TRANSACTION SNAPSHOT */
function* importSnapshot(
  ctx: SessionWith<
    | 'beginBlock'
    | 'block'
    | 'notice'
    | 'settings'
    | 'signal'
    | 'shared.catalogCache'
    | 'shared.kv'
    | 'shared.sessions'
  >,
  id: string,
  sink: ResultSink,
): Steps<string> {
  const { block } = ctx;
  if (block === undefined) {
    warn(ctx, sink, '25P01', 'SET TRANSACTION can only be used in transaction blocks');
  }
  const ts = yield* findSnapshot(ctx, id);
  if (block !== undefined) replaceWithHistorical(ctx, block, ts).isFresh = false;
  return 'SET';
}

/**
 * Commits the session's transaction. The session is outside a transaction afterward, whether the commit succeeds or
 * not. Returns `tag`, if one is given.
 */
export function commitBlock(ctx: SessionContext): Steps<void>;
export function commitBlock(ctx: SessionContext, tag: string): Steps<string>;
export function* commitBlock(ctx: SessionContext, tag?: string): Steps<string | void> {
  const { block } = ctx;
  if (block === undefined) return tag;
  // The commit itself may write, for example a notification, and has then verified the locks.
  const earlierCommitTs = ctx.lastCommitTs;
  const verifying = ctx.advisory.isInUse ? verifyLocksOfReader(ctx, block) : undefined;
  try {
    if (mayNeedCommitTurn(ctx, block)) yield* takeCommitTurn(ctx, block);
    while (!(yield* tryCommit(ctx, block)));
  } catch (error) {
    if (isAbort(error)) ctx.reruns.noteRefusedCommit();
    yield* rollBackAndWait(ctx);
    throw yield* blameStaleToken(ctx, block.fencingTokens, error);
  }
  endCommitted(ctx, block);
  if (ctx.notifications.count > 0) yield* ctx.notifications.afterCommit();
  const releasing = ctx.advisory.whenReleased();
  if (releasing instanceof Promise) yield* wait(releasing);
  const lost = verifying && (yield* wait(verifying));
  if (lost !== undefined && ctx.lastCommitTs === earlierCommitTs) throw lost;
  if (block.catalog.hasRoleStatement) yield* wait(publishRoleChange(ctx, block));
  if (block.afterCommit !== undefined) yield* runAll(block.afterCommit.values());
  return tag;
}

/** ADVISORY-4: no participant verifies the locks of a block without writes. This request travels beside their release. */
function verifyLocksOfReader(
  { advisory, shared }: SessionContext,
  { isExplicit, hasRetakenLock, txn }: TransactionBlock,
): Promise<KvError | undefined> | undefined {
  const isDue = (isExplicit || hasRetakenLock) && !txn.hasWrites;
  return isDue ? shared.kv.verifyAdvisoryLocks(advisory.group) : undefined;
}

function* runAll(tasks: Iterable<() => Steps<void>>): Steps<void> {
  for (const task of tasks) yield* task();
}

/** Commits the block, or returns false if it had a conflict and has been replayed instead (TXN-21). */
function* tryCommit(ctx: SessionContext, block: TransactionBlock): Steps<boolean> {
  const { log } = block;
  const { unconfirmed } = ctx.sequences;
  try {
    // READ-3: triggers and cursors could read the new rows, and no leader verifies those of a temporary table.
    if (block.hasUnchecked || ctx.portals.hasDeclared || ctx.temporary.isInUse)
      yield* unconfirmed.confirm();
    else if (unconfirmed.pending !== undefined && !block.txn.hasWrites)
      yield* unconfirmed.confirm();
    if (block.hasUnchecked) {
      // Deferred triggers can send notices and have effects, like a statement.
      if (log !== undefined && ctx.sink !== undefined) ctx.recorder.record(log, ctx.sink);
      try {
        yield* checkDeferred(ctx, block, true);
      } catch (error) {
        throw yield* confirmedError(ctx, error);
      }
    }
    if (ctx.portals.hasDeclared) yield* ctx.portals.finishHeld();
    const storesDraws = block.txn.hasWrites || commitAddsWrites(ctx, block);
    if (storesDraws && block.drawOrder.mayBeOutdated(block.txn))
      yield* block.drawOrder.check(block);
    if (ctx.temporary.isInUse) yield* dropAtCommit(ctx, block);
    if (block.name !== undefined) yield* writeCommitted(ctx, block, block.name);
    if (block.readViewIds !== undefined) yield* writeReaderMarkers(block, block.readViewIds);
    if (block.copies !== undefined) forgetSources(ctx, block);
    if (block.versions !== undefined) yield* block.versions.stampRows(block.txn, new Yielder(ctx));
    if (ctx.notifications.count > 0) yield* ctx.notifications.beforeCommit();
    if (unconfirmed.pending !== undefined) block.txn.assumeConfirmed(unconfirmed.pending);
    if (!block.isExplicit) endSkipping(ctx);
    const ts = yield* commitTxn(ctx, block);
    if (ts !== undefined) unconfirmed.clear();
    if (ts !== undefined) ctx.lastCommitTs = ts;
    if (block.versions !== undefined) yield* block.versions.afterCommit(ts !== undefined);
    if (log !== undefined && log.replays > 0) ctx.shared.env.counters.txnsReplayed++;
    return true;
  } catch (error) {
    const { replayer } = ctx;
    yield* explainNamedConflict(ctx, block, error);
    if (replayer === undefined || !replayer.accepts(error, 'all')) throw error;
    yield* replayer.replay(error, 'commit');
    return false;
  } finally {
    ctx.recorder.stop();
  }
}

/** Cleans up the session's state after its transaction has committed. */
export function endCommitted(
  ctx: SessionWith<
    | 'advisory'
    | 'effects'
    | 'leaveBlock'
    | 'portals'
    | 'settings'
    | 'databaseCounts'
    | 'shared.changes'
    | 'shared.usage'
  >,
  block: TransactionBlock,
): void {
  // TXN-25: no rerun crosses a commit.
  ctx.effects.noteLasting('it committed');
  block.catalog.onCommitted();
  block.changes.addTo(ctx.shared, ctx.databaseCounts);
  ctx.databaseCounts.commits++;
  block.releaseMemory();
  ctx.leaveBlock('commit');
  ctx.portals.onCommitted();
  ctx.settings.endBlock();
  ctx.advisory.releaseSince(0);
}

/**
 * Rolls back, and waits until the transaction's locks are released. A client that sees the transaction end may rely on
 * that.
 */
export function* rollBackAndWait(ctx: RollbackContext): Steps<void> {
  const { block } = ctx;
  abandonBlock(ctx);
  if (block !== undefined) yield* block.whenUnlocked();
}

/** Rolls back the transaction, including its changes to settings, without waiting for its locks to be released. */
export function abandonBlock(ctx: RollbackContext): void {
  const { block } = ctx;
  if (block === undefined) return;
  ctx.databaseCounts.rollbacks++;
  ctx.leaveBlock('rollback');
  block.rollback();
  block.releaseMemory();
  ctx.portals.closeIdle(isOfTransaction);
  ctx.settings.rollbackTo(block.settingsAtBegin);
  if (block.catalog.hasChanged) ctx.settings.renewUser();
}

function warn(
  ctx: Pick<SessionContext, 'notice'>,
  sink: ResultSink,
  sqlState: SqlState,
  message: string,
): void {
  ctx.notice(sink, { severity: 'WARNING', sqlState, message });
}

function chainOutside(what: string): SqlError {
  return new SqlError(
    SQLSTATE.NO_ACTIVE_SQL_TRANSACTION,
    `${what} can only be used in transaction blocks`,
  );
}
