/**
 * One attempt to commit: two-phase commit without a coordinator record (TXN-7 to TXN-11).
 *
 * 1. The gateway sends a prepare to every participant at once. Each leader validates its part, and replicates a prepare
 *    record as its yes vote (leader/commit/eval-commit.ts). The record of the *anchor* lists all participants.
 * 2. The transaction is committed as soon as the last record is durable, at the highest prepare timestamp (TXN-8). The
 *    gateway publishes that timestamp (TXN-9), and answers the client.
 * 3. The decision reaches the participants in the background (recovery.ts).
 *
 * One no vote aborts the attempt. If a vote is unknown, recovery determines the outcome before the client gets a reply.
 *
 * A participant that votes alone, or after all others, can decide by itself. It commits in *one phase*, with one log
 * entry and no prepare record. The range of a hot row votes last for that reason (TXN-34).
 */
import { must, assert } from '../../../base/assert.ts';
import type { Counters } from '../../../base/counters.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import { filtered } from '../../../base/short-list.ts';
import { holderOf } from '../locks/advisory-lock-holder.ts';
import { describeAt } from '../routing/by-range.ts';
import { meterRound } from '../routing/metering.ts';
import type { AttemptPlan, Participant, PreparingTxn } from './participants.ts';
import { Participants } from './participants.ts';
import type { Attempt } from './recovery.ts';
import { stageWrites } from './staging.ts';
import type { Refusal, Vote, YesVote, VotingTxn } from './vote.ts';
import {
  aborted,
  isYes,
  learnOutcome,
  mainRefusal,
  rangeMoved,
  refusal,
  requestVote,
} from './vote.ts';
import type { TxnContext } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { StagingTxn } from './staging.ts';
import { spanContains } from '../../../base/span.ts';

export type AttemptingTxn = TxnContext<'clock' | 'notices' | 'shortcuts'> &
  PreparingTxn &
  StagingTxn &
  VotingTxn & {
    readonly footprint: Pick<Footprint, 'deferred'>;
    readonly waitCount: number;
    /** Resolves when the prepare records of the last refused attempt are gone. */
    aborting: Promise<void> | undefined;
    /** Records that the commit releases everything in a range, which then needs no `release` request. */
    noteReleased(rangeId: number): void;
  };

/**
 * Resolves to the commit timestamp, or to the reason why this attempt can never commit. Throws `ambiguous` if the
 * outcome is unknown. Other errors precede the votes.
 */
export function attemptCommit(
  txn: AttemptingTxn,
  plan: AttemptPlan,
): MaybePromise<Timestamp | Refusal> {
  const { list } = new Participants(txn, plan);
  if (list.length > 1 && !areDistinct(list)) return findRanges(txn, list);
  if (!mayRunPrograms(txn, list)) return refusal('program');
  // A proposal that cannot commit would leave the outcome unknown, and its keys locked in every participant.
  for (let i = 0; i < list.length; i++) {
    const exhausted = txn.services.router.exhaustionOf((list[i] as Participant).range);
    if (exhausted !== undefined) return refusal('unavailable', exhausted);
  }

  const last = list.length === 1 ? list[0] : list.find(hasPrograms);
  const anchor = last ?? firstWritten(txn, list);
  const attempt: Voting = {
    attemptId: plan.attemptId,
    anchor: firstKeyOf(txn, anchor),
    spans: list.map(spanOf),
    list,
    first: list.length === 1 ? NOBODY : allBut(last, list),
    anchored: anchor,
  };
  // Recovery looks for the list of participants in the range of this key (TXN-11).
  assert(spanContains(anchor.range, attempt.anchor), 'the anchor key is outside its range');
  for (let i = 0; i < list.length; i++) {
    const { prepare } = list[i] as Participant;
    prepare.anchor = attempt.anchor;
  }
  if (list.length > 1) anchor.prepare.participants = attempt.spans;

  const votesAlone = list.length === 1 && !txn.footprint.writes.isLarge;
  const voting = votesAlone ? voteLast(txn, attempt, anchor) : collectVotes(txn, attempt, last);
  return holderOf(txn.options.group)?.watch(voting, plan.attemptId, attempt.anchor) ?? voting;
}

