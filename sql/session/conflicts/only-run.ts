/**
 * Protects a transaction that writes, and could not run again after a conflict (TXN-25): it has changed the schema, used
 * a cursor, or had an effect that no rollback undoes. Its *only run* reserves all its reads (TXN-43).
 *
 * That begins at the effect or at the write, whichever comes later. So a query that only has an effect delays no writer.
 */
import { type Steps, wait } from '../../../base/steps.ts';
import { confirmSkippedWaits } from './skipped-waits.ts';
import { suspend } from '../../exec/evaluation-wait.ts';
import { canAdvance } from '../run/newer-snapshot.ts';
import type { SessionWith } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { ReplayRule } from '../../functions/replay-rules.ts';

type OnlyRunContext = SessionWith<
  | 'advisory'
  | 'block'
  | 'effects'
  | 'isRunning'
  | 'recorder'
  | 'signal'
  | 'statement'
  | 'sequences'
  | 'shared.kv'
  | 'shared.catalogCache'
>;

/** Called from an expression before a built-in function. If a read has changed, a retry is still possible. */
export function protectBeforeEffect(ctx: OnlyRunContext, { replay }: ReplayRule): void {
  const { block, effects } = ctx;
  // In a block, a restart is enough for the statement to finish.
  const isLasting =
    replay === 'forbidden' || (replay === 'restart only' && block?.isExplicit === false);
  const confirming = isLasting ? confirmSkippedWaits(ctx) : undefined;
  if (confirming !== undefined) suspend(() => wait(confirming));
  if (!isLasting || block?.isFresh !== true || !isUnprotected(ctx, block)) return;
  if (effects.allowsRetry && (block.hasOpenedChange || block.txn.hasWrites))
    suspend(() => beginOnlyRun(ctx, block));
}

/** Returns whether a transaction that writes must now call `beginOnlyRun`. */
export function needsOnlyRun(ctx: OnlyRunContext, block: TransactionBlock): boolean {
  const cannotRunAgain = block.isFresh
    ? !ctx.effects.allowsRetry
    : block.log?.refusal !== undefined;
  return cannotRunAgain && isUnprotected(ctx, block);
}

function isUnprotected({ isRunning, recorder }: OnlyRunContext, block: TransactionBlock): boolean {
  return !block.reservesAll && !block.isReadOnly && isRunning && !recorder.isReplaying;
}

export function* beginOnlyRun({ effects }: OnlyRunContext, block: TransactionBlock): Steps<void> {
  const { txn } = block;
  const mayHaveChanged = yield* wait(reserveAllReads(block));
  if (mayHaveChanged !== true || !block.isFresh || !effects.allowsRetry || !canAdvance(block))
    return;
  // The sources of a copy may not have to be valid (TXN-48).
  const conflict = block.copies === undefined ? yield* wait(txn.tryAdvance()) : undefined;
  // A snapshot that a result describes cannot advance, although no key has changed.
  if (conflict?.key !== undefined) throw conflict;
}

/** Reserves the transaction's earlier reads and all later ones. Resolves to true if an earlier one may have changed. */
export function reserveAllReads(block: TransactionBlock): Promise<boolean> | undefined {
  block.reservesAll = true;
  return block.txn.reservations.beginOnlyRun();
}
