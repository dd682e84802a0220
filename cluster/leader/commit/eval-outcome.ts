/**
 * Evaluates the requests that decide a transaction at a participant: resolve (TXN-9), the vote for recovery (TXN-11),
 * and forget (TXN-12). Also stages the parts of large transactions.
 *
 * All these requests are idempotent. Resolve, vote and forget ignore the range's generation: after a split both halves
 * have the prepare record and the outcome, and each replies for its own span.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { AttemptId } from '../../../base/ids.ts';
import { attemptTime } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { spanCovers } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import type {
  AwaitCommitRequest,
  ForgetRequest,
  ResolveRequest,
  StageRequest,
  VoteRequest,
} from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import { chunkSpan } from '../../../storage/codec/write-chunk.ts';
import { moved, refused, whenApplied } from '../replies.ts';
import type { LeaderState } from '../leader-state.ts';
import { oncePublished } from '../../replica/publication.ts';
import type { Replica } from '../../replica/replica.ts';

/** The limit on staged bytes in a range, summed over all transactions. */
const STAGED_BYTES_MAX = 32 * 2 ** 30;

/**
 * Applies a commit or abort decision. Replies with the outcome that was actually applied, which an earlier decision may
 * have determined.
 */
export function resolveTxn(
  replica: Replica,
  leader: LeaderState,
  request: ResolveRequest,
): MaybePromise<RangeReply> {
  if (!spanCovers(replica.state.descriptor, request.span)) return moved(replica);
  const known = outcomeOf(replica, request.attemptId);
  if (known !== undefined) return oncePublished(replica, request.attemptId, known);
  const again = (): MaybePromise<RangeReply> => replica.handle(request, undefined);
  if (leader.deciding.has(request.attemptId)) return whenApplied(replica, leader, again);
  // The prepare record may still be in flight. The decision then follows it in the log.
  const holder = leader.pending.get(request.attemptId);
  if (holder?.isPrepare === false) return whenApplied(replica, leader, again);
  if (holder === undefined && !replica.state.prepared.has(request.attemptId)) {
    // Below the outcome horizon no new outcome is recorded. The attempt was decided long ago, and has been forgotten.
    if (attemptTime(request.attemptId) < replica.state.horizon) return { kind: 'done' };
  }
  if (holder === undefined || request.commitTs === 0) {
    return decide(replica, leader, request, request.commitTs);
  }
  const isAwaited = holder.waiters.length > 0;
  const reply = decide(replica, leader, request, request.commitTs, !isAwaited);
  // The client may already know about the commit. The prepare record still blocks the next owner of these rows.
  if (holder.txnId !== undefined) leader.release(holder.txnId, request.commitTs);
  return reply;
}

/**
 * Returns this range's vote for recovery (TXN-11). Without a prepare record, the range first makes an abort marker
 * durable, so that a delayed prepare is refused. Below the outcome horizon no marker is needed: the anchor replies
 * `forgotten`, and any other range votes to abort.
 */
export function voteOnTxn(
  replica: Replica,
  leader: LeaderState,
  request: VoteRequest,
): MaybePromise<RangeReply> {
  const { state } = replica;
  if (!spanCovers(state.descriptor, request.span)) return moved(replica);
  const { attemptId } = request;
  const again = (): MaybePromise<RangeReply> => replica.handle(request, undefined);
  const outcome = state.outcomes.get(attemptId);
  if (outcome !== undefined) {
    const vote = outcome.commitTs === 0 ? 'aborted' : 'committed';
    const reply = {
      kind: 'vote',
      vote,
      ts: outcome.commitTs,
      spans: outcome.participants,
    } as const;
    return oncePublished(replica, attemptId, reply);
  }
  if (leader.deciding.has(attemptId)) return whenApplied(replica, leader, again);
  const record = state.prepared.get(attemptId);
  if (record !== undefined) {
    return { kind: 'vote', vote: 'prepared', ts: record.ts, spans: record.participants };
  }
  if (leader.pending.get(attemptId) !== undefined) return whenApplied(replica, leader, again);
  // A large read set can take longer to validate than the other participants wait before they start recovery.
  if (leader.validating.has(attemptId)) {
    return { kind: 'unavailable', reason: 'the transaction is being validated', isBusy: true };
  }
  if (attemptTime(attemptId) < state.horizon) {
    const isAnchor = replica.owns(request.anchor);
    return {
      kind: 'vote',
      vote: isAnchor ? 'forgotten' : 'aborted',
      ts: TS_ZERO,
      spans: undefined,
    };
  }
  if (isBroken('TXN-11 marker'))
    return { kind: 'vote', vote: 'aborted', ts: TS_ZERO, spans: undefined };
  reached('vote: an abort was recorded for an unprepared attempt');
  const marker = decide(replica, leader, request, TS_ZERO);
  return Promise.resolve(marker).then((reply): MaybePromise<RangeReply> => {
    return reply.kind === 'aborted' || reply.kind === 'committed' ? again() : reply;
  });
}

