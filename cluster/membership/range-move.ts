/**
 * Moves a range to a new set of voters, using Raft joint consensus (RAFT-6). Runs on the range's leader.
 *
 *   add learners ──> send snapshot and log ──> joint configuration (old and new voters) ──> new voters only
 *
 * Each configuration change is a log entry, and the range keeps serving throughout. If a move is interrupted, the
 * current leader cleans up: it removes the learners or completes the joint change. A leader that is not one of the new
 * voters first transfers its leadership and row locks to one of them.
 */
import type { NodeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { ReplicaSet } from '../protocol/range-descriptor.ts';
import type { LedRange } from './led-range.ts';
import { threshold } from '../../base/thresholds.ts';

export interface MovePorts {
  readonly self: NodeId;
  readonly isUp: (peer: NodeId) => boolean;
  readonly isSendingTo: (peer: NodeId) => boolean;
  /** Returns true if the peer is being decommissioned or has already been removed. */
  readonly isLeaving: (peer: NodeId) => boolean;
  /** Transfers leadership to the best candidate in `able`. */
  readonly transferLeadership: (range: LedRange, able: readonly NodeId[]) => void;
}

/** Maximum number of log entries that a node may be behind when commits start to depend on it. */
const LAG_MAX = threshold('range-move.LAG_MAX', 1000, 8);
/** A learner is sent at most `SNAPSHOTS_MAX` snapshots. After each, it has `FOLLOW_MS` to catch up with the log. */
const SNAPSHOTS_MAX = 8;
const FOLLOW_MS = 1000;
const SNAPSHOT_MAX_MS = 600_000;

/**
 * Changes the range's voters to `voters`. Returns undefined if the change is complete or certain to complete, or else
 * the reason for the failure.
 */
export async function moveRange(
  ports: MovePorts,
  range: LedRange,
  voters: readonly NodeId[],
): Promise<string | undefined> {
  range.leader.change = 'move';
  try {
    return await enterJoint(ports, range, voters);
  } finally {
    range.leader.change = undefined;
    await settleReplicas(ports, range);
  }
}

async function enterJoint(
  ports: MovePorts,
  range: LedRange,
  voters: readonly NodeId[],
): Promise<string | undefined> {
  const { replicas } = range.descriptor;
  const learners = voters.filter((node) => !replicas.includes(node));
  const down = learners.find((node) => !ports.isUp(node));
  if (down !== undefined) return `node ${down} is down`;
  if (learners.length > 0 && !(await change(range, { replicas, outgoing: [], learners }))) {
    return 'the range lost its leader';
  }
  const { appliedIndex: since } = range.group.state;
  for (const learner of learners) {
    if (!(await catchUp(ports, range, { learner, since })))
      return `node ${learner} has not caught up`;
  }
  // A leaving node must not become a voter. The controller may already have seen it without replicas, and be about to
  // remove it from the cluster.
  const leaving = learners.find(ports.isLeaving);
  if (leaving !== undefined) return `node ${leaving} is leaving`;
  const able = [ports.self, ...range.group.followers(LAG_MAX.value)];
  if (voters.filter((node) => able.includes(node)).length * 2 <= voters.length) {
    return 'a majority of the new voters has not caught up';
  }
  const outgoing = isBroken('RAFT-6') && voters.includes(ports.self) ? [] : replicas;
  const joint = { replicas: voters, outgoing, learners: [] };
  return (await change(range, joint)) ? undefined : 'the range lost its leader';
}

/**
 * Sends snapshots to the learner until it has caught up, and returns false if it does not. RANGE-4: the learner's log
 * must reach index `since`, which covers the entry that made it a learner. After that, no older range descriptor can
 * make it discard its replica.
 */
async function catchUp(
  { isUp, isSendingTo }: MovePorts,
  range: LedRange,
  { learner, since }: { readonly learner: NodeId; readonly since: number },
): Promise<boolean> {
  const { group } = range;
  const follows = (): boolean =>
    group.followers(Math.min(LAG_MAX.value, group.raft.lastIndex - since)).includes(learner);
  const isFree = (): boolean => !isSendingTo(learner);
  for (let count = 0; count < SNAPSHOTS_MAX && isUp(learner); count++) {
    if (!(await range.until(isFree, SNAPSHOT_MAX_MS))) return false;
    group.sendSnapshotTo(learner);
    await range.until(isFree, SNAPSHOT_MAX_MS);
    if (await range.until(follows, FOLLOW_MS)) return true;
  }
  return false;
}

/**
 * Takes one step toward a configuration without learners or outgoing voters. If this node is not one of the new voters,
 * the step is a leadership transfer.
 */
export async function settleReplicas(ports: MovePorts, range: LedRange): Promise<void> {
  const { replicas, outgoing, learners } = range.descriptor;
  if (range.isOver || range.leader.change !== undefined) return;
  if (!replicas.includes(ports.self)) {
    reached('move: the outgoing leader transferred leadership');
    const able = range.group.followers(LAG_MAX.value).filter((node) => replicas.includes(node));
    ports.transferLeadership(range, able);
  } else if (outgoing.length + learners.length > 0) {
    const isDone = await change(range, { replicas, outgoing: [], learners: [] });
    if (isDone && outgoing.length > 0) reached('move: done');
  }
}

function change(range: LedRange, set: Omit<ReplicaSet, 'edition'>): Promise<boolean> {
  // Refuse while an earlier change is not yet applied: both changes would get the same configuration version
  // (`edition`).
  if (range.leader.hasProposed('replicas')) return Promise.resolve(false);
  const ts = range.group.replica.host.hlc.next();
  const edition = range.descriptor.edition + 1;
  return range.propose({ kind: 'replicas', ts, set: { ...set, edition } });
}
