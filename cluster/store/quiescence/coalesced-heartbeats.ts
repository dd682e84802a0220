/**
 * The shared parts of coalesced heartbeats (LEASE-6). Every second tick, a node sends one *beat* to each node that follows its
 * quiescent ranges, and gets one answer. That pair replaces the Raft heartbeats of all those ranges. Both messages list
 * only changes, so a node that misses one wakes all the ranges.
 *
 * In a large cluster, a node may share ranges with many others. It then beats only once per *round* of closed
 * timestamps, which is often enough to keep its leases. With more followers than `BEATS_PER_NEIGHBOR` allows, the
 * rounds get longer. A lease then lapses between two beats, unless reads use it.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Env, Random } from '../../../base/env/env.ts';
import type { Gossip } from '../../gossip/gossip.ts';
import type { Transport } from '../../transport/transport.ts';

export interface HeartbeatPorts {
  readonly env: Pick<Env, 'clock' | 'random'>;
  readonly self: NodeId;
  readonly transport: Pick<Transport, 'cast' | 'isUp'>;
  readonly gossip: Pick<Gossip, 'isSparse' | 'neighborsMax'>;
  /** Ticks without a message after which a peer counts as silent. Equal to the election timeout. */
  readonly silentTicks: number;
}

/** The length of the shortest round. */
export const ROUND_TICKS = 5;
/** A node sends at most this many beats per `ROUND_TICKS`, times its number of gossip neighbors. */
export const BEATS_PER_NEIGHBOR = 8;

const RANDOM_ID_MAX = 2 ** 52;

export function randomId(random: Random): number {
  return Math.floor(random.next() * RANDOM_ID_MAX);
}
