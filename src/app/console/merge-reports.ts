/**
 * Merges the nodes' own reports into one cluster snapshot. All functions here are pure. The reports are taken at
 * slightly different moments and may disagree. For each range, the replica with the highest commit index is trusted.
 */
import { DETAILED_RANGES_DEFAULT, RANGES_MAX, TXNS_MAX } from './bounds.ts';
import { NO_FAULTS, isCut } from './faults.ts';
import type {
  Faults,
  RangeSelection,
  NodeReport,
  NodeDetail,
  NodeState,
  ClusterSnapshot,
  RangeBrief,
  RangeDetail,
  ReplicaBrief,
  TxnInRange,
  TxnDetail,
} from './cluster-snapshot.ts';
import { describeSnapshot } from './event-descriptions.ts';

export interface CollectedReports {
  readonly atMs: number;
  readonly look: RangeSelection;
  /** The reports of the nodes that responded. */
  readonly parts: readonly NodeReport[];
  /** The last known reports of the nodes that did not respond. */
  readonly earlier?: readonly NodeReport[];
  /** The injected faults. Omitted if they are unknown, as outside a demo. */
  readonly faults?: Faults | undefined;
  readonly seenFrom?: number | undefined;
}

/** Clock offsets below this are shown as zero, because they may come from the nodes responding at different times. */
const CLOCK_NOISE_MS = 2000;
const VOTES: readonly TxnInRange['vote'][] = ['none', 'written', 'committed'];

export function mergeReports(gathered: CollectedReports): ClusterSnapshot {
  const { atMs, look, parts, earlier = [], faults = NO_FAULTS, seenFrom } = gathered;
  const silent = earlier.filter(({ id }) => !parts.some((part) => part.id === id));
  const all = [...parts, ...silent].sort((a, b) => a.id - b.id);
  const ranges = rangesOf(parts, silent);
  const looked =
    look.length === 0
      ? ranges.slice(0, DETAILED_RANGES_DEFAULT)
      : ranges.filter(({ id }) => look.includes(id));
  const messages = parts
    .flatMap((part) => part.messages)
    .filter(({ range }) => looked.some(({ id }) => id === range))
    .map((each) => {
      const isLost = isCut(faults, each.from, each.to) || faults.down.includes(each.to);
      return { ...each, isLost };
    });
  const seen = {
    seenFrom,
    atMs,
    nodes: membersOf(parts.length > 0 ? parts : silent, faults).map((id) =>
      nodeOf(id, gathered, ranges),
    ),
    cuts: faults.cuts,
    delayMs: faults.delayMs,
    ranges: ranges.slice(0, RANGES_MAX),
    rangeCount: Math.max(ranges.length, ...parts.map(({ replicaCount }) => replicaCount)),
    details: looked.map((range) => detailOf(range, all)),
    messages: messages.sort((a, b) => b.ageMs - a.ageMs),
    transactions: transactionsOf(parts),
  };
  return { ...seen, sentences: describeSnapshot(seen) };
}

function membersOf(parts: readonly NodeReport[], { down, paused }: Faults): readonly number[] {
  const ids = new Set([...parts.flatMap(({ members }) => members), ...down, ...paused]);
  return [...ids].sort((a, b) => a - b);
}

function nodeOf(id: number, gathered: CollectedReports, ranges: readonly RangeBrief[]): NodeDetail {
  const { parts, faults } = gathered;
  const part = parts.find((each) => each.id === id);
  const state = stateOf(id, part, faults ?? NO_FAULTS);
  return {
    id,
    state,
    isReady: state === 'up' && part?.isReady === true,
    waitsFor: part?.waitsFor,
    hears: state === 'up' ? (part?.hears ?? []) : [],
    clockOffsetMs: faults === undefined ? offsetOf(part, parts) : (faults.clockOffsetsMs[id] ?? 0),
    diskDelayMs: faults?.diskDelaysMs[id] ?? 0,
    replicaCount: part?.replicaCount ?? ranges.filter(({ voters }) => voters.includes(id)).length,
    leaderCount: ranges.filter(({ leader }) => leader === id).length,
  };
}

