/**
 * Evaluates a commit at the leader of a range: a participant's vote, a one-phase commit, or an autocommit row program
 * (TXN-7, TXN-8). This is the validation phase of optimistic concurrency control. The following happens in one
 * synchronous step, against the applied state and all proposals in flight:
 *
 * 1. If the range already knows the attempt, reply with what it knows (TXN-11).
 * 2. Check the preconditions. The range is the one that the request names. The attempt is not below the outcome
 *    horizon. Its lock grants are still valid, and its schema versions are current. A pipelined statement's
 *    predecessor is in this log (TXN-15). No table lock conflicts with it (table-lock-conflicts.ts).
 * 3. Check what the gateway has assumed, and run the row programs (conditions.ts).
 * 4. Check for conflicts. No other transaction has a pending write to a key that the commit reads or writes, and no
 *    prepare record has read a key that it writes (commit-obstacles.ts). Nothing that it read has a newer version. Rows
 *    under an existence check still exist, and have no pending deletion (TXN-18). Writes that a read's filter
 *    excludes do not count (TXN-20, filtered-reads.ts).
 * 5. Refuse if another transaction has reserved a written key (TXN-22), or has sealed a read of it (TXN-63). Check
 *    that a gather began after the last latest read of those keys (TXN-5, latest-read-guard.ts).
 * 6. Assign the timestamp and propose the entry (commit-entry.ts).
 *
 * After any wait, the evaluation starts over. A conflict that waiting cannot resolve is refused at once. A refused
 * commit has no effect.
 */
import type { AttemptId } from '../../../base/ids.ts';
import { attemptTime, txnNode } from '../../../base/ids.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { pointSpan, spanCovers } from '../../../base/span.ts';
import { TS_ZERO, maxTimestamp } from '../../../base/timestamp.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { sortByKey } from '../../../base/short-list.ts';
import { hasFilters } from '../../protocol/filter-codec.ts';
import type { PrepareRequest, Write, LockGrant } from '../../protocol/requests.ts';
import type { RangeReply, RefusedReply } from '../../protocol/replies.ts';
import { isPublishedByAppends, oncePublished } from '../../replica/publication.ts';
import { horizonAt } from '../../replica/range-state.ts';
import type { Replica } from '../../replica/replica.ts';
import { proposeCommit } from './commit-entry.ts';
import type { CommitJob, CommitStep, CommitWait, CommitKeys } from './commit-job.ts';
import { isWait, waitForValidation, waitUntil } from './commit-job.ts';
import { findObstacle, waitForPlannedFence } from './commit-obstacles.ts';
import { findTableLock } from './table-lock-conflicts.ts';
import { leaveQueue } from './commit-programs.ts';
import { isGrantValid } from '../locks/eval-lock.ts';
import {
  areStillUnchanged,
  areUnchanged,
  changedKeyOf,
  memtablesHaveAllSince,
} from '../reads/eval-read.ts';
import { checkConditions } from './conditions.ts';
import { unsettledReads } from './filtered-reads.ts';
import type { LeaderState } from '../leader-state.ts';
import { WAIT_MAX_MS, blocked, moved, readConflict, refused } from '../replies.ts';
import { refuseIfReserved } from '../reservations/reservation-waits.ts';
import { leaderWait } from '../leader-waits.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import { refuseIfSealed } from '../seals/seal-waits.ts';

/**
 * How long a deferred program waits here for a row lock. Its gateway then requests the lock like any other, without a
 * time limit and in sight of the deadlock detector. A last vote leaves sooner, because its prepare records block others.
 * Without any wait, one transaction that locks a hot row would make all later ones lock it too.
 */
const DEFERRED_QUEUE_MAX_MS = 500;
const LAST_VOTE_QUEUE_MAX_MS = 100;
const ELSEWHERE = refused('elsewhere');

