/**
 * The commit coordinator (TXN-7 to TXN-11). It asks every range that the transaction has read or written for its vote.
 * A single participant commits in one phase, with one log entry. Several participants use two-phase commit with
 * parallel prepares and no coordinator record: the transaction is committed as soon as the last prepare record is
 * durable. The commit timestamp is the highest prepare timestamp, and it is published before the client gets its reply.
 * Resolves are then sent in the background.
 *
 * TXN-11: a participant's refusal is final, because a prepare is resent only if the previous one was certainly not
 * handled. If a vote is unknown, recovery determines the outcome before the client gets a reply. If recovery fails too,
 * the client gets 40003. A range that has split refuses the prepare. The attempt is then aborted durably, and retried
 * under a new id. The same happens if the only obstacle is an older prepare record that has read a written key. A large
 * commit is also retried if it was aborted without a conflict, because its statement often cannot run again, as with COPY.
 *
 * TXN-24: if every refusal names an earlier timestamp that its range would accept, a second attempt uses the lowest.
 */
import { assert, must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { AttemptId } from '../../../base/ids.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import { SINCE } from '../../../base/version.ts';
import { BlockedCommit, KvError, LeaderChange, ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { yieldToEventLoop } from '../../../storage/mvcc/maintenance/batch-writer.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { SendResult, SendOptions } from '../routing/range-router.ts';
import { FIND_LEADER_MS } from '../routing/range-router.ts';
import type { PrepareRequest, Unrouted } from '../../protocol/requests.ts';
import type { CommitInput, Participant } from './participants.ts';
import { firstKeyWritten, participantsOf, prepareOf } from './participants.ts';
import type { TxnServices } from '../txn-services.ts';
import { MOVED_PAUSE_MS, MOVES_MAX, REQUEST_TIMEOUT_MS } from '../txn-services.ts';
import type { Vote } from './vote.ts';
import { ABORTED_BY_RECOVERY, learnOutcome, voteOf } from './vote.ts';
import type { Meter } from '../../../base/kv/meter.ts';
import { meterRound } from '../routing/metering.ts';
import { commitWithLeases } from './leased-commit.ts';
import { isStaged, stageParts } from './staging.ts';

/** How often a commit starts again after a split, or a large one after an abort that is not a conflict. */
const REGROUPS_MAX = 10;
/** How many attempts a commit makes while older prepare records have read what it writes. */
const BLOCKED_ATTEMPTS_MAX = 40;
/**
 * `STAGING_PART_MS` is the time allowed for staging one part. At that rate, `PARTS_WITHIN_HORIZON` parts take half of
 * the 60 s outcome horizon. An attempt with more parts gets an id dated in the future (TXN-12).
 */
const STAGING_PART_MS = 250;
const PARTS_WITHIN_HORIZON = 120;
/** How many locks are looked up in the write buffer before yielding to the event loop. */
const LOCKS_PER_YIELD = 1000;
const RETRY_MS = 20;
/** The time allowed for applying one staged part on a busy disk. */
const APPLY_PART_MS = 1000;

/**
 * Commits the transaction and returns its commit timestamp. Throws `conflict`, `ambiguous`, `unavailable` or
 * `overloaded`.
 */
export function commitTxn(services: TxnServices, input: CommitInput): MaybePromise<Timestamp> {
  const bytes = input.writes.sizeBytes;
  // The parts of a large transaction pass the window one by one.
  if (bytes < bulkSizes.writeBytesMin || input.writes.isLarge)
    return commitAdmitted(services, input);
  return services.bulkWindow.run(bytes, () => {
    input.checkActive();
    return commitAdmitted(services, input);
  });
}

function commitAdmitted(services: TxnServices, input: CommitInput): MaybePromise<Timestamp> {
  assert(input.deferred.length === 0, 'deferred programs have not been run');
  if (!input.writes.isLarge) {
    const participants = participantsOf(services.router, input);
    const only = participants.length === 1 ? participants[0] : undefined;
    if (only !== undefined) {
      return thenMaybe(commitOnePhase(services, input, only), (ts) => must(ts));
    }
    const leased = commitWithLeases(services, input, participants, commitAdmitted);
    if (leased !== undefined) return leased;
  }
  if (input.locks.size <= LOCKS_PER_YIELD) return commitSlow(services, input, 0);
  return unwrittenLocks(services, input).then((locks) =>
    commitSlow(services, { ...input, locks }, 0),
  );
}

/**
 * Commits a transaction together with its deferred row programs (TXN-17). Returns undefined if that is not possible.
 * Nothing has happened in that case, and the caller must run the programs as ordinary statements and commit again.
 */
export function commitDeferred(
  services: TxnServices,
  input: CommitInput,
): MaybePromise<Timestamp | undefined> {
  if (input.writes.isLarge || input.fenceWrites.length > 0) return undefined;
  const participants = participantsOf(services.router, input);
  const only = participants.length === 1 ? participants[0] : undefined;
  if (only !== undefined) return commitOnePhase(services, input, only);
  return commitWithLeases(services, input, participants, commitDeferred);
}

/** The earlier attempts that a prepared reader has blocked. */
interface Blocked {
  readonly first: AttemptId;
  readonly count: number;
}

async function commitSlow(
  services: TxnServices,
  input: CommitInput,
  regroups: number,
  blocked?: Blocked,
): Promise<Timestamp> {
  const found = participantsOf(services.router, input);
  const participants = areDistinct(found) ? found : await findParticipants(services, input);
  const partCount = Math.floor(input.writes.sizeBytes / bulkSizes.partBytes);
  const attemptId =
    blocked !== undefined
      ? services.ids.sameAgeAs(blocked.first)
      : services.ids.next(Math.max(0, partCount - PARTS_WITHIN_HORIZON) * STAGING_PART_MS);
  const writers = participants.filter((each) => each.writes.length > 0 || isStaged(input, each));
  const anchor = firstKeyWritten(input, writers[0] ?? must(participants[0]));
  const spans = participants.map(({ descriptor: { start, end } }) => ({ start, end }));
  for (const [i, participant] of participants.entries()) {
    if (!isStaged(input, participant)) continue;
    const refusal = await stageParts(services, input, participant, attemptId);
    if (refusal === undefined) continue;
    const staged = spans.slice(0, i + 1);
    return decide(services, input, {
      attemptId,
      anchor,
      spans: staged,
      votes: [refusal],
      regroups,
    });
  }
  if (participants.length > 1 && services.shortcuts['early-publish'])
    services.notices.expect(attemptId, participants);
  const votes: Vote[] = await Promise.all(
    services.router.together(() =>
      participants.map(async (participant, i) => {
        relayGather(services, participant);
        const request = prepareOf(input, participant, {
          attemptId,
          anchor,
          onePhase: participants.length === 1,
          participants: participant === (writers[0] ?? participants[0]) ? spans : undefined,
          span: must(spans[i]),
          acceptsEarlyReply: services.commits.acceptsEarlyReply(participant.descriptor),
        });
        return await requestVote(services, participant.descriptor, request, input.meter);
      }),
    ),
  );
  services.notices.forget(attemptId);
  return decide(services, input, { attemptId, anchor, spans, votes, regroups, blocked });
}

/** Starts the gather that a participant must make for a transaction without a snapshot (TXN-36). */
function relayGather({ commits }: TxnServices, participant: Participant): void {
  const { presumed, descriptor } = participant;
  if (presumed?.needsGather === true)
    participant.presumed = { ...presumed, ticket: commits.ticketFor(descriptor) };
}

function areDistinct(participants: readonly Participant[]): boolean {
  return (
    new Set(participants.map(({ descriptor }) => descriptor.rangeId)).size === participants.length
  );
}

/**
 * Looks up unknown ranges until every participant is a distinct range. The router addresses an unknown span to a
 * neighboring range. A range votes only once per attempt, so its vote for its own keys would wrongly count for that
 * span too.
 */
async function findParticipants(
  { router, env }: TxnServices,
  input: CommitInput,
): Promise<Participant[]> {
  reached('commit: the descriptor of a participant had to be fetched');
  const options = { timeoutMs: REQUEST_TIMEOUT_MS, meter: input.meter };
  for (let moves = 0; moves < MOVES_MAX; moves++) {
    const participants = participantsOf(router, input);
    if (areDistinct(participants)) return participants;
    if (moves > 0) await env.scheduler.sleep(MOVED_PAUSE_MS);
    for (const { descriptor } of participants.filter((each) => each.descriptor.generation === 0)) {
      const reply = await router.send(descriptor, { kind: 'describe' }, options);
      if (reply.kind === 'described') router.learn([reply.descriptor, ...reply.neighbours]);
    }
  }
  throw new KvError(
    'unavailable',
    'ranges were split, merged or moved too often during the request',
  );
}

interface Voted {
  readonly attemptId: AttemptId;
  readonly anchor: Key;
  readonly spans: readonly Span[];
  readonly votes: readonly Vote[];
  readonly regroups: number;
  readonly blocked?: Blocked | undefined;
}

async function decide(
  services: TxnServices,
  input: CommitInput,
  { attemptId, anchor, spans, votes, regroups, blocked }: Voted,
): Promise<Timestamp> {
  const { recovery } = services;
  const single = votes.length === 1 ? votes[0] : undefined;
  if (single?.kind === 'committed') {
    services.env.counters.txnsOnePhase++;
    return single.ts;
  }
  // TXN-8: an unknown vote does not count as a "yes".
  if (votes.every((vote) => vote.kind === 'prepared' || vote.kind === 'committed')) {
    const ts = await publishHighest(services, votes, input.meter);
    recovery.resolveInBackground(attemptId, anchor, spans, ts);
    // The decision releases the locks. Version 4 does so only when it applies the entry, and could transfer them to
    // another leader before that.
    if (services.version.current >= SINCE.batches)
      for (const { start } of spans) input.onReleased(services.router.find(start).rangeId);
    services.env.counters.txnsTwoPhase++;
    return ts;
  }
  // One final "no" decides the outcome even if other votes are unknown, because a commit needs every vote.
  const refusals = votes.filter((vote) => vote.kind === 'refused');
  const refused = refusals.find((vote) => vote.isBlocked !== true) ?? refusals[0];
  const moved = votes.some((vote) => vote.kind === 'moved');
  const unavailable = votes.some((vote) => vote.kind === 'unavailable');
  const { isLarge } = input.writes;
  const mayRegroup = regroups < REGROUPS_MAX && input.commitAt === undefined;
  const startAgain = async (): Promise<Timestamp> => {
    if (moved) reached('commit: regrouped after a split');
    // Wait for the abort. Prepare records would block the next attempt, and staged parts would block splits.
    if (votes.length > 1 || isLarge)
      await recovery.resolveAndForget(attemptId, anchor, spans, TS_ZERO);
    // The writes of a large transaction are in a scratch file, which is closed when its client disconnects.
    if (isLarge) input.checkActive();
    return commitSlow(services, input, regroups + 1);
  };
  if (refused === undefined && !moved && !unavailable) {
    const ts = await learnOutcome(services, attemptId, anchor);
    if (ts !== undefined) return ts;
    if (isLarge && mayRegroup) return startAgain();
    throw new LeaderChange(ABORTED_BY_RECOVERY);
  }
  const isTransient = (vote: (typeof refusals)[number]): boolean =>
    isLarge && (vote.isTransient === true || vote.isBlocked === true);
  if (mayRegroup && (moved || !unavailable) && refusals.every(isTransient)) return startAgain();
  const count = (blocked?.count ?? 0) + 1;
  const isAnswered = !unavailable && votes.every((vote) => vote.kind !== 'unknown');
  const mayRepeat = isAnswered && count < BLOCKED_ATTEMPTS_MAX && !isLarge;
  if (refused?.isBlocked === true && mayRepeat) {
    await recovery.resolveAndForget(attemptId, anchor, spans, TS_ZERO);
    await services.env.scheduler.sleep(count - 1);
    return commitSlow(services, input, regroups, { first: blocked?.first ?? attemptId, count });
  }
  const commitAt = isAnswered && !moved ? backdateTarget(refusals) : undefined;
  if (commitAt !== undefined) {
    if (votes.length > 1) await recovery.resolveAndForget(attemptId, anchor, spans, TS_ZERO);
    return commitBackdated(services, { ...input, commitAt }, refused?.changedKey);
  }
  if (input.commitAt !== undefined && moved) {
    // The leader may run version 4, which refuses every backdated attempt in this way.
    input.onAborting(recovery.resolveAndForget(attemptId, anchor, spans, TS_ZERO));
    throw input.reads.conflictAt(undefined);
  }
  if (refused !== undefined || regroups >= REGROUPS_MAX) {
    const aborting = recovery.resolveAndForget(attemptId, anchor, spans, TS_ZERO);
    if (votes.length > 1) input.onAborting(aborting);
    if (refused?.isReadConflict === true) {
      const conflict = input.reads.conflictAt(refused.changedKey);
      throw refused.obstacle === undefined
        ? conflict
        : new BlockedCommit(refused.obstacle, conflict);
    }
    throw (
      refused?.cause ??
      new LeaderChange(
        refused?.why ?? 'ranges were split, merged or moved too often during the request',
      )
    );
  }
  recovery.resolveInBackground(attemptId, anchor, spans, TS_ZERO);
  throw new KvError(
    'unavailable',
    'a range of this transaction is unavailable; nothing was committed',
  );
}

/** Returns the highest timestamp that all the refusing ranges would accept, or undefined if there is none. */
function backdateTarget(
  refusals: readonly { readonly backdateTo?: Timestamp | undefined }[],
): Timestamp | undefined {
  const ts = Math.min(...refusals.map(({ backdateTo }) => backdateTo ?? TS_ZERO));
  return ts > TS_ZERO && ts < Infinity ? (ts as Timestamp) : undefined;
}

/** If the backdated attempt fails too, the error names `changedKey`, which caused the first conflict. */
async function commitBackdated(
  services: TxnServices,
  input: CommitInput,
  changedKey: Key | undefined,
): Promise<Timestamp> {
  try {
    const ts = await commitAdmitted(services, input);
    reached('commit: was backdated');
    services.env.counters.txnsBackdated++;
    return ts;
  } catch (error) {
    throw error instanceof ReadConflict ? input.reads.conflictAt(changedKey) : error;
  }
}

/**
 * Publishes and returns the commit timestamp, which is the highest prepare timestamp. No clock round is needed if the
 * replication of that prepare record has already published it (CLOCK-2), or if it was published meanwhile (CLOCK-6).
 */
async function publishHighest(
  services: TxnServices,
  votes: readonly Vote[],
  meter: Meter | undefined,
): Promise<Timestamp> {
  let ts = TS_ZERO;
  let isPublished = false;
  for (const vote of votes) {
    if (vote.kind === 'committed') return vote.ts;
    if (vote.kind === 'prepared' && vote.ts > ts) {
      ts = vote.ts;
      isPublished = vote.isPublished;
    }
  }
  if (isPublished) return ts;
  try {
    await meterRound(meter, services.clock.whenPublished(ts, true));
    return ts;
  } catch (error) {
    // The transaction is committed, but the client must not learn that before the timestamp is published (TXN-9).
    if (!(error instanceof KvError) || error.code !== 'unavailable') throw error;
    throw new KvError('ambiguous', error.message);
  }
}

/* ---------- one-phase commit ---------- */

function commitOnePhase(
  services: TxnServices,
  input: CommitInput,
  participant: Participant,
): MaybePromise<Timestamp | undefined> {
  const attemptId = services.ids.next();
  const { start, end } = participant.descriptor;
  const anchor = firstKeyWritten(input, participant);
  const span = { start, end };
  relayGather(services, participant);
  const request = prepareOf(input, participant, {
    attemptId,
    anchor,
    onePhase: true,
    participants: undefined,
    span,
    acceptsEarlyReply: services.commits.acceptsEarlyReply(participant.descriptor),
  });
  const finish = (vote: Vote): MaybePromise<Timestamp | undefined> => {
    if (vote.kind === 'committed') {
      input.onReleased(participant.descriptor.rangeId);
      services.env.counters.txnsOnePhase++;
      return vote.ts;
    }
    const isUndone = vote.kind === 'elsewhere' || vote.kind === 'moved';
    if (input.deferred.length > 0 && isUndone) return undefined;
    return decide(services, input, {
      attemptId,
      anchor,
      spans: [span],
      votes: [vote],
      regroups: 0,
    });
  };
  const vote = requestVote(services, participant.descriptor, request, input.meter);
  return isPromise(vote) ? vote.then(finish) : finish(vote);
}

/**
 * Sends a prepare to one participant and returns its vote. The request is resent only if it was certainly not handled
 * (TXN-11): at once if the reply names another leader, and otherwise after a pause.
 */
function requestVote(
  services: TxnServices,
  descriptor: RangeDescriptor,
  request: Unrouted<PrepareRequest>,
  meter: Meter | undefined,
): MaybePromise<Vote> {
  const options = { timeoutMs: voteTimeoutMs(request), meter };
  const first = services.commits.send(descriptor, request, options);
  if (!isPromise(first)) {
    const vote = voteOf(services, first);
    if (vote !== undefined) return vote;
  }
  return requestVoteSlow(services, descriptor, request, { first, options });
}

async function requestVoteSlow(
  services: TxnServices,
  descriptor: RangeDescriptor,
  request: Unrouted<PrepareRequest>,
  { first, options }: { readonly first: MaybePromise<SendResult>; readonly options: SendOptions },
): Promise<Vote> {
  const { env, router } = services;
  const deadline = env.responsive.nowMs() + FIND_LEADER_MS;
  let attempted = await first;
  for (let tries = 1; ; tries++) {
    const vote = voteOf(services, attempted);
    if (vote !== undefined) return vote;
    const isHinted = router.noteFailure(descriptor, attempted);
    if (router.hasGivenUp(deadline)) return { kind: 'unavailable' };
    if (!isHinted) await env.scheduler.sleep(Math.min(200, RETRY_MS * tries));
    attempted = await services.commits.send(descriptor, request, options, tries);
  }
}

/**
 * Returns the timeout for a prepare. It grows with the staged parts, because a one-phase commit replies only after
 * applying them all.
 */
function voteTimeoutMs(request: Unrouted<PrepareRequest>): number {
  return REQUEST_TIMEOUT_MS + request.stagedParts * APPLY_PART_MS;
}

/* ---------- large transactions ---------- */

/**
 * Returns the locks on keys that the transaction has not written. Yields regularly, because there may be 100,000 locks.
 */
async function unwrittenLocks(
  { env }: TxnServices,
  { locks, writes }: CommitInput,
): Promise<CommitInput['locks']> {
  const unwritten = new Map<Key, LockStrength>();
  let count = 0;
  for (const [key, strength] of locks) {
    if (writes.get(key) === undefined) unwritten.set(key, strength);
    if (++count % LOCKS_PER_YIELD === 0) await yieldToEventLoop(env.scheduler);
  }
  return unwritten;
}
