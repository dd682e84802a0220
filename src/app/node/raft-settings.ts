/** Derives the Raft options and the lease duration from a node's settings. */
import { promiseTicksOf } from '../../../cluster/raft/election-clock.ts';
import type { RaftOptions } from '../../../cluster/raft/raft-node.ts';
import { TICK_MS } from '../../../base/responsive-clock.ts';
import type { NodeSettings } from './config.ts';
import { threshold } from '../../../base/thresholds.ts';

const ELECTION_TICKS = 10;
/**
 * Fraction by which the lease is shorter than the followers' promise, to allow for clocks that run at different rates.
 */
const DRIFT_SHARE = 0.1;
/**
 * How long entries are batched for followers outside the quorum. It spans about ten appends under load, yet is too
 * short for a client to notice if such a follower is needed after all.
 */
const NON_QUORUM_DELAY_MS = 10;
const APPEND_BYTES_MAX = threshold('raft-settings.APPEND_BYTES_MAX', 1 << 20, 256);
const APPLY_BYTES_MAX = threshold('raft-settings.APPLY_BYTES_MAX', 8 << 20, 256);

export function raftOptionsOf(settings: NodeSettings): RaftOptions {
  return {
    electionTicks: ELECTION_TICKS,
    heartbeatTicks: 1,
    appendBytesMax: APPEND_BYTES_MAX.value,
    inflightMax: settings.raftPipeline,
    appendEntriesMax: settings.raftBatch,
    // The delay is a form of batching, so it is off when batching is off.
    spareDelayMs: settings.raftBatch > 1 ? NON_QUORUM_DELAY_MS : 0,
    uncommittedBytesMax: settings.raftUncommittedBytes,
    applyBytesMax: APPLY_BYTES_MAX.value,
    tailBytesMax: settings.raftTailBytes,
  };
}

/** Returns the duration of a leader lease (LEASE-8), or 0 if leases are disabled. */
export function leaseMsOf({ usesLeases }: NodeSettings): number {
  return usesLeases ? promiseTicksOf(ELECTION_TICKS) * TICK_MS * (1 - DRIFT_SHARE) : 0;
}
