/**
 * Sends a prepare to one participant, and interprets the reply as its vote.
 *
 * TXN-11: a request that may have been handled is neither resent nor treated as refused. Recovery determines its
 * outcome before the client gets a reply.
 */
import type { AttemptId } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import { KvError, SchemaMismatch, LeaderChange } from '../../../base/kv/kv-errors.ts';
import type { CommittedReply, PreparedReply, RefusedReply } from '../../protocol/replies.ts';
import { MOVED_TOO_OFTEN } from '../routing/by-range.ts';
import { FIND_LEADER_MS } from '../routing/range-router.ts';
import { LOCKS_LOST, type Grants } from '../locks/grants.ts';
import { REQUEST_TIMEOUT_MS } from '../txn-services.ts';
import type { Participant } from './participants.ts';
import type { TxnContext } from '../txn.ts';
import type { SendResult } from '../routing/range-sender.ts';
import { isPromise } from '../../../base/maybe-promise.ts';

export type VotingTxn = TxnContext<'env' | 'router' | 'commits' | 'recovery' | 'deadlocks'> & {
  readonly footprint: { readonly grants: Grants };
};

/** The time allowed for applying one staged part on a busy disk. A one-phase commit replies after applying them all. */
const APPLY_PART_MS = 1000;

/** The reasons for a no vote. If participants give different ones, the first in this list counts. */
const REASONS = [
  /** Locks were lost, or a schema has changed. */
  'invalid',
  /** A read is no longer valid, or a condition on `key` does not hold. */
  'conflict',
  /** Another transaction has reserved `key` (TXN-22). */
  'reserved',
  /** Another transaction has sealed a read that the commit would invalidate (TXN-63). */
  'sealed',
  /** Another transaction has locked the schema fence `key` (TXN-49). */
  'tableLock',
  /** The timestamp would be above a read lease on which the attempt relies (TXN-38). */
  'lease',
  /** The row programs cannot run at the leader. */
  'program',
  'moved',
  /** Nothing was sent, because the gateway first had to look up a range. */
  'lookup',
  'unavailable',
  /** Only this attempt has failed, as after a timeout. */
  'aborted',
  /** See `RefusedReply.isBlocked`. */
  'blocked',
] as const;

/** A final no vote. */
export interface Refusal extends Pick<RefusedReply, 'obstacle' | 'blockedBy'> {
  readonly kind: 'refused';
  readonly reason: (typeof REASONS)[number];
  /** The client's error if there is no remedy. Undefined for a conflict at `key`. */
  readonly error?: KvError | undefined;
  readonly key?: Key | undefined;
  /** The range that has refused. */
  readonly range?: Participant['range'];
}

export type YesVote = PreparedReply | CommittedReply;
export type Vote = YesVote | Refusal | { readonly kind: 'unknown' };

export function isYes(vote: Vote): vote is YesVote {
  return vote.kind === 'prepared' || vote.kind === 'committed';
}

export function refusal(reason: Refusal['reason'], error?: KvError): Refusal {
  return { kind: 'refused', reason, error };
}

export function rangeMoved(): Refusal {
  return refusal('moved', new LeaderChange(MOVED_TOO_OFTEN));
}

export function aborted(
  why = 'the commit was aborted because the leader of a range failed or did not answer in time',
): Refusal {
  return refusal('aborted', new LeaderChange(why));
}

/** Returns the refusal that decides the remedy, or undefined if no participant has refused. */
export function mainRefusal(votes: readonly Vote[]): Refusal | undefined {
  const all = votes.filter((vote) => vote.kind === 'refused');
  const [main] = all.sort((a, b) => REASONS.indexOf(a.reason) - REASONS.indexOf(b.reason));
  if (main === undefined) return undefined;
  // Beside a silent participant, a repetition would only wait for its timeout again.
  const isAnswered = votes.every(({ kind }) => kind !== 'unknown');
  const reason = main.reason === 'blocked' && !isAnswered ? 'conflict' : main.reason;
  return { ...main, reason };
}

/** The prepare is resent at once if a reply names another leader, and otherwise after a pause. */
export function requestVote(txn: VotingTxn, participant: Participant): Promise<Vote> {
  const deadlineMs = txn.services.env.responsive.nowMs() + FIND_LEADER_MS;
  return sendPrepare(txn, participant, deadlineMs, 0);
}

