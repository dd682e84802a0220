/** The messages that find, move and describe ranges. Those of the survey are in `survey.ts`. */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import type { LiveSize } from '../../../base/span-measure.ts';
import type { Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { RangeDescriptor } from '../range-descriptor.ts';
import type { LogPosition } from '../replies.ts';

/** One replica's report of a range: its applied state, and the leader that it knows. */
export interface LocatedReplica {
  readonly descriptor: RangeDescriptor;
  readonly applied: LogPosition;
  readonly leader: NodeId | undefined;
  /**
   * The log position of the split entry that created the range. Set only until the range applies an entry of its own
   * (RANGE-6).
   */
  readonly origin: LogPosition | undefined;
}

export type ChangeRequest =
  | { readonly kind: 'move'; readonly range: RangeDescriptor; readonly voters: readonly NodeId[] }
  | { readonly kind: 'merge'; readonly range: RangeDescriptor; readonly right: RangeDescriptor }
  | { readonly kind: 'thaw'; readonly range: RangeDescriptor; readonly merge: Timestamp };

export interface MeasureRequest {
  readonly spans: readonly Span[];
  /**
   * Set by a caller that would rather ask again than get outdated numbers. It is the time since the caller first asked.
   */
  readonly waitedMs?: number | undefined;
}

/** The part of a requested span that lies in one range. */
export interface MeasuredPart extends Span {
  /** The span's position in the request. */
  readonly spanNumber: number;
  readonly range: RangeId;
  /** Absent if the leader has not measured the part yet. */
  readonly size?: LiveSize | undefined;
}

export interface LeaderTransfer {
  readonly range: RangeId;
  readonly to: NodeId;
}

/**
 * An undefined `span` requests all replicas. Otherwise the request is for replicas in the span that have a problem or
 * activity to report.
 */
export type ReportRequest = { readonly span: Span | undefined };

/** A node's status report for one of its replicas. */
export interface ReplicaReport {
  readonly descriptor: RangeDescriptor;
  readonly leader: NodeId | undefined;
  readonly isLedHere: boolean;
  readonly hasMajority: boolean;
  /** True if the range is under-replicated. Set by the leader, or by every replica if the range has no majority. */
  readonly isShort: boolean;
  readonly why: string | undefined;
}

/** One node's round-trip time to each of its peers. */
export type DistanceReport = readonly (readonly [peer: NodeId, ms: number])[];

export interface SpaceReport {
  readonly roomBytes: number;
  readonly reserveBytes: number;
  /** True if a checkpoint or compaction is about to free space. Commits then wait instead of failing. */
  readonly isFreeing: boolean;
  /** True if the node takes no entries of the ranges that can commit without it. */
  readonly isFull: boolean;
  /** True if the node has no space even for the entries of the ranges that need it. Absent before version 9. */
  readonly isExhausted?: boolean;
}
