/**
 * Diagnoses common operational problems from the status reports of a cluster's nodes. Each finding states the measured
 * value and a remedy. The functions here are pure.
 */
import { isOwnMachine } from '../../base/ip-address.ts';
import { NO_RESPONSE } from './status.ts';
import { backupFindings } from './diagnose-backups.ts';
import type { NodeStatus } from './status.ts';

export interface QueriedNode {
  /** The node's HTTP address, such as `10.0.0.1:7480`. */
  readonly address: string;
  readonly status?: NodeStatus;
  /** The reason why there is no status, such as `does not answer`. */
  readonly problem?: string;
}

/**
 * Round trips above this are reported, because followers start an election after one second without hearing from the
 * leader.
 */
const ROUND_TRIP_MAX_MS = 100;
const CLOCKS_APART_MAX_MS = 100;
const SYNC_MAX_MS = 10;
const LATE_MAX_MS = 50;
/** An average over fewer samples says too little about the disk or the CPU. */
const SAMPLES_MIN = 100;

export function diagnose(
  asked: readonly QueriedNode[],
  samplesMin = SAMPLES_MIN,
): readonly string[] {
  const nodes = asked.flatMap(({ status }) => status ?? []);
  const silent = asked.filter(({ status }) => status === undefined);
  return [
    ...silent.map(noStatusFinding),
    ...redundancyFindings(nodes, silent.length > 0),
    ...hostFindings(nodes),
    ...nodes.flatMap((node) =>
      nodeFindings(node, samplesMin).map((finding) => `node ${node.nodeId}: ${finding}`),
    ),
    ...networkFindings(nodes),
    ...backupFindings(nodes),
  ];
}

function noStatusFinding({ address, problem = NO_RESPONSE }: QueriedNode): string {
  const remedy =
    problem === NO_RESPONSE ? ': start the node, or check the address and the network' : '';
  return `${address} ${problem}${remedy}`;
}

/** Returns the distinct voter sets of all ranges. A leader's report of its range takes precedence. */
function voterSets(nodes: readonly NodeStatus[]): readonly (readonly number[])[] {
  const [first] = nodes;
  if (first === undefined) return [];
  const all = [first, ...first.peers].map(({ nodeId }) => nodeId);
  const ranges = nodes.flatMap((node) => node.ranges);
  const byRange = new Map<number, readonly number[]>();
  for (const { rangeId, isLeader, voters = all } of ranges) {
    if (isLeader || !byRange.has(rangeId))
      byRange.set(
        rangeId,
        voters.toSorted((a, b) => a - b),
      );
  }
  const sets = byRange.size === 0 ? [all] : [...byRange.values()];
  // A single-node cluster has no redundancy by design, so there is nothing to report.
  return all.length === 1 ? [] : [...new Map(sets.map((set) => [set.join(), set])).values()];
}

function majorityOf(voters: readonly number[]): number {
  return Math.floor(voters.length / 2) + 1;
}

/** Reports if some range has lost its majority or cannot tolerate another failure. Only the worst case is reported. */
function redundancyFindings(nodes: readonly NodeStatus[], isAnySilent: boolean): readonly string[] {
  // A node that was not queried counts as up if another node reports it as up, but only if every queried node has
  // responded.
  const isHeard = (id: number): boolean =>
    !isAnySilent &&
    nodes.some(({ peers }) => peers.some((peer) => peer.nodeId === id && peer.isUp));
  const serves = (id: number): boolean =>
    nodes.find(({ nodeId }) => nodeId === id)?.isReady ?? isHeard(id);
  const counted = voterSets(nodes).map((voters) => {
    return { voters, up: voters.filter(serves).length, needed: majorityOf(voters) };
  });
  const [worst] = counted.sort((a, b) => a.up - a.needed - (b.up - b.needed));
  if (worst === undefined || worst.up > worst.needed) return [];
  const { voters, up, needed } = worst;
  const which =
    counted.length === 1 ? '' : `among the voters of one range (${voters.join(', ')}), `;
  const state = `${which}${up} of ${voters.length} nodes are ready, and a majority needs ${needed}`;
  if (up === voters.length) {
    return [`${state}: add nodes until there are three, so that one of them can fail`];
  }
  const remedy =
    up < needed
      ? 'start the other nodes; if they are permanently lost, see "quorate recover"'
      : 'start the other nodes before you stop, restart or upgrade any node';
  return [`${state}: ${remedy}`];
}

