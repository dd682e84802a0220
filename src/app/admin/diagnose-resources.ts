/** Diagnoses the disk, memory, CPU and connections of each node. */
import { takesReplicas } from '../../../cluster/placement/disk-space.ts';
import { medianOf } from '../../../base/median.ts';
import type { Finding } from './findings.ts';
import { THRESHOLDS, aboutNode, formatDuration } from './findings.ts';
import type { NodeStatus } from './status.ts';
import { causeOfDelay } from './diagnose-incidents.ts';

const LIMITS = {
  inodes: 'its file system has too few free inodes (see "df -i")',
  quota: 'its file system refuses writes although it shows free space, as at a disk quota',
} as const;

export function resourceFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  return [
    ...nodes.flatMap(hungDiskFindings),
    ...nodes.flatMap((node) => slowDiskFindings(node, nodes)),
    ...nodes.flatMap(diskSpaceFindings),
    ...nodes.flatMap(processFindings),
  ];
}

function hungDiskFindings({ nodeId, host, dataDir, counters }: NodeStatus): readonly Finding[] {
  const { logStallMs = 0, stateStallMs = 0 } = counters;
  if (logStallMs < THRESHOLDS.diskStallMs && stateStallMs < THRESHOLDS.stateStallMs) return [];
  const stallMs = Math.max(logStallMs, stateStallMs);
  const access = logStallMs >= THRESHOLDS.diskStallMs ? 'a write to' : 'an access to state/ in';
  const text = `its disk hangs: ${access} ${dataDir ?? 'its data directory'} on ${host} has not returned for ${formatDuration(stallMs)}: check the disk and the kernel's log, or stop the node`;
  return [aboutNode(nodeId, 'hung-disk', text)];
}

function slowDiskFindings(node: NodeStatus, nodes: readonly NodeStatus[]): readonly Finding[] {
  const syncMs = node.recent?.syncMs ?? 0;
  const delayMs = node.recent?.syncLoopDelayMs ?? node.recent?.loopDelayMs ?? 0;
  if (syncMs < THRESHOLDS.syncMs || syncMs <= delayMs * THRESHOLDS.syncLoopDelays) return [];
  const others = nodes.flatMap((each) => (each === node ? [] : (each.recent?.syncMs ?? [])));
  const comparisons = [
    { ms: medianOf(others), where: 'on the other nodes' },
    { ms: node.recent?.usualSyncMs, where: 'usually' },
  ].flatMap(({ ms, where }) =>
    ms !== undefined && syncMs >= ms * THRESHOLDS.syncRatio ? `${formatDuration(ms)} ${where}` : [],
  );
  const isOutlier = comparisons.length > 0;
  const compared = isOutlier ? ` (${comparisons.join(', ')})` : '';
  const remedy = isOutlier
    ? 'check the disk and what else uses it'
    : 'use a dedicated disk with power-loss protection';
  const text = `its disk is slow: syncing the Raft log takes ${formatDuration(syncMs)}${compared}, which delays the commits that wait for it: ${remedy}`;
  const isSevere = isOutlier || syncMs >= THRESHOLDS.syncAloneMs;
  return [aboutNode(node.nodeId, 'slow-disk', text, isSevere ? 'warning' : 'notice')];
}

function diskSpaceFindings({ nodeId, disk, recent, counters }: NodeStatus): readonly Finding[] {
  const { freeBytes, sizeBytes, limitedBy } = disk;
  const free =
    limitedBy === undefined
      ? `only ${formatBytes(freeBytes)} of disk space is free`
      : LIMITS[limitedBy];
  const remedy = 'free some space, or add a node';
  if (counters.diskFullNow === 1) {
    const text = `its disk is full: ${free}. Its replicas fall behind, and writes fail if a majority is full: free some space on it, or enlarge it`;
    return [aboutNode(nodeId, 'disk-full', text)];
  }
  if (!takesReplicas(disk)) {
    return [aboutNode(nodeId, 'disk-space', `${free}, so it accepts no new replicas: ${remedy}`)];
  }
  if (freeBytes < Math.min(THRESHOLDS.diskFreeBytes, sizeBytes * THRESHOLDS.diskFreeShare)) {
    return [aboutNode(nodeId, 'disk-space', `${free}: ${remedy}`)];
  }
  const fullInMs = recent?.diskFullInMs ?? Infinity;
  if (fullInMs >= THRESHOLDS.diskFullInMs || freeBytes >= sizeBytes * THRESHOLDS.diskFillingShare)
    return [];
  const text = `at the current rate, its disk will be full in ${formatDuration(fullInMs)}: ${remedy}`;
  return [aboutNode(nodeId, 'disk-filling', text)];
}

function processFindings(node: NodeStatus): readonly Finding[] {
  const { nodeId, rssBytes, memory, clientCount, clientsMax } = node;
  const findings = node.warnings.map((text) => aboutNode(nodeId, 'node-warning', text));
  if (rssBytes > memory.budgetBytes * THRESHOLDS.memoryShare) {
    const text = `it uses ${formatBytes(rssBytes)} of its memory budget of ${formatBytes(memory.budgetBytes)}: raise --memory, or run fewer large statements at once`;
    findings.push(aboutNode(nodeId, 'memory', text));
  }
  const delayMs = node.recent?.loopDelayMs ?? 0;
  if (delayMs > THRESHOLDS.loopDelayMs) {
    const text = `the event loop lags by ${formatDuration(delayMs)} on average, because ${causeOfDelay(node)}`;
    findings.push(aboutNode(nodeId, 'cpu', text));
  }
  if (clientCount > clientsMax * THRESHOLDS.connectionShare) {
    const text = `${clientCount} of its ${clientsMax} connections are in use: use a connection pool, or spread the clients over the nodes`;
    findings.push(aboutNode(nodeId, 'connections', text));
  }
  const dropped = node.counters.logLinesDropped ?? 0;
  if (dropped > 0) {
    const text = `${dropped} lines could not be written to its log file: free some disk space`;
    findings.push(aboutNode(nodeId, 'log-lines-dropped', text));
  }
  return findings;
}

function formatBytes(bytes: number): string {
  const mib = bytes / 2 ** 20;
  return mib < 1024 ? `${Math.floor(mib)} MiB` : `${(mib / 1024).toFixed(1)} GiB`;
}
