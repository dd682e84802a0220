/**
 * Evaluates an autocommit row program. It is a commit that has read nothing and carries one program, which runs against
 * the newest state (leader-txn.ts). There are no earlier reads to validate. It differs from other commits
 * (eval-commit.ts) in these ways:
 *
 * - TXN-1: the leader performs the transaction's initial gather, unless the gateway and this node are a majority of the
 *   acceptors. The gateway may already have started it (CLOCK-7).
 * - TXN-14: it holds no locks while it waits, so it cannot deadlock. It may wait in a row lock's queue until its
 *   `lock_timeout`, or for `WAIT_MAX_MS` at most.
 * - TXN-15: a pipelined statement runs only if its predecessor has been proposed here. Both are then in one log in the
 *   client's order, with rising timestamps, and the later one takes effect only if the earlier one does.
 *
 * A program that cannot run this way is refused without effect. The gateway then runs it as an ordinary transaction.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import { txnNode } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { RunRequest } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import { existenceCheckOf } from '../../../base/span.ts';
import type { Replica } from '../../replica/replica.ts';
import type { CommitJob } from './commit-job.ts';
import { waitUntil } from './commit-job.ts';
import { commit, commitAfter, gather } from './eval-commit.ts';
import type { LeaderState } from '../leader-state.ts';
import { WAIT_MAX_MS } from '../replies.ts';

const NONE: readonly never[] = [];

export function runAndCommit(
  replica: Replica,
  leader: LeaderState,
  request: RunRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const { clock, hlc, env } = replica.host;
  const { generation, attemptId, txnId, anchor, program, after, timeoutMs } = request;
  hlc.forward(request.readTs);
  const { start, end } = replica.state.descriptor;
  const job: CommitJob = {
    replica,
    leader,
    asked: request,
    cancellation,
    commit: {
      generation,
      attemptId,
      txnId,
      onePhase: true,
      reads: request.requiredKeys?.map(existenceCheckOf) ?? NONE,
      fences: NONE,
      planned: NONE,
      writes: NONE,
      fenceWrites: NONE,
      lockedKeys: NONE,
      grants: NONE,
      stagedParts: 0,
      anchor,
      participants: undefined,
      span: { start, end },
    },
    snapshot: undefined,
    programs: [program],
    after,
    isAutocommit: true,
    queueMaxMs: timeoutMs > 0 ? timeoutMs : Number.POSITIVE_INFINITY,
    queueTimeout: { kind: 'lockRefused', reason: 'timeout' },
    deadlineMs: env.responsive.nowMs() + WAIT_MAX_MS,
    isGathered:
      clock.isMajorityWith(txnNode(txnId)) || replica.canGatherAlone() || isBroken('TXN-1'),
    guarded: undefined,
    turn: undefined,
    hasLoaded: false,
    result: undefined,
  };
  // If latest reads require a gather anyway (TXN-5), the commit performs it once its keys are known. That gather also
  // serves as the transaction's initial one.
  const { ticket } = request;
  if (job.isGathered || (leader.guard.needsGather && ticket === undefined)) return commit(job);
  return commitAfter(job, waitUntil(gather(job, ticket)));
}
