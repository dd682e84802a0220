/**
 * Combines the metrics of all nodes, under their Prometheus names, and derives warnings for the operator. All functions
 * here are pure.
 */
import { diagnose } from '../admin/diagnose.ts';
import type { NodeStatus } from '../admin/status.ts';
import { metricsOf } from '../node/metrics.ts';
import { takesReplicas } from '../../../cluster/placement/disk-space.ts';
import type { ClusterMetrics } from './api.ts';

/** One node's contribution to the cluster's metrics. */
export interface Reading {
  /** The node's status. To keep it small, it lists only one range for each combination of voters and leadership. */
  readonly status: NodeStatus;
  readonly metrics: Readonly<Record<string, number>>;
}

export interface Readings {
  readonly atMs: number;
  readonly members: readonly number[];
  /** The current readings of the nodes that responded. `before` holds their readings from a short while ago. */
  readonly readings: readonly Reading[];
  readonly before: readonly Reading[];
}

/** Minimum number of samples for a warning. It is low because a slow disk completes few syncs in the interval. */
const SAMPLES_MIN = 5;
const NO_RESPONSE_WARNING = 'is not responding: start it, or check its network connection';
const NO_METRICS_WARNING =
  'is connected but reports no metrics: upgrade it if it runs an older version, or check its load and network';

export function readingOf(status: NodeStatus): Reading {
  const samples = metricsOf(status).matchAll(/^(\w+) (\S+)$/gm);
  const alike = new Map(
    status.ranges.map((range) => [`${range.isLeader} ${range.voters?.join() ?? ''}`, range]),
  );
  return {
    status: { ...status, ranges: [...alike.values()] },
    metrics: Object.fromEntries(
      Array.from(samples, ([, name = '', value]) => [name, Number(value)]),
    ),
  };
}

export function clusterMetricsOf({ atMs, members, readings, before }: Readings): ClusterMetrics {
  const isHeard = (id: number): boolean =>
    readings.some(({ status }) => status.peers.some(({ nodeId, isUp }) => nodeId === id && isUp));
  const unread = members.filter((id) => !readings.some(({ status }) => status.nodeId === id));
  const asked = [
    ...readings.map(({ status }) => {
      const then = before.find((each) => each.status.nodeId === status.nodeId);
      return { address: `node ${status.nodeId}`, status: withRecentCounters(status, then?.status) };
    }),
    ...unread
      .filter((id) => !isHeard(id))
      .map((id) => ({ address: `node ${id}`, problem: NO_RESPONSE_WARNING })),
  ];
  const ofHeard = unread.filter(isHeard).map((id) => `node ${id} ${NO_METRICS_WARNING}`);
  const ofNodes = readings.flatMap(({ status }) =>
    shortages(status).map((text) => `node ${status.nodeId}: ${text}`),
  );
  return {
    atMs,
    nodes: readings.map(({ status, metrics }) => ({ id: status.nodeId, metrics })),
    warnings: [...new Set([...diagnose(asked, SAMPLES_MIN), ...ofHeard, ...ofNodes])],
  };
}

/**
 * Returns the status with the counters behind averages reduced to their increase since `then`, so that warnings reflect
 * recent behavior.
 */
function withRecentCounters(now: NodeStatus, then: NodeStatus | undefined): NodeStatus {
  if (then === undefined || then.uptimeMs > now.uptimeMs) return now;
  const counters = { ...now.counters };
  for (const name of ['logSyncs', 'logSyncMs', 'loopSamples', 'loopLateMs']) {
    counters[name] = (now.counters[name] ?? 0) - (then.counters[name] ?? 0);
  }
  return { ...now, counters };
}

function shortages({ counters, disk }: NodeStatus): readonly string[] {
  const { rangesShortNow: short = 0, rangesStuckNow: stuck = 0 } = counters;
  const found: string[] = [];
  if (stuck > 0) {
    found.push(`no quorum for ${stuck} of its ranges: restart or reconnect the missing nodes`);
  } else if (short > 0) {
    found.push(
      `replicas are missing for ${short} of the ranges that it leads: start the nodes that are down, or add a node (see SHOW RANGES)`,
    );
  }
  if (!takesReplicas(disk)) {
    const free = `${(disk.freeBytes / 2 ** 30).toFixed(1)} GiB`;
    found.push(
      `only ${free} of disk space is free, so it accepts no new replicas: free some space, or add a node`,
    );
  }
  return found;
}
