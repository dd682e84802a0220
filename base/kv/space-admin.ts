/** The interface through which the SQL layer reclaims disk space on all nodes. */
import type { NodeId, RangeId } from '../ids.ts';
import type { Key, Span } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';
import type { KeptHistory } from './feed-status.ts';

/** Keys that are never written again, and that no snapshot at or above `ts` reads. */
export interface DroppedSpan extends Span {
  readonly ts: Timestamp;
}

export interface PurgeProgress {
  /** For each span, whether all nodes that answered have removed it. */
  readonly isRemoved: readonly boolean[];
  /** The members that did not answer. */
  readonly silent: readonly NodeId[];
}

/** A row of one replica that lacks a large value, or has one that it does not reference. */
export interface LargeValueFault {
  readonly rangeId: RangeId;
  readonly key: Key;
  readonly fault: 'missing' | 'orphaned';
}

export interface CheckedNode {
  readonly nodeId: NodeId;
  /** At most 100. Undefined if the node did not answer. */
  readonly faults: readonly LargeValueFault[] | undefined;
}

export interface SpaceAdmin {
  /**
   * Asks every node to remove the spans as soon as no snapshot below their timestamps is allowed. Does not wait for that.
   * The spans replace those of the previous call, so the caller repeats the ones that are not removed yet.
   */
  purge(spans: readonly DroppedSpan[]): Promise<PurgeProgress>;
  /**
   * Resolves when the live nodes have freed the data that no snapshot can read any more. Compaction is forced within
   * `spans`, or everywhere if `spans` is undefined. Elsewhere it runs only if it is worth the cost. Throws `cancelled`.
   */
  vacuum(spans: readonly Span[] | undefined, signal: AbortSignal): Promise<void>;
  /** Makes every node read all its rows and large values. Throws `cancelled`. */
  checkLargeValues(signal: AbortSignal): Promise<readonly CheckedNode[]>;
  /** Returns the protections of all keys as this node knows them, about a second behind. */
  keptHistory(): readonly KeptHistory[];
}
