/**
 * Evaluates a request for firm reservations (TXN-43). Once it has replied, every write that conflicts with them has been
 * applied and published, and no further one is proposed while they last.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { Span } from '../../../base/span.ts';
import { pointSpan, spanCovers } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { ReserveRequest } from '../../protocol/requests.ts';
import type { FirmClaim, HeldClaim } from '../../protocol/reservations.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';
import { moved } from '../replies.ts';
import { claimFilterOf } from './claim-filter.ts';
import type { RankedClaim } from './claim-ranks.ts';
import { acquireClaim } from './reservation-waits.ts';

const CANCELLED: RangeReply = { kind: 'unavailable', reason: 'the reservation was canceled' };

export async function reserveFirmly(
  replica: Replica,
  leader: LeaderState,
  request: ReserveRequest,
  cancellation: Cancellation | undefined,
): Promise<RangeReply> {
  const { txnId, claims, rank, timeoutMs, waitMaxMs, readTs } = request;
  const { reservations, pending } = leader;
  if (!claims.every(({ span }) => spanCovers(replica.state.descriptor, span)))
    return moved(replica);
  if (request.action === 'withdraw') {
    for (const wanted of claims) reservations.withdraw(txnId, wanted);
    return { kind: 'done' };
  }
  const isTaken = (wanted: FirmClaim): boolean =>
    reservations.wouldWait(claimOf(replica, { txnId, wanted, timeoutMs, rank }, Infinity));
  if (request.action === 'try' && claims.some(isTaken))
    return { kind: 'lockRefused', reason: 'notAvailable' };
  const hasMoved = (): boolean =>
    !leader.isOpen || request.generation !== replica.state.descriptor.generation;
  let hasWaited = false;
  for (const wanted of claims) {
    const held = { txnId, wanted, timeoutMs, rank: request.isAhead ? 'preparing' : rank } as const;
    const claim = claimOf(replica, held, waitMaxMs > 0 ? waitMaxMs : Infinity);
    const queued = acquireClaim(leader, request, claim, cancellation);
    if (queued === undefined) continue;
    await queued;
    hasWaited = true;
    if (cancellation?.isCancelled === true) return CANCELLED;
    if (claim.refusal !== undefined) return { kind: 'lockRefused', reason: claim.refusal };
    // The next leader gets only the claims that were granted before the split or transfer was proposed.
    if (hasMoved()) return replica.handle(request, cancellation);
  }
  reservations.noteProgress(txnId);
  reservations.raise(txnId, rank);
  const spans = claims.filter(({ mode }) => mode !== 'write').flatMap(spansOf);
  const writers = new Set(spans.flatMap((span) => pending.writersOf(span, TS_MAX)));
  await Promise.all(Array.from(writers, (writer) => replica.waitForHolder(writer, request)));
  if (leader.isClosed) return replica.handle(request, cancellation);
  const { mvcc } = replica.host;
  const isChanged =
    writers.size > 0 ||
    readTs < mvcc.windowFloor() ||
    spans.some((span) => mvcc.newerInMemory(span, readTs));
  return { kind: 'reserved', isChanged, hasWaited };
}

/** Installs the firm reservations of the previous leader, or of a merged range. */
export function adoptClaims(
  replica: Replica,
  { reservations }: LeaderState,
  claims: readonly HeldClaim[],
): void {
  for (const held of claims) void reservations.acquire(claimOf(replica, held, 0), undefined);
}

function claimOf(replica: Replica, held: HeldClaim, waitMaxMs: number): RankedClaim {
  const { mode, span, keys, filter } = held.wanted;
  const isFirm = mode !== 'write';
  return {
    txnId: held.txnId,
    mode,
    span,
    keys: keys.length === 0 ? undefined : new Map(keys.map((key) => [key, undefined])),
    filter: filter && claimFilterOf(replica, filter),
    idleMaxMs: held.timeoutMs,
    waitMaxMs,
    firmWaitMaxMs: isFirm ? undefined : waitMaxMs,
    isFirm,
    held,
  };
}

function spansOf({ span, keys }: FirmClaim): readonly Span[] {
  return keys.length === 0 ? [span] : keys.map(pointSpan);
}
