/**
 * A *lone statement* is a whole transaction that runs for the first time, and can be retried. It need not wait for what
 * will be verified later: its row locks (TXN-64), its sequence numbers (READ-3), and the versions of its routines.
 *
 * Anything that a retry could not take back must come after `confirmSkippedWaits`: an error, a notice, a lasting effect,
 * or the rows of a suspended portal. So must a sleep or a long computation, which might never end on an outdated value.
 * From then on, the statement is not lone, and waits like any other.
 */
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { type Steps, run, wait } from '../../../base/steps.ts';
import {
  type FencePorts,
  type FencedBlock,
  checkBegunRoutines,
} from '../routines/routine-fences.ts';
import type { UnconfirmedNumbers } from '../state/unconfirmed-numbers.ts';

type Block = FencedBlock & { readonly txn: Pick<SessionTxn, 'hasSkippedWait' | 'confirmLocks'> };

interface Ports extends FencePorts {
  readonly block: Block | undefined;
  readonly advisory: { readonly isInUse: boolean };
  readonly statement: { isLone: boolean } | undefined;
  readonly sequences: { readonly unconfirmed: UnconfirmedNumbers };
}

/** Returns undefined if there is nothing to wait for. Throws a conflict if the statement should have waited. */
export function confirmSkippedWaits(ctx: Ports): MaybePromise<void> {
  const { block, statement } = ctx;
  return statement?.isLone === true && block !== undefined ? run(confirm(ctx, block)) : undefined;
}

/** Called when nothing is left to confirm, or the commit is about to do that. */
export function endSkipping({ statement }: Pick<Ports, 'statement'>): void {
  if (statement !== undefined) statement.isLone = false;
}

function* confirm(ctx: Ports, block: Block): Steps<void> {
  // Under an advisory lock, only a lone statement skips the waits of its writes.
  if (block.txn.hasSkippedWait || ctx.advisory.isInUse) yield* wait(block.txn.confirmLocks());
  yield* ctx.sequences.unconfirmed.confirm();
  yield* checkBegunRoutines(ctx, block);
  endSkipping(ctx);
}
