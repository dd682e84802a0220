/** A sleep that can be aborted, on the timers that sessions have. */
import { untilAborted } from '../../../base/cancellation.ts';
import type { SessionEnv, SessionTimer } from '../../exec/session-env.ts';

/** Rejects with the signal's reason if it is aborted. */
export function pause(
  { scheduler }: Pick<SessionEnv, 'scheduler'>,
  ms: number,
  signal: AbortSignal,
): Promise<void> {
  let timer: SessionTimer | undefined;
  const elapsed = new Promise<void>((resolve) => (timer = scheduler.after(ms, resolve)));
  return untilAborted(elapsed, signal).finally(() => timer?.cancel());
}
