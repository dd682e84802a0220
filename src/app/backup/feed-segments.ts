/** Follows the change feed, and cuts it into the segments of a chain. A segment ends only at a resolved timestamp. */
import type { Archive } from '../../../storage/backup/archive.ts';
import type { ChainTarget } from '../../../storage/backup/file-writer.ts';
import type { Header } from '../../../storage/backup/manifest.ts';
import type { ChainEnd } from '../../../storage/backup/writers.ts';
import { SegmentWriter } from '../../../storage/backup/writers.ts';
import type { FeedBatch, FeedChange, KvFeed } from '../../../base/kv/kv-feed.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { BackupHost, Wakeup } from './backup-host.ts';
import { BACKED_UP_SPANS } from './full-scan.ts';

/** The longest sleep while the feed delivers nothing. */
const IDLE_MS = 1000;

export interface SegmentPlan {
  /** The segment ends as soon as the feed has reached the returned time, unless the chain already has. */
  readonly wantedTs: () => Timestamp;
  /** The segment also ends at this monotonic time. A one-off segment has none. */
  readonly dueMs: number | undefined;
  /** Runs before the manifest is written. */
  readonly beforeCommit: (to: Timestamp) => Promise<void>;
}

export class FeedSegments {
  readonly #host: BackupHost;
  readonly #archive: Archive;
  readonly #target: ChainTarget;
  readonly #wakeup: Wakeup;
  readonly #feed: KvFeed;
  #end: ChainEnd;
  #resolved: Timestamp;
  /** The beginning of a transaction that was incomplete when the last batch arrived. */
  #unresolved: readonly FeedChange[] = [];
  /** The state of the one outstanding call of `next`. */
  #call: 'none' | 'pending' | { readonly batch: FeedBatch } | { readonly error: unknown } = 'none';

  /** `wakeup` must be notified when a plan's `wantedTs` changes. */
  constructor(
    host: BackupHost,
    archive: Archive,
    target: ChainTarget,
    options: { readonly end: ChainEnd; readonly isPrompt: boolean; readonly wakeup: Wakeup },
  ) {
    const { end, isPrompt, wakeup } = options;
    this.#host = host;
    this.#archive = archive;
    this.#target = target;
    this.#wakeup = wakeup;
    this.#end = end;
    this.#resolved = end.ts;
    const { signal } = archive;
    this.#feed = host.kv.feed({
      spans: BACKED_UP_SPANS,
      after: end.ts,
      largeValues: 'new',
      isPrompt,
      purpose: 'backup',
      signal,
    });
  }

  get end(): ChainEnd {
    return this.#end;
  }

  get resolved(): Timestamp {
    return this.#resolved;
  }

  get isStalled(): boolean {
    return this.#feed.stalledAt() !== undefined;
  }

  /** Writes the next segment, and resolves once it is durable. After a failure, this object is unusable. */
  write(plan: SegmentPlan): Promise<Header> {
    return this.#host.memory.during(this.#archive, (archive) => this.#write(archive, plan));
  }

  async #write(archive: Archive, plan: SegmentPlan): Promise<Header> {
    const writer = new SegmentWriter(archive, this.#target, this.#end);
    try {
      await this.#fill(writer, plan);
      const to = this.#resolved;
      await plan.beforeCommit(to);
      const header = await writer.commit(to, plan.dueMs === undefined);
      this.#end = { number: this.#end.number + 1, ts: to };
      return header;
    } catch (error) {
      await writer.abandon();
      throw error;
    }
  }

  close(): void {
    this.#feed.close();
  }

  async #fill(writer: SegmentWriter, { wantedTs, dueMs = Infinity }: SegmentPlan): Promise<void> {
    const { clock } = this.#host.env;
    for (;;) {
      const isWanted = wantedTs() > this.#end.ts && this.#resolved >= wantedTs();
      const leftMs = dueMs - clock.monotonicMs();
      const mayEnd = this.#resolved > this.#end.ts && this.#resolved >= writer.newestTs;
      if (mayEnd && (isWanted || leftMs <= 0)) return;
      const batch = this.#takeBatch();
      if (batch === undefined) {
        const waitMs = leftMs > 0 ? Math.min(leftMs, IDLE_MS) : IDLE_MS;
        await this.#wakeup.wait(waitMs, this.#archive.signal);
        continue;
      }
      // The incomplete transaction is held back for one batch, so that the segment can end before it.
      const { changes, resolved } = batch;
      const complete = changes.findLastIndex(({ ts }) => ts <= resolved) + 1;
      await writer.add(this.#unresolved);
      await writer.add(changes.slice(0, complete));
      this.#unresolved = changes.slice(complete);
      this.#resolved = resolved;
    }
  }

  /** Returns the batch that has arrived, or makes sure that one has been requested. */
  #takeBatch(): FeedBatch | undefined {
    const call = this.#call;
    if (typeof call === 'object') {
      if ('error' in call) throw call.error;
      this.#call = 'none';
      return call.batch;
    }
    if (call === 'none') {
      this.#call = 'pending';
      void this.#feed
        .next()
        .then(
          (batch) => (this.#call = { batch }),
          (error: unknown) => (this.#call = { error }),
        )
        .then(() => this.#wakeup.notify());
    }
    return undefined;
  }
}
