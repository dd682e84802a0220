/** Periodic messages that cover many ranges: coalesced heartbeats (LEASE-6) and closed timestamps (TXN-19). */
import type { RangeId } from '../../../base/ids.ts';
import type { Timestamp } from '../../../base/timestamp.ts';

/** A leader's proposal to quiesce a range, with its term and last log index. */
export type QuiesceOffer = readonly [id: RangeId, term: number, index: number];

export interface CoalescedHeartbeat {
  /** Sequence number. The first one is random, so that it cannot be confused with the beats of an earlier process. */
  readonly number: number;
  /** The leader's monotonic clock when it sent the beat. The follower echoes it, and leases are measured from it. */
  readonly sentAt: number;
  readonly offers: readonly QuiesceOffer[];
  /** Ranges that the leader has woken since the previous beat. */
  readonly woken: readonly RangeId[];
  /** Ticks that the follower adds to its election timeout, because the next beat is not due within half of it. */
  readonly graceTicks?: number;
  /** The leader's closed timestamps, if its beats are as rare as its announcements. */
  readonly announcement?: Announcement;
}

export interface CoalescedHeartbeatReply {
  /**
   * Random id of the follower's session. It changes when the follower has woken all ranges or may have missed an offer.
   */
  readonly session: number;
  /** `number` and `sentAt` are echoed from the beat. */
  readonly number: number;
  readonly sentAt: number;
  /** Ranges that the follower has woken since its previous answer, and ranges whose offers it declined. */
  readonly woken: readonly RangeId[];
}

export type Position = readonly [id: RangeId, index: number, term: number];

/** A node's periodic announcement of the ranges that are closed at `ts`. */
export interface Announcement {
  readonly number: number;
  readonly ts: Timestamp;
  /**
   * If true, `closed` lists all of the node's closed ranges. If false, it lists only those that are new or have a new
   * log index since the last announcement.
   */
  readonly isWhole: boolean;
  readonly closed: readonly Position[];
  /** Ranges that were in earlier announcements, but are not closed at `ts`. */
  readonly open: readonly RangeId[];
}
