/**
 * Plans disaster recovery after the loss of a majority, from the replicas on the surviving nodes (ADR 0030). The plan
 * is a pure function of the surveys, so every node computes the same one. Each key is assigned to the replica with the
 * most recent data for it. The resulting ranges cover the key space, and their descriptors are newer than any that a
 * survivor knows.
 */
import { must } from '../../base/assert.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import { rangeId } from '../../base/ids.ts';
import type { Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN, intersectSpans, spanOutside } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, addMs, maxTimestamp } from '../../base/timestamp.ts';
import { acceptorsOf, isQuorum } from '../clock/acceptors.ts';
import type { MembershipRecord, MemberNode } from '../membership/membership-record.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import type { LogPosition } from '../protocol/replies.ts';
import type { Replayed } from './replay.ts';

export interface SurveyedReplica extends Pick<Replayed, 'sureGeneration' | 'madeBy'> {
  readonly descriptor: RangeDescriptor;
  /** Position of the last entry in the replica's log. */
  readonly last: LogPosition;
  /** Timestamp of the latest event that the replica knows about. */
  readonly lastTs: Timestamp;
}

export interface Survey {
  readonly node: NodeId;
  /** False if the node lost data earlier, and so may lack entries that it acknowledged (NODE-1). */
  readonly takesPart: boolean;
  readonly roster: MembershipRecord;
  /** The node's clock ceiling, which is at or above every timestamp that it has acknowledged. */
  readonly ceiling: Timestamp;
  readonly replicas: readonly SurveyedReplica[];
}

export interface PlannedRange extends Span {
  readonly rangeId: RangeId;
  /** The only voter of the recovered range. */
  readonly node: NodeId;
  /** The replica on `node` that provides the data, in whole or in part. Undefined if the range starts empty. */
  readonly source: SurveyedReplica | undefined;
  /** True if every majority of the old voters includes a survivor, so that no committed data is lost. */
  readonly isComplete: boolean;
  /** True if the survivors are a majority of the old voters. */
  readonly hasMajority: boolean;
}

export interface RecoveryPlan {
  /** The recovered ranges in key order. */
  readonly ranges: readonly PlannedRange[];
  readonly generation: number;
  readonly edition: number;
  /**
   * The Raft term at which all logs continue. It is far above every known term, so a later recovery cannot mistake the
   * log of a survivor that was left out for a newer one.
   */
  readonly term: number;
  readonly nextRangeId: number;
  /** The timestamp from which all clocks continue. */
  readonly ts: Timestamp;
  readonly roster: MembershipRecord;
  readonly lost: readonly MemberNode[];
  /** True if recovery is needed, because some range or the quorum clock has lost its majority. */
  readonly isStuck: boolean;
}

interface Candidate extends SurveyedReplica {
  readonly node: NodeId;
}

/**
 * Safety margin added to ids, terms and versions, because the lost nodes may have used values that no survivor has
 * seen.
 */
const COUNTS_AHEAD = 1000;
const NODE_IDS_AHEAD = 10;
const ACCEPTORS_MAX = 7;

/**
 * Computes the recovery plan. It needs at least one survey, and each must come from a member listed in the newest
 * membership record.
 */
export function planRecovery(unsorted: readonly Survey[]): RecoveryPlan {
  const surveys = unsorted.toSorted((a, b) => a.node - b.node);
  const candidates = surveys.flatMap(({ node, replicas }) => {
    return replicas.map((replica) => ({ ...replica, node }));
  });
  const highest = (of: (descriptor: RangeDescriptor) => number): number =>
    candidates.reduce((most, { descriptor }) => Math.max(most, of(descriptor)), 0);
  const ids = { next: highest((each) => each.rangeId) + COUNTS_AHEAD };
  const ranges = rangesOf(candidates, surveys, () => rangeId(ids.next++));
  const before = newestMembership(surveys);
  const survives = (id: NodeId): boolean => surveys.some(({ node }) => node === id);
  const counts = (id: NodeId): boolean =>
    surveys.some((each) => each.node === id && each.takesPart);
  return {
    ranges,
    generation: highest((each) => each.generation) + 1,
    edition: highest((each) => each.edition) + 1,
    term: candidates.reduce((most, { last }) => Math.max(most, last.term), 0) + COUNTS_AHEAD,
    nextRangeId: ids.next,
    ts: addMs(surveys.map(({ ceiling }) => ceiling).reduce(maxTimestamp, TS_ZERO), 1),
    roster: membershipAfter(before, survives),
    lost: before.nodes.filter(({ id }) => !survives(id)),
    isStuck: ranges.some(({ hasMajority }) => !hasMajority) || !isQuorum(before.acceptors, counts),
  };
}

