/** Determines how far a leader can vouch for the changes of a span. */
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Span } from '../../base/span.ts';
import { maxTimestamp, type Timestamp } from '../../base/timestamp.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import type { Replica } from '../replica/replica.ts';

/**
 * Returns a timestamp at or below which every commit in the span is applied here and published.
 *
 * FEED-1: every later log entry has a timestamp above `maxTs`, so only an undecided prepare record can still commit
 * below it. That holds for any applied prefix of the log, even if this leader has been deposed. `closed` is a second
 * bound on later entries, which also rises in a range without writes.
 *
 * FEED-3: a one-phase commit stays pending until it is published, and a resolve is sent only afterwards.
 */
export function resolvedAt(
  replica: Replica,
  leader: LeaderState,
  span: Span,
  closed: Timestamp,
): Timestamp {
  const bound = maxTimestamp(replica.state.maxTs, closed);
  let resolved = bound;
  for (const holder of leader.pending.writersOf(span, bound)) {
    if (isBroken(holder.isPrepare ? 'FEED-1' : 'FEED-3')) continue;
    if (holder.ts <= resolved) resolved = (holder.ts - 1) as Timestamp;
  }
  return resolved;
}
