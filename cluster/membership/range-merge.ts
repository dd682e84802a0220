/**
 * Range merge (RANGE-3). A node that leads two adjacent ranges with the same voters merges the right range into the
 * left one.
 *
 *   left    begin ─────────────────────────────────────────> merge (carries the right range's state)
 *   right          freeze ──> freeze is on all replicas ──> gather ──┘
 *
 * Only the leader that proposed `begin` may propose `merge`, and only in the same term. If a later leader of the left
 * range finds a merge that has begun, it therefore knows that the merge will never complete. It thaws (unfreezes) the
 * right range and ends the merge. A leader that abandons its own merge does the same.
 *
 * TXN-6: the leader that proposed the merge takes over the right range's row locks when it applies the entry.
 *
 * A range that thaws still has its locks, and a thaw cancels all earlier merges too. A merge is abandoned if a schema
 * change has locked its table in only one of the two ranges. A replica that reaches `merge` without the rows of the
 * right range stops there, and is sent a Raft snapshot.
 */
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import {
  canMergeFenceLocks,
  locksForMerge,
  installTransferredLocks,
} from '../leader/locks/lock-transfer.ts';
import type { MergeStepCommand } from '../replica/command.ts';
import type { LedRange } from './led-range.ts';

/**
 * Timeout for each wait in a merge: for pending commits to be decided, for the freeze to reach all replicas, and for
 * the quorum clock gather.
 */
const WAIT_MS = 500;
const SCHEMA_CHANGE = 'a schema change is in progress';

/** Merges `right` into `left`. Returns undefined on success, or else the reason for the failure. */
export async function mergeRanges(left: LedRange, right: LedRange): Promise<string | undefined> {
  const [one, other] = [left.descriptor, right.descriptor];
  if (one.end !== other.start) return 'the ranges are not adjacent';
  const isSame = one.replicas.length === other.replicas.length;
  if (!isSame || !one.replicas.every((node) => other.replicas.includes(node))) {
    return 'the ranges have replicas on different nodes';
  }
  if (!areAllReplicasCaughtUp(left) || !areAllReplicasCaughtUp(right))
    return 'a replica has not caught up';
  if (!canMergeFenceLocks([left.leader, right.leader], [one, other])) return SCHEMA_CHANGE;
  left.leader.change = 'merge';
  right.leader.change = 'merge';
  try {
    const merge = left.group.replica.host.hlc.next();
    if (!(await step(left, 'begin', merge))) return 'the left range lost its leader';
    return (await freeze(right, merge)) ?? (await absorbRightRange(left, right));
  } finally {
    left.leader.change = undefined;
    right.leader.change = undefined;
  }
}

async function freeze(right: LedRange, merge: Timestamp): Promise<string | undefined> {
  const { leader, group } = right;
  const isIdle = (): boolean => leader.pending.size === 0 && hasNoUndecidedTxns(right);
  await right.until(isIdle, WAIT_MS);
  if (!isIdle()) return 'the right range has transactions in progress';
  // Stop serving until the freeze entry is applied. From then on, the range's state decides whether it serves.
  leader.isServing = isBroken('RANGE-3');
  // TXN-38: the left range's leader does not know of these leases.
  group.replica.host.hlc.forward(leader.readLeases.endAll());
  const isApplied = await step(right, 'freeze', merge);
  if (!isApplied) group.replica.raft.stepDown();
  if (!isApplied || group.state.merges.frozenBy !== merge) return 'the right range lost its leader';
  const isEverywhere = await right.until(() => areAllReplicasCaughtUp(right, 0), WAIT_MS);
  return isEverywhere ? undefined : 'a replica has not caught up';
}

async function absorbRightRange(left: LedRange, right: LedRange): Promise<string | undefined> {
  const { leader } = left;
  const { clock, hlc } = left.group.replica.host;
  const frozen = right.group.state.encode();
  // TXN-5: this gather of the quorum clock starts after the last latest read that the right range served.
  const gather = { isDone: false };
  void clock.gather().then(() => (gather.isDone = true));
  const isReady = (): boolean => gather.isDone && hasNoUndecidedTxns(left);
  await left.until(isReady, WAIT_MS);
  if (!isReady()) return 'the left range has transactions in progress';
  const halves = [left.descriptor, right.descriptor] as const;
  if (!canMergeFenceLocks([leader, right.leader], halves)) return SCHEMA_CHANGE;
  const locks = locksForMerge(right.leader, halves);
  leader.isSplitting = true;
  // TXN-38: the leader has not watched the writes of the right range.
  leader.readLeases.endAll();
  const isDone = await left.propose({ kind: 'merge', ts: hlc.next(), right: frozen });
  if (isDone && !leader.isClosed)
    installTransferredLocks(left.group.replica, leader, locks, halves);
  leader.isSplitting = false;
  leader.noteChange();
  return isDone ? undefined : 'the left range lost its leader';
}

/**
 * Ends a merge that was begun on the left range and then abandoned. `thaw` unfreezes the right range, and resolves to
 * true once that range has applied the thaw.
 */
export async function endMerge(
  left: LedRange,
  thaw: (merge: Timestamp) => Promise<boolean>,
): Promise<void> {
  const { begun } = left.group.state.merges;
  if (begun === 0 || left.isOver || left.leader.change !== undefined) return;
  reached('merge: abandoned');
  left.leader.change = 'merge';
  try {
    if (await thaw(begun)) await step(left, 'end', begun);
  } finally {
    left.leader.change = undefined;
  }
}

/**
 * Unfreezes the right range of an abandoned merge. Returns false if an earlier merge froze this range. In that case the
 * range was already merged away, and the caller means a newer range that was later split off at the same key.
 */
export function thawRange(right: LedRange, merge: Timestamp): Promise<boolean> {
  const { frozenBy } = right.group.state.merges;
  if (frozenBy > 0 && frozenBy < merge) return Promise.resolve(false);
  return step(right, 'thaw', merge);
}

/**
 * Returns true if the range has no prepared or staged transactions, applied or proposed. After a merge, a prepare
 * record from one half would be mistaken for the vote of the other half too.
 */
function hasNoUndecidedTxns({ leader, group: { state } }: LedRange): boolean {
  if (state.prepared.size + state.staged.size > 0) return false;
  return !leader.hasProposed('prepare') && !leader.hasProposed('stage');
}

function areAllReplicasCaughtUp({ group, descriptor }: LedRange, lagMax?: number): boolean {
  return group.followers(lagMax).length === descriptor.replicas.length - 1;
}

function step(range: LedRange, name: MergeStepCommand['step'], merge: Timestamp): Promise<boolean> {
  const ts = range.group.replica.host.hlc.next();
  return range.propose({ kind: 'mergeStep', ts, step: name, merge });
}