/** Handles a `prepare` request, which asks for a participant's vote or for a one-phase commit. */
export function prepareTxn(
  replica: Replica,
  leader: LeaderState,
  request: PrepareRequest,
): MaybePromise<RangeReply> {
  const job: CommitJob = {
    replica,
    leader,
    asked: request,
    cancellation: undefined,
    commit: request,
    snapshot: request.readTs,
    programs: request.deferred,
    after: undefined,
    isAutocommit: false,
    queueMaxMs: request.othersTs === undefined ? DEFERRED_QUEUE_MAX_MS : LAST_VOTE_QUEUE_MAX_MS,
    queueTimeout: ELSEWHERE,
    deadlineMs: replica.host.env.responsive.nowMs() + WAIT_MAX_MS,
    isGathered: request.presumed?.needsGather !== true || isGatherByItself(replica, request),
    guarded: undefined,
    turn: undefined,
    hasLoaded: false,
    result: undefined,
  };
  const ticket = job.isGathered ? undefined : request.presumed?.ticket;
  return ticket === undefined ? commit(job) : commitAfter(job, waitUntil(gather(job, ticket)));
}

/** TXN-1: returns whether the request and its clock reading can stand for the gather that the gateway has skipped. */
function isGatherByItself(replica: Replica, { txnId }: PrepareRequest): boolean {
  if (isBroken('TXN-1 commit')) return true;
  return replica.host.clock.isMajorityWith(txnNode(txnId)) || replica.canGatherAlone();
}

export function commit(job: CommitJob): MaybePromise<RangeReply> {
  const step = tryCommit(job, undefined);
  return isWait(step) ? commitAfter(job, step) : step;
}

/** Waits, and retries the commit after each wait until there is a reply. */
export async function commitAfter(job: CommitJob, first: CommitWait): Promise<RangeReply> {
  const { replica, leader, cancellation } = job;
  const { txnId, attemptId } = job.commit;
  const { responsive } = replica.host.env;
  if (job.isAutocommit) leader.passing.set(txnId, true);
  let diskFreezes: number | undefined;
  try {
    for (let wait = first; ;) {
      const startMs = responsive.nowMs();
      if (wait.isValidation) leader.validating.add(attemptId);
      const end = await wait.until;
      if (end !== undefined) return end;
      if (wait.isValidation) {
        diskFreezes = wait.diskFreezes ?? diskFreezes;
        // The deadline limits waits for other transactions, and not the time that a large read set takes to validate.
        job.deadlineMs += responsive.nowMs() - startMs;
      }
      if (responsive.nowMs() > job.deadlineMs || cancellation?.isCancelled === true) {
        return job.programs.length > 0 ? ELSEWHERE : blocked('timeout');
      }
      if (!leader.isOpen) break;
      const step = tryCommit(job, diskFreezes);
      if (!isWait(step)) return await step;
      wait = step;
    }
  } finally {
    leaveQueue(job);
    if (job.guarded !== undefined) leader.guard.leave(job.guarded);
    if (job.isAutocommit) leader.passing.delete(txnId);
    leader.validating.delete(attemptId);
  }
  return replica.handle(job.asked, cancellation);
}

/**
 * Makes one synchronous attempt to validate and propose the commit. `diskFreezes` is the memtable freeze count when the
 * reads were validated on disk, or undefined if they have not been.
 */
