/**
 * The Raft messages exchanged by the replicas of a range.
 *
 * `sentAt` is the leader's monotonic clock, which followers echo without interpreting it. The echo tells the leader
 * when an acknowledged message was sent, and the lease is measured from that time. A member that may have lost data
 * sets `abstains`. Its replies report how far its log reaches, but do not count toward any quorum (ADR 0018). A
 * follower that is short of room sets `isCongested`, and the leader then delays bulk writes.
 */
import type { NodeId } from '../../base/ids.ts';

export interface Entry {
  readonly index: number;
  readonly term: number;
  /** The encoded command. It must not be modified. */
  readonly data: Uint8Array;
}

interface Addressed {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: number;
}

/**
 * A request for a vote, or for a pre-vote, which changes no node's term. `isForced` marks an election started by
 * `TimeoutNow`, in which voters ignore the current leader's lease.
 */
export interface VoteRequest extends Addressed {
  readonly kind: 'vote' | 'prevote';
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly isForced: boolean;
}
export interface VoteReply extends Addressed {
  readonly kind: 'voteReply' | 'prevoteReply';
  readonly isGranted: boolean;
}
export interface Append extends Addressed {
  readonly kind: 'append';
  readonly prevIndex: number;
  readonly prevTerm: number;
  readonly commit: number;
  readonly entries: readonly Entry[];
  readonly sentAt: number;
}
export interface AppendReply extends Addressed {
  readonly kind: 'appendReply';
  readonly isOk: boolean;
  /**
   * On success, the highest index known to match the leader's log. On rejection, the `prevIndex` that did not match.
   */
  readonly index: number;
  /**
   * On rejection, the highest index at which the two logs could match. `hintTerm` is the follower's term at that index.
   */
  readonly hintIndex: number;
  readonly hintTerm: number;
  readonly sentAt: number;
  readonly abstains?: boolean;
  readonly isCongested?: boolean;
  readonly isFull?: boolean;
}
export interface Heartbeat extends Addressed {
  readonly kind: 'heartbeat';
  readonly commit: number;
  readonly sentAt: number;
}
export interface HeartbeatReply extends Addressed {
  readonly kind: 'heartbeatReply';
  readonly sentAt: number;
  readonly abstains?: boolean;
  readonly isCongested?: boolean;
  readonly isFull?: boolean;
}
export interface TimeoutNow extends Addressed {
  readonly kind: 'timeoutNow';
}

export type Message =
  | VoteRequest
  | VoteReply
  | Append
  | AppendReply
  | Heartbeat
  | HeartbeatReply
  | TimeoutNow;
