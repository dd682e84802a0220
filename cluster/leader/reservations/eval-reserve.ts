/**
 * Evaluates a request for reservations (TXN-22). Once it has replied, every write that conflicts with them has been
 * applied and published, and no further one is proposed while they last.
 */
import { must } from '../../../base/assert.ts';
import type { Cancellation } from '../../../base/cancellation.ts';
import { type Steps, run, wait } from '../../../base/steps.ts';
import { type MaybePromise, isPromise } from '../../../base/maybe-promise.ts';
import type { Span } from '../../../base/span.ts';
import { pointSpan, spanCovers } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { ReserveRequest } from '../../protocol/requests.ts';
import type { HeldClaim, RowClaim, ScanReach } from '../../protocol/reservations.ts';
import { coveredPart } from '../../protocol/reservations.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';
import { asLockJob } from '../locks/eval-lock.ts';
import { moved } from '../replies.ts';
import { claimFilterOf } from './claim-filter.ts';
import type { Claim } from './reservation-claims.ts';
import { acquireClaim, ownsTable } from './reservation-waits.ts';
import { threshold } from '../../../base/thresholds.ts';
import { filtered } from '../../../base/short-list.ts';

/** The search for the end of a scan's batch reads no more than this. */
const REACH_BYTES_MAX = threshold('eval-reserve.REACH_BYTES_MAX', 512 * 1024, 200);

const CANCELLED: RangeReply = { kind: 'unavailable', reason: 'the reservation was canceled' };

export function reserveRows(
  replica: Replica,
  leader: LeaderState,
  request: ReserveRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  if (request.action === 'withdraw') {
    leader.reservations.withdraw(request.txnId);
    return { kind: 'done' };
  }
  if (!request.claims.every(({ span }) => spanCovers(replica.state.descriptor, span)))
    return moved(replica);
  const reply = run(reserve(replica, leader, request, cancellation));
  return isPromise(reply) ? asLockJob(leader, request.txnId, reply) : reply;
}

function* reserve(
  replica: Replica,
  leader: LeaderState,
  request: ReserveRequest,
  cancellation: Cancellation | undefined,
): Steps<RangeReply> {
  const { txnId, timeoutMs, waitMaxMs, readTs, reach } = request;
  const { reservations, pending } = leader;
  // The next leader gets only the claims that were granted before the split or transfer was proposed.
  const hasMoved = (): boolean =>
    !leader.isOpen || request.generation !== replica.state.descriptor.generation;
  const again = (): Steps<RangeReply> => wait(replica.handle(request, cancellation));
  const asked = request.claims[0]?.span;
  const reached = reach && (yield* reachOf(replica, must(asked), reach));
  if (reached !== undefined && hasMoved()) return yield* again();
  const claims = reached ? [{ ...must(request.claims[0]), span: reached }] : request.claims;
  let hasWaited = false;
  let followsCommit = false;
  for (let i = 0; i < claims.length; i++) {
    const wanted = claims[i] as RowClaim;
    const held = { txnId, wanted, timeoutMs };
    const claim = claimOf(replica, held, waitMaxMs > 0 ? waitMaxMs : Infinity, reached && asked);
    claim.ownsTable =
      request.action === 'win' || (wanted.mode === 'write' && ownsTable(replica, leader, claim));
    const queued = acquireClaim(leader, request, claim, cancellation);
    if (queued === undefined) continue;
    followsCommit ||= spansOf(wanted).some(
      (span) => pending.writerOfSpan(span, readTs) !== undefined,
    );
    yield* wait(queued);
    hasWaited = true;
    if (cancellation?.isCancelled === true) return CANCELLED;
    if (claim.refusal !== undefined) return { kind: 'lockRefused', reason: claim.refusal };
    if (hasMoved()) return yield* again();
  }
  reservations.noteProgress(txnId);
  const spans = spansToRead(claims);
  const writing = whenWritten(replica, leader, request, spans);
  if (writing !== undefined) {
    yield* wait(writing);
    if (leader.isClosed) return yield* again();
  }
  const { mvcc } = replica.host;
  // A scan waits at its first batch, but the holder may have written in a later one.
  const judged = hasWaited && reached !== undefined ? [must(asked)] : spans;
  const isChanged =
    readTs < mvcc.windowFloor() || judged.some((span) => mvcc.newerInMemory(span, readTs));
  // A session can overtake the release of its own last commit. Such a wait says nothing about contention.
  return {
    kind: 'reserved',
    isChanged,
    hasWaited: hasWaited && (isChanged || !followsCommit),
    reached,
  };
}

function spansToRead(claims: readonly RowClaim[]): readonly Span[] {
  const reading = filtered(claims, ({ mode }) => mode !== 'write');
  return reading.length === 1 ? spansOf(reading[0] as RowClaim) : reading.flatMap(spansOf);
}

/** Waits for the pending commits that write to the spans. Returns undefined if there are none. */
function whenWritten(
  replica: Replica,
  { pending }: LeaderState,
  request: ReserveRequest,
  spans: readonly Span[],
): Promise<unknown> | undefined {
  if (spans.every((span) => pending.writerOfSpan(span, TS_MAX) === undefined)) return undefined;
  const writers = new Set(spans.flatMap((span) => pending.writersOf(span, TS_MAX)));
  return Promise.all(Array.from(writers, (each) => replica.waitForHolder(each, request)));
}

/** Returns the part of its span that a scan's next batch would cover now. */
function* reachOf({ host }: Replica, span: Span, { rows, isReverse }: ScanReach): Steps<Span> {
  const limits = { reverse: isReverse, limitRows: rows, limitBytes: REACH_BYTES_MAX.value };
  const batch = yield* wait(host.mvcc.scan(span, host.hlc.read(), limits));
  return coveredPart(span, batch.resume, isReverse);
}

/** Installs the reservations of the previous leader, or of a merged range. */
export function adoptClaims(
  replica: Replica,
  { reservations }: LeaderState,
  claims: readonly HeldClaim[],
): void {
  for (const held of claims) void reservations.acquire(claimOf(replica, held, 0), undefined);
}

function claimOf(replica: Replica, held: HeldClaim, waitMaxMs: number, scanned?: Span): Claim {
  const { mode, span, keys, filter } = held.wanted;
  return {
    txnId: held.txnId,
    mode,
    span,
    keys: keys.length === 0 ? undefined : new Map(keys.map((key) => [key, undefined])),
    list: keys,
    filter: filter && claimFilterOf(replica, filter, scanned),
    idleMaxMs: held.timeoutMs,
    waitMaxMs,
    held,
    ownsTable: false,
    grantedBytes: undefined,
  };
}

function spansOf({ span, keys }: RowClaim): readonly Span[] {
  return keys.length === 0 ? [span] : keys.map(pointSpan);
}