function tryCommit(job: CommitJob, diskFreezes: number | undefined): CommitStep {
  const refusal = knownAttempt(job) ?? checkPreconditions(job);
  if (refusal !== undefined) return waitForPlannedFence(job, refusal) ?? refusal;
  const footprint = footprintOf(job);
  if (footprint === undefined) return refused('stagedLost');
  const locked = job.leader.locks.hasClaims ? findTableLock(job) : undefined;
  if (locked !== undefined) return locked;
  const changes = checkConditions(job);
  if ('kind' in changes) return changes;
  const filtered = applyFilters(job, footprint);
  if ('kind' in filtered) return filtered;
  const { reads, checked, kept } = filtered;
  const obstacle = findObstacle(job, checked);
  if (obstacle !== undefined) return obstacle;
  const { mvcc } = job.replica.host;
  const isDiskChecked = diskFreezes !== undefined && memtablesHaveAllSince(mvcc, diskFreezes);
  const holds = isDiskChecked ? revalidateInMemory(job, reads) : validateReads(job, reads);
  if (isPromise(holds))
    return waitForValidation(refusalUnless(holds, job, reads), mvcc.freezeCount());
  if (!holds) return invalidReads(job, reads);
  const writes = mergeWrites(footprint.writes, changes);
  const leased = job.leader.keyLeases.whenFree(job.commit.stagedParts > 0 ? undefined : writes);
  if (leased !== undefined)
    return waitUntil(leaderWait(job.leader, job.asked, 'sequence wait', leased));
  const reserved = refuseIfReserved(job, writes, footprint.stagedSpans);
  if (reserved !== undefined) return reserved;
  const sealed = refuseIfSealed(job, writes, footprint.stagedSpans);
  if (sealed !== undefined) return sealed;
  if (job.guarded !== undefined) {
    // If the programs now write keys that were not guarded during the gather, give up. Gathering again might never
    // converge.
    if (!areGuarded(job.guarded.keys, writes)) return ELSEWHERE;
  } else if (!job.isGathered || !areReadsCovered(job, footprint, writes)) {
    return waitUntil(gatherGuarded(job, footprint, writes));
  }
  if (mayHaveLostRights(job)) return ELSEWHERE;
  const reply = proposeCommit(job, kept, writes);
  if (job.commit.onePhase) job.leader.reservations.releaseTurns(job.commit.txnId);
  // From here on, the entry in flight protects a one-phase commit.
  if (job.commit.onePhase && job.leader.pending.get(job.commit.attemptId) !== undefined)
    job.leader.seals.release(job.commit.txnId);
  leaveQueue(job);
  return reply;
}

/* ---------- preconditions ---------- */

/**
 * Replies to an attempt for which this range already has an outcome, a prepare record or a proposal in flight (TXN-11).
 * Returns undefined for a new attempt.
 */
function knownAttempt({
  replica,
  leader,
  asked,
  commit: { attemptId },
}: CommitJob): MaybePromise<RangeReply> | undefined {
  const { state } = replica;
  const outcome = state.outcomes.get(attemptId);
  if (outcome !== undefined) {
    reached('prepare: the attempt already had an outcome');
    if (outcome.commitTs === 0) return { kind: 'aborted' };
    return oncePublished(replica, attemptId, { kind: 'committed', ts: outcome.commitTs });
  }
  const record = state.prepared.get(attemptId);
  if (record !== undefined) {
    return { kind: 'prepared', ts: record.ts, isPublished: isPublishedByAppends(replica) };
  }
  const inFlight = leader.pending.get(attemptId);
  if (inFlight !== undefined || leader.deciding.has(attemptId)) {
    // An entry for this attempt is in flight, so the reply is known only after that entry is applied.
    if (inFlight === undefined)
      return {
        kind: 'unavailable',
        reason: 'the outcome of the transaction is still being replicated',
      };
    if (inFlight.isPrepare)
      return {
        kind: 'unavailable',
        reason: 'the prepare record of the transaction is still being replicated',
      };
    return replica
      .waitForHolder(inFlight, asked)
      .then(replica.handle.bind(replica, asked, undefined));
  }
  return undefined;
}

function refusalUnless(
  holds: Promise<boolean>,
  job: CommitJob,
  reads: readonly Span[],
): Promise<RefusedReply | undefined> {
  return holds.then((isSame) => (isSame ? undefined : invalidReads(job, reads)));
}