export function newestMembership(surveys: readonly Survey[]): MembershipRecord {
  return must(
    surveys.map(({ roster: membership }) => membership).sort((a, b) => b.version - a.version)[0],
  );
}

function membershipAfter(
  before: MembershipRecord,
  survives: (id: NodeId) => boolean,
): MembershipRecord {
  const nodes = before.nodes.flatMap((node) =>
    survives(node.id) ? { ...node, isLeaving: false } : [],
  );
  const members = acceptorsOf(nodes.slice(0, ACCEPTORS_MAX).map(({ id }) => id));
  return {
    version: before.version + COUNTS_AHEAD,
    nodes,
    nextId: before.nextId + NODE_IDS_AHEAD,
    copies: before.copies,
    ...(before.clusterVersion === undefined ? {} : { clusterVersion: before.clusterVersion }),
    acceptors: { generation: before.acceptors.generation + COUNTS_AHEAD, members, outgoing: [] },
  };
}

function rangesOf(
  candidates: readonly Candidate[],
  surveys: readonly Survey[],
  newId: () => RangeId,
): readonly PlannedRange[] {
  const byRange = new Map<RangeId, Candidate[]>();
  for (const candidate of candidates) {
    const { rangeId: id } = candidate.descriptor;
    byRange.getOrInsert(id, []).push(candidate);
  }
  const best = bestOf(byRange);
  const ranked = candidates.toSorted(
    (a, b) =>
      Number(best.has(b)) - Number(best.has(a)) ||
      b.sureGeneration - a.sureGeneration ||
      compareLogs(a, b),
  );
  const sound = new Set(surveys.flatMap(({ node, takesPart }) => (takesPart ? node : [])));
  const ranges: PlannedRange[] = [];
  let open: readonly Span[] = [{ start: KEY_MIN, end: KEY_MAX }];
  for (const source of ranked) {
    const { descriptor, node } = source;
    for (const span of open.flatMap((each) => intersectSpans(each, descriptor) ?? [])) {
      const isWhole =
        best.has(source) && span.start === descriptor.start && span.end === descriptor.end;
      const holders = (isWhole ? must(byRange.get(descriptor.rangeId)) : []).map(
        (each) => each.node,
      );
      const verdict = verdictOn(descriptor, (id) => sound.has(id) && holders.includes(id));
      const id = isWhole ? descriptor.rangeId : newId();
      ranges.push({ start: span.start, end: span.end, rangeId: id, node, source, ...verdict });
    }
    open = open.flatMap((each) => spanOutside(each, descriptor));
  }
  const empty = {
    node: must(surveys[0]).node,
    source: undefined,
    isComplete: false,
    hasMajority: false,
  };
  for (const { start, end } of open) ranges.push({ start, end, rangeId: newId(), ...empty });
  return ranges.sort((a, b) => (a.start < b.start ? -1 : 1));
}

/**
 * Picks for each range the replica that Raft would elect. Ties go to the node with the fewest picks so far. A replica
 * created by a possibly uncommitted split is eligible only if its parent range was picked on the same node.
 */
function bestOf(byRange: ReadonlyMap<RangeId, readonly Candidate[]>): ReadonlySet<Candidate> {
  const chosen = new Map<RangeId, Candidate | undefined>();
  const loads = new Map<NodeId, number>();
  const loadOf = ({ node }: Candidate): number => loads.get(node) ?? 0;
  const choose = (id: RangeId): Candidate | undefined => {
    if (chosen.has(id)) return chosen.get(id);
    chosen.set(id, undefined);
    const able = (byRange.get(id) ?? []).filter(({ madeBy, node }) => {
      return madeBy === undefined || choose(madeBy)?.node === node;
    });
    const [first] = able.sort((a, b) => compareLogs(a, b) || loadOf(a) - loadOf(b));
    if (first !== undefined) loads.set(first.node, loadOf(first) + 1);
    chosen.set(id, first);
    return first;
  };
  // Go in id order to keep the recursion shallow. A right half usually has a higher id than the range it was split
  // from.
  return new Set([...byRange.keys()].sort((a, b) => a - b).flatMap((id) => choose(id) ?? []));
}

/** Comparator that sorts the more up-to-date log first. */
function compareLogs({ last: a }: Candidate, { last: b }: Candidate): number {
  return b.term - a.term || b.index - a.index;
}

function verdictOn(
  { replicas, outgoing }: RangeDescriptor,
  survives: (node: NodeId) => boolean,
): Pick<PlannedRange, 'isComplete' | 'hasMajority'> {
  const leads = (outgoing.length === 0 ? [replicas] : [replicas, outgoing]).map((voters) => {
    return voters.filter(survives).length * 2 - voters.length;
  });
  return { isComplete: Math.min(...leads) >= 0, hasMajority: Math.min(...leads) > 0 };
}
