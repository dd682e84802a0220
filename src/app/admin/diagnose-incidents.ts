/**
 * Diagnoses what went wrong in the last 15 minutes, even if it is over: stalls, elections and outages. One stall or one
 * failover is a notice, because the cluster is built to survive it. Repeated ones and failed requests are warnings.
 */
import { totalOf } from '../../../base/duration-histogram.ts';
import type { Finding, Severity } from './findings.ts';
import { THRESHOLDS, aboutNode, formatDuration } from './findings.ts';
import type { Incidents, NodeStatus } from './status.ts';

/** A value for each minute, newest first. */
type ByMinute = readonly number[];

const STARVED =
  'it was starved of CPU time, paused or swapped out: run fewer other programs on its host, or raise its CPU limit';
const OVERLOADED = 'its own work overloaded its CPU: look for slow statements, or add nodes';

/** Returns the cause and the remedy of the event loop's delay in the last minute. */
export function causeOfDelay({ recent }: NodeStatus): string {
  const [starvedMs = 0] = recent?.incidents.starvedMs ?? [];
  const [overloadedMs = 0] = recent?.incidents.overloadedMs ?? [];
  return starvedMs > overloadedMs ? STARVED : OVERLOADED;
}

export function incidentFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  return [...nodes.flatMap(stallFindings), ...electionFindings(nodes), ...outageFindings(nodes)];
}

function stallFindings(node: NodeStatus): readonly Finding[] {
  const delays = sumOf([node], 'starvedMs', 'overloadedMs');
  const ms = totalOf(delays);
  if (ms < THRESHOLDS.stallMs) return [];
  const cause = totalOf(sumOf([node], 'starvedMs')) * 2 >= ms ? STARVED : OVERLOADED;
  const text = `its event loop stalled for a total of ${formatDuration(ms)} ${when(delays)}, because ${cause}`;
  return [aboutNode(node.nodeId, 'stalls', text, severityOf(delays))];
}

function electionFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  const elections = sumOf(nodes, 'elections');
  const count = totalOf(elections);
  if (count === 0) return [];
  const text = `${count} ${count === 1 ? 'election' : 'elections'} replaced a lost leader ${when(elections)}: ${remedyFor(elections, nodes)}`;
  return [{ id: 'elections', severity: severityOf(elections), text }];
}

function outageFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  const failures = sumOf(nodes, 'unavailable');
  const count = totalOf(failures);
  if (count > 0) {
    const text = `an outage failed ${count} ${count === 1 ? 'request' : 'requests'} with 58000 ${when(failures)}, because a range had no reachable leader: ${remedyFor(failures, nodes)}`;
    return [{ id: 'outage', severity: 'warning', text }];
  }
  return nodes.flatMap((node) => {
    const times = sumOf([node], 'noQuorumMs');
    const ms = totalOf(times);
    // A lack of quorum that continues has its own finding.
    if (ms < THRESHOLDS.noQuorumMs || (node.counters.rangesStuckNow ?? 0) > 0) return [];
    const text = `some of its ranges had no quorum for about ${formatDuration(ms)} ${when(times)}: ${remedyFor(times, nodes)}`;
    return aboutNode(node.nodeId, 'outage', text, 'notice');
  });
}

/** Names the nodes that stalled in the same minute as the most recent event, or in the minute before. */
function remedyFor(events: ByMinute, nodes: readonly NodeStatus[]): string {
  const minute = events.findIndex((count) => count > 0);
  const stalled = nodes.filter((node) => {
    const delays = sumOf([node], 'starvedMs', 'overloadedMs');
    return totalOf(delays.slice(minute, minute + 2)) >= THRESHOLDS.stallMs;
  });
  if (stalled.length === 0)
    return 'unless a node was stopped, check the logs of the nodes and the network between them';
  const names = stalled.map(({ nodeId }) => `node ${nodeId}`).join(' and ');
  return `${names} stalled at about that time, so fix that first`;
}

function sumOf(nodes: readonly NodeStatus[], ...keys: readonly (keyof Incidents)[]): ByMinute {
  const lists = nodes.flatMap(({ recent }) => keys.map((key) => recent?.incidents[key] ?? []));
  const length = Math.max(0, ...lists.map((list) => list.length));
  return Array.from({ length }, (_, minute) => totalOf(lists.map((list) => list[minute] ?? 0)));
}

function severityOf(values: ByMinute): Severity {
  const minutes = values.filter((value) => value > 0).length;
  return minutes >= THRESHOLDS.repeatedMinutes ? 'warning' : 'notice';
}

function when(values: ByMinute): string {
  const minutes = values.findIndex((value) => value > 0);
  const ago = minutes === 0 ? 'less than a minute' : `${minutes} min`;
  return `in the last ${formatDuration(THRESHOLDS.errorWindowMs)} (most recently ${ago} ago)`;
}