function hostFindings(nodes: readonly NodeStatus[]): readonly string[] {
  const [first] = nodes;
  if (first === undefined) return [];
  const hostOf = new Map([first, ...first.peers].map(({ nodeId, host }) => [nodeId, host]));
  const sets = voterSets(nodes);
  return [...new Set(hostOf.values())].flatMap((host) => {
    const countHere = (ids: readonly number[]): number =>
      ids.filter((id) => hostOf.get(id) === host).length;
    const voters = sets.find((set) => set.length - countHere(set) < majorityOf(set));
    // A cluster on the loopback interface is only for experiments, so do not warn about it.
    if (voters === undefined || isOwnMachine(host)) return [];
    const which = sets.length === 1 ? 'nodes' : 'voters of one range';
    return [
      `${countHere(voters)} of ${voters.length} ${which} are on ${host}: the cluster becomes unavailable if that host fails; spread the nodes over at least three hosts`,
    ];
  });
}

function nodeFindings(
  { counters, warnings, waitsFor, isReady }: NodeStatus,
  samplesMin: number,
): readonly string[] {
  const average = (sum: string, count: string): number | undefined => {
    const samples = counters[count] ?? 0;
    return samples < samplesMin ? undefined : (counters[sum] ?? 0) / samples;
  };
  const findings = [...warnings];
  if (!isReady) findings.push(waitsFor ?? 'not ready for clients yet: see its log');
  const syncMs = average('logSyncMs', 'logSyncs') ?? 0;
  if (syncMs > SYNC_MAX_MS) {
    findings.push(
      `syncing the Raft log takes ${formatDuration(syncMs)} on average, which delays every commit: use a dedicated disk with power-loss protection`,
    );
  }
  const lateMs = average('loopLateMs', 'loopSamples') ?? 0;
  if (lateMs > LATE_MAX_MS) {
    findings.push(
      `the event loop lags by ${formatDuration(lateMs)} on average, so its CPU is overloaded: add nodes, or run fewer other programs on the host`,
    );
  }
  const dropped = counters.logLinesDropped ?? 0;
  if (dropped > 0) {
    findings.push(`${dropped} lines could not be written to its log file: free some disk space`);
  }
  return findings;
}

/** Reports partitions, clock skew and high latency between nodes. Skew and latency are reported once for each pair. */
function networkFindings(nodes: readonly NodeStatus[]): readonly string[] {
  return nodes.flatMap(({ nodeId, peers }) =>
    peers.flatMap(({ nodeId: peer, roundTripMs, clockAheadMs, isUp }) => {
      if (!isUp && nodes.some((each) => each.nodeId === peer)) {
        return [
          `nodes ${nodeId} and ${peer} cannot reach each other: check the network between them`,
        ];
      }
      if (peer < nodeId) return [];
      const findings: string[] = [];
      if (Math.abs(clockAheadMs ?? 0) > CLOCKS_APART_MAX_MS) {
        const [ahead, behind] = (clockAheadMs ?? 0) > 0 ? [peer, nodeId] : [nodeId, peer];
        findings.push(
          `the clock of node ${ahead} is ${formatDuration(Math.abs(clockAheadMs ?? 0))} ahead of the clock of node ${behind}: synchronize both hosts with NTP`,
        );
      }
      if ((roundTripMs ?? 0) > ROUND_TRIP_MAX_MS) {
        findings.push(
          `a round trip between nodes ${nodeId} and ${peer} takes ${formatDuration(roundTripMs ?? 0)}, and a delay of one second triggers an election: place the nodes closer together`,
        );
      }
      return findings;
    }),
  );
}

function formatDuration(ms: number): string {
  return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`;
}
