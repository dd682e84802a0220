/**
 * Messages for coalesced heartbeats (LEASE-6). Every tick, a node sends one *beat* to each node that follows its
 * quiescent ranges, and gets one answer. That pair replaces the Raft heartbeats of all those ranges. Both messages list
 * only changes, so a node that misses one wakes all the ranges.
 */
import type { NodeId, RangeId } from '../../../src/base/ids.ts';
import type { Env, Random } from '../../../src/base/env/env.ts';
import type { Transport } from '../../transport/transport.ts';

export const HEARTBEAT_METHOD = 'quiet.beat';
export const HEARTBEAT_REPLY_METHOD = 'quiet.answer';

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

export interface HeartbeatPorts {
  readonly env: Pick<Env, 'clock' | 'random'>;
  readonly self: NodeId;
  readonly transport: Pick<Transport, 'cast' | 'isUp'>;
  /** Ticks without a message after which a peer counts as silent. Equal to the election timeout. */
  readonly silentTicks: number;
}

const RANDOM_ID_MAX = 2 ** 52;

export function randomId(random: Random): number {
  return Math.floor(random.next() * RANDOM_ID_MAX);
}
