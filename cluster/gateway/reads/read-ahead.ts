/**
 * Read-ahead for scans over many small ranges. The next ranges are requested early, so that their leaders work in
 * parallel. The window doubles with each range that fits in one batch, and closes at a range that does not. So short
 * scans waste no requests, and a large range is read only as fast as its rows are consumed.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import type { Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The maximum number of read-ahead requests. Each buffers at most one batch. */
const AHEAD_MAX = threshold('read-ahead.AHEAD_MAX', 16, 1);

interface Prefetch {
  readonly span: Span;
  readonly reply: MaybePromise<RangeReply>;
}

interface ScanAhead {
  /** Returns the next span, or undefined at the end of the scan. */
  readonly partAfter: (span: Span) => Span | undefined;
  readonly send: (span: Span) => MaybePromise<RangeReply>;
  /** Reserves the memory for this many replies in all. */
  readonly hasRoomFor: (batches: number) => boolean;
}

export class ReadAhead {
  #prefetches: Prefetch[] = [];
  /** The snapshot timestamp of the requests in `#prefetches`. */
  #ts: Timestamp | undefined;
  #width = 0;

  /** Doubles the read-ahead window if a range fit in one batch, and otherwise resets it to 0. */
  note(isWhole: boolean): void {
    this.#width = isWhole ? Math.min(AHEAD_MAX.value, Math.max(1, 2 * this.#width)) : 0;
  }

  /** Returns the reply for exactly this span if it is the next one that was read ahead, and otherwise undefined. */
  take(span: Span, ts: Timestamp): MaybePromise<RangeReply> | undefined {
    if (ts !== this.#ts) this.clear();
    const [first] = this.#prefetches;
    if (first?.span.start !== span.start || first.span.end !== span.end) return undefined;
    this.#prefetches.shift();
    return first.reply;
  }

  /** Fills the window with requests for the spans after `current`. */
  prefetch(current: Span, ts: Timestamp, { partAfter, send, hasRoomFor }: ScanAhead): void {
    this.#ts = ts;
    while (this.#prefetches.length < this.#width) {
      const span = partAfter(this.#prefetches.at(-1)?.span ?? current);
      if (span === undefined || !hasRoomFor(this.#prefetches.length + 1)) return;
      const reply = send(span);
      this.#prefetches.push({ span, reply });
      // A synchronous reply has no latency to hide, so stop reading ahead.
      if (!isPromise(reply)) return;
      reply.catch(() => undefined);
    }
  }

  /** Discards the requests that were sent ahead, for example because range boundaries have changed. */
  clear(): void {
    this.#prefetches = [];
  }
}
