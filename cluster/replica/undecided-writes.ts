/**
 * Finds the undecided writes that keep a follower from serving a read (TXN-16). They are the writes that the leader had
 * in flight when it closed the range, and the prepare records in the follower's own state.
 */
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { firstWriteFrom } from '../leader/commit/pending-writes.ts';
import type { InFlightWrites } from '../protocol/bodies/opening-rounds.ts';
import type { GetRequest, ScanRequest, Unrouted } from '../protocol/requests.ts';
import type { Replica } from './replica.ts';
import { threshold } from '../../base/thresholds.ts';

/** While a prepare record has more locked keys than this, all reads go to the leader. The keys are not sorted. */
const SEARCHED_LOCKS_MAX = threshold('undecided-writes.SEARCHED_LOCKS_MAX', 256, 0);

export function meetsUndecidedWrite(
  replica: Replica,
  request: Unrouted<GetRequest> | Unrouted<ScanRequest>,
  inFlight: InFlightWrites,
): boolean {
  if (replica.state.prepared.size + inFlight.keys.length + inFlight.spans.length === 0)
    return false;
  const { ts } = request;
  if (request.kind === 'get') {
    for (const key of request.keys) if (isUndecided(replica, inFlight, ts, key)) return true;
  } else if (isUndecided(replica, inFlight, ts, request.span.start, request.span.end)) return true;
  for (const { tableId } of request.fences)
    if (isUndecided(replica, inFlight, ts, replica.fences.keyOf(tableId))) return true;
  return false;
}

/** Without `end`, the read is of the key `start`. */
function isUndecided(
  { state: { prepared, staged } }: Replica,
  inFlight: InFlightWrites,
  readTs: Timestamp,
  start: Key,
  end?: Key,
): boolean {
  const isInFlight =
    hasAnyKey(inFlight.keys, start, end) ||
    (inFlight.spans.length > 0 && overlapsAny(inFlight.spans, start, end));
  if (isInFlight && !isBroken('TXN-16 in flight')) return true;
  if (prepared.size === 0 || isBroken('TXN-16 prepared')) return false;
  for (const { attemptId, ts, writes, lockedKeys, stagedParts } of prepared.values()) {
    // A record commits at or above its own timestamp.
    if (ts > readTs) continue;
    const written = writes[firstWriteFrom(writes, start)]?.key;
    if (written !== undefined && (end === undefined ? written === start : written < end))
      return true;
    // Validation counts a locked row as written (TXN-6), so a read that did not wait for it would fail at COMMIT.
    if (lockedKeys.length > SEARCHED_LOCKS_MAX.value || hasAnyKey(lockedKeys, start, end))
      return true;
    if (stagedParts > 0 && overlapsAny(staged.get(attemptId)?.spans ?? [], start, end)) return true;
  }
  return false;
}

function hasAnyKey(keys: readonly Key[], start: Key, end: Key | undefined): boolean {
  if (end === undefined) return keys.includes(start);
  for (const key of keys) if (key >= start && key < end) return true;
  return false;
}

function overlapsAny(spans: readonly Span[], start: Key, end: Key | undefined): boolean {
  for (const span of spans)
    if (start < span.end && (end === undefined ? span.start <= start : span.start < end))
      return true;
  return false;
}
