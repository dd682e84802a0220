/**
 * A cluster snapshot: the state of a cluster at one instant, as plain JSON. The console and the simulator's replay page
 * draw it. This file has only types and no imports, because the browser code uses it too. A snapshot contains numbers
 * and table names, but no row data, keys or SQL text.
 *
 * Each node builds its own report (`NodeReporter`), `mergeReports` merges the reports, and `describeSnapshot` describes the
 * result.
 */

export interface ClusterSnapshot {
  /** The node that collected the reports. Absent if an outside observer did: the demo process or the simulator. */
  readonly seenFrom?: number | undefined;
  /** When the reports were merged, on the collector's monotonic clock. */
  readonly atMs: number;
  /** All members, ordered by id. */
  readonly nodes: readonly NodeDetail[];
  /**
   * Links cut by fault injection, which only the demo and the simulator know. The connectivity that nodes observe is in
   * `hears`.
   */
  readonly cuts: readonly Link[];
  /** The delay of each message in slow motion, or 0 if slow motion is off. */
  readonly delayMs: number;
  /** The first 2,000 ranges at most, in key order. `rangeCount` is the total. */
  readonly ranges: readonly RangeBrief[];
  readonly rangeCount: number;
  /** The few ranges selected for detail, in key order. */
  readonly details: readonly RangeDetail[];
  /** A sample of the Raft messages that the selected ranges sent in the last two seconds, oldest first. */
  readonly messages: readonly MessageDetail[];
  /** Transactions that hold or wait for a lock, or have a prepare record in some log. At most 100, oldest first. */
  readonly transactions: readonly TxnDetail[];
  /** Descriptions of what is happening, the most important first. Never empty for a live cluster. */
  readonly sentences: readonly EventDescription[];
}

/** A network link between two nodes, in both directions. The lower node id comes first. */
export type Link = readonly [number, number];

/** `unknown` means that the node does not respond and the cause is not known. */
export type NodeState = 'up' | 'paused' | 'down' | 'unknown';

export interface NodeDetail {
  readonly id: number;
  readonly state: NodeState;
  /** True if the node can serve SQL now. */
  readonly isReady: boolean;
  /** A sentence that explains what the node is waiting for, such as the reason why it is not ready. */
  readonly waitsFor?: string | undefined;
  /** The peers that this node reaches without a relay. Empty unless the node is up. */
  readonly hears: readonly number[];
  /** The known offset of the node's wall clock: positive if it is ahead, negative if it is behind. */
  readonly clockOffsetMs: number;
  /** The injected delay for each sync of the node's log. */
  readonly diskDelayMs: number;
  readonly replicaCount: number;
  readonly leaderCount: number;
}

export interface RangeBrief {
  readonly id: number;
  /**
   * What the range holds, such as `system and 12 tables` or `shop.orders and 3 more`. Until the catalog has been read,
   * it is `system` or of the form `table 104`.
   */
  readonly name: string;
  readonly voters: readonly number[];
  /** The responding node that claims leadership in the highest term. */
  readonly leader?: number | undefined;
  readonly term: number;
  readonly commitIndex: number;
  /** The highest log index on any replica. If it exceeds `commitIndex`, some entries are written but not committed. */
  readonly lastIndex: number;
  /** True if the range is quiescent: it is idle and sends no heartbeats of its own. */
  readonly isQuiet: boolean;
}

export interface RangeDetail {
  readonly id: number;
  readonly name: string;
  readonly voters: readonly number[];
  /** The replicas, ordered by node. For a node that is paused or down, this is its last known state, if any. */
  readonly replicas: readonly ReplicaDetail[];
}

export type Role = 'leader' | 'follower' | 'precandidate' | 'candidate' | 'learner';

export interface ReplicaDetail {
  readonly node: number;
  readonly role: Role;
  readonly term: number;
  /** The node that this replica voted for in the current term. */
  readonly vote?: number | undefined;
  /** The node that this replica believes to be the leader. */
  readonly leader?: number | undefined;
  /** The remaining time of the leader's lease, during which it may serve reads locally. 0 without a lease. */
  readonly leaseMs: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly isQuiet: boolean;
  /** The last 12 log entries at most, oldest first. Entries up to `commitIndex` are committed. */
  readonly log: readonly EntryDetail[];
}

