/**
 * Proposes the log entry of a commit: a one-phase commit, or a prepare record that blocks its keys until the decision.
 * The entry gets its timestamp and its log position in the same synchronous step. The reply is sent after the entry has
 * been applied, and reveals a commit only once its timestamp is published (TXN-9). A gateway that can complete both
 * majorities itself gets its reply earlier (TXN-32, early-replies.ts).
 */
import type { AttemptId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Write } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { Command } from '../../replica/command.ts';
import { isPublishedByAppends } from '../../replica/publication.ts';
import type { Replica } from '../../replica/replica.ts';
import type { CommitJob, CommitKeys } from './commit-job.ts';
import type { PendingCommit } from './pending-writes.ts';
import { deletesOf, holderKeys } from './pending-writes.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import { refused } from '../replies.ts';
import { assert } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { isLargeRow } from '../../../base/kv/value-references.ts';

/**
 * Assigns the timestamp and proposes the entry. `writes` are all unstaged writes in ascending key order, including
 * those of row programs.
 */
export function proposeCommit(
  job: CommitJob,
  { reads, stagedSpans }: CommitKeys,
  writes: readonly Write[],
): Promise<RangeReply> {
  const { replica, leader, commit, result } = job;
  const { env } = replica.host;
  if (!leader.readLeases.isEmpty) {
    const { hlc } = replica.host;
    hlc.forward(leader.readLeases.endFor(writes, stagedSpans, hlc.read()));
  }
  const ts = timestampOf(job);
  if (ts > (commit.notAfter ?? TS_MAX) && !isBroken('TXN-38 late commit')) {
    return Promise.resolve(refused('late'));
  }
  assertMayPropose(job, ts);
  const { attemptId, txnId, onePhase, stagedParts, lockedKeys } = commit;
  leader.watch.noteCommit(writes, commit.reads);
  const holder: PendingCommit = {
    attemptId,
    txnId,
    ts,
    isPrepare: !onePhase,
    anchor: onePhase ? undefined : commit.anchor,
    keys: holderKeys(writes, lockedKeys),
    deletes: deletesOf(writes),
    writes: onePhase && stagedParts === 0 ? writes : undefined,
    preparedWrites: onePhase ? undefined : writes,
    spans: stagedSpans,
    reads: onePhase ? [] : reads,
    sinceMs: env.responsive.nowMs(),
    waiters: [],
  };
  const { anchor, span, participants } = commit;
  const rowBytesMax = rowBytesMaxFor(writes, stagedParts);
  const command: Command = onePhase
    ? { kind: 'commit', ts, attemptId, writes, stagedParts, participants, rowBytesMax }
    : {
        kind: 'prepare',
        ts,
        attemptId,
        txnId,
        writes,
        stagedParts,
        reads,
        lockedKeys,
        anchor,
        span,
        participants,
        rowBytesMax,
      };
  // CLOCK-6: publish while the entry is replicated. The gateway does that once for all prepare records of an attempt.
  if (!isPublishedByAppends(replica) && replica.host.settings.shortcuts['early-publish']) {
    if (onePhase) replica.host.clock.publishAhead(ts);
    else if (commit.skipsNotice !== true) replica.host.announcePrepare(attemptId, ts);
  }
  return new Promise((settle) => {
    // An early reply is followed by the ordinary one, and Node.js is slow to resolve a promise a second time.
    let isSettled = false;
    const resolve = (reply: MaybePromise<RangeReply>): void => {
      if (!isSettled) settle(reply);
      isSettled = true;
    };
    if (isBroken('TXN-9') && onePhase) resolve({ kind: 'committed', ts });
    const done = (isApplied: boolean): void => {
      if (!isApplied) {
        resolve({ kind: 'lost' });
        return;
      }
      const reply = answerApplied(replica, attemptId, result);
      job.asked.observer?.onApplied();
      job.asked.observer?.watch({ name: 'clock round' }, reply);
      resolve(reply);
    };
    job.asked.observer?.onProposal(command);
    if (!replica.propose(leader, command, done, holder)) {
      resolve({ kind: 'unavailable', reason: 'its Raft log is not accepting entries' });
    } else if (job.asked.acceptsEarlyReply === true) planEarlyReply(job, holder, resolve);
  });
}

function rowBytesMaxFor(writes: readonly Write[], stagedParts: number): number | undefined {
  const rowBytesMax = bulkSizes.rowBytesMax.value;
  for (const { value } of writes)
    if (value !== null && isLargeRow(value, 0, value.length, rowBytesMax)) return rowBytesMax;
  return stagedParts > 0 ? rowBytesMax : undefined;
}

/** These come before the proposal. A violation then fails one attempt, and leaves the log and the leader intact. */
function assertMayPropose(
  { leader, commit, snapshot, programs, isGathered }: CommitJob,
  ts: Timestamp,
): void {
  assert(leader.isServing && !leader.isTransferring, 'a leader that does not serve cannot vote');
  assert(leader.pending.get(commit.attemptId) === undefined, 'an attempt was proposed twice');
  assert(isGathered, 'a commit must follow a gather');
  assert(snapshot === undefined || ts > snapshot, 'a commit must be above its snapshot');
  assert(ts >= (commit.othersTs ?? ts), 'a last vote must not be below the other votes');
  assert(commit.onePhase || programs.length === 0, 'row programs need a one-phase commit');
}

/**
 * TXN-32: arranges an early reply to the commit that has just been proposed, if its result is already certain. Staged
 * parts may be gone when the entry is applied. A new schema version must be applied here before a statement names it.
 */
function planEarlyReply(
  { replica, leader, commit, result }: CommitJob,
  holder: PendingCommit,
  resolve: (reply: RangeReply) => void,
): void {
  const { clock, self } = replica.host;
  const gateway = txnNode(commit.txnId);
  if (commit.stagedParts > 0 || commit.fenceWrites.length > 0) return;
  if (!clock.isMajorityWith(gateway) || !replica.raft.expedite(gateway)) return;
  const { ts, isPrepare } = holder;
  const index = leader.lastProposedIndex;
  const send = (): void => {
    const reply = isPrepare
      ? ({ kind: 'prepared', ts, isPublished: true } as const)
      : ({ kind: 'committed', ts, result } as const);
    resolve({ kind: 'early', leader: self, index, term: leader.term, reply });
  };
  leader.earlyReplies.add({ gateway, index, holder, send });
}

function timestampOf({ replica, commit, snapshot }: CommitJob): Timestamp {
  const { hlc } = replica.host;
  if (snapshot !== undefined) hlc.forward(snapshot);
  if (commit.othersTs !== undefined) hlc.forward(commit.othersTs);
  return hlc.next();
}

/**
 * Builds the reply from the applied state. The attempt may have been aborted, if an abort marker preceded its entry in
 * the log.
 */
function answerApplied(
  replica: Replica,
  attemptId: AttemptId,
  result: Uint8Array | undefined,
): MaybePromise<RangeReply> {
  const { state, host } = replica;
  const outcome = state.outcomes.get(attemptId);
  if (outcome !== undefined) {
    if (outcome.commitTs === 0) return { kind: 'aborted' };
    const ts = outcome.commitTs;
    const reply: RangeReply =
      result === undefined ? { kind: 'committed', ts } : { kind: 'committed', ts, result };
    if (isPublishedByAppends(replica)) return reply;
    return host.clock.whenPublished(ts)?.then(() => reply) ?? reply;
  }
  const record = state.prepared.get(attemptId);
  if (record === undefined) return { kind: 'lost' };
  return { kind: 'prepared', ts: record.ts, isPublished: isPublishedByAppends(replica) };
}
