/** The cluster as the planner sees it, and the steps that it may ask for. Plain values. */
import type { NodeId } from '../../../src/base/ids.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeFacts } from '../range-facts.ts';
import type { SplitLimits } from '../split-watch.ts';

export interface NodeView {
  readonly id: NodeId;
  readonly host: string;
  readonly locality: string | undefined;
  /** `down`: it may be back any moment; `dead`: it has been waited for long enough. */
  readonly health: 'up' | 'down' | 'dead';
  readonly isLeaving: boolean;
  /** It has been up for a while, the longer the more often it has fallen over. */
  readonly isSteady: boolean;
  /** What its disk can take. */
  readonly roomBytes: number;
}

export interface RangeView {
  readonly descriptor: RangeDescriptor;
  readonly leader: NodeId;
  /** Undefined: it is too new. */
  readonly facts: RangeFacts | undefined;
  readonly copies: number;
  readonly preference: readonly string[];
  /** `new`: it has just got its leader or its replicas, and is only repaired; `failed`: not even that, for now. */
  readonly rest: 'none' | 'new' | 'failed';
  /** It has had next to no requests for long. */
  readonly isCold: boolean;
  /** It was split off unasked. */
  readonly isAutomatic: boolean;
}

export interface ClusterView {
  /** The roster. Whoever else is named by a range is dead. */
  readonly nodes: readonly NodeView[];
  /** Those that have a leader, in the order of their keys. */
  readonly ranges: readonly RangeView[];
  readonly underWay: readonly Step[];
  readonly limits: SplitLimits;
  readonly mayMerge: boolean;
}

interface StepOf {
  readonly range: RangeView;
  /** For people: what is done, and what for. */
  readonly why: string;
  /** Of a merge, and of a step towards one: the two ranges, whose rows are counted first. */
  readonly merging?: readonly RangeView[];
}

export interface Move extends StepOf {
  readonly kind: 'move';
  readonly voters: readonly NodeId[];
}

export interface Lead extends StepOf {
  readonly kind: 'lead';
  readonly to: NodeId;
}

export interface Merge extends StepOf {
  readonly kind: 'merge';
  readonly right: RangeView;
}

export type Step = Move | Lead | Merge;

/** The ranges that a step keeps from others. */
export function rangesOf(step: Step): readonly RangeView[] {
  return step.kind === 'merge' ? [step.range, step.right] : [step.range];
}

/** It is neither leaving nor dead: its replicas count as copies. */
export function isStaying(node: NodeView | undefined): boolean {
  return node !== undefined && !node.isLeaving && node.health !== 'dead';
}

/** For a new replica of so many bytes, which is staged before it is installed. */
export function hasRoom(node: NodeView, bytes: number): boolean {
  return node.roomBytes > 2 * bytes;
}
