/** Plain data types for the planner: its input, a view of the cluster, and its output, the steps to execute. */
import type { NodeId } from '../../../base/ids.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeFacts } from '../range-facts.ts';
import type { SplitLimits } from '../split-decider.ts';

export interface NodeView {
  readonly id: NodeId;
  readonly host: string;
  readonly locality: string | undefined;
  /**
   * A `down` node may come back at any moment. A `dead` node has been unreachable for so long that its replicas are
   * replaced.
   */
  readonly health: 'up' | 'down' | 'dead';
  readonly isLeaving: boolean;
  /** True if the node has been up long enough to be trusted. The required time grows with each failure. */
  readonly isSteady: boolean;
  /** Disk space available for new replicas. */
  readonly roomBytes: number;
}

export interface RangeView {
  readonly descriptor: RangeDescriptor;
  readonly leader: NodeId;
  /** Size and load, or undefined if the range is too new to have been measured. */
  readonly facts: RangeFacts | undefined;
  readonly copies: number;
  readonly preference: readonly string[];
  /**
   * Cooldown state. A `new` range recently changed its leader or replicas, and is only repaired. A `failed` range is
   * backing off after a failed step, and is not even repaired.
   */
  readonly rest: 'none' | 'new' | 'failed';
  /** True if the range has had almost no requests for a long time. */
  readonly isCold: boolean;
  /** True if the range's traffic has lasted long enough for leadership to follow it. */
  readonly isSteadilyUsed: boolean;
  /**
   * True if the range is cold and an automatic split created it. The origin of other ranges is not looked up, because
   * only cold ranges are merged.
   */
  readonly isAutomatic: boolean;
}

export interface ClusterView {
  /** All members of the cluster. A replica on any other node counts as dead. */
  readonly nodes: readonly NodeView[];
  /** The ranges that have a leader, in key order. */
  readonly ranges: readonly RangeView[];
  readonly underWay: readonly Step[];
  readonly limits: SplitLimits;
  readonly mayMerge: boolean;
}

interface StepBase {
  readonly range: RangeView;
  /** Human-readable description of the step and its purpose. */
  readonly why: string;
  /**
   * Set for a merge and for the steps that prepare one. The sizes of these ranges are verified before the step runs.
   */
  readonly merging?: readonly RangeView[];
}

export interface Move extends StepBase {
  readonly kind: 'move';
  readonly voters: readonly NodeId[];
}

export interface Lead extends StepBase {
  readonly kind: 'lead';
  readonly to: NodeId;
}

export interface Merge extends StepBase {
  readonly kind: 'merge';
  readonly right: RangeView;
}

export type Step = Move | Lead | Merge;

/** Returns the ranges that a step occupies. No other step may use them at the same time. */
export function rangesOf(step: Step): readonly RangeView[] {
  return step.kind === 'merge' ? [step.range, step.right] : [step.range];
}

/** Returns true if the node is neither leaving nor dead, so that its replicas count toward the replication factor. */
export function isStaying(node: NodeView | undefined): boolean {
  return node !== undefined && !node.isLeaving && node.health !== 'dead';
}

/**
 * Returns true if the node has space for a new replica of `bytes`. The snapshot is staged before it is installed, so it
 * needs twice that size.
 */
export function hasDiskSpace(node: NodeView, bytes: number): boolean {
  return node.roomBytes > 2 * bytes;
}