interface Voting extends Attempt {
  readonly list: readonly Participant[];
  /** The participants that vote with a prepare record. */
  readonly first: readonly Participant[];
  /** The participant that has the anchor key. */
  readonly anchored: Participant;
}

const NOBODY: readonly Participant[] = [];

async function collectVotes(
  txn: AttemptingTxn,
  attempt: Voting,
  last: Participant | undefined,
): Promise<Timestamp | Refusal> {
  const { list, first } = attempt;
  const unstaged = txn.footprint.writes.isLarge ? await stageWrites(txn, list) : undefined;
  if (unstaged !== undefined) return abort(txn, attempt, unstaged);
  const votes = first.length === 0 ? [] : await prepareAll(txn, first, last === undefined);
  if (last === undefined) return decide(txn, attempt, votes);
  // Without the last vote, the attempt can never commit, whatever the unknown votes are.
  if (!votes.every(isYes) && !isBroken('TXN-8 last vote'))
    return abort(txn, attempt, mainRefusal(votes) ?? aborted());
  last.prepare.othersTs = votes.some(isYes) ? highestOf(votes.filter(isYes)).ts : undefined;
  return await voteLast(txn, attempt, last);
}

function voteLast(
  txn: AttemptingTxn,
  attempt: Voting,
  last: Participant,
): Promise<Timestamp | Refusal> {
  last.prepare.onePhase = true;
  return requestVote(txn, last).then((vote) => decide(txn, attempt, [vote]));
}

function decide(
  txn: AttemptingTxn,
  attempt: Voting,
  votes: readonly Vote[],
): MaybePromise<Timestamp | Refusal> {
  // TXN-8: an unknown vote is not a yes. One final no decides even beside unknown votes.
  if (!votes.every(isYes)) {
    const no = mainRefusal(votes);
    return no === undefined ? recoverOutcome(txn, attempt) : abort(txn, attempt, no);
  }
  const highest = highestOf(votes);
  if (highest.kind === 'committed' || highest.isPublished) return finish(txn, attempt, highest.ts);
  return publish(txn, highest.ts).then(finish.bind(undefined, txn, attempt, highest.ts));
}

async function recoverOutcome(txn: AttemptingTxn, attempt: Attempt): Promise<Timestamp | Refusal> {
  const ts = await learnOutcome(txn.services, attempt.attemptId, attempt.anchor);
  return ts ?? abort(txn, attempt, aborted());
}

/** The attempt has committed, and `ts` is published. */
function finish(txn: AttemptingTxn, attempt: Voting, ts: Timestamp): Timestamp {
  const { recovery, env } = txn.services;
  if (attempt.list.length > 1) {
    // If this transaction had to wait for its rows, the next one is probably waiting for the decision.
    const urgency = txn.waitCount > 0 ? 'prompt' : 'idle';
    // A range that has voted last knows the outcome already.
    void recovery.resolveAndForget(attempt, ts, attempt.first.map(spanOf), urgency);
  }
  // The commit or its decision releases the locks.
  for (let i = 0; i < attempt.list.length; i++) {
    const { range } = attempt.list[i] as Participant;
    txn.noteReleased(range.rangeId);
  }
  count(env.counters, attempt.anchored);
  return ts;
}

function spanOf({ prepare }: Participant): Span {
  return prepare.span;
}

function allBut(
  one: Participant | undefined,
  list: readonly Participant[],
): readonly Participant[] {
  return filtered(list, (each) => each !== one);
}

function firstWritten(txn: AttemptingTxn, list: readonly Participant[]): Participant {
  return list.find((each) => isWritten(txn, each)) ?? must(list[0]);
}

