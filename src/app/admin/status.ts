/** The response types of `GET /status`. They are plain JSON values and contain no user data. */
import type { ErrorCounts } from '../../../base/error-classes.ts';
import type { Blocker, OpenTransactions } from '../../../base/open-transactions.ts';
import type { SubscriptionStatus } from '../../../base/subscription-status.ts';

export interface RangeStatus {
  readonly rangeId: number;
  readonly generation: number;
  /**
   * The range's bounds in hexadecimal, with column values removed. Several ranges of one index may therefore show the
   * same bounds.
   */
  readonly start: string;
  readonly end: string;
  /** Node ids of the voters. */
  readonly voters: readonly number[];
  readonly isLeader: boolean;
  readonly term: number;
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly lastIndex: number;
  /**
   * The placement change in progress, or the reason why none is possible. The leader reports it, or every replica if
   * the range has no majority.
   */
  readonly why?: string | undefined;
}

export interface NodeStatus {
  readonly nodeId: number;
  readonly clusterId: string;
  /** The node's release, and the oldest release that a member may run. */
  readonly version: number;
  readonly clusterVersion: number;
  /** The name of the release, such as `0.9.0`. */
  readonly packageVersion: string;
  /** The oldest release that can open the node's directory. */
  readonly storedFormat: number;
  /** The value of `--auto-finalize`. */
  readonly autoFinalize: boolean;
  /** True from the end of the node's startup on. */
  readonly hasStarted: boolean;
  /** True if the node can serve a new SQL client now. Otherwise `whyNotReady` has the reason, as a sentence. */
  readonly isReady: boolean;
  readonly whyNotReady?: string | undefined;
  /** A sentence that explains why the node is not a voting member yet, or absent if it is one. */
  readonly waitsFor: string | undefined;
  /** Problems that need an operator's attention, one sentence each. */
  readonly warnings: readonly string[];
  /** Earliest expiry time of the node's certificates in Unix milliseconds, or absent if it has none. */
  readonly certificatesExpireMs: number | undefined;
  /** The host name or address by which the other nodes know this node. */
  readonly host: string;
  /** The configured locality, such as `region=eu,zone=a`, or absent if none is set. */
  readonly locality: string | undefined;
  readonly peers: readonly PeerStatus[];
  readonly sqlPort: number;
  /** Absent if the node does not serve etcd's API. */
  readonly etcdPort?: number | undefined;
  readonly clientCount: number;
  readonly clientsMax: number;
  readonly uptimeMs: number;
  readonly rssBytes: number;
  readonly memory: MemoryStatus;
  readonly disk: DiskSpace;
  /** The path of the data directory. */
  readonly dataDir?: string | undefined;
  /**
   * The V8 garbage collection pauses that were longer than every later pause, oldest first. To find the longest pause
   * since an earlier reading, take the first one that ended after that reading's `uptimeMs`.
   */
  readonly gcLongest: readonly GcPause[];
  readonly ranges: readonly RangeStatus[];
  /** The backup jobs of the whole cluster. Absent until the node has read them. */
  readonly backups?: readonly BackupStatus[] | undefined;
  /** The subscriptions that this node runs, and all that are stopped. */
  readonly subscriptions?: readonly SubscriptionStatus[] | undefined;
  /** The transactions and lock waits of this node's clients. */
  readonly transactions?: OpenTransactions | undefined;
  /** The open transactions for which requests have recently waited, in the ranges that this node leads. */
  readonly blockers?: readonly Blocker[] | undefined;
  /** Counters since the process started. The manual describes each one. */
  readonly counters: Readonly<Record<string, number>>;
  /** The counts in each bucket of `BUCKET_BOUNDS_MS` since the process started. */
  readonly histograms: {
    readonly responses: readonly number[];
    readonly syncs: readonly number[];
  };
  /** The errors sent to SQL clients since the process started. */
  readonly errors: ErrorCounts;
  /** The lag of each node's replicas in the ranges that this node leads. */
  readonly replicationLag: readonly ReplicationLag[];
  /** A summary of the node's metrics history. */
  readonly recent?: RecentStatus;
}

export interface ReplicationLag {
  readonly nodeId: number;
  /** Committed entries that are not in the node's durable log. */
  readonly entries: number;
  /** The age of the oldest of these entries. */
  readonly ms: number;
}

/** A value is absent if the node has too few measurements for it. */
export interface RecentStatus {
  /** The histogram of response times in the last minute. */
  readonly responseTimes: readonly number[];
  /** The responses and errors sent to SQL clients in the last 15 minutes. */
  readonly responses: number;
  readonly errors: ErrorCounts;
  /** Executions that lacked an index in the last minute. */
  readonly indexMisses?: number | undefined;
  /** Rates in the last 15 seconds. */
  readonly statementsPerSecond?: number | undefined;
  readonly cpuCores?: number | undefined;
  /** The median time of the latest syncs of the Raft log, and of those in the last day. */
  readonly syncMs?: number | undefined;
  readonly usualSyncMs?: number | undefined;
  /** The event loop delay at the time of the latest syncs. */
  readonly syncLoopDelayMs?: number | undefined;
  /** The typical event loop delay in the last minute. */
  readonly loopDelayMs?: number | undefined;
  /** When the disk will be full, if it keeps filling as in the last hour. */
  readonly diskFullInMs?: number | undefined;
  readonly incidents: Incidents;
}