function sendPrepare(
  txn: VotingTxn,
  participant: Participant,
  deadlineMs: number,
  tries: number,
): Promise<Vote> {
  const {
    services,
    cancellation,
    footprint: { grants },
    options: { group },
  } = txn;
  const { range, prepare } = participant;
  const timeoutMs = REQUEST_TIMEOUT_MS + prepare.stagedParts * APPLY_PART_MS;
  // TXN-45: the leader cannot see a cycle through what the session holds elsewhere. A vote waits only briefly.
  const isWatched =
    prepare.onePhase &&
    (group?.hasAdvisoryLocks === true ||
      (group?.idleness?.listeners.size ?? 0) > 0 ||
      grants.mayHoldOutside(range.rangeId));
  let sending = services.commits.send(
    range,
    prepare,
    { timeoutMs, meter: cancellation.meter },
    tries,
  );
  if (isWatched && isPromise(sending))
    sending = sending.finally(services.deadlocks.watch(grants, range, undefined));
  return Promise.resolve(sending).then((sent) => {
    const vote = voteOf(services, sent);
    if (vote === undefined) return resend(txn, participant, sent, deadlineMs, tries + 1);
    return vote.kind === 'refused' ? { ...vote, range } : vote;
  });
}

async function resend(
  txn: VotingTxn,
  participant: Participant,
  failure: SendResult,
  deadlineMs: number,
  tries: number,
): Promise<Vote> {
  const { router } = txn.services;
  const isHinted = router.noteFailure(participant.range, failure);
  const exhausted = router.exhaustionOf(participant.range);
  if (exhausted !== undefined) return refusal('unavailable', exhausted);
  if (router.hasGivenUp(deadlineMs)) {
    const why = 'a range of this transaction is unavailable; nothing was committed';
    const error = router.fullReplicasOf(participant.range) ?? new KvError('unavailable', why);
    return refusal('unavailable', error);
  }
  if (!isHinted) await router.pause(tries, txn.cancellation);
  return sendPrepare(txn, participant, deadlineMs, tries);
}

/** Returns undefined if the request was certainly not handled, and so may be resent. */
export function voteOf(services: VotingTxn['services'], sent: SendResult): Vote | undefined {
  if (sent.kind === 'unsent') return undefined;
  if (sent.kind === 'unknown') {
    if (isBroken('TXN-8')) return { kind: 'prepared', ts: TS_ZERO, isPublished: true };
    return isBroken('TXN-11') ? aborted() : sent;
  }
  const { reply } = sent;
  switch (reply.kind) {
    case 'notLeader':
    case 'unavailable':
      return undefined;
    case 'prepared':
    case 'committed':
      return reply;
    case 'schemaMismatch':
      return refusal('invalid', new SchemaMismatch(reply.tableId, reply.foundVersion));
    case 'aborted':
      return aborted();
    case 'refused':
      return refusalOf(services, reply);
    case 'moved':
      return rangeMoved();
    default:
      return { kind: 'unknown' };
  }
}

function refusalOf({ router, recovery }: VotingTxn['services'], reply: RefusedReply): Refusal {
  switch (reply.reason) {
    case 'conflict': {
      const { changedKey: key, isBlocked, blockedBy } = reply;
      const isLeftover = blockedBy !== undefined && recovery.hasAborted(blockedBy);
      const obstacle = isLeftover ? 'earlierCommit' : reply.obstacle;
      const reason = isBlocked === true ? 'blocked' : 'conflict';
      return { kind: 'refused', reason, key, obstacle, blockedBy };
    }
    case 'moved':
      router.learn(reply.descriptors);
      return rangeMoved();
    case 'elsewhere':
    case 'needsBody':
      return refusal('program');
    case 'reserved':
      return { kind: 'refused', reason: 'reserved', key: reply.changedKey };
    case 'sealed':
      return refusal('sealed');
    case 'late':
      return refusal('lease');
    case 'tableLock':
      return { kind: 'refused', reason: 'tableLock', key: reply.changedKey };
    case 'lockLost':
      return refusal('invalid', new LeaderChange(LOCKS_LOST));
    case 'unknown':
      return aborted('the commit took too long to reach the leader of a range');
    case 'stagedLost':
    case 'splitDue':
      return aborted('a range lost part of the staged writes of this large transaction');
  }
}

/**
 * Determines an attempt's outcome through recovery. Returns the commit timestamp, or undefined if it was aborted.
 * Throws `ambiguous` if the outcome cannot be determined.
 */
export async function learnOutcome(
  { recovery, router }: VotingTxn['services'],
  attemptId: AttemptId,
  anchor: Key,
): Promise<Timestamp | undefined> {
  const outcome = await recovery.recover(attemptId, anchor);
  if (outcome.kind === 'committed') return outcome.ts;
  if (outcome.kind === 'aborted') return undefined;
  reached('commit: the outcome was not known');
  const full = router.fullReplicasOf(router.find(anchor));
  throw new KvError('ambiguous', full?.message ?? 'the outcome of the commit is not known');
}
