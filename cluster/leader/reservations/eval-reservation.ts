/**
 * Evaluates a read that carries a reservation (TXN-22).
 *
 * The read waits first and chooses its timestamp afterwards. If it is the transaction's first
 * read, it then takes the snapshot as usual. Otherwise it reads at the leader's clock if the data is newer than the
 * snapshot, and the gateway tries to move the snapshot there (TXN-13). Either way it is an ordinary snapshot read.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import { must } from '../../../base/assert.ts';
import type { Span } from '../../../base/span.ts';
import { intersectSpans, pointSpan, spanCovers } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import { tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import type { GetRequest, Reservation, ScanRequest } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import { isRead } from '../../protocol/replies.ts';
import { coveredPart, readWaitMaxMs } from '../../protocol/reservations.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';
import { moved } from '../replies.ts';
import { claimFilterOf } from './claim-filter.ts';
import type { Claim, ClaimedKeys } from './reservation-claims.ts';
import { claimedKeys, hasKey } from './reservation-claims.ts';
import { acquireClaim } from './reservation-waits.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A scan with at most this limit finds out how far it reaches before it waits. */
const SHORT_SCAN_ROWS = threshold('eval-reservation.SHORT_SCAN_ROWS', 512, 1);
/** The holder of a trial may be idle for this part of the timeout, and busy for all of it. */
const TRIAL_IDLE_SHARE = 0.5;

type Read = GetRequest | ScanRequest;

export async function reserveAndRead(
  replica: Replica,
  leader: LeaderState,
  request: Read,
  cancellation: Cancellation | undefined,
): Promise<RangeReply> {
  const reservation = must(request.reservation);
  const { txnId, mode, timeoutMs, hasSnapshot } = reservation;
  const { reservations } = leader;
  const spans = request.kind === 'get' ? request.keys.map(pointSpan) : [request.span];
  if (!spans.every((span) => spanCovers(replica.state.descriptor, span))) return moved(replica);
  const { span, keys, filter } = keysOf(replica, request, reservation);
  const isTrial = mode === 'trial';
  const waitMaxMs =
    reservation.ifTaken === 'share' ? 0 : isTrial ? timeoutMs : readWaitMaxMs(timeoutMs);
  const idleMaxMs = isTrial ? timeoutMs * TRIAL_IDLE_SHARE : timeoutMs;
  const claim: Claim = { txnId, mode, span, keys, filter, idleMaxMs, waitMaxMs };
  if (isTrial && reservation.ifTaken === 'share') {
    // The gateway reads elsewhere, and expects no reply.
    void reservations.acquire(claim, cancellation);
    if (request.kind === 'scan') reservations.narrow(claim, await reachOf(replica, request));
    return { kind: 'done' };
  }
  const isShort = request.kind === 'scan' && request.limitRows <= SHORT_SCAN_ROWS.value;
  const isRefused = (): boolean => reservation.ifTaken === 'refuse' && reservations.overlaps(claim);
  if (isShort && !reservation.isWholeTable && (reservations.wouldWait(claim) || isRefused())) {
    claim.span = await reachOf(replica, request);
    if (replica.leaderState !== leader) return replica.handle(request, cancellation);
  }
  if (isRefused()) return { kind: 'lockRefused', reason: 'notAvailable' };
  const { clock } = replica.host.env;
  const sinceMs = clock.monotonicMs();
  const queued = acquireClaim(leader, request, claim, cancellation);
  const followsCommit =
    queued !== undefined &&
    spans.some((each) => leader.pending.writerOfSpan(each, request.ts) !== undefined);
  if (queued !== undefined) await queued;
  // A session can overtake the release of its own last commit. Such a wait says nothing about contention.
  const hasMetRival =
    queued !== undefined &&
    (!followsCommit || freshTimestamp(replica, leader, spans, request.ts) > request.ts);
  const waitedMs = hasMetRival ? Math.max(1, Math.ceil(clock.monotonicMs() - sinceMs)) : 0;
  const isWriter = leader.locks.heldCount(txnId) > 0;
  // Nothing suggests that a trial will be followed by a write, unless it has met another or follows one.
  const needsNewest = !isTrial || waitedMs > 0 || isWriter;
  const deciding = needsNewest ? whenDecided(replica, leader, claim, request) : undefined;
  if (deciding !== undefined) await deciding;
  // Later reads of a reserved table do not come here, so the snapshot must be fresh for all of it.
  const claimed = reservation.isWholeTable ? [span] : spans;
  // The previous holder has only read, so the other trials need not run one after the other.
  if (
    isTrial &&
    waitedMs > 0 &&
    !isWriter &&
    freshTimestamp(replica, leader, claimed, request.ts) === request.ts
  )
    reservations.remove(claim);
  const ts =
    hasSnapshot && needsNewest ? freshTimestamp(replica, leader, claimed, request.ts) : request.ts;
  const openedBy = hasSnapshot ? undefined : request.openedBy;
  const plain = { ...request, ts, openedBy, reservation: undefined };
  const reply = await replica.handle(plain, cancellation);
  if (!isRead(reply)) {
    reservations.remove(claim);
    return reply;
  }
  if (request.kind === 'scan' && reply.kind !== 'values' && !reservation.isWholeTable) {
    reservations.narrow(claim, coveredPart(request.span, reply.resume, request.reverse));
  }
  return { ...reply, openedAt: hasSnapshot ? ts : reply.openedAt, waitedMs };
}

