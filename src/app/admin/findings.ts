/**
 * The conditions that need an operator's attention, with their thresholds. The console, `quorate doctor` and `quorate
 * status` report them, and docs/deploy/alerts.yml is generated from the same values.
 */
import type { ErrorClass } from '../../../base/error-classes.ts';
import { CLOCK_GAP_MAX_MS } from '../../../base/timestamp.ts';

/** Scripts may depend on these ids, so do not rename them. */
export const CONDITIONS = [
  'node-down',
  'node-not-ready',
  'no-metrics',
  'no-quorum',
  'no-redundancy',
  'under-replicated',
  'shared-host',
  'partition',
  'hung-disk',
  'slow-disk',
  'disk-full',
  'disk-space',
  'disk-filling',
  'log-lines-dropped',
  'memory',
  'cpu',
  'stalls',
  'elections',
  'outage',
  'connections',
  'replication-lag',
  'clock-offset',
  'clock-gap',
  'slow-network',
  'lock-wait',
  'old-transaction',
  'missing-index',
  'high-latency',
  'server-errors',
  'conflicts',
  'timeouts',
  'failed-logins',
  'application-errors',
  'backup-failing',
  'backup-behind',
  'feed-behind',
  'subscription-stopped',
  'subscription-retrying',
  'subscription-behind',
  'node-warning',
  'catalog',
  'large-values',
] as const;

export type Condition = (typeof CONDITIONS)[number];

/** A `critical` finding makes the cluster unavailable, and a `warning` makes it degraded. A `notice` does neither. */
export type Severity = 'critical' | 'warning' | 'notice';

export type Verdict = 'healthy' | 'degraded' | 'unavailable';

export interface Finding {
  readonly id: Condition;
  readonly severity: Severity;
  /** The node that has the problem. Absent if it concerns the cluster, or if the node's id is unknown. */
  readonly node?: number | undefined;
  /** What was measured and what to do. It names the node. */
  readonly text: string;
}

export const THRESHOLDS = {
  /** Followers start an election after one second without hearing from the leader. */
  roundTripMs: 100,
  clockOffsetMs: 100,
  clockGapMs: CLOCK_GAP_MAX_MS,
  /** A disk hangs if one write to the Raft log has waited this long. */
  diskStallMs: 3000,
  /** The storage engine gets more time, because a write can wait for a compaction. */
  stateStallMs: 30_000,
  /** A disk is slow from this median sync time. Shared and rotating disks stay below it. */
  syncMs: 25,
  /** A slow disk is a warning at this many times the time of its peers or its usual time, or at `syncAloneMs`. */
  syncRatio: 2,
  syncAloneMs: 50,
  /** The end of a sync waits for the event loop, so a busy CPU explains a sync of this many event loop delays. */
  syncLoopDelays: 2,
  loopDelayMs: 50,
  /** A delayed process was starved if it ran for less than this share of the time in which it had work. */
  starvedShare: 0.6,
  /** The total delay of the event loop, and the total time without a quorum, within `errorWindowMs`. */
  stallMs: 1000,
  noQuorumMs: 8000,
  /** Stalls and elections are a warning if they occur in this many different minutes. One event spans at most two. */
  repeatedMinutes: 3,
  replicationLagMs: 5000,
  lockWaitMs: 30_000,
  /** A session that has been idle for this long is reported after any wait for it. */
  idleBlockerMs: 5000,
  /** An old transaction is only a notice, because a dump or a report may need that long. */
  transactionAgeMs: 5 * 60_000,
  /** The 95th percentile of the last minute that is a notice, and that is a warning. */
  latencyNoticeMs: 250,
  latencyWarningMs: 1000,
  latencyResponses: 50,
  indexMissesPerMinute: 10,
  memoryShare: 0.9,
  connectionShare: 0.9,
  /** Disk space is low if it is below both of these. */
  diskFreeShare: 0.1,
  diskFreeBytes: 5 * 2 ** 30,
  /** A disk is filling if it will be full within this time, and has less than this share free. */
  diskFullInMs: 4 * 3_600_000,
  diskFillingShare: 0.25,
  /** A continuous backup writes every ten seconds, and its job takes about as long to move to another node. */
  backupLagMs: 60_000,
  subscriptionLagMs: 60_000,
  errorWindowMs: 15 * 60_000,
} as const;

interface ErrorCondition {
  readonly id: Condition;
  /** The errors within `errorWindowMs` that are a notice. */
  readonly noticeFrom: number;
  /** The errors that are a warning, as a count and as a share of all responses. Both must be reached. */
  readonly warningFrom?: { readonly count: number; readonly share: number };
  /** Undefined for all classes that no other condition has. */
  readonly classes?: readonly ErrorClass[];
  readonly remedy: string;
}

export const ERROR_CONDITIONS: readonly ErrorCondition[] = [
  {
    id: 'server-errors',
    classes: ['40003', '53', '58', '72', 'XX'],
    noticeFrom: 1,
    warningFrom: { count: 10, share: 0 },
    remedy: "the console's Activity tab lists them, and the logs of the nodes may show the cause",
  },
  {
    id: 'conflicts',
    classes: ['40001', '40P01'],
    noticeFrom: 1,
    warningFrom: { count: 10, share: 0.01 },
    remedy: "the console's Activity tab and pg_stat_conflicts show the tables and statements",
  },
  {
    id: 'timeouts',
    classes: ['57014', '55P03'],
    noticeFrom: 3,
    warningFrom: { count: 10, share: 0.01 },
    remedy: "look for lock waits in the console's Activity tab, and for slow statements",
  },
  {
    id: 'failed-logins',
    classes: ['28', '3D'],
    noticeFrom: 10,
    remedy: 'search the logs of the nodes for "a client is refused"',
  },
  {
    id: 'application-errors',
    noticeFrom: 10,
    remedy: "the console's Activity tab shows the users and databases",
  },
];

export function errorConditionOf(name: ErrorClass): Condition {
  return (
    ERROR_CONDITIONS.find(({ classes }) => classes?.includes(name))?.id ?? 'application-errors'
  );
}

export function verdictOf(findings: readonly Finding[]): Verdict {
  if (findings.some(({ severity }) => severity === 'critical')) return 'unavailable';
  return findings.some(({ severity }) => severity === 'warning') ? 'degraded' : 'healthy';
}

/** Returns a finding about one node. */
export function aboutNode(
  node: number,
  id: Condition,
  text: string,
  severity: Severity = 'warning',
): Finding {
  return { id, severity, node, text: `node ${node}: ${text}` };
}

export function formatDuration(ms: number): string {
  if (ms < 1000) return `${ms < 10 ? Number(ms.toPrecision(1)) : Math.round(ms)} ms`;
  if (ms < 120_000) return `${Number((ms / 1000).toFixed(ms < 10_000 ? 1 : 0))} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${(ms / 3_600_000).toFixed(1)} h`;
}
