/** Links all transactions and advisory locks of one session, so that a deadlock through several of them is detected. */
import type { Idleness } from './idleness.ts';

export interface LockGroup {
  /** True while the session requests a turn. The detector ends that wait with `deadlock` before it aborts another. */
  isWaitingForTurn?: boolean;
  /** True while the session holds or requests an advisory lock. */
  hasAdvisoryLocks?: boolean;
  /** Tells whether it holds an advisory lock that outlasts its transaction. */
  readonly hasSessionLocks?: () => boolean;
  /** The latest locks that the session took with `coord.lock()`: by name, the id under which they block others. */
  leaseLocks?: Map<string, string>;
  readonly idleness?: Idleness;
  readonly processId?: number;
  /** How long a sealed block that the session waits for may be idle (TXN-63). 0 means no limit. */
  readonly idleBlockerTimeoutMs?: () => number;
  /** Tells the session that the process `waiter` waits for its seals. Returns true if it has ended for that reason. */
  readonly endIdleBlocker?: (waiter: number) => boolean;
}
