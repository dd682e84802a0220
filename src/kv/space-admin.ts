/** What SQL asks of the nodes to get disk space back. */
import type { Span } from '../base/span.ts';
import type { Timestamp } from '../base/timestamp.ts';

/** Keys that are never written again, and that no snapshot at or above `ts` reads. */
export interface DroppedSpan extends Span {
  readonly ts: Timestamp;
}

export interface SpaceAdmin {
  /**
   * Asks every node to remove the spans as soon as no snapshot below their timestamps is allowed. Does not wait for that.
   * Tells for each span whether all nodes have removed it; the caller asks again about the others.
   */
  purge(spans: readonly DroppedSpan[]): Promise<readonly boolean[]>;
  /** Resolves when the nodes that are up have freed what nobody may read any more. Throws `cancelled`. */
  vacuum(signal: AbortSignal): Promise<void>;
}
