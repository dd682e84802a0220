/**
 * A leader's part in an opening round. With three voters, the leader and any other voter are a majority. If both have a
 * timestamp on their clocks while they are in the leader's term, every later leader starts above it (TXN-29). That
 * replaces the read ceiling, so it needs no log entry and does not wake a quiescent range.
 *
 * A busy range always has undecided writes. The leader closes it nevertheless, and names the keys in flight. The
 * follower finds the prepare records in its own state, and asks the leader only for these keys (TXN-16).
 */
import type { NodeId } from '../../../base/ids.ts';
import { must } from '../../../base/assert.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { maxTimestamp } from '../../../base/timestamp.ts';
import type { ClosedRange, InFlightWrites } from '../../protocol/bodies/opening-rounds.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A commit with more keys is named by one span, from its first key to its last. */
const LISTED_KEYS_MAX = threshold('close-with-voter.LISTED_KEYS_MAX', 32, 1);
/** A range is not closed if the keys in flight take more room than this. */
const IN_FLIGHT_BYTES_MAX = threshold('close-with-voter.IN_FLIGHT_BYTES_MAX', 8 << 10, 30);
const NOTHING_IN_FLIGHT: InFlightWrites = { keys: [], spans: [] };

/** Returns whether `voter` and any one other voter are a majority of the range. */
export function isOneOfFewVoters({ replicas, outgoing }: RangeDescriptor, voter: NodeId): boolean {
  return replicas.length <= 3 && outgoing.length === 0 && replicas.includes(voter);
}

/**
 * Closes the range at `ts` for another voter, which must then check its own term and clock. `ts` must be a durable
 * reading of this node's clock. `isNeeded` is true if that voter is about to read the range.
 */
export function closeForVoter(
  replica: Replica,
  voter: NodeId,
  ts: Timestamp,
  isNeeded: boolean,
): ClosedRange | undefined {
  const leader = leaderWith(replica, voter);
  if (leader === undefined) return undefined;
  // Reads of undecided keys still come here, and should not have to wait for the read ceiling as well.
  if (leader.pending.size > 0) replica.keepCeilingAhead(leader, ts);
  const inFlight = inFlightWrites(replica, leader);
  if (inFlight === undefined) return undefined;
  if (isNeeded) leader.watch.noteRound(voter);
  const { rangeId, descriptor, appliedIndex: index } = replica.state;
  return { rangeId, term: leader.term, generation: descriptor.generation, index, inFlight };
}

/**
 * Lets the leader serve snapshots up to `ts` without a read ceiling. Another voter had `ts` on its clock in `term`, and
 * this node's durable clock must cover `ts` too.
 */
export function confirmByVoter(replica: Replica, voter: NodeId, term: number, ts: Timestamp): void {
  const leader = leaderWith(replica, voter);
  if (leader === undefined || (leader.term !== term && !isBroken('TXN-29'))) return;
  leader.confirmedTs = maxTimestamp(leader.confirmedTs, ts);
}

/** Returns the leader's state if it is serving, and every election needs its vote or that of `voter`. */
function leaderWith(replica: Replica, voter: NodeId): LeaderState | undefined {
  const { leaderState: leader, raft, state } = replica;
  // The leader's state is closed only in the next round of the Ready loop, so ask Raft as well.
  if (leader?.isOpen !== true || !raft.isLeader() || raft.term() !== leader.term) return undefined;
  if (!isOneOfFewVoters(state.descriptor, voter) || leader.hasProposed('replicas'))
    return undefined;
  return leader;
}

function inFlightWrites({ state }: Replica, { pending }: LeaderState): InFlightWrites | undefined {
  if (pending.size === 0) return NOTHING_IN_FLIGHT;
  const keys: Key[] = [];
  const spans: Span[] = [];
  let bytes = 0;
  for (const holder of pending.values()) {
    if (state.prepared.has(holder.attemptId)) continue;
    if (holder.keys.length > LISTED_KEYS_MAX.value)
      spans.push({ start: must(holder.keys[0]), end: keyAfter(must(holder.keys.at(-1))) });
    else
      for (let i = 0; i < holder.keys.length; i++) {
        const key = holder.keys[i] as Key;
        keys.push(key);
        bytes += key.length;
      }
    for (let i = 0; i < holder.spans.length; i++) {
      const span = holder.spans[i] as Span;
      spans.push(span);
    }
  }
  for (let i = 0; i < spans.length; i++) {
    const { start, end } = spans[i] as Span;
    bytes += start.length + end.length;
  }
  return bytes > IN_FLIGHT_BYTES_MAX.value ? undefined : { keys, spans };
}