function checkPreconditions({
  replica,
  leader,
  commit,
  snapshot,
  after,
}: CommitJob): RangeReply | undefined {
  // A gateway of release 8 has asked its other participants to vote at this past timestamp, and to validate only up
  // to it. A vote at a new timestamp would commit the attempt above what they have validated.
  if (commit.commitAt !== undefined) return readConflict(undefined);
  const { state } = replica;
  const { descriptor } = state;
  const isHere = commit.generation === descriptor.generation && spanCovers(descriptor, commit.span);
  if (!isHere) {
    const answer = moved(replica);
    return refused('moved', answer.kind === 'moved' ? answer.descriptors : []);
  }
  // TXN-12: the applied outcome horizon is not enough, because entries in flight, including this one, will advance it.
  // Also check against the horizon that an entry with the current clock value would set.
  const horizon = maxTimestamp(state.horizon, horizonAt(replica.host.hlc.read()));
  if (attemptTime(commit.attemptId) < horizon) {
    reached('prepare: the attempt was below the outcome horizon');
    return refused('unknown');
  }
  if (snapshot !== undefined && snapshot < state.threshold) return blocked('tooOld');
  for (let i = 0; i < commit.grants.length; i++) {
    const grant = commit.grants[i] as LockGrant;
    if (isGrantValid(leader, grant, commit.txnId)) continue;
    reached('lock: a grant was lost');
    return refused('lockLost');
  }
  for (let i = 0; i < commit.planned.length; i++) {
    const { tableId, version } = commit.planned[i] as TableFence;
    const foundVersion = replica.fences.newest(tableId);
    if (foundVersion !== version) return { kind: 'schemaMismatch', tableId, foundVersion };
  }
  if (
    replica.fences.firstWidened(commit.wholeRows, commit.fences, snapshot ?? TS_ZERO) !== undefined
  )
    return readConflict(undefined);
  if (after === undefined || isAlreadyInLog(replica, leader, after)) return undefined;
  reached('row program: the previous pipelined statement was not proposed');
  return ELSEWHERE;
}

/**
 * Returns whether the attempt has already been proposed or committed in this range, so that a new entry is ordered
 * after it (TXN-15).
 */
function isAlreadyInLog(replica: Replica, leader: LeaderState, attemptId: AttemptId): boolean {
  if (isBroken('TXN-15') || leader.pending.get(attemptId) !== undefined) return true;
  const outcome = replica.state.outcomes.get(attemptId);
  return outcome !== undefined && outcome.commitTs > TS_ZERO;
}

/**
 * Returns what the commit reads and writes, including schema fences. Returns undefined if some of its staged parts are
 * missing.
 */
function footprintOf({ replica, commit }: CommitJob): CommitKeys | undefined {
  const stagedSpans = replica.state.staged.get(commit.attemptId)?.spans ?? [];
  if (stagedSpans.length !== commit.stagedParts) return undefined;
  let { writes, reads } = commit;
  if (commit.fenceWrites.length > 0) writes = mergeWrites(writes, writesOfFences(replica, commit));
  if (commit.fences.length > 0) {
    reads = reads.concat(replica.fences.spansOf(commit.fences));
  }
  return { writes, reads, stagedSpans };
}

function writesOfFences({ fences }: Replica, { fenceWrites }: CommitJob['commit']): Write[] {
  return fenceWrites.map((fence) => ({
    key: fences.keyOf(fence.tableId),
    value: fences.valueOf(fence),
  }));
}

/**
 * Merges two sorted lists of writes. They share no key, because an update of a row that the transaction has already
 * written is never deferred.
 */
function mergeWrites(some: readonly Write[], others: readonly Write[]): readonly Write[] {
  if (some.length === 0) return others;
  if (others.length === 0) return some;
  return sortByKey(some.concat(others));
}

/* ---------- read validation ---------- */

interface Filtered {
  /** The reads that are left to validate. */
  readonly reads: readonly Span[];
  /** The footprint with only those reads and the schema fences. */
  readonly checked: CommitKeys;
  /** The footprint that a prepare record protects: the whole spans, and every row that a filter has judged. */
  readonly kept: CommitKeys;
}

function applyFilters(job: CommitJob, footprint: CommitKeys): Filtered | CommitWait {
  const { replica, leader, commit, snapshot } = job;
  if (snapshot === undefined || !hasFilters(commit.reads)) {
    return { reads: commit.reads, checked: footprint, kept: footprint };
  }
  const rows = new Set<Key>();
  const asked = { request: job.asked, reads: commit.reads, fromTs: snapshot };
  const reads = unsettledReads(replica, leader, asked, rows);
  if (reads instanceof Promise) return waitForValidation(reads.then(() => undefined));
  const { writes, stagedSpans } = footprint;
  // The record gets plain spans, so that it does not keep the filters in memory.
  const spans = commit.onePhase ? [] : footprint.reads.map(({ start, end }) => ({ start, end }));
  for (const key of rows) spans.push(pointSpan(key));
  return {
    reads,
    checked: { writes, stagedSpans, reads: reads.concat(replica.fences.spansOf(commit.fences)) },
    kept: { writes, stagedSpans, reads: spans },
  };
}

