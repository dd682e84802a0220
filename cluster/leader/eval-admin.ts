/**
 * Evaluates administrative requests at the leader: splits, leadership transfers and `describe`.
 *
 * - RANGE-2: a split is refused while an undecided transaction writes a schema fence, or while parts of a large
 *   transaction are staged. Fences and staged parts are copied when the split is applied. Other prepare records go to
 *   both halves.
 * - LEASE-3: the range serves nothing from the proposal of a split until it is applied.
 * - RANGE-1: a leadership transfer begins with a `handover` entry, which sets the read ceiling to the leader's HLC.
 *   After proposing it, the leader serves nothing more in its term.
 * - TXN-6: both entries carry the row locks that pass to another leader.
 * - TXN-37: both wait until the key leases have ended.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import { spanContains } from '../../base/span.ts';
import { TABLES_SPAN, isFenceKey } from '../../base/kv/keyspace.ts';
import type { SplitRequest, TransferRequest } from '../protocol/requests.ts';
import type { RangeReply } from '../protocol/replies.ts';
import { fenceBefore } from '../replica/apply.ts';
import { isMerging } from '../replica/merge-marks.ts';
import { locksForSuccessor, locksRightOf } from './locks/lock-transfer.ts';
import { moved, LOG_REFUSED } from './replies.ts';
import type { LeaderState } from './leader-state.ts';
import type { Replica } from '../replica/replica.ts';
import { leaderWait } from './leader-waits.ts';

/** A large commit that is undecided for longer has lost a range. Requests behind it then fail as unavailable. */
const LARGE_DECISION_MS = 120_000;

export function splitRange(
  replica: Replica,
  leader: LeaderState,
  request: SplitRequest,
): MaybePromise<RangeReply> {
  const { state, host } = replica;
  const { at } = request;
  const { descriptor } = state;
  if (at === descriptor.start) return { kind: 'done' };
  if (!spanContains(descriptor, at)) return moved(replica);
  if (state.staged.size > 0 || leader.hasProposed('stage'))
    return { kind: 'unavailable', reason: 'a large transaction is committing' };
  if (leader.change === 'merge' || isMerging(state.merges)) {
    return { kind: 'unavailable', reason: 'a merge is in progress' };
  }
  if (isFenceHeld(replica, leader)) {
    return { kind: 'unavailable', reason: 'a schema change is in progress' };
  }
  const fence = fenceBefore(at, descriptor.start);
  if (spanContains(TABLES_SPAN, at) && fence === undefined) return moved(replica);
  const leased = leaderWait(leader, request, 'sequence wait', leader.keyLeases.whenFree());
  if (leased !== undefined) return leased.then(() => replica.handle(request, undefined));
  const ts = host.hlc.next();
  const { rightId } = request;
  const locks = locksRightOf(leader, descriptor, at);
  const command = { kind: 'split', ts, at, rightId, locks } as const;
  return new Promise((resolve) => {
    const done = (isApplied: boolean): void => {
      leader.isSplitting = false;
      leader.noteChange();
      resolve(isApplied ? { kind: 'done' } : { kind: 'lost' });
    };
    leader.isSplitting = replica.propose(leader, command, done);
    if (!leader.isSplitting) resolve(LOG_REFUSED);
  });
}

/** Returns whether a prepared or in-flight transaction writes a schema fence of this range. */
function isFenceHeld(replica: Replica, leader: LeaderState): boolean {
  const { start } = replica.state.descriptor;
  for (const holder of leader.pending.values()) {
    for (const key of holder.keys) {
      if (isFenceKey(key, start)) return true;
    }
  }
  return false;
}

export function transferLeadership(
  replica: Replica,
  leader: LeaderState,
  request: TransferRequest,
): MaybePromise<RangeReply> {
  const { state, host } = replica;
  if (request.to === host.self) return { kind: 'done' };
  if (!state.descriptor.replicas.includes(request.to)) {
    return { kind: 'unavailable', reason: `node ${request.to} has no replica of the range` };
  }
  const leased = leaderWait(leader, request, 'sequence wait', leader.keyLeases.whenFree());
  if (leased !== undefined) return leased.then(() => replica.handle(request, undefined));
  const locks = locksForSuccessor(leader);
  // TXN-38: the entry lowers the read ceiling to the clock.
  host.hlc.forward(leader.readLeases.endAll());
  const command = { kind: 'handover', ts: host.hlc.next(), locks } as const;
  return new Promise((resolve) => {
    const done = (isApplied: boolean): void => {
      if (!isApplied) {
        resolve({ kind: 'lost' });
        return;
      }
      replica.raft.transferLeader(request.to);
      host.wake(replica.rangeId);
      resolve({ kind: 'done' });
    };
    leader.isTransferring = replica.propose(leader, command, done);
    if (!leader.isTransferring) resolve(LOG_REFUSED);
    leader.noteChange();
  });
}

export function describeRange(replica: Replica): MaybePromise<RangeReply> {
  const { descriptor } = replica.state;
  return thenMaybe(replica.host.mvcc.sizeOf(descriptor), (sizeBytes): RangeReply => ({
    kind: 'described',
    descriptor,
    neighbours: replica.host.neighbours(descriptor),
    leader: replica.raft.leader(),
    sizeBytes,
    isApplying: replica.isApplyingLarge || hasLargeCommit(replica),
  }));
}

/** Returns whether a large commit is pending. Its other ranges may still be validating its reads. */
function hasLargeCommit({ leaderState, host }: Replica): boolean {
  const nowMs = host.env.responsive.nowMs();
  return [...(leaderState?.pending.values() ?? [])].some(
    ({ spans, sinceMs }) => spans.length > 0 && nowMs - sinceMs < LARGE_DECISION_MS,
  );
}