function keysOf(
  replica: Replica,
  request: Read,
  { isWholeTable, filter }: Reservation,
): ClaimedKeys {
  const read =
    request.kind === 'get'
      ? claimedKeys(new Map(request.keys.map((key) => [key, undefined])))
      : { span: request.span, keys: undefined, filter: undefined };
  const tableId = isWholeTable ? tableIdOf(read.span.start) : undefined;
  if (tableId === undefined)
    return { ...read, filter: filter && claimFilterOf(replica, filter, read.span) };
  const span = intersectSpans(tableSpan(tableId), replica.state.descriptor) ?? read.span;
  return { span, keys: undefined, filter: undefined };
}

/**
 * Returns the part of its span that a scan with a small limit would cover now, so that it does not wait for later rows.
 * The claim is corrected after the read.
 */
async function reachOf(
  { host: { mvcc, hlc } }: Replica,
  { span, reverse, limitRows, limitBytes }: ScanRequest,
): Promise<Span> {
  const batch = await mvcc.scan(span, hlc.read(), { reverse, limitRows, limitBytes });
  return coveredPart(span, batch.resume, reverse);
}

/**
 * Waits for the prepared transactions that write claimed keys. Their commit timestamps may be ahead of this node's
 * clock, so a timestamp that was chosen now could miss their writes.
 */
function whenDecided(
  replica: Replica,
  { pending }: LeaderState,
  claim: Claim,
  request: Read,
): Promise<unknown> | undefined {
  const writers = [...pending.values()].filter(({ isPrepare, keys }) => {
    return isPrepare && keys.some((key) => hasKey(claim, key));
  });
  if (writers.length === 0) return undefined;
  return Promise.all(writers.map((holder) => replica.waitForHolder(holder, request)));
}

/** Returns the leader's clock if the spans have a write above `snapshot`, and otherwise `snapshot`. */
function freshTimestamp(
  { host: { hlc, mvcc } }: Replica,
  { pending }: LeaderState,
  spans: readonly Span[],
  snapshot: Timestamp,
): Timestamp {
  hlc.forward(snapshot);
  const isChanged = spans.some((span) => {
    return pending.writerOfSpan(span, TS_MAX) !== undefined || mvcc.newerInMemory(span, snapshot);
  });
  return isChanged ? hlc.read() : snapshot;
}