function stateOf(id: number, part: NodeReport | undefined, { down, paused }: Faults): NodeState {
  if (down.includes(id)) return 'down';
  if (paused.includes(id)) return 'paused';
  return part === undefined ? 'unknown' : 'up';
}

/** Returns a node's clock offset from the median of all wall clocks. */
function offsetOf(part: NodeReport | undefined, parts: readonly NodeReport[]): number {
  const walls = parts.map(({ wallMs }) => wallMs).sort((a, b) => a - b);
  const middleMs = walls[Math.floor((walls.length - 1) / 2)];
  if (part === undefined || middleMs === undefined) return 0;
  const offsetMs = Math.round(part.wallMs - middleMs);
  return Math.abs(offsetMs) < CLOCK_NOISE_MS ? 0 : offsetMs;
}

interface Known {
  furthest: ReplicaBrief;
  name: string | undefined;
  leader: number | undefined;
  leaderTerm: number;
  term: number;
  lastIndex: number;
}

function rangesOf(
  parts: readonly NodeReport[],
  silent: readonly NodeReport[],
): readonly RangeBrief[] {
  const known = new Map<number, Known>();
  const hear = (replica: ReplicaBrief): Known => {
    const { id, name, term, lastIndex } = replica;
    const range = known.getOrInsertComputed(id, () => ({
      furthest: replica,
      name,
      leader: undefined,
      leaderTerm: 0,
      term,
      lastIndex,
    }));
    if (replica.commitIndex > range.furthest.commitIndex) range.furthest = replica;
    range.name ??= name;
    range.term = Math.max(range.term, term);
    range.lastIndex = Math.max(range.lastIndex, lastIndex);
    return range;
  };
  for (const part of parts) {
    for (const replica of part.ranges) {
      const range = hear(replica);
      if (!replica.isLeader || replica.term <= range.leaderTerm) continue;
      range.leader = part.id;
      range.leaderTerm = replica.term;
    }
  }
  // Use an old report of a range only if none of its voters responds. If a responding voter no longer has the range, it
  // has been merged.
  const isAllSilent = ({ voters }: ReplicaBrief): boolean =>
    !parts.some(({ id }) => voters.includes(id));
  for (const replica of silent.flatMap((part) => part.ranges).filter(isAllSilent)) hear(replica);
  return [...known.values()]
    .sort((a, b) => (a.furthest.start < b.furthest.start ? -1 : 1))
    .map(({ furthest, name, leader, term, lastIndex }) => {
      const { id, table, voters, commitIndex, isQuiet } = furthest;
      name ??= table === 0 ? 'system' : `table ${table}`;
      return { id, name, voters, leader, term, commitIndex, lastIndex, isQuiet };
    });
}

function detailOf({ id, name, voters }: RangeBrief, parts: readonly NodeReport[]): RangeDetail {
  const replicas = parts.flatMap((part) =>
    part.replicas.flatMap(({ range, ...replica }) => (range === id ? replica : [])),
  );
  return { id, name, voters, replicas };
}

function transactionsOf(parts: readonly NodeReport[]): readonly TxnDetail[] {
  const all = parts.flatMap((part) => part.transactions).sort((a, b) => a.begunAt - b.begunAt);
  const byId = Map.groupBy(all, ({ id }) => id);
  return [...byId].slice(0, TXNS_MAX).map(([id, reports]) => ({
    id,
    gateway: reports[0]?.gateway,
    ranges: [...new Set(reports.map(({ range }) => range))]
      .sort((a, b) => a - b)
      .map((range) => {
        const here = reports.filter((each) => each.range === range);
        return {
          range,
          locks: Math.max(...here.map(({ locks }) => locks)),
          isWaiting: here.some(({ waitsFor }) => waitsFor.length > 0),
          vote: VOTES.findLast((vote) => here.some((each) => each.vote === vote)) ?? 'none',
        };
      }),
    waitsFor: [...new Set(reports.flatMap(({ waitsFor }) => waitsFor))],
  }));
}
