/**
 * Protections from garbage collection. While a protection is live, no range raises its GC threshold above the
 * protected timestamp (FEED-6), so snapshots at that timestamp and feeds after it keep working.
 *
 * A protection is bounded. It is lost when it has not been advanced for `--feed-retention` plus a twelfth, or when a
 * disk is nearly full. A reader that needs the collected versions then gets `too_old`, and never a gap. A lost
 * protection is listed for one more `--feed-retention`.
 */
import type { Span } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';

export interface Protection {
  /** A name that is unique in the cluster, such as `backup file:nightly`. It appears in warnings. */
  readonly owner: string;
  readonly ts: Timestamp;
  /** Why the protection was lost, or undefined while it is live. */
  readonly lost: 'expired' | 'disk_full' | undefined;
}

/** Each method is a transaction of its own, and is safe to repeat after any `KvError`. */
export interface Protections {
  /**
   * Creates the owner's protection, or replaces a lost one. A live one keeps its older timestamp. Returns a current
   * timestamp from which all history is kept.
   *
   * With `span`, it covers only the ranges that overlap the span, and a range inside the span is never split
   * automatically. The owner should split at both ends first, because a merge with another range can raise the GC
   * threshold. Such a protection replaces one with another span. When it is lost, it is removed without a warning.
   */
  protect(owner: string, signal: AbortSignal, span?: Span): Promise<Timestamp>;
  /**
   * Gives up the history below `ts`, and restarts the count toward `--feed-retention`. The protected timestamp never
   * falls. Returns false if the protection is lost or does not exist.
   */
  advance(owner: string, ts: Timestamp, signal: AbortSignal): Promise<boolean>;
  release(owner: string, signal: AbortSignal): Promise<void>;
  list(signal: AbortSignal): Promise<readonly Protection[]>;
}

const SLOT_OWNER = 'replication slot ';

export function slotProtectionOwner(slot: string): string {
  return SLOT_OWNER + slot;
}

export function isSlotProtection(owner: string): boolean {
  return owner.startsWith(SLOT_OWNER);
}
