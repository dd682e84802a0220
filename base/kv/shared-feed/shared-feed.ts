/**
 * Lets many subscribers on one node follow the same changes through one feed, whose recent transactions stay in a
 * buffer. A subscriber that is behind the buffer reads from a private feed until it has caught up. So a slow subscriber
 * loses nothing and delays no other. The shared feed closes when it has had no subscriber for a while.
 */
import { Slots } from '../../slots.ts';
import type { Span } from '../../span.ts';
import { addMs, maxTimestamp, minTimestamp, type Timestamp } from '../../timestamp.ts';
import type { KeyedChange, SourcePorts, Timer } from './change-source.ts';
import { LINGER_MS } from './change-source.ts';
import { FeedBuffer } from './feed-buffer.ts';
import { Subscription, type SubscriptionHost } from './subscription.ts';
import { threshold } from '../../thresholds.ts';

export interface SharedFeedPorts<C> extends SourcePorts<C> {
  now(): Timestamp;
  /** Called when the feed has had no subscriber for `LINGER_MS`. It can still be used afterwards. */
  onIdle?(): void;
  /** Lowers the limit on private feeds. */
  readonly privateFeedsMax?: number;
}

/** A new buffer starts at its first subscriber's position, but at most this far in the past. */
const RECENT_MS = 2000;
/** The number of private feeds at one time. Further subscribers that are behind wait for their turn. */
const PRIVATE_FEEDS_MAX = threshold('shared-feed.PRIVATE_FEEDS_MAX', 16, 1);

export class SharedFeed<C extends KeyedChange> {
  readonly #ports: SharedFeedPorts<C>;
  readonly #host: SubscriptionHost<C>;
  readonly #subscriptions = new Set<Subscription<C>>();
  #buffer: FeedBuffer<C> | undefined;
  #lingering: Timer | undefined;

  constructor(ports: SharedFeedPorts<C>) {
    this.#ports = ports;
    this.#host = {
      ports,
      privateFeeds: new Slots(Math.min(PRIVATE_FEEDS_MAX.value, ports.privateFeedsMax ?? Infinity)),
      buffer: (position) => this.#bufferFor(position),
      onClose: (subscription) => this.#remove(subscription),
    };
  }

  /** Subscribes to the changes of `span` above `after`. The caller must close the subscription. */
  subscribe(span: Span, after: Timestamp): Subscription<C> {
    this.#lingering?.cancel();
    const subscription = new Subscription(this.#host, span, after);
    this.#subscriptions.add(subscription);
    return subscription;
  }

  /** Closes the feed and all its subscriptions. */
  close(): void {
    for (const subscription of this.#subscriptions) subscription.close();
    this.#lingering?.cancel();
    this.#buffer?.close();
  }

  #bufferFor(position: Timestamp): FeedBuffer<C> {
    if (this.#buffer?.isOpen === true) return this.#buffer;
    const now = this.#ports.now();
    const start = minTimestamp(now, maxTimestamp(position, addMs(now, -RECENT_MS)));
    return (this.#buffer = new FeedBuffer(this.#ports, start));
  }

  #remove(subscription: Subscription<C>): void {
    if (!this.#subscriptions.delete(subscription) || this.#subscriptions.size > 0) return;
    this.#lingering = this.#ports.scheduler.after(LINGER_MS, () => {
      this.#buffer?.close();
      this.#ports.onIdle?.();
    });
  }
}
