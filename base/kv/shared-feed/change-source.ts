/** The feeds that a `SharedFeed` can share, and what it needs to open them. */
import type { MaybePromise } from '../../maybe-promise.ts';
import { spanContains, type Key, type Span } from '../../span.ts';
import type { Timestamp } from '../../timestamp.ts';

export interface KeyedChange {
  readonly key: Key;
  readonly ts: Timestamp;
  /** True for a change that every subscriber gets, whatever its span. */
  readonly isForAll?: boolean;
}

export function concerns(change: KeyedChange, span: Span): boolean {
  return change.isForAll === true || spanContains(span, change.key);
}

/** Like `FeedBatch`: changes above `resolved` belong to one large transaction, which continues in the next batch. */
export interface ChangeBatch<C> {
  readonly changes: readonly C[];
  readonly resolved: Timestamp;
}

/** A feed. Any two feeds must deliver the changes of a transaction in the same order. */
export interface ChangeSource<C> {
  next(): Promise<ChangeBatch<C>>;
  close(): void;
}

export interface Timer {
  cancel(): void;
}

export interface SourcePorts<C> {
  readonly scheduler: { after(delayMs: number, fn: () => void): Timer };
  /** Opens a feed that `signal` cancels. If `span` is given, the feed may leave out the changes outside it. */
  open(after: Timestamp, signal: AbortSignal, span?: Span): MaybePromise<ChangeSource<C>>;
  sizeOf(change: C): number;
  /** The size of the buffer of recent changes. */
  readonly bufferBytes: number;
}

/** How long a feed stays open while it is not used. */
export const LINGER_MS = 10_000;