function invalidReads(
  { replica, snapshot = TS_ZERO }: CommitJob,
  reads: readonly Span[],
): RefusedReply {
  return readConflict(changedKeyOf(replica, reads, snapshot));
}

function validateReads(
  { replica, commit, snapshot }: CommitJob,
  reads: readonly Span[],
): MaybePromise<boolean> {
  if ((snapshot === undefined && reads.length === 0) || isBroken('TXN-7')) return true;
  // Without a snapshot, the reads are existence checks.
  return areUnchanged(replica, { reads, fences: commit.fences }, snapshot ?? TS_ZERO);
}

/**
 * Rechecks reads that have already been validated on disk or by their filters. Only writes applied since then matter, and
 * they are in memory.
 */
function revalidateInMemory(
  { replica, commit, snapshot }: CommitJob,
  reads: readonly Span[],
): boolean {
  return (
    snapshot === undefined || areStillUnchanged(replica, { reads, fences: commit.fences }, snapshot)
  );
}

/* ---------- the clock ---------- */

/** ACCESS-1: the gateway has not seen the result of this commit's gather, and so may have missed a revocation mark. */
function mayHaveLostRights({ replica, asked: { rightsTs } }: CommitJob): boolean {
  if (rightsTs === undefined || isBroken('ACCESS-1 commit')) return false;
  return replica.host.clock.revocations.ts > rightsTs;
}

/** Returns whether every latest read of the written keys is covered by a gather (TXN-5). */
function areReadsCovered(
  { replica, leader, commit }: CommitJob,
  { stagedSpans }: CommitKeys,
  writes: readonly Write[],
): boolean {
  if (leader.guard.tryCover(replica)) return true;
  if (!replica.host.settings.shortcuts['covered-reads']) return false;
  // A read does not list its schema fences.
  if (commit.fenceWrites.length > 0 || stagedSpans.length > 0) return false;
  const keys = writes.map(({ key }) => key);
  if (!leader.guard.areCoveredFor(commit.txnId, keys)) return false;
  reached('latest reads: a write needed no gather, although the range had some');
  return true;
}

/**
 * Gathers the quorum clock before a write. Latest reads of the written keys are blocked from now until the commit
 * finishes (TXN-5).
 */
function gatherGuarded(
  job: CommitJob,
  { stagedSpans }: CommitKeys,
  writes: readonly Write[],
): Promise<RangeReply | undefined> {
  reached('latest reads: blocked while a write gathered the clock');
  job.guarded = { keys: writes.map((write) => write.key), spans: stagedSpans };
  job.leader.guard.enter(job.guarded);
  return gather(job);
}

/** With a `ticket`, waits for the gather that the gateway has started (CLOCK-7). */
export async function gather(job: CommitJob, ticket?: number): Promise<RangeReply | undefined> {
  const { clock, relays } = job.replica.host;
  try {
    const gathered =
      ticket === undefined
        ? job.leader.guard.gather(clock)
        : relays.whenGathered(txnNode(job.commit.txnId), ticket);
    job.asked.observer?.watch({ name: 'clock round' }, gathered);
    await gathered;
  } catch (error) {
    if (!(error instanceof KvError) || error.code !== 'unavailable') throw error;
    return { kind: 'unavailable', reason: error.message };
  }
  job.isGathered = true;
  return undefined;
}

/** Returns whether every written key is in `guarded`. Both lists must be in ascending order. */
function areGuarded(guarded: readonly Key[], writes: readonly Write[]): boolean {
  let at = 0;
  return writes.every(({ key }) => {
    at = guarded.indexOf(key, at);
    return at >= 0;
  });
}
