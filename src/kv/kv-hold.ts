/**
 * Locks on names, which belong to a session and to no transaction: what advisory locks are made of. They exclude each
 * other over the whole cluster, outlive the leaders that gave them, and end when they are released, when their session's
 * node has died, or when it has been cut off from the majority for so long that the others take it for dead: then
 * `onLost` is called before anybody else can have the lock.
 */
import type { LockWait } from './kv-client.ts';

/** Names have characters up to 0xff. Those that begin with this one or a later one are longer than the others. */
export const LONG_NAMES = 0x80;

/** Of a name that begins with this character: none is the beginning of another. */
export function holdNameLength(first: number): number {
  return first < LONG_NAMES ? 9 : 13;
}

/** `update` excludes everyone, `share` those who want the name alone. */
export type HoldStrength = 'share' | 'update';

/**
 * Of one session: where any of its transactions and holds waits. So a deadlock is found that goes through several of
 * them.
 */
export interface LockGroup {
  waiting?: string | undefined;
}

export interface HoldOptions {
  readonly group: LockGroup;
  /** Who has the lock, for whoever lists them. */
  readonly processId: number;
  /** The session has to end: this node does not answer for its holds any more. */
  readonly onLost: () => void;
}

export interface HoldWait {
  readonly wait: LockWait;
  /** 0 waits without limit. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Calls are made one at a time, except `release`. */
export interface KvHold {
  /**
   * Takes the lock, or strengthens it. Throws `lock_not_available` (without waiting), `lock_timeout`, `deadlock`,
   * `cancelled`, `unavailable`; what was held before is still held then.
   */
  acquire(strength: HoldStrength, how: HoldWait): Promise<void>;
  /** From `update` to `share`. */
  weaken(): Promise<void>;
  /** Resolves when others can have the lock; never rejects. Also while `acquire` is running, which fails then. */
  release(): Promise<void>;
}

export interface HeldName {
  readonly name: string;
  readonly strength: HoldStrength;
  readonly processId: number;
}
