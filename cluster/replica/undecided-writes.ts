/**
 * Finds the undecided writes that keep a follower from serving a read (TXN-16). They are the writes that the leader had
 * in flight when it closed the range, and the prepare records in the follower's own state.
 */
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import { pointSpan, spansOverlap } from '../../base/span.ts';
import type { InFlightWrites } from '../protocol/bodies/opening-rounds.ts';
import type { GetRequest, ScanRequest, Unrouted, Write } from '../protocol/requests.ts';
import type { Replica } from './replica.ts';
import { threshold } from '../../base/thresholds.ts';

/** While a prepare record has more locked keys than this, all reads go to the leader. The keys are not sorted. */
const SEARCHED_LOCKS_MAX = threshold('undecided-writes.SEARCHED_LOCKS_MAX', 256, 0);

export function meetsUndecidedWrite(
  replica: Replica,
  request: Unrouted<GetRequest> | Unrouted<ScanRequest>,
  inFlight: InFlightWrites,
): boolean {
  const { prepared, staged } = replica.state;
  if (prepared.size + inFlight.keys.length + inFlight.spans.length === 0) return false;
  const reads = request.kind === 'get' ? request.keys.map(pointSpan) : [request.span];
  for (const { tableId } of request.fences) reads.push(pointSpan(replica.fences.keyOf(tableId)));
  if (!isBroken('TXN-16 in flight')) {
    if (hasAnyKey(reads, inFlight.keys) || overlapsAny(reads, inFlight.spans)) return true;
  }
  for (const { attemptId, ts, writes, lockedKeys, stagedParts } of prepared.values()) {
    // A record commits at or above its own timestamp.
    if (ts > request.ts || isBroken('TXN-16 prepared')) continue;
    for (const read of reads) if (writesInto(writes, read)) return true;
    // Validation counts a locked row as written (TXN-6), so a read that did not wait for it would fail at COMMIT.
    if (lockedKeys.length > SEARCHED_LOCKS_MAX.value || hasAnyKey(reads, lockedKeys)) return true;
    if (stagedParts > 0 && overlapsAny(reads, staged.get(attemptId)?.spans ?? [])) return true;
  }
  return false;
}

function hasAnyKey(reads: readonly Span[], keys: readonly Key[]): boolean {
  for (const { start, end } of reads)
    for (const key of keys) if (key >= start && key < end) return true;
  return false;
}

function overlapsAny(reads: readonly Span[], spans: readonly Span[]): boolean {
  for (const span of spans) for (const read of reads) if (spansOverlap(read, span)) return true;
  return false;
}

/** `writes` must be in ascending key order. */
function writesInto(writes: readonly Write[], { start, end }: Span): boolean {
  let low = 0;
  let high = writes.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((writes[middle]?.key ?? start) < start) low = middle + 1;
    else high = middle;
  }
  return (writes[low]?.key ?? end) < end;
}
