/**
 * Puts large values into the changes of a feed. Leaders send only references, so no message has to hold a whole row,
 * and a value that a consumer does not need is never read. The values are fetched as the changes are delivered, and a
 * batch is cut where they exceed `FETCHED_BYTES`.
 */
import { must } from '../../base/assert.ts';
import { Cancellation } from '../../base/cancellation.ts';
import type { Scheduler } from '../../base/env/env.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { FeedBatch, FeedChange, FeedOptions, KvFeed } from '../../base/kv/kv-feed.ts';
import type { LargeValue } from '../../base/kv/value-references.ts';
import {
  beginsWithReferences,
  referencesOf,
  totalSize,
  withContents,
} from '../../base/kv/value-references.ts';
import { FETCHED_BYTES } from '../../base/kv/whole-rows.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Span } from '../../base/span.ts';
import { justBefore, minTimestamp, type Timestamp } from '../../base/timestamp.ts';

export interface WholeFeedPorts {
  readonly scheduler: Pick<Scheduler, 'sleep'>;
  readonly fetch: (
    references: readonly LargeValue[],
    cancellation: Cancellation,
  ) => MaybePromise<readonly Uint8Array[]>;
}

const RETRY_MS = 100;

export class WholeFeed implements KvFeed {
  readonly #source: KvFeed;
  readonly #ports: WholeFeedPorts;
  readonly #options: FeedOptions;
  readonly #cancellation = new Cancellation();
  /** The source's last batch, while its changes from `#next` on are undelivered. */
  #batch: FeedBatch | undefined;
  #next = 0;

  constructor(source: KvFeed, ports: WholeFeedPorts, options: FeedOptions) {
    this.#source = source;
    this.#ports = ports;
    this.#options = options;
  }

  async next(): Promise<FeedBatch> {
    if (this.#batch === undefined) {
      const batch = await this.#source.next();
      if (
        !batch.changes.some(
          ({ value, old }) => beginsWithReferences(value) || beginsWithReferences(old),
        )
      )
        return batch;
      [this.#batch, this.#next] = [batch, 0];
    }
    const { signal } = this.#options;
    signal.addEventListener('abort', this.close);
    try {
      if (signal.aborted || this.#cancellation.isCancelled)
        throw new KvError('cancelled', 'the feed was closed');
      return await this.#nextPiece(this.#batch);
    } catch (error) {
      this.close();
      throw error;
    } finally {
      signal.removeEventListener('abort', this.close);
    }
  }

  resolveSoon(ts: Timestamp): void {
    this.#source.resolveSoon(ts);
  }

  stalledAt(): Span | undefined {
    return this.#source.stalledAt();
  }

  readonly close = (): void => {
    this.#batch = undefined;
    this.#cancellation.cancel();
    this.#source.close();
  };

  async #nextPiece({ changes: all, resolved }: FeedBatch): Promise<FeedBatch> {
    const changes: FeedChange[] = [];
    const wanted = new Map<string, LargeValue>();
    for (let bytes = 0; this.#next < all.length; this.#next++) {
      const change = must(all[this.#next]);
      const references = [
        ...this.#wantedOf(change, change.value),
        ...this.#wantedOf(change, change.old),
      ];
      bytes += totalSize(references);
      if (bytes > FETCHED_BYTES.value && changes.length > 0) break;
      for (const each of references) wanted.set(nameOf(each), each);
      changes.push(change);
    }
    const fetched = await this.#fetch([...wanted.values()]);
    const contents = new Map(Array.from(wanted.keys(), (name, i) => [name, must(fetched[i])]));
    const whole = (change: FeedChange, value: Uint8Array | undefined): Uint8Array | undefined => {
      const references = this.#wantedOf(change, value);
      return (
        value &&
        withContents(
          value,
          references,
          references.map((each) => must(contents.get(nameOf(each)))),
        )
      );
    };
    const following = all[this.#next];
    if (following === undefined) this.#batch = undefined;
    return {
      changes: changes.map((each) => ({
        ...each,
        value: whole(each, each.value),
        old: whole(each, each.old),
      })),
      // FEED-5: a timestamp is resolved only with its last change.
      resolved:
        following === undefined ? resolved : minTimestamp(resolved, justBefore(following.ts)),
    };
  }

  #wantedOf({ key, ts }: FeedChange, value: Uint8Array | undefined): readonly LargeValue[] {
    const references = referencesOf(key, value);
    return this.#options.largeValues === 'new'
      ? references.filter((each) => each.ts === ts)
      : references;
  }

  /** A feed waits through elections and lost quorums, and for memory. */
  async #fetch(references: readonly LargeValue[]): Promise<readonly Uint8Array[]> {
    for (;;) {
      try {
        return await this.#ports.fetch(references, this.#cancellation);
      } catch (error) {
        if (!(error instanceof KvError && ['unavailable', 'out_of_memory'].includes(error.code)))
          throw error;
      }
      await this.#ports.scheduler.sleep(RETRY_MS);
      if (this.#cancellation.isCancelled) throw new KvError('cancelled', 'the feed was closed');
    }
  }
}

function nameOf({ key, columnId, ts }: LargeValue): string {
  return `${columnId} ${ts} ${key}`;
}
