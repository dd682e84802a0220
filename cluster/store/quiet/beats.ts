/**
 * What two nodes say to each other for all ranges that are quiet between them (LEASE-6): the one that leads them sends a beat
 * every tick, and the other answers it. Both say only what has changed, so whoever misses one wakes all these ranges.
 */
import type { NodeId, RangeId } from '../../../src/base/ids.ts';
import type { Env, Random } from '../../../src/env/env.ts';
import type { Transport } from '../../transport/transport.ts';

export const BEAT = 'quiet.beat';
export const ANSWER = 'quiet.answer';

/** A range that is to be quiet: the term of its leader, and its last entry. */
export type Offer = readonly [id: RangeId, term: number, index: number];

export interface Beat {
  /** One more than the last. The first is drawn, so that no other process has had these numbers. */
  readonly number: number;
  /** As in a heartbeat. */
  readonly sentAt: number;
  readonly offers: readonly Offer[];
  /** By the leader, since the last beat. */
  readonly woken: readonly RangeId[];
}

export interface BeatAnswer {
  /** Drawn anew when the follower has woken all ranges, or may have missed an offer. */
  readonly session: number;
  /** These two are the beat's. */
  readonly number: number;
  readonly sentAt: number;
  /** By the follower, since its last answer; and the offers that it has not taken. */
  readonly woken: readonly RangeId[];
}

export interface BeatPorts {
  readonly env: Pick<Env, 'clock' | 'random'>;
  readonly self: NodeId;
  readonly transport: Pick<Transport, 'cast' | 'isUp'>;
  /** A node that is not heard for so many ticks is silent: an election timeout. */
  readonly silentTicks: number;
}

const DRAWN_MAX = 2 ** 52;

export function drawNumber(random: Random): number {
  return Math.floor(random.next() * DRAWN_MAX);
}