function decide(
  replica: Replica,
  leader: LeaderState,
  { attemptId, observer }: ResolveRequest | VoteRequest,
  commitTs: Timestamp,
  mayDelay = false,
): Promise<RangeReply> {
  const { hlc } = replica.host;
  hlc.forward(commitTs);
  leader.deciding.add(attemptId);
  return new Promise((resolve) => {
    const done = (isApplied: boolean): void => {
      leader.deciding.delete(attemptId);
      if (isApplied) observer?.onApplied();
      const applied = isApplied ? outcomeOf(replica, attemptId) : undefined;
      resolve(applied ?? { kind: 'lost' });
    };
    const command = { kind: 'resolve', ts: hlc.read(), attemptId, commitTs } as const;
    observer?.onProposal(command);
    if (mayDelay) {
      replica.proposeLater(leader, command, done);
      return;
    }
    if (replica.propose(leader, command, done)) return;
    leader.deciding.delete(attemptId);
    resolve({ kind: 'unavailable', reason: 'its Raft log is not accepting entries' });
  });
}

function outcomeOf(replica: Replica, attemptId: AttemptId): RangeReply | undefined {
  const outcome = replica.state.outcomes.get(attemptId);
  if (outcome === undefined) return undefined;
  if (outcome.commitTs === 0) return { kind: 'aborted' };
  return { kind: 'committed', ts: outcome.commitTs };
}

export async function awaitCommit(
  replica: Replica,
  leader: LeaderState,
  request: AwaitCommitRequest,
): Promise<RangeReply> {
  const holder = leader.pending.get(request.blockedBy);
  if (holder !== undefined) await replica.waitForHolder(holder, request);
  return { kind: 'done' };
}

export function forgetOutcome(
  replica: Replica,
  leader: LeaderState,
  request: ForgetRequest,
): MaybePromise<RangeReply> {
  if (!spanCovers(replica.state.descriptor, request.span)) return moved(replica);
  // After an early reply, a last vote may still be in flight here. The forget entry then follows it in the log.
  const isKept = (attemptId: AttemptId): boolean =>
    replica.state.outcomes.get(attemptId)?.isFree === false ||
    leader.pending.get(attemptId)?.isPrepare === false;
  const attemptIds = [request.attemptId, ...(request.others ?? [])].filter(isKept);
  if (attemptIds.length === 0) return { kind: 'done' };
  const command = { kind: 'forget', ts: replica.host.hlc.read(), attemptIds } as const;
  // The reply does not wait for the entry. If a leader failure loses it, the outcome is merely kept, which is harmless.
  replica.proposeLater(leader, command, () => undefined);
  return { kind: 'done' };
}

/** Stages one part of a large transaction's writes. A part is accepted only directly after its predecessor. */
export function stagePart(
  replica: Replica,
  leader: LeaderState,
  request: StageRequest,
): MaybePromise<RangeReply> {
  const { state, host } = replica;
  const { attemptId, part, chunk } = request;
  if (!spanCovers(state.descriptor, chunkSpan(chunk))) return moved(replica);
  if (state.outcomes.has(attemptId)) return { kind: 'aborted' };
  if (attemptTime(attemptId) < state.horizon) return refused('unknown');
  if (leader.isSplitDue && !state.staged.has(attemptId)) return refused('splitDue');
  if (state.stagedBytes > STAGED_BYTES_MAX) {
    return {
      kind: 'unavailable',
      reason: 'too many writes of large transactions are waiting to commit',
    };
  }
  const command = { kind: 'stage', ts: host.hlc.read(), attemptId, part, chunk } as const;
  request.observer?.onProposal(command);
  return replica.proposeAndWait(leader, command).then((isApplied): RangeReply => {
    if (!isApplied)
      return { kind: 'unavailable', reason: 'part of a large transaction could not be replicated' };
    request.observer?.onApplied();
    const count = state.staged.get(attemptId)?.spans.length ?? 0;
    return part < count ? { kind: 'done' } : refused('stagedLost');
  });
}
