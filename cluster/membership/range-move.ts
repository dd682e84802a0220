/**
 * How the leader of a range gives it other voters (RAFT-6):
 *
 *   learners are added ──> a snapshot, and the log ──> joint: old and new voters ──> the new ones alone
 *
 * Each arrow is an entry, and the range serves all the time. Whoever leads a range that was left on the way finishes: learners
 * go again, a joint change is completed. A leader that is no new voter first hands over to one, with its row locks.
 */
import type { NodeId } from '../../src/base/ids.ts';
import { isBroken } from '../../src/base/mutant.ts';
import { reached } from '../../src/base/probe.ts';
import type { ReplicaSet } from '../protocol/range-descriptor.ts';
import type { LedRange } from './led-range.ts';

export interface MovePorts {
  readonly self: NodeId;
  readonly isUp: (peer: NodeId) => boolean;
  readonly isSendingTo: (peer: NodeId) => boolean;
  /** Or has left. */
  readonly isLeaving: (peer: NodeId) => boolean;
  /** To the best of these. */
  readonly handOver: (range: LedRange, able: readonly NodeId[]) => void;
}

/** Entries that a node may lack when commits begin to wait for it. */
const LAG_MAX = 1000;
/** A learner is sent a snapshot so often, and has so long to follow the log behind each. */
const SNAPSHOTS_MAX = 8;
const FOLLOW_MS = 1000;
const SNAPSHOT_MAX_MS = 600_000;

/** Undefined: the voters are these, or will be. Else why not. */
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
    return 'it has lost its leader';
  }
  const { appliedIndex: since } = range.group.state;
  for (const learner of learners) {
    if (!(await catchUp(ports, range, { learner, since })))
      return `node ${learner} has not caught up`;
  }
  // The controller may have found it without replicas, and strikes it off.
  const leaving = learners.find(ports.isLeaving);
  if (leaving !== undefined) return `node ${leaving} is leaving`;
  const able = [ports.self, ...range.group.followers(LAG_MAX)];
  if (voters.filter((node) => able.includes(node)).length * 2 <= voters.length) {
    return 'no majority of the new voters follows its log';
  }
  const isAtOnce = isBroken('RAFT-6') && voters.includes(ports.self);
  const joint = { replicas: voters, outgoing: isAtOnce ? [] : replicas, learners: [] };
  return (await change(range, joint)) ? undefined : 'it has lost its leader';
}

/** RANGE-4: until the learner has the entry `since`, which has made it one: then no older news has it discard its replica. */
async function catchUp(
  { isUp, isSendingTo }: MovePorts,
  range: LedRange,
  { learner, since }: { readonly learner: NodeId; readonly since: number },
): Promise<boolean> {
  const { group } = range;
  const follows = (): boolean =>
    group.followers(Math.min(LAG_MAX, group.raft.lastIndex - since)).includes(learner);
  const isFree = (): boolean => !isSendingTo(learner);
  for (let count = 0; count < SNAPSHOTS_MAX && isUp(learner); count++) {
    if (!(await range.until(isFree, SNAPSHOT_MAX_MS))) return false;
    group.sendSnapshotTo(learner);
    await range.until(isFree, SNAPSHOT_MAX_MS);
    if (await range.until(follows, FOLLOW_MS)) return true;
  }
  return false;
}

/** One step towards a range that has voters only. */
export async function settleReplicas(ports: MovePorts, range: LedRange): Promise<void> {
  const { replicas, outgoing, learners } = range.descriptor;
  if (range.isOver || range.leader.change !== undefined) return;
  if (!replicas.includes(ports.self)) {
    reached('move: its leader handed over');
    const able = range.group.followers(LAG_MAX).filter((node) => replicas.includes(node));
    ports.handOver(range, able);
  } else if (outgoing.length + learners.length > 0) {
    const isDone = await change(range, { replicas, outgoing: [], learners: [] });
    if (isDone && outgoing.length > 0) reached('move: done');
  }
}

function change(range: LedRange, set: Omit<ReplicaSet, 'edition'>): Promise<boolean> {
  // One that is committed and not yet applied would have the same edition.
  if (range.leader.hasProposed('replicas')) return Promise.resolve(false);
  const ts = range.group.replica.host.hlc.next();
  const edition = range.descriptor.edition + 1;
  return range.propose({ kind: 'replicas', ts, set: { ...set, edition } });
}
