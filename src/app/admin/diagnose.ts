/**
 * Diagnoses operational problems from the status reports of a cluster's nodes. Each finding states the measured value
 * and a remedy. The functions here are pure.
 */
import { totalOf } from '../../../base/duration-histogram.ts';
import { availabilityFindings } from './diagnose-availability.ts';
import { backupFindings } from './diagnose-backups.ts';
import { clientFindings } from './diagnose-clients.ts';
import { incidentFindings } from './diagnose-incidents.ts';
import { resourceFindings } from './diagnose-resources.ts';
import type { Finding, Severity, Verdict } from './findings.ts';
import { THRESHOLDS, aboutNode, formatDuration, verdictOf } from './findings.ts';
import type { NodeStatus, QueriedNode } from './status.ts';
import { subscriptionFindings } from './diagnose-subscriptions.ts';
import { transactionFindings } from './diagnose-transactions.ts';

export interface Diagnosis {
  readonly verdict: Verdict;
  /** The most severe first. Within a severity, causes come before their symptoms. */
  readonly findings: readonly Finding[];
}

const SEVERITIES: readonly Severity[] = ['critical', 'warning', 'notice'];

export function diagnose(asked: readonly QueriedNode[]): Diagnosis {
  const nodes = asked.flatMap(({ status }) => status ?? []);
  const findings = [
    ...availabilityFindings(asked),
    ...resourceFindings(nodes),
    ...networkFindings(nodes),
    ...clockGapFindings(nodes),
    ...incidentFindings(nodes),
    ...lagFindings(nodes),
    ...transactionFindings(nodes),
    ...backupFindings(nodes),
    ...subscriptionFindings(nodes),
    ...clientFindings(nodes),
  ];
  const distinct = [...new Map(findings.map((each) => [each.text, each])).values()];
  return {
    verdict: verdictOf(distinct),
    findings: SEVERITIES.flatMap((first) => distinct.filter(({ severity }) => severity === first)),
  };
}

/** Returns how far a node's replicas are behind, or undefined if no leader reports on it. */
export function replicationLagMs(nodes: readonly NodeStatus[], node: number): number | undefined {
  const lags = nodes.flatMap(({ replicationLag }) =>
    replicationLag.flatMap(({ nodeId, ms }) => (nodeId === node ? ms : [])),
  );
  return lags.length === 0 ? undefined : Math.max(...lags);
}

function clockGapFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  const gapMs = Math.max(0, ...nodes.map(({ counters }) => counters.clockGapMs ?? 0));
  if (gapMs <= THRESHOLDS.clockGapMs) return [];
  const text = `the cluster's clock is ${formatDuration(gapMs)} ahead of the wall clocks, so restores and historical reads cannot use the wall times of this period: if the wall clocks are behind, correct them; otherwise note times with quorate_timestamp() until they have caught up`;
  return [{ id: 'clock-gap', severity: 'warning', text }];
}

/** Leaves out the nodes that are down, which have their own finding. */
function lagFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  const up = nodes.flatMap(({ nodeId, peers }) => [
    nodeId,
    ...peers.flatMap((peer) => (peer.isUp ? peer.nodeId : [])),
  ]);
  return [...new Set(up)].flatMap((node) => {
    const lagMs = replicationLagMs(nodes, node) ?? 0;
    if (lagMs <= THRESHOLDS.replicationLagMs) return [];
    const text = `its replicas are ${formatDuration(lagMs)} behind their leaders: unless it has just started, check its disk, CPU and network`;
    return aboutNode(node, 'replication-lag', text);
  });
}

/**
 * Reports partitions, clock skew and high latency, once for each pair of nodes. A busy CPU must not be mistaken for
 * these: a round trip waits for both event loops, and a clock offset is uncertain by half a round trip.
 */
function networkFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  return nodes.flatMap(({ nodeId, host, peers }) =>
    peers.flatMap(
      ({ nodeId: peer, host: peerHost, roundTripMs = 0, clockAheadMs = 0, isUp, via }) => {
        const pair = `nodes ${Math.min(nodeId, peer)} and ${Math.max(nodeId, peer)}`;
        const isQueried = nodes.some((each) => each.nodeId === peer);
        const findings: Finding[] = [];
        if (!isUp && isQueried) {
          const text = `${pair} cannot reach each other: check the network between them`;
          findings.push({ id: 'partition', severity: 'warning', text });
        }
        if (via !== undefined) {
          const text = `${pair} cannot reach each other directly, so other nodes relay their messages: check the network between them`;
          findings.push({ id: 'partition', severity: 'warning', text });
        }
        if (peer < nodeId && isQueried) return findings;
        if (Math.abs(clockAheadMs) - roundTripMs / 2 > THRESHOLDS.clockOffsetMs) {
          const [ahead, behind] = clockAheadMs > 0 ? [peer, nodeId] : [nodeId, peer];
          const text = `the clock of node ${ahead} is ${formatDuration(Math.abs(clockAheadMs))} ahead of the clock of node ${behind}: synchronize both hosts with NTP`;
          findings.push({ id: 'clock-offset', severity: 'warning', text });
        }
        const ends = nodes.filter((each) => each.nodeId === nodeId || each.nodeId === peer);
        const waitMs = totalOf(ends.map((each) => each.recent?.loopDelayMs ?? 0));
        if (roundTripMs - waitMs > THRESHOLDS.roundTripMs) {
          const causes =
            host === peerHost
              ? 'check the CPU load of their host'
              : 'check for packet loss, a saturated link and CPU load; if the distance is the cause, place the nodes closer together';
          const text = `a round trip between ${pair} takes ${formatDuration(roundTripMs)}, and a delay of one second triggers an election: ${causes}`;
          findings.push({ id: 'slow-network', severity: 'warning', text });
        }
        return findings;
      },
    ),
  );
}
