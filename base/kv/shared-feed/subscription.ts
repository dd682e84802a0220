/** One subscriber's position in a shared feed. It reads from the shared buffer, or from a private feed while behind. */
import type { Slots } from '../../slots.ts';
import type { Span } from '../../span.ts';
import { maxTimestamp, minTimestamp, TS_MAX, type Timestamp } from '../../timestamp.ts';
import { KvError } from '../kv-errors.ts';
import type { ChangeBatch, ChangeSource, KeyedChange, SourcePorts } from './change-source.ts';
import { concerns } from './change-source.ts';
import { placeOf, type FeedBuffer, type Waiter } from './feed-buffer.ts';
import { PrivateFeed } from './private-feed.ts';

export interface SubscriptionHost<C extends KeyedChange> {
  readonly ports: SourcePorts<C>;
  readonly privateFeeds: Slots;
  /** Returns the open buffer. A new one starts near `position`. */
  buffer(position: Timestamp): FeedBuffer<C>;
  onClose(subscription: Subscription<C>): void;
}

const RESOLVED = Promise.resolve();

export class Subscription<C extends KeyedChange> implements ChangeSource<C> {
  readonly #host: SubscriptionHost<C>;
  readonly #span: Span;
  /** Every change at or below this timestamp has been delivered. */
  #position: Timestamp;
  /** The number of delivered changes above `#position`, and how many of them a reopened feed has yet to skip. */
  #deliveredAbove = 0;
  #toSkip = 0;
  /** The timestamp of those changes. */
  #unfinishedTs = TS_MAX;
  #private: PrivateFeed<C> | undefined;
  readonly #waiter: Waiter;
  /** Set during a wait. `#waitingIn` is set too if the wait is for the shared buffer. */
  #onReady: (() => void) | undefined;
  #waitingIn: FeedBuffer<C> | undefined;
  #error: Error | undefined;
  #isClosed = false;

  constructor(host: SubscriptionHost<C>, span: Span, after: Timestamp) {
    this.#host = host;
    this.#span = span;
    this.#position = after;
    this.#waiter = {
      span,
      place: placeOf(span),
      wakeTs: TS_MAX,
      wake: (unchangedUpTo, error) => {
        this.#waitingIn = undefined;
        this.#position = maxTimestamp(this.#position, unchangedUpTo);
        this.#error ??= error;
        this.#interrupt();
      },
    };
  }

  /** Whether the subscription last read from a private feed, which is still open. */
  get isBehind(): boolean {
    return this.#private?.isOpen === true;
  }

  /**
   * Waits until the span has changes, or until `wakeAt` applies. Calls must not overlap. It throws what the feed
   * throws, such as `too_old`, and `cancelled` after `close`. The subscription is unusable after an error.
   */
  async next(): Promise<ChangeBatch<C>> {
    for (;;) {
      const batch = await new Promise<ChangeBatch<C> | undefined>((resolve) => {
        const ready = this.poll(() => resolve(undefined));
        if (ready !== undefined) resolve(ready);
      });
      if (batch !== undefined) return batch;
    }
  }

  /**
   * Like `next`, but cheaper with many subscribers. If no batch is ready, it returns undefined, and later calls
   * `onReady` once, from a microtask. The caller then polls again.
   */
  poll(onReady: () => void): ChangeBatch<C> | undefined {
    const waiter = this.#waiter;
    for (;;) {
      if (this.#error !== undefined) throw this.#error;
      if (this.#isClosed) throw new KvError('cancelled', 'the feed was closed');
      const buffer = this.#host.buffer(this.#position);
      const isBehind = this.#position < buffer.floor || this.#deliveredAbove > 0;
      const changes = isBehind ? this.#readPrivate() : this.#readShared(buffer);
      const isDue = this.#position >= waiter.wakeTs;
      if (isDue) waiter.wakeTs = TS_MAX;
      if (isDue || (changes !== undefined && changes.length > 0))
        return { changes: changes ?? [], resolved: this.#position };
      if (isBehind && changes !== undefined) continue;
      this.#onReady = onReady;
      if (isBehind) this.#private?.request();
      else (this.#waitingIn = buffer).add(waiter);
      return undefined;
    }
  }

  /** Makes the pending or a later call of `next` return once `resolved` has reached `ts`, even without changes. */
  wakeAt(ts: Timestamp): void {
    this.#waiter.wakeTs = minTimestamp(this.#waiter.wakeTs, ts);
    this.#interrupt();
  }

  close(): void {
    this.#isClosed = true;
    this.#private?.close();
    this.#interrupt();
    this.#host.onClose(this);
  }

  /** Ends the current wait, if there is one. */
  #interrupt(): void {
    this.#waitingIn?.wake(this.#waiter);
    const onReady = this.#onReady;
    this.#onReady = undefined;
    if (onReady !== undefined) void RESOLVED.then(onReady);
  }

  #readShared(buffer: FeedBuffer<C>): readonly C[] {
    this.#private?.close();
    this.#private = undefined;
    const { changes, resolved } = buffer.read(this.#span, this.#position);
    this.#position = resolved;
    return changes;
  }

  /** Returns undefined if no batch has arrived. */
  #readPrivate(): readonly C[] | undefined {
    if (this.#private?.isOpen !== true) {
      const { ports, privateFeeds: slots } = this.#host;
      const onReady = (): void => this.#interrupt();
      const options = { slots, span: this.#span, after: this.#position, onReady };
      this.#private = new PrivateFeed(ports, options);
      this.#toSkip = this.#deliveredAbove;
    }
    const batch = this.#private.take();
    if (batch === undefined) return undefined;
    const inSpan = batch.changes.filter((change) => concerns(change, this.#span));
    const changes = inSpan.slice(this.#toSkip);
    this.#toSkip -= inSpan.length - changes.length;
    this.#position = maxTimestamp(this.#position, batch.resolved);
    if (this.#position >= this.#unfinishedTs) this.#deliveredAbove = 0;
    for (const { ts } of changes) {
      if (ts <= this.#position) continue;
      this.#unfinishedTs = ts;
      this.#deliveredAbove++;
    }
    return changes;
  }
}