/** If these are all the votes, their highest timestamp is published while the records are replicated (CLOCK-6). */
async function prepareAll(
  txn: AttemptingTxn,
  list: readonly Participant[],
  areAll: boolean,
): Promise<Vote[]> {
  const { notices, shortcuts, clock } = txn.services;
  const { attemptId } = must(list[0]).prepare;
  const wantsNotices = areAll && shortcuts['early-publish'] && !clock.isBusy;
  if (wantsNotices) notices.expect(attemptId, list);
  else for (const { prepare } of list) prepare.skipsNotice = true;
  const votes = await Promise.all(list.map((each) => requestVote(txn, each)));
  if (wantsNotices) notices.forget(attemptId);
  return votes;
}

/** A range that has committed knows the commit timestamp, and has published it. */
function highestOf(votes: readonly YesVote[]): YesVote {
  let highest = must(votes[0]);
  for (let i = 0; i < votes.length; i++) {
    const vote = votes[i] as YesVote;
    if (vote.kind === 'committed') return vote;
    if (vote.ts > highest.ts) highest = vote;
  }
  return highest;
}

async function publish({ services, cancellation }: AttemptingTxn, ts: Timestamp): Promise<void> {
  try {
    await meterRound(cancellation.meter, services.clock.whenPublished(ts, true), 'publish');
  } catch (error) {
    // The transaction is committed, but the client must not learn that before the timestamp is published (TXN-9).
    if (!(error instanceof KvError) || error.code !== 'unavailable') throw error;
    throw new KvError('ambiguous', error.message);
  }
}

/** Starts to remove the attempt's prepare records and staged parts. A small one-phase commit has left neither. */
function abort(txn: AttemptingTxn, attempt: Attempt, why: Refusal): Refusal {
  if (attempt.spans.length > 1 || txn.footprint.writes.isLarge)
    txn.aborting = txn.services.recovery.resolveAndForget(attempt, TS_ZERO);
  return why;
}

/**
 * The router addresses an unknown span to a neighboring range. A range votes only once per attempt, so its vote for its
 * own keys would wrongly count for that span too.
 */
function areDistinct(list: readonly Participant[]): boolean {
  return new Set(list.map(({ range }) => range.rangeId)).size === list.length;
}

async function findRanges(txn: AttemptingTxn, list: readonly Participant[]): Promise<Refusal> {
  reached('commit: the descriptor of a participant had to be fetched');
  for (const each of list)
    if (each.range.generation === 0)
      await describeAt(txn.services, firstKeyOf(txn, each), txn.sendOptions());
  return { ...rangeMoved(), reason: 'lookup' };
}

function isWritten(
  { footprint: { writes } }: AttemptingTxn,
  { range, prepare }: Participant,
): boolean {
  return writes.isLarge ? writes.touches(range) : prepare.writes.length > 0;
}

function hasPrograms({ prepare }: Participant): boolean {
  return prepare.deferred.length > 0;
}

/** Deferred programs run only in a small one-phase commit, and only one participant can vote last. */
function mayRunPrograms(
  { footprint, services }: AttemptingTxn,
  list: readonly Participant[],
): boolean {
  if (footprint.deferred.isEmpty) return true;
  if (footprint.writes.isLarge || footprint.fences.hasBumps) return false;
  if (list.length === 1) return true;
  return services.shortcuts['last-vote'] && list.filter(hasPrograms).length === 1;
}

function firstKeyOf({ footprint }: AttemptingTxn, { range, prepare }: Participant): Key {
  const first = prepare.writes[0]?.key ?? prepare.deferred[0]?.key ?? prepare.lockedKeys[0];
  if (first !== undefined) return first;
  for (const { key } of footprint.writes.iterate(range)) return key;
  return prepare.reads[0]?.start ?? range.start;
}

function count(counters: Counters, { prepare }: Participant): void {
  if (prepare.participants === undefined) counters.txnsOnePhase++;
  else counters.txnsTwoPhase++;
  if (prepare.notAfter !== undefined) {
    reached('read lease: spared a vote');
    counters.readLeaseCommits++;
  }
}
