/**
 * The shared parts of coalesced heartbeats (LEASE-6). Every tick, a node sends one *beat* to each node that follows its
 * quiescent ranges, and gets one answer. That pair replaces the Raft heartbeats of all those ranges. Both messages list
 * only changes, so a node that misses one wakes all the ranges.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Env, Random } from '../../../base/env/env.ts';
import type { Transport } from '../../transport/transport.ts';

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
