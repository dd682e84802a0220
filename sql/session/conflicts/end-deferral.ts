/**
 * Runs a block's deferred updates before it may draw a sequence number or read the clock (TXN-42). Applications rely on
 * a row lock to keep such values in order, as in a history or an outbox.
 */
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { SessionWith } from '../state/session-context.ts';

/** Call it only if the transaction has deferred updates. */
export function* endDeferral({ block, time }: SessionWith<'block' | 'time'>): Steps<void> {
  if (isBroken('TXN-42')) return;
  yield* wait(block?.txn.view());
  // Without deferral, the statement would have arrived after the locks were granted.
  time.statement = time.read();
}