export interface EntryDetail {
  readonly index: number;
  readonly term: number;
  /**
   * A label such as `commit`, `vote`, `decision: commit` or `new leader`. It is `entry` if the entry is no longer in
   * memory.
   */
  readonly words: string;
}

export type MessageKind =
  | 'prevote'
  | 'prevoteReply'
  | 'vote'
  | 'voteReply'
  | 'append'
  | 'appendReply'
  | 'heartbeat'
  | 'heartbeatReply'
  | 'timeoutNow';

export interface MessageDetail {
  /** Identifies the message across snapshots. */
  readonly id: string;
  readonly range: number;
  readonly from: number;
  readonly to: number;
  readonly kind: MessageKind;
  readonly term: number;
  /** A summary such as `entries 7 to 9`, `ack 9`, `yes` or `no`. May be empty. */
  readonly words: string;
  /** Time since the message was sent. The message is still in flight while this is below the snapshot's `delayMs`. */
  readonly ageMs: number;
  /** True if the message's link is cut or its receiver is down. */
  readonly isLost: boolean;
}

export interface TxnDetail {
  /** A short id that identifies the transaction across snapshots. */
  readonly id: string;
  /** The node to which the transaction's client is connected. */
  readonly gateway?: number | undefined;
  readonly ranges: readonly TxnInRange[];
  /** Ids of the transactions that block this one. */
  readonly waitsFor: readonly string[];
}

export interface TxnInRange {
  readonly range: number;
  /** The number of locks that the transaction holds in this range. */
  readonly locks: number;
  readonly isWaiting: boolean;
  /** The state of the transaction's prepare record (its two-phase commit vote) in the range's log. */
  readonly vote: 'none' | 'written' | 'committed';
}

export interface EventDescription {
  readonly level: 'fine' | 'note' | 'trouble';
  readonly text: string;
  /** The nodes that the text is about. */
  readonly nodes: readonly number[];
}

/** The ids of up to 8 ranges to show in detail. An empty list selects the first four ranges. */
export type RangeSelection = readonly number[];

/** One node's report of its local state, from which the cluster snapshot is built. */
export interface NodeReport {
  readonly id: number;
  readonly members: readonly number[];
  readonly isReady: boolean;
  readonly waitsFor?: string | undefined;
  readonly hears: readonly number[];
  /** The node's wall clock when it built the report. */
  readonly wallMs: number;
  readonly replicaCount: number;
  /** The node's first replicas in key order, plus those of the selected ranges. */
  readonly ranges: readonly ReplicaBrief[];
  readonly replicas: readonly (ReplicaDetail & { readonly range: number })[];
  /** The Raft messages that this node has sent recently. */
  readonly messages: readonly Omit<MessageDetail, 'isLost'>[];
  readonly transactions: readonly TxnAtReplica[];
}

export interface TxnAtReplica extends Omit<TxnDetail, 'ranges'>, Omit<TxnInRange, 'isWaiting'> {
  /** The timestamp at which the transaction began. */
  readonly begunAt: number;
}

export interface ReplicaBrief extends Omit<RangeBrief, 'leader' | 'name'> {
  /** The id of the table that contains the range's start key, or 0 for system keys. */
  readonly table: number;
  /** The range's name, if the node has it cached. */
  readonly name?: string | undefined;
  /** The range's start key. It is used only for sorting and is left out of the cluster snapshot. */
  readonly start: string;
  readonly isLeader: boolean;
}

/** The injected faults. Only the demo process or the simulator that injected them knows them. */
export interface Faults {
  readonly cuts: readonly Link[];
  readonly paused: readonly number[];
  readonly down: readonly number[];
  /** Wall clock offsets, keyed by node id. */
  readonly clockOffsetsMs: Readonly<Record<number, number>>;
  readonly diskDelaysMs: Readonly<Record<number, number>>;
  readonly delayMs: number;
}
