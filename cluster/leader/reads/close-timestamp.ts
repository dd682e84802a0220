/**
 * Closed timestamps (TXN-19). A leader closes its range at a past timestamp by promising that every write at or below
 * it is in the log up to a given entry. A replica that has applied that entry can then serve reads at that timestamp.
 * The promise must hold for this leader and for all later ones:
 *
 * - This leader's clock is at or above the timestamp, and every write that was prepared or in flight at or below it has
 *   been decided and applied.
 * - The timestamp was published, and afterwards a majority of the voters acknowledged this leader. A later leader
 *   gathers before it serves, so its timestamps are higher.
 *
 * Closing needs neither a lease nor a log entry, so it adds no cost to idle ranges.
 */
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { LogPosition } from '../../protocol/replies.ts';
import type { Replica } from '../../replica/replica.ts';
import { closedPositionFor } from './eval-read.ts';

/** A timestamp that had been published to a majority of the acceptors by the monotonic time `atMs`. */
export interface Published {
  readonly ts: Timestamp;
  readonly atMs: number;
}

/**
 * Tries to close the range at a published timestamp. Returns the log position that a replica must have applied to read
 * at that timestamp. Returns undefined if this replica is not a serving leader, or a write at or below the timestamp is
 * still possible.
 */
export function tryCloseTimestamp(replica: Replica, published: Published): LogPosition | undefined {
  const { leaderState: leader } = replica;
  if (leader === undefined || !excludesNewWrites(replica, published)) return undefined;
  const { appliedIndex: index, appliedTerm: term } = replica.state;
  return isBroken('TXN-19') ? { index, term } : closedPositionFor(replica, leader, published.ts);
}

/**
 * Returns true if neither this leader nor a later one will propose a write at or below the published timestamp. Writes
 * that are already pending may still commit there.
 */
export function excludesNewWrites(replica: Replica, { ts, atMs }: Published): boolean {
  const { leaderState: leader } = replica;
  // During a split, the right half may already have another leader.
  if (leader === undefined || !leader.isServing || leader.isSplitting) return false;
  if (isBroken('TXN-19')) return true;
  if (replica.raft.leaseQuorumSentAt() <= atMs) return false;
  replica.host.hlc.forward(ts);
  return true;
}
