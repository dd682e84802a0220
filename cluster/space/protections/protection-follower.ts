/**
 * Follows the protection rows, and derives the highest GC threshold that this node's leaders may propose (FEED-6).
 *
 * The node knows all rows as of one timestamp, and the limit is never above it. A protection that the node has not seen
 * yet commits above that timestamp, so its history is still there. No node has to confirm a new protection.
 *
 * The rows come from a snapshot read and then from a feed, which wakes no range.
 */
import type { Env } from '../../../base/env/env.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { FeedBatch } from '../../../base/kv/kv-feed.ts';
import {
  PROTECTIONS_SPAN,
  decodeProtection,
  protectionOwnerOf,
  type ProtectionRow,
  type ProtectionRows,
} from '../../../base/kv/protection-rows.ts';
import { ScratchError } from '../../../base/scratch.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { spansOverlap, type Span } from '../../../base/span.ts';
import { TS_ZERO, maxTimestamp, minTimestamp, type Timestamp } from '../../../base/timestamp.ts';

export interface FollowerPorts {
  readonly env: Env;
  readonly kv: Pick<KvClient, 'feed'> & { readonly protections: ProtectionRows };
  /** Every node follows the same leader, so the nodes of a large cluster pull less often. */
  readonly gossip: { readonly reportMs: number };
  readonly onFatal: (error: unknown) => void;
}

/** The pause after a failure, and between two reads while there is no feed. */
const PAUSE_MS = 1000;

export class ProtectionFollower {
  readonly #ports: FollowerPorts;
  readonly #stopping = new AbortController();
  #rows = new Map<string, ProtectionRow>();
  /** `#rows` includes every commit at or below this timestamp. */
  #followed = TS_ZERO;
  /** The newest commit that `#rows` may include. It is above `#followed` while the feed is inside a transaction. */
  #newest = TS_ZERO;
  /** The live protections as of `#followed`. */
  #live: readonly ProtectionRow[] = [];
  #advancedAtMs: number | undefined;

  constructor(ports: FollowerPorts) {
    this.#ports = ports;
  }

  /** Returns the highest GC threshold that the protections allow a range. It is 0 until the rows have been read. */
  limitOf(range: Span): Timestamp {
    let limit = this.#followed;
    if (isBroken('FEED-6')) return limit;
    for (const { ts, span } of this.#live) {
      if (span === undefined || spansOverlap(span, range)) limit = minTimestamp(limit, ts);
    }
    return limit;
  }

  /** Returns the spans of the protections that cover only some keys. */
  spans(): Span[] {
    return this.#live.flatMap(({ span }) => span ?? []);
  }

  /** For how long this node has been unable to confirm that it knows all protections. */
  get stalledMs(): number {
    const nowMs = this.#ports.env.clock.monotonicMs();
    return nowMs - (this.#advancedAtMs ?? nowMs);
  }

  rows(): ProtectionRow[] {
    return [...this.#rows.values()];
  }

  start(): void {
    this.#advancedAtMs = this.#ports.env.clock.monotonicMs();
    this.#run().catch(this.#ports.onFatal);
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Reads the rows at a current snapshot, which the feed would reach a second later. Returns false if that fails. */
  async catchUp(): Promise<boolean> {
    try {
      const { ts, rows } = await this.#ports.kv.protections.read(this.#stopping.signal);
      if (ts >= this.#newest) {
        this.#rows = new Map(rows.map((row) => [row.owner, row]));
        this.#advanceTo(ts);
      }
      return true;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return false;
    }
  }

  async #run(): Promise<void> {
    const { env } = this.#ports;
    while (!this.#stopping.signal.aborted) {
      if (await this.catchUp()) await this.#follow();
      await env.scheduler.sleep(PAUSE_MS);
    }
  }

  /** Returns when the feed fails, for example with `too_old` after this node was cut off for a long time. */
  async #follow(): Promise<void> {
    const { signal } = this.#stopping;
    const { kv, gossip } = this.#ports;
    const pollMs = (): number => gossip.reportMs;
    const feed = kv.feed({ spans: [PROTECTIONS_SPAN], after: this.#followed, pollMs, signal });
    try {
      for (;;) this.#apply(await feed.next());
    } catch (error) {
      if (!(error instanceof KvError || error instanceof ScratchError)) throw error;
    } finally {
      feed.close();
    }
  }

  #apply({ changes, resolved }: FeedBatch): void {
    for (const { key, ts, value } of changes) {
      // `catchUp` may have overtaken the feed.
      if (ts <= this.#followed) continue;
      this.#newest = maxTimestamp(this.#newest, ts);
      if (value === undefined) this.#rows.delete(protectionOwnerOf(key));
      else this.#rows.set(protectionOwnerOf(key), decodeProtection({ key, value }));
    }
    if (resolved > this.#followed) this.#advanceTo(resolved);
  }

  #advanceTo(followed: Timestamp): void {
    this.#followed = followed;
    this.#newest = maxTimestamp(this.#newest, followed);
    this.#advancedAtMs = this.#ports.env.clock.monotonicMs();
    this.#live = this.rows().filter(({ lost }) => lost === undefined);
  }
}
