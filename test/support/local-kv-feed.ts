/** The feed of `LocalKv`. Every commit is resolved at once, and nothing is ever collected. */
import { KvError } from '../../base/kv/kv-errors.ts';
import type { FeedBatch, FeedChange, FeedOptions, KvFeed } from '../../base/kv/kv-feed.ts';
import { rankOfChange } from '../../base/kv/kv-feed.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import type { Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { LocalKv } from './local-kv.ts';

const POLL_MS = 10;

const rankOf = ({ key, value, old }: FeedChange): number =>
  rankOfChange(key >= TABLES_SPAN.start, value !== undefined, old !== undefined);

export class LocalFeed implements KvFeed {
  readonly #kv: LocalKv;
  readonly #options: FeedOptions;
  #resolved: Timestamp;
  #upTo: Timestamp;
  #waiting: FeedChange[] = [];
  #wake: (() => void) | undefined;
  #isClosed = false;

  constructor(kv: LocalKv, options: FeedOptions) {
    this.#kv = kv;
    this.#options = options;
    this.#resolved = options.after;
    this.#upTo = options.after;
  }

  async next(): Promise<FeedBatch> {
    const {
      spans,
      wantsOld = false,
      wantsFences = false,
      isByRank = false,
      signal,
    } = this.#options;
    while (this.#waiting.length === 0) {
      if (this.#isClosed || signal.aborted) throw new KvError('cancelled', 'the feed was closed');
      this.#upTo = this.#kv.now();
      if (this.#upTo <= this.#resolved) {
        await new Promise<void>((resolve) => {
          const wake = (): void => {
            timer.cancel();
            this.#kv.commitWaiters.delete(wake);
            resolve();
          };
          const timer = this.#kv.after(POLL_MS, wake);
          this.#kv.commitWaiters.add((this.#wake = wake));
        });
        continue;
      }
      this.#waiting = spans
        .flatMap((span) => [
          ...(wantsFences ? this.#kv.fenceChangesIn(span, this.#resolved) : []),
          ...this.#kv.changesIn(span, this.#resolved),
        ])
        .map((change) => (wantsOld ? change : { ...change, old: undefined, oldTs: undefined }))
        .sort((a, b) => a.ts - b.ts || (isByRank ? rankOf(a) - rankOf(b) : 0));
      break;
    }
    const changes = this.#waiting.splice(0, this.#kv.batchRows);
    const next = this.#waiting[0];
    this.#resolved = next === undefined ? this.#upTo : ((next.ts - 1) as Timestamp);
    return { changes, resolved: this.#resolved };
  }

  resolveSoon(): void {
    this.#wake?.();
  }

  stalledAt(): Span | undefined {
    return undefined;
  }

  close(): void {
    this.#isClosed = true;
  }
}
