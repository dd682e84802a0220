/**
 * RANGE-3: how a node that leads two neighbours with the same voters makes them one.
 *
 *   left    begin ─────────────────────────────────────────> merge, with the state of the right one
 *   right          freeze ──> all its replicas have that entry ──> a gather ──┘
 *
 * Only who has proposed `begin` proposes `merge`, and in the same term. So a later leader of the left range that finds a merge
 * begun knows that it will never be done, as does one that has given it up: it has the right range thaw, and ends the merge.
 *
 * TXN-6: the row locks of the right range go to the leader that has proposed the merge, when it applies it.
 */
import { isBroken } from '../../src/base/mutant.ts';
import { reached } from '../../src/base/probe.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { areFencesAlike, locksForMerge, takeLocks } from '../leader/lock-handing.ts';
import type { MergeStepCommand } from '../replica/command.ts';
import type { LedRange } from './led-range.ts';

/** For commits to be decided; for all replicas to have the freeze; for the gather. */
const WAIT_MS = 500;
const SCHEMA_CHANGE = 'a schema change is under way';

/** Undefined: they are one. Else why not. */
export async function mergeRanges(left: LedRange, right: LedRange): Promise<string | undefined> {
  const [one, other] = [left.descriptor, right.descriptor];
  if (one.end !== other.start) return 'they are no neighbours';
  const isSame = one.replicas.length === other.replicas.length;
  if (!isSame || !one.replicas.every((node) => other.replicas.includes(node))) {
    return 'they are not on the same nodes';
  }
  if (!hasAllFollowing(left) || !hasAllFollowing(right)) return 'a replica does not follow';
  if (!areFencesAlike([left.leader, right.leader], [one, other])) return SCHEMA_CHANGE;
  left.leader.change = 'merge';
  right.leader.change = 'merge';
  try {
    const merge = left.group.replica.host.hlc.next();
    if (!(await step(left, 'begin', merge))) return 'the left one has lost its leader';
    return (await freeze(right, merge)) ?? (await takeIn(left, right));
  } finally {
    left.leader.change = undefined;
    right.leader.change = undefined;
  }
}

async function freeze(right: LedRange, merge: Timestamp): Promise<string | undefined> {
  const { leader, group } = right;
  const isIdle = (): boolean => leader.pending.size === 0 && isDecided(right);
  await right.until(isIdle, WAIT_MS);
  if (!isIdle()) return 'transactions are at work in the right one';
  // Until the entry is applied; then its state says whether it serves.
  leader.isServing = isBroken('RANGE-3');
  const isApplied = await step(right, 'freeze', merge);
  if (!isApplied) group.replica.raft.stepDown();
  if (!isApplied || group.state.merges.frozenBy !== merge)
    return 'the right one has lost its leader';
  const isEverywhere = await right.until(() => hasAllFollowing(right, 0), WAIT_MS);
  return isEverywhere ? undefined : 'a replica does not follow';
}

async function takeIn(left: LedRange, right: LedRange): Promise<string | undefined> {
  const { leader } = left;
  const { clock, hlc } = left.group.replica.host;
  const frozen = right.group.state.encode();
  // TXN-5: behind the last latest read of the right range.
  const gather = { isDone: false };
  void clock.gather().then(() => (gather.isDone = true));
  const isReady = (): boolean => gather.isDone && isDecided(left);
  await left.until(isReady, WAIT_MS);
  if (!isReady()) return 'transactions are at work in the left one';
  const halves = [left.descriptor, right.descriptor] as const;
  if (!areFencesAlike([leader, right.leader], halves)) return SCHEMA_CHANGE;
  const locks = locksForMerge(right.leader, halves);
  leader.isSplitting = true;
  const isDone = await left.propose({ kind: 'merge', ts: hlc.next(), right: frozen });
  if (isDone && !leader.isClosed) takeLocks(left.group.replica, leader, locks, halves);
  leader.isSplitting = false;
  leader.noteChange();
  return isDone ? undefined : 'the left one has lost its leader';
}

/** For a leader of the left range that is not merging it. `thaw`: true when the right one has applied that. */
export async function endMerge(
  left: LedRange,
  thaw: (merge: Timestamp) => Promise<boolean>,
): Promise<void> {
  const { begun } = left.group.state.merges;
  if (begun === 0 || left.isOver || left.leader.change !== undefined) return;
  reached('merge: given up');
  left.leader.change = 'merge';
  try {
    if (await thaw(begun)) await step(left, 'end', begun);
  } finally {
    left.leader.change = undefined;
  }
}

/** One that an earlier merge has frozen was merged away by it: the range that is meant was split off at the same key since. */
export function thawRange(right: LedRange, merge: Timestamp): Promise<boolean> {
  const { frozenBy } = right.group.state.merges;
  if (frozenBy > 0 && frozenBy < merge) return Promise.resolve(false);
  return step(right, 'thaw', merge);
}

/** A record of one range would be taken for the vote of the other, too. */
function isDecided({ leader, group: { state } }: LedRange): boolean {
  if (state.prepared.size + state.staged.size > 0) return false;
  return !leader.hasProposed('prepare') && !leader.hasProposed('stage');
}

function hasAllFollowing({ group, descriptor }: LedRange, lagMax?: number): boolean {
  return group.followers(lagMax).length === descriptor.replicas.length - 1;
}

function step(range: LedRange, name: MergeStepCommand['step'], merge: Timestamp): Promise<boolean> {
  const ts = range.group.replica.host.hlc.next();
  return range.propose({ kind: 'mergeStep', ts, step: name, merge });
}
