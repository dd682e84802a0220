/**
 * Keeps a prompt feed advancing. Without writes, a feed advances only with the wall clocks. Timestamps can be far ahead
 * of those, for example after the clocks were set back, and the feed would then stand still in a healthy cluster.
 */
import { abandon } from '../maybe-promise.ts';
import { maxTimestamp, type Timestamp } from '../timestamp.ts';
import type { KvClient } from './kv-client.ts';
import type { FeedBatch, KvFeed } from './kv-feed.ts';
import type { Timer } from './shared-feed/change-source.ts';

/** A healthy feed advances twice a second. One that is silent for this long is advanced on demand. */
const SILENCE_MS = 700;

export interface SteadyFeedPorts {
  readonly kv: Pick<KvClient, 'now' | 'advanceClock'>;
  readonly scheduler: { after(delayMs: number, fn: () => void): Timer };
}

/** Returns the next batch of a feed that is resolved at `position`. */
export async function nextSteadily(
  { kv, scheduler }: SteadyFeedPorts,
  feed: KvFeed,
  position: Timestamp,
): Promise<FeedBatch> {
  const advance = async (): Promise<void> => {
    timer = scheduler.after(SILENCE_MS, onSilence);
    const ts = (maxTimestamp(position, kv.now()) + 1) as Timestamp;
    await kv.advanceClock(ts);
    feed.resolveSoon(ts);
  };
  // Publishing fails without a quorum, and the feed then has to stand still.
  const onSilence = (): void => abandon(advance());
  let timer = scheduler.after(SILENCE_MS, onSilence);
  try {
    return await feed.next();
  } finally {
    timer.cancel();
  }
}
