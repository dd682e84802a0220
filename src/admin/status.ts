/** What a node says of itself: the body of `GET /status`. Plain values; keys and numbers, no user data. */
export interface RangeStatus {
  readonly rangeId: number;
  readonly generation: number;
  /** Hexadecimal, without the values of columns: several ranges of an index show the same bounds. */
  readonly start: string;
  readonly end: string;
  /** Absent where a node of an older version speaks: then all nodes are. */
  readonly voters?: readonly number[];
  readonly isLeader: boolean;
  readonly term: number;
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly lastIndex: number;
  /** What is being done with it, or why nothing can be: said by its leader, or by all where it has no majority. */
  readonly why?: string | undefined;
}

export interface NodeStatus {
  readonly nodeId: number;
  readonly clusterId: string;
  /** Every range of the node has a leader that this node has heard of, and SQL clients are let in. */
  readonly isReady: boolean;
  /** Why the node has no say in the cluster's decisions, in a sentence; absent when it has. */
  readonly waitsFor: string | undefined;
  /** What an operator should see to, a sentence each. */
  readonly warnings: readonly string[];
  /** Unix milliseconds: when the first of the node's certificates ends; absent when it has none. */
  readonly certificatesExpireMs: number | undefined;
  /** Under which the others know it. */
  readonly host: string;
  /** `region=eu,zone=a`; absent when nobody has said where it is. */
  readonly locality: string | undefined;
  readonly peers: readonly PeerStatus[];
  readonly sqlPort: number;
  readonly clientCount: number;
  /** How many there may be. */
  readonly clientsMax: number;
  /** Of the process, milliseconds. */
  readonly uptimeMs: number;
  readonly rssBytes: number;
  readonly memory: MemoryStatus;
  readonly disk: DiskSpace;
  /**
   * Garbage collections that were longer than all later ones, oldest first. The longest since a reader's last look is the
   * first that ended after the `uptimeMs` it saw then.
   */
  readonly gcLongest: readonly GcPause[];
  readonly ranges: readonly RangeStatus[];
  /** Since the start of the process; docs/operations.md has them one by one. */
  readonly counters: Readonly<Record<string, number>>;
}

export interface PeerStatus {
  readonly nodeId: number;
  readonly host: string;
  readonly isUp: boolean;
  readonly locality?: string | undefined;
  /** As measured at the reading before this one. */
  readonly roundTripMs?: number | undefined;
  /** Of its wall clock before this node's. */
  readonly clockAheadMs?: number | undefined;
}

export interface GcPause {
  /** In milliseconds of `uptimeMs`. */
  readonly endedMs: number;
  readonly ms: number;
}

/** How the node's memory is divided, and what of it the heap takes. */
export interface MemoryStatus {
  readonly budgetBytes: number;
  /** By the names of `MemoryShares`. */
  readonly shares: Readonly<Record<string, number>>;
  readonly heapUsedBytes: number;
  /** V8 ends the process beyond it. */
  readonly heapLimitBytes: number;
  /** Buffers outside of the heap. */
  readonly externalBytes: number;
}

/** Of the file system that the data is on. */
export interface DiskSpace {
  /** For who is no superuser of the machine. */
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

/** How the node is protected on the network. */
export type NetworkStatus = Pick<NodeStatus, 'warnings' | 'certificatesExpireMs'>;

/** What the process has used: read when it is asked for. */
export interface ProcessUsage {
  readonly uptimeMs: number;
  readonly gcLongest: readonly GcPause[];
  readonly rssBytes: number;
  readonly heapUsedBytes: number;
  readonly heapLimitBytes: number;
  readonly externalBytes: number;
  readonly disk: DiskSpace;
  readonly counters: Readonly<Record<string, number>>;
}
