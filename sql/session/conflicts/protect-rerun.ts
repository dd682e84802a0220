/** Protects a new transaction that repeats a failed one, before its first statement uses a table (TXN-43). */
import { type Steps, wait } from '../../../base/steps.ts';
import { canAdvance, tryNewerSnapshot } from '../run/newer-snapshot.ts';
import type { SessionWith } from '../state/session-context.ts';
import { renewTime } from './newer-rows.ts';

export function* protectRerun(
  ctx: SessionWith<'block' | 'recorder' | 'reruns' | 'time'>,
): Steps<void> {
  const { block } = ctx;
  const hasOlderSnapshot = block !== undefined && canAdvance(block);
  const protecting = block && ctx.reruns.protect();
  if (block === undefined || protecting === undefined) return;
  yield* wait(protecting);
  if (hasOlderSnapshot) yield* tryNewerSnapshot(block);
  renewTime(ctx, block);
}
