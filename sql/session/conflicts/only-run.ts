/**
 * Protects a statement that cannot run again, because it has an effect that no rollback undoes (TXN-25). If it also
 * writes, and is alone or the first of its block, its only run reserves its reads as a rerun would (TXN-43).
 *
 * That begins at the effect or at the write, whichever comes later. So a query that only has an effect delays no writer.
 */
import { type Steps, wait } from '../../../base/steps.ts';
import { suspend } from '../../exec/evaluation-wait.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { canAdvance } from '../run/newer-snapshot.ts';
import type { SessionWith } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { ReplayRule } from '../../functions/replay-rules.ts';

type OnlyRunContext = SessionWith<'block' | 'effects' | 'isRunning' | 'recorder' | 'reruns'>;

/** Called from an expression before a built-in function. If a read has changed, a retry is still possible. */
export function protectBeforeEffect(ctx: OnlyRunContext, { replay }: ReplayRule): void {
  // In a block, a restart is enough for the statement to finish.
  const isLasting =
    replay === 'forbidden' || (replay === 'restart only' && ctx.block?.isExplicit === false);
  const block = isLasting ? unprotectedBlock(ctx) : undefined;
  if (
    block !== undefined &&
    ctx.effects.allowsRetry &&
    (block.hasOpenedChange || block.txn.hasWrites)
  )
    suspend(() => protect(ctx, block, true));
}

/** Called before a plan that writes or locks, after an effect such as the COMMIT of a procedure. */
export function* protectAfterEffect(ctx: OnlyRunContext, plan: Plan): Steps<void> {
  const { readsOtherRows, scans } = plan.drawUses;
  // The locks of a plain insert, or of a change by key, cover all that it reads.
  const needsMore = readsOtherRows || (scans.size > 0 && plan.program === undefined);
  const block = needsMore ? unprotectedBlock(ctx) : undefined;
  if (block !== undefined) yield* protect(ctx, block, readsOtherRows);
}

function unprotectedBlock({
  block,
  isRunning,
  recorder,
}: OnlyRunContext): TransactionBlock | undefined {
  if (block?.isFresh !== true || block.isOnlyRun || block.isReadOnly) return undefined;
  return isRunning && !recorder.isReplaying ? block : undefined;
}

function* protect(
  { effects, reruns: session }: OnlyRunContext,
  block: TransactionBlock,
  readsOtherRows: boolean,
): Steps<void> {
  const { txn } = block;
  block.isOnlyRun = readsOtherRows;
  const mayHaveChanged = yield* wait(txn.reruns?.protectOnlyRun(session, readsOtherRows));
  if (mayHaveChanged !== true || !effects.allowsRetry || !canAdvance(block)) return;
  // The sources of a copy may not have to be valid (TXN-48).
  const conflict = block.copies === undefined ? yield* wait(txn.tryAdvance()) : undefined;
  // A snapshot that a result describes cannot advance, although no key has changed.
  if (conflict?.key !== undefined) throw conflict;
}
