/**
 * The change feed: the committed writes to some spans, as whole transactions in commit order.
 *
 * A feed is *resolved* at a timestamp once it has delivered every commit at or below it. Intervals are `(after,
 * resolved]` everywhere, so a resolved timestamp is all that a consumer has to store. It can open a new feed from
 * there at any node. Transactions with the same commit timestamp are delivered as one (FEED-5).
 *
 * Writers never wait for a feed. A consumer that may fall behind by more than `--history` needs a protection
 * (protections.ts).
 */
import type { Key, Span } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';

export interface FeedOptions {
  /** The spans to follow, in key order. They must not overlap. */
  readonly spans: readonly Span[];
  /** The feed begins with the first commit above this timestamp. It never forwards a clock. */
  readonly after: Timestamp;
  /** Whether changes carry the value that they replaced. */
  readonly wantsOld?: boolean;
  /**
   * The large values (value-references.ts) that the changes must have inside their rows: by default all, or only those
   * that the change has stored, or none. In place of any other, a row has either its reference or its content.
   */
  readonly largeValues?: 'all' | 'new' | 'none';
  /** Whether a schema change of a table whose prefix lies in the spans is delivered, as a change of that prefix. */
  readonly wantsFences?: boolean;
  /** Whether the changes of a transaction are ordered by `rankOfChange` first. It needs `wantsOld`. */
  readonly isByRank?: boolean;
  /**
   * A prompt feed delivers a commit within a few round trips, by closing timestamps on demand (FEED-2). Any other feed
   * is about a second behind, and adds almost no messages.
   */
  readonly isPrompt?: boolean;
  /**
   * The least time between two answers of a node to a prompt feed, unless it has a backlog. It adds up to twice that
   * lag.
   */
  readonly paceMs?: number | undefined;
  /** Returns the interval at which a feed that is not prompt pulls. The default is half a second. */
  readonly pollMs?: () => number;
  /** What the feed is for, such as `backup`. Only feeds with a purpose are shown to operators. */
  readonly purpose?: string | undefined;
  /** Closes the feed. A pending `next` then throws `cancelled`. */
  readonly signal: AbortSignal;
}

/** The net change of one key in one transaction. Schema fences are changes only with `wantsFences`. */
export interface FeedChange {
  readonly key: Key;
  /** The commit timestamp. */
  readonly ts: Timestamp;
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined;
  /** The value before the commit. Undefined if there was none, or if the feed was opened without `wantsOld`. */
  readonly old: Uint8Array | undefined;
  /** The commit timestamp of `old`. It is set whenever `old` is. */
  readonly oldTs?: Timestamp | undefined;
}

/**
 * The order in which a consumer can apply a transaction. Changes outside the tables, such as descriptors, are first.
 */
export const RANK = { catalog: 0, delete: 1, update: 2, insert: 3 } as const;

export function rankOfChange(isInTable: boolean, hasValue: boolean, hasOld: boolean): number {
  if (!isInTable) return RANK.catalog;
  if (!hasValue) return RANK.delete;
  return hasOld ? RANK.update : RANK.insert;
}

export interface FeedBatch {
  /**
   * About a megabyte of changes at most, ordered by timestamp, optionally by rank, and by key. Changes above `resolved`
   * belong to one large transaction, which continues in the next batch.
   */
  readonly changes: readonly FeedChange[];
  /** Every commit at or below this timestamp is complete with this batch. It never falls. */
  readonly resolved: Timestamp;
}

export interface KvFeed {
  /**
   * Waits until there are changes or the resolved timestamp has risen. Calls must not overlap. The feed fetches
   * changes only during these calls, and spills those that have to wait to scratch files.
   *
   * It waits through splits, merges, elections and lost quorums. It throws `too_old` if versions that the feed still
   * needs have been collected, `cancelled`, or a `ScratchError`. The feed is unusable after an error.
   */
  next(): Promise<FeedBatch>;
  /** Makes a prompt feed reach `ts` within a few round trips, even without a change. `ts` must be published. */
  resolveSoon(ts: Timestamp): void;
  /** Returns the span that keeps the resolved timestamp from rising, if it has done so for several seconds. */
  stalledAt(): Span | undefined;
  /** Frees the feed's memory and scratch files. */
  close(): void;
}
