/** The interface of a simulated consumer of feeds, which checks what it receives. */
import type { Span } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import type { NodeVisit } from './node-visit.ts';

export interface Delivery {
  readonly resolved: Timestamp;
  /** The commit timestamp of the batch's last change, if it has any. */
  readonly newest: Timestamp | undefined;
}

export interface Consumer {
  /** The keys for which its resolved timestamps hold. */
  readonly spans: readonly Span[];
  /** Opens a feed that ends with the visit. Returns a function that receives and checks the next batch. */
  open(visit: NodeVisit, after: Timestamp, isPrompt: boolean): Promise<() => Promise<Delivery>>;
}
