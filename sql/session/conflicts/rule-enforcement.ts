/** Applies the replay rule of a function to the session that calls it (TXN-13). */
import type { ReplayRule } from '../../functions/replay-rules.ts';
import type { SessionWith } from '../state/session-context.ts';

export function beforeCall(
  { effects, block, shared }: SessionWith<'effects' | 'block' | 'shared.kv'>,
  name: string,
  { replay, snapshot }: ReplayRule,
): void {
  if (replay === 'forbidden') effects.noteLasting(`it called ${name}()`);
  if (replay === 'restart only') effects.noteRestartable(`it called ${name}()`);
  if (snapshot === 'clock') block?.drawOrder.noteClock(shared.kv.now());
}

/** The call itself may still choose the snapshot (XID-2). A statement without a block has none that could move. */
export function afterCall({ block }: SessionWith<'block'>, { snapshot }: ReplayRule): void {
  if (snapshot === 'held') block?.txn.holdSnapshot();
}
