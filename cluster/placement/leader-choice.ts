/**
 * Chooses the leader of a range, with pure functions. The criteria, in order:
 *
 * 1. Preference: the first location that the range's table prefers and that has an eligible voter. Without a
 *    preference, any location qualifies.
 * 2. Use: within that location, the voter that minimizes network latency for the range's clients.
 * 3. Balance: among equally good voters, round robin by range id, so that all lead about the same number of ranges.
 *
 * A leader in the right location stays unless another node would save its clients clearly more than a leadership
 * transfer costs them. When all nodes are close together no node does, and only CPU time can be a reason to move
 * (gateway-moves.ts).
 */
import type { NodeId, RangeId } from '../../base/ids.ts';
import { isAt } from '../../base/kv/leader-preference.ts';

export interface Voter {
  readonly nodeId: NodeId;
  readonly locality: string | undefined;
  /** True if the voter could take over leadership now. */
  readonly canLead: boolean;
}

/** Counts of the client requests to a range during one period. */
export interface RangeUse {
  /** Number of requests per gateway node. */
  readonly requests: ReadonlyMap<NodeId, number>;
  /** Number of requests that had to be replicated to a majority. */
  readonly commits: number;
  /** Returns the round-trip time between two nodes, or undefined if it is unknown. */
  readonly roundTripMs: (one: NodeId, other: NodeId) => number | undefined;
}

export interface LedRange {
  readonly rangeId: RangeId;
  readonly leader: NodeId;
  readonly voters: readonly Voter[];
  /** Preferred leader locations, best first. Empty if the table has no preference. */
  readonly preference: readonly string[];
  /** Recent traffic, or undefined if there were too few requests to draw conclusions. */
  readonly use: RangeUse | undefined;
}

export interface Choice {
  readonly leader: NodeId;
  readonly reason: 'preference' | 'use';
  /** Human-readable explanation. */
  readonly why: string;
}

/** Minimum average latency saving per request. Leaders that differ by less count as equally good. */
const SAVED_MIN_MS = 1;
/**
 * Minimum average saving per request, as a fraction of the round trip between the old and the new leader. With
 * equidistant nodes, it is reached when two thirds of the requests come through the other node. Moving back needs two
 * thirds through this node, which prevents oscillation.
 */
const SAVED_MIN_SHARE = 1 / 3;

/** Returns a better leader for the range, or undefined if the current leader should stay. */
export function betterLeader(range: LedRange): Choice | undefined {
  const { leader, voters, use } = range;
  const able = voters.filter(({ nodeId, canLead }) => canLead || nodeId === leader);
  const { place, waits, nearest, best = leader } = rankCandidates(range, able);
  const wait = waits.get(leader);
  if (place !== undefined && wait === undefined) {
    return { leader: best, reason: 'preference', why: `its table prefers ${place}` };
  }
  if (wait === undefined || wait === Infinity || nearest.includes(leader)) return undefined;
  const least = Math.min(...waits.values());
  const between = use?.roundTripMs(leader, best) ?? Infinity;
  if (wait - least < between * SAVED_MIN_SHARE) return undefined;
  const why = `the average request latency would fall from ${formatMs(wait)} to ${formatMs(least)}`;
  return { leader: best, reason: 'use', why };
}

/** Returns whether the range's preference and its clients' latency allow both the leader and `other`. */
export function isEquallyNear(range: LedRange, other: NodeId): boolean {
  const { leader, voters } = range;
  const able = voters.filter(({ nodeId, canLead }) => canLead || nodeId === leader);
  const { nearest } = rankCandidates(range, able);
  return nearest.includes(leader) && nearest.includes(other);
}

/** Returns the best successor for a leader that is giving up the range, or undefined if no voter can take over. */
export function nextLeader(range: LedRange): NodeId | undefined {
  const { leader, voters } = range;
  const able = voters.filter(({ nodeId, canLead }) => canLead && nodeId !== leader);
  return rankCandidates(range, able).best;
}

interface CandidateRanking {
  /** The first preferred location that has an eligible voter. */
  readonly place: string | undefined;
  /**
   * Expected request latency in ms with each candidate as leader. Candidates are the eligible voters in `place`, or all
   * eligible voters if `place` is undefined.
   */
  readonly waits: ReadonlyMap<NodeId, number>;
  /** The candidates whose latency is within `SAVED_MIN_MS` of the lowest. */
  readonly nearest: readonly NodeId[];
  readonly best: NodeId | undefined;
}

function rankCandidates(
  { rangeId, voters, preference, use }: LedRange,
  able: readonly Voter[],
): CandidateRanking {
  const place = preference.find((each) => able.some((voter) => isAt(voter, each)));
  const there = place === undefined ? able : able.filter((voter) => isAt(voter, place));
  const all = voters.map(({ nodeId }) => nodeId);
  const waits = new Map(
    there.map(({ nodeId }) => [nodeId, use === undefined ? 0 : waitMs(use, nodeId, all)]),
  );
  const least = Math.min(...waits.values());
  // If no latency is known, `nearest` is empty and all candidates count as equally good.
  const nearest = [...waits].flatMap(([id, ms]) => (ms < least + SAVED_MIN_MS ? [id] : []));
  const best = pickRoundRobin(rangeId, nearest.length === 0 ? [...waits.keys()] : nearest);
  return { place, waits, nearest, best };
}

/** Picks a node round robin by range id, so that each node gets about the same number of ranges. */
export function pickRoundRobin<T>(rangeId: RangeId, nodes: readonly T[]): T | undefined {
  return nodes[rangeId % nodes.length];
}

/** Returns the network time of an average request if `leader` led the range, or Infinity if it is unknown. */
function waitMs(use: RangeUse, leader: NodeId, voters: readonly NodeId[]): number {
  const { requests, commits, roundTripMs } = use;
  const distanceTo = (node: NodeId): number =>
    node === leader ? 0 : (roundTripMs(leader, node) ?? Infinity);
  let count = 0;
  let sum = 0;
  for (const [gateway, times] of requests) {
    count += times;
    sum += times * distanceTo(gateway);
  }
  // A commit waits for the nearest majority, which includes the leader itself at distance 0.
  const distances = voters.map(distanceTo).sort((a, b) => a - b);
  const majority = distances[Math.floor(voters.length / 2)] ?? 0;
  return (sum + (commits === 0 ? 0 : commits * majority)) / count;
}

function formatMs(ms: number): string {
  return `${ms.toFixed(1)} ms`;
}
