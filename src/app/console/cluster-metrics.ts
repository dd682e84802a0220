/**
 * Combines the metrics of all nodes, under their Prometheus names, and derives warnings for the operator. All functions
 * here are pure.
 */
import { quantileMs, totalOf } from '../../../base/duration-histogram.ts';
import { diagnose, replicationLagMs } from '../admin/diagnose.ts';
import type { Finding } from '../admin/findings.ts';
import { verdictOf } from '../admin/findings.ts';
import type { NodeStatus } from '../admin/status.ts';
import { metricsOf } from '../node/metrics.ts';
import type { ClusterMetrics } from './api.ts';
import type { NodeHealth } from './health/health-api.ts';

/** One node's contribution to the cluster's metrics. */
export interface Reading {
  /** The node's status. To keep it small, it lists only one range for each combination of voters and leadership. */
  readonly status: NodeStatus;
  readonly metrics: Readonly<Record<string, number>>;
}

export interface Readings {
  readonly atMs: number;
  readonly members: readonly number[];
  /** The current readings of the nodes that responded. */
  readonly readings: readonly Reading[];
}

const NO_RESPONSE_WARNING = 'is not responding: start it, or check its network connection';
const NO_METRICS_WARNING = 'is connected but reports no metrics: check its load and network';

export function readingOf(status: NodeStatus): Reading {
  const samples = metricsOf(status).matchAll(/^(\w+) (\S+)$/gm);
  const alike = new Map(
    status.ranges.map((range) => [`${range.isLeader} ${range.voters.join()}`, range]),
  );
  return {
    status: { ...status, ranges: [...alike.values()] },
    metrics: Object.fromEntries(
      Array.from(samples, ([, name = '', value]) => [name, Number(value)]),
    ),
  };
}

export function clusterMetricsOf({ atMs, members, readings }: Readings): ClusterMetrics {
  const isHeard = (id: number): boolean =>
    readings.some(({ status }) => status.peers.some(({ nodeId, isUp }) => nodeId === id && isUp));
  const unread = members.filter((id) => !readings.some(({ status }) => status.nodeId === id));
  const diagnosed = diagnose([
    ...readings.map(({ status }) => ({ address: `node ${status.nodeId}`, status })),
    ...unread
      .filter((id) => !isHeard(id))
      .map((id) => ({ address: `node ${id}`, nodeId: id, problem: NO_RESPONSE_WARNING })),
  ]).findings;
  const statuses = readings.map(({ status }) => status);
  const problems = [
    ...diagnosed.filter(({ severity }) => severity !== 'notice'),
    ...unread.filter(isHeard).map((node): Finding => {
      const text = `node ${node} ${NO_METRICS_WARNING}`;
      return { id: 'no-metrics', severity: 'warning', node, text };
    }),
  ];
  return {
    atMs,
    nodes: readings.map(({ status, metrics }) => ({ id: status.nodeId, metrics })),
    warnings: problems.map(({ text }) => text),
    verdict: verdictOf(problems),
    findings: [...problems, ...diagnosed.filter(({ severity }) => severity === 'notice')],
    members: members.map((id): NodeHealth => {
      const reading = readings.find(({ status }) => status.nodeId === id);
      const lagMs = replicationLagMs(statuses, id);
      if (reading !== undefined) return { ...healthOf(reading), lagMs };
      const host = statuses.flatMap(({ peers }) => peers).find(({ nodeId }) => nodeId === id)?.host;
      if (isHeard(id)) return { id, state: 'no metrics', host, lagMs };
      // A leader without new entries reports no lag for a dead node, which does not mean that the node keeps up.
      return { id, state: 'down', host, lagMs: lagMs === 0 ? undefined : lagMs };
    }),
  };
}

function healthOf({ status, metrics }: Reading): NodeHealth {
  const { recent } = status;
  return {
    id: status.nodeId,
    state: status.isReady ? 'ready' : 'not ready',
    host: status.host,
    uptimeMs: status.uptimeMs,
    statementsPerSecond: recent?.statementsPerSecond,
    p99Ms: recent && quantileMs(recent.responseTimes, 0.99),
    errors: recent && totalOf(Object.values(recent.errors)),
    syncMs: recent?.syncMs,
    cpuCores: recent?.cpuCores,
    rssBytes: status.rssBytes,
    budgetBytes: status.memory.budgetBytes,
    diskUsedBytes: status.counters.diskUsedBytes,
    diskFreeBytes: status.disk.freeBytes,
    clients: status.clientCount,
    leaders: metrics.quorate_ranges_led,
  };
}
