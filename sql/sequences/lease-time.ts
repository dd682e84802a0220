/** The time for which a node may rely on another node's key lease (TXN-37, TXN-51). It counts from before its request. */
import type { SessionEnv } from '../exec/session-env.ts';

/** The share of a lease's time that the node uses. Clock rates may differ by the rest. */
const USABLE_SHARE = 0.9;

/** The boot clock counts too, because the monotonic clock stands still while the machine is suspended. */
export interface ClockReadings {
  readonly ms: number;
  readonly bootMs: number;
}

export function readClocks({ clock }: SessionEnv): ClockReadings {
  return { ms: clock.monotonicMs(), bootMs: clock.bootMs?.() ?? clock.wallMs() };
}

export function timeLeftMs(asked: ClockReadings, durationMs: number, now: ClockReadings): number {
  return USABLE_SHARE * durationMs - Math.max(now.ms - asked.ms, now.bootMs - asked.bootMs);
}