/** Each list has a value for each of the last 15 minutes, newest first, without the zeros at its end. */
export interface Incidents {
  /** Errors 58000 sent to SQL clients. */
  readonly unavailable: readonly number[];
  /** The time for which one of the node's ranges had no quorum. */
  readonly noQuorumMs: readonly number[];
  /** Elections that the node won after the loss of a leader. */
  readonly elections: readonly number[];
  /**
   * The event loop's delay in stalls and overload, while the process got too little CPU time and while it had enough.
   */
  readonly starvedMs: readonly number[];
  readonly overloadedMs: readonly number[];
}

/** A backup job, without its error, which only superusers may see. */
export interface BackupStatus {
  readonly location: string;
  readonly kind: 'full' | 'incremental' | 'continuous' | 'restore';
  readonly state: 'waiting' | 'running' | 'retrying' | 'done' | 'failed';
  /** The newest backup is damaged, or expired files could not be removed. */
  readonly problem?: 'damaged' | 'retention' | undefined;
  /** The age of the newest restorable point. Absent if there is none. */
  readonly restorableAgeMs?: number | undefined;
  /** The age of the resolved timestamp of the job's feed. Absent unless the job is reading its feed. */
  readonly feedLagMs?: number | undefined;
}

export interface PeerStatus {
  readonly nodeId: number;
  readonly host: string;
  readonly isUp: boolean;
  /** The node that relays the frames to the peer while their direct link is broken. */
  readonly via?: number | undefined;
  readonly locality?: string | undefined;
  /** Round-trip time from the last completed measurement, which an earlier status request may have started. */
  readonly roundTripMs?: number | undefined;
  /** How far the peer's wall clock is ahead of this node's. */
  readonly clockAheadMs?: number | undefined;
}

export interface GcPause {
  /** End of the pause, on the same clock as `uptimeMs`. */
  readonly endedMs: number;
  readonly ms: number;
}

/** The node's memory budget, how it is divided, and the current heap usage. */
export interface MemoryStatus {
  readonly budgetBytes: number;
  /** Bytes for each share of the budget, keyed by the field names of `MemoryShares`. */
  readonly shares: Readonly<Record<string, number>>;
  readonly heapUsedBytes: number;
  /** The heap size at which V8 aborts the process. */
  readonly heapLimitBytes: number;
  /** Memory of buffers outside the V8 heap. */
  readonly externalBytes: number;
}

/** Space on the file system that holds the data directory. */
export interface DiskSpace {
  /** Free space available to unprivileged users. */
  readonly freeBytes: number;
  readonly sizeBytes: number;
  /** Set if the file system has more free blocks than `freeBytes`. */
  readonly limitedBy?: 'inodes' | 'quota' | undefined;
}

/** The status fields about network security. */
export type NetworkStatus = Pick<NodeStatus, 'warnings' | 'certificatesExpireMs'>;

/** Resource usage of the process, sampled on request. */
export interface ProcessUsage {
  readonly uptimeMs: number;
  readonly gcLongest: readonly GcPause[];
  readonly rssBytes: number;
  readonly heapUsedBytes: number;
  readonly heapLimitBytes: number;
  readonly externalBytes: number;
  readonly disk: DiskSpace;
  readonly dataDir?: string;
  readonly counters: Readonly<Record<string, number>>;
}

/** Why the main thread of a process does not run, according to the kernel. */
export interface Blockage {
  readonly kind: 'disk' | 'stopped';
  readonly pid: number;
  readonly file?: string | undefined;
}

export interface QueriedNode {
  /** Known only for a frozen node on this host. */
  readonly blockage?: Blockage | undefined;
  /** True if the node's port accepted a connection, but the process did not answer in time. */
  readonly isFrozen?: boolean;
  /** The data directory of a frozen node, if the command was given it. */
  readonly dataDir?: string | undefined;
  /** The node's HTTP address, such as `10.0.0.1:7480`, or another name for it. */
  readonly address: string;
  /** The node's id, if it is known without a status. */
  readonly nodeId?: number | undefined;
  readonly status?: NodeStatus;
  /** The reason why there is no status, such as `does not answer`. */
  readonly problem?: string;
}

/** The problem that is reported for a node whose HTTP port gives no response. */
export const NO_RESPONSE = 'does not answer';

/** What the demo's console answers to a request for an endpoint of a node. */
export const CONSOLE_PORT_TEXT =
  "this is the port of the demo's console: use the HTTP port of a node, which --http-port sets (7480 by default)";
