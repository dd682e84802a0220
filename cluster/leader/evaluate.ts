/**
 * The entry point for every request to a range. It checks that this node leads the range, that the leader is serving,
 * and that the request names the current generation. Then it dispatches to the evaluator for the request's kind. An
 * evaluator that has waited starts over from here, because leadership, the range's span and the proposals in flight may
 * all have changed.
 *
 * Requests about a commit attempt (prepare, vote, resolve, forget) skip the generation check here and look for the
 * attempt first (TXN-11). So a split cannot turn a known outcome into an unknown one.
 */
import { unreachable } from '../../base/assert.ts';
import type { Cancellation } from '../../base/cancellation.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { PrepareRequest, RangeRequest, RunRequest } from '../protocol/requests.ts';
import type { RangeReply } from '../protocol/replies.ts';
import { describeRange, splitRange, transferLeadership } from './eval-admin.ts';
import { prepareTxn } from './commit/eval-commit.ts';
import { blockersOf, checkGrant, lockRows, releaseLocks, unlockKeys } from './locks/eval-lock.ts';
import { tryLock } from './locks/eval-try-lock.ts';
import {
  awaitCommit,
  forgetOutcome,
  resolveTxn,
  stagePart,
  voteOnTxn,
} from './commit/eval-outcome.ts';
import { revalidate, readRows } from './reads/eval-read.ts';
import { runAndCommit } from './commit/eval-run.ts';
import type { LeaderState } from './leader-state.ts';
import type { Replica } from '../replica/replica.ts';
import { WAIT_MAX_MS, moved, notLeader, refused } from './replies.ts';
import { REQUEST_TRAITS } from '../protocol/request-traits.ts';
import { readFirst } from './reads/first-read.ts';
import { reserveRows } from './reservations/eval-reserve.ts';
import { leaderWait } from './leader-waits.ts';
import { largeValuesAt } from '../replica/large-value-replies.ts';
import { sealWork } from './seals/eval-seal.ts';

export function evaluate(
  replica: Replica,
  request: RangeRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const leader = replica.leaderState;
  if (leader === undefined) return notLeader(replica);
  if (leader.isTransferring && !(isBroken('LEASE-2') && isLatestRead(request))) {
    return notLeader(replica);
  }
  if (!leader.isServing || (leader.isSplitting && !isBroken('LEASE-3'))) {
    return waitForLeader(replica, leader, request, cancellation);
  }
  if (
    REQUEST_TRAITS[request.kind].generation === 'current' &&
    request.generation !== replica.state.descriptor.generation
  ) {
    return moved(replica);
  }
  return dispatch(replica, leader, request, cancellation);
}

/** Returns whether the request is a latest read, the kind of read that may depend on a lease (LEASE-2). */
function isLatestRead(request: RangeRequest): boolean {
  return (request.kind === 'get' || request.kind === 'scan') && request.ts === 0;
}

/** READ-3: this node may have lost the leadership and regained it. */
function refuseOtherTerm(
  { rangeId }: Replica,
  { term }: LeaderState,
  { ledIn }: PrepareRequest | RunRequest,
): RangeReply | undefined {
  const isMet = ledIn === undefined || (ledIn.rangeId === rangeId && ledIn.term === term);
  return isMet ? undefined : refused('lockLost');
}

function dispatch(
  replica: Replica,
  leader: LeaderState,
  request: RangeRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  switch (request.kind) {
    case 'get':
    case 'scan':
      if (request.openedBy !== undefined || request.isEarly === true)
        return readFirst(replica, request, cancellation);
      return readRows(replica, leader, request, cancellation);
    case 'largeValues':
      return largeValuesAt(replica, request);
    case 'revalidate':
      return revalidate(replica, leader, request, cancellation);
    case 'lock':
      return lockRows(replica, leader, request, cancellation);
    case 'reserve':
      return reserveRows(replica, leader, request, cancellation);
    case 'seal':
      return sealWork(replica, leader, request, cancellation);
    case 'unseal':
      leader.seals.unseal(request);
      return { kind: 'done' };
    case 'tryLock':
      return tryLock(replica, leader, request);
    case 'prepare':
      return refuseOtherTerm(replica, leader, request) ?? prepareTxn(replica, leader, request);
    case 'run':
      return (
        refuseOtherTerm(replica, leader, request) ??
        runAndCommit(replica, leader, request, cancellation)
      );
    case 'stage':
      return stagePart(replica, leader, request);
    case 'resolve':
      return resolveTxn(replica, leader, request);
    case 'vote':
      return voteOnTxn(replica, leader, request);
    case 'forget':
      return forgetOutcome(replica, leader, request);
    case 'awaitCommit':
      return awaitCommit(replica, leader, request);
    case 'release':
      return releaseLocks(leader, request);
    case 'idle':
      leader.reservations.noteIdle(request.txnId, request.idleMs);
      return { kind: 'done' };
    case 'progress':
      leader.reservations.noteProgress(request.txnId);
      return { kind: 'done' };
    case 'recordReads':
      return { kind: 'done' };
    case 'unlock':
      return unlockKeys(replica, leader, request);
    case 'checkGrant':
      return checkGrant(replica, leader, request);
    case 'blockers':
      return blockersOf(leader, request);
    case 'split':
      return splitRange(replica, leader, request);
    case 'transfer':
      return transferLeadership(replica, leader, request);
    case 'readLease':
      return leader.readLeases.grant(replica, leader, request.tableId);
    case 'describe':
      return describeRange(replica);
    default:
      return unreachable(request);
  }
}

/**
 * Waits up to `WAIT_MAX_MS` for a leader that is not serving yet or is splitting, and then evaluates the request again.
 */
async function waitForLeader(
  replica: Replica,
  leader: LeaderState,
  request: RangeRequest,
  cancellation: Cancellation | undefined,
): Promise<RangeReply> {
  const wait = { isOver: false };
  const timer = replica.host.env.responsive.after(WAIT_MAX_MS, () => {
    wait.isOver = true;
    leader.noteChange();
  });
  const isWaiting = (): boolean => !leader.isClosed && (!leader.isServing || leader.isSplitting);
  while (isWaiting() && !wait.isOver) {
    await leaderWait(leader, request, 'leader wait', leader.whenChanged());
  }
  timer.cancel();
  if (isWaiting()) return { kind: 'unavailable', reason: 'its leader is not serving requests yet' };
  return replica.handle(request, cancellation);
}
