/** What `ClusterAdmin.measure` reports about a span: its live rows, their size, and the ranges that hold them. */
import type { NodeId, RangeId } from './ids.ts';

export interface LiveSize {
  readonly rows: number;
  /** The keys and values of those rows in one replica, before compression and without old versions. */
  readonly bytes: number;
  /** False if the numbers come from a sample, or may miss recent writes. */
  readonly isExact: boolean;
}

export interface SpanMeasure {
  /**
   * `pending` means that a leader ran out of time, and that asking again makes progress. `unavailable` means that a
   * range has no leader, or that its leader did not answer.
   */
  readonly size: LiveSize | 'pending' | 'unavailable';
  /** The ranges whose leaders have answered. */
  readonly ranges: readonly { readonly id: RangeId; readonly leader: NodeId }[];
}

export const NO_LIVE_ROWS: LiveSize = { rows: 0, bytes: 0, isExact: true };

/** Adds two sizes. The sum is unknown if either is. */
export function addSizes(a: SpanMeasure['size'], b: SpanMeasure['size']): SpanMeasure['size'] {
  if (a === 'pending' || b === 'pending') return 'pending';
  if (a === 'unavailable' || b === 'unavailable') return 'unavailable';
  return { rows: a.rows + b.rows, bytes: a.bytes + b.bytes, isExact: a.isExact && b.isExact };
}
