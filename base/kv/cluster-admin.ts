/**
 * The interface through which SQL administers the cluster: membership, the replication factor, and the status of nodes
 * and ranges.
 */
import type { Span } from '../span.ts';
import type { NodeInfo, RangeInfo } from './kv-client.ts';
import type { LiveSize, SpanMeasure } from '../span-measure.ts';

export interface NodeOverview extends NodeInfo {
  /** `HOST:PORT` at which other nodes connect to this one. */
  readonly address: string;
  readonly state: 'active' | 'leaving' | 'dead';
  /** Number of ranges that list this node as a replica. */
  readonly replicas: number;
  readonly leaders: number;
}

/**
 * Status of a range, or of a span of keys that no live node has. For such a span, the range id, generation and replicas
 * are unknown.
 */
export interface RangeOverview
  extends Span, Partial<Pick<RangeInfo, 'rangeId' | 'generation' | 'replicas'>> {
  readonly leader: RangeInfo['leader'];
  /** Undefined if the range has no leader to report its size. */
  readonly sizeBytes: number | undefined;
  /**
   * The operation in progress on the range, or the reason why it is blocked. Undefined if the range needs no action.
   */
  readonly why: string | undefined;
}

/**
 * Changes to the membership record. Each method resolves once the change is committed, and replicas move afterwards in
 * the background. The methods throw `MembershipError` or `KvError`.
 */
export interface MembershipChanges {
  /**
   * Starts removing a node. With `isReplaced`, this is allowed even if too few nodes would remain: its replicas then
   * wait for a new node to join.
   */
  decommission(id: number, options: { readonly isReplaced: boolean }): Promise<void>;
  recommission(id: number): Promise<void>;
  setCopies(copies: number): Promise<void>;
  /** Raises the cluster version to this release. Every member must be up and run it. */
  finalizeUpgrade(): Promise<void>;
}

export interface ClusterAdmin {
  readonly membership: MembershipChanges;
  showNodes(): Promise<readonly NodeOverview[]>;
  /** Lists the bounds of all ranges in key order, as the nodes that answer know them. It takes one round trip. */
  rangeBounds(): Promise<readonly (Span & Pick<RangeInfo, 'rangeId'>)[]>;
  /** Lists the ranges that overlap `span`, including those that have lost their quorum. */
  showRanges(span: Span, signal: AbortSignal): Promise<readonly RangeOverview[]>;
  /** Returns how many bytes a bulk load may write into `span` before it splits ranges ahead of itself. */
  unsplitLoadBytes(span: Span): number;
  /** Asks the leaders for the live rows in each span. It takes a bounded time, however large the spans are. */
  measure(spans: readonly Span[]): Promise<readonly SpanMeasure[]>;
  /** Like `measure`, but waits for pending measurements. A size is undefined if it stays unavailable. */
  liveSizes(
    spans: readonly Span[],
    signal: AbortSignal,
  ): Promise<readonly (LiveSize | undefined)[]>;
}
