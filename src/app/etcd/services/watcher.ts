/**
 * One watch. It takes changes from its subscription only as fast as the client reads, and sends whole revisions in
 * order. The header of a response never passes what the watch has delivered, so a client can always resume after it.
 *
 * A watcher that lacks the memory for its changes drops them, and later subscribes again at its position. While it
 * waits for its client or for another watcher, it holds only backlog memory, so that the other watcher can proceed.
 */
import { Compacted } from '../../../../sql/coord/keys/key-errors.ts';
import { sizeOfChanges, type KeyChange } from '../../../../sql/coord/keys/key-feed.ts';
import { isTooOld } from '../../../../sql/coord/keys/key-history.ts';
import type { KeyMemory } from '../../../../sql/coord/keys/key-memory.ts';
import type { KeyEvent } from '../../../../sql/coord/keys/key-requests.ts';
import { memoryToSend, ResponseMemory } from '../../../../sql/coord/keys/response-memory.ts';
import { must } from '../../../../base/assert.ts';
import type { ChangeBatch } from '../../../../base/kv/shared-feed/change-source.ts';
import type { Subscription } from '../../../../base/kv/shared-feed/subscription.ts';
import { isPromise, type MaybePromise } from '../../../../base/maybe-promise.ts';
import type { Span } from '../../../../base/span.ts';
import { maxTimestamp, TS_MAX, TS_ZERO, type Timestamp } from '../../../../base/timestamp.ts';
import type { WatchCreateRequest, WatchResponse } from '../etcd-api.ts';
import type { KeyStore } from './store-host.ts';
import { threshold } from '../../../../base/thresholds.ts';
import { thenMaybe } from '../../../../base/maybe-promise.ts';

/** A response takes further revisions up to this size. It is also the size of a fragment. */
const RESPONSE_BYTES = threshold('watcher.RESPONSE_BYTES', 2 ** 20, 512);
/** A watch that one revision would send more than this ends as compacted, so that its client reads the keys again. */
const REVISION_BYTES_MAX = 128 * 2 ** 20;
/** A response that needs at most this much memory counts as a small call. */
const SMALL_BYTES = 8192;

/** The stream that a watcher belongs to. */
export interface WatcherOutput {
  readonly memory: KeyMemory;
  /** Events above this timestamp have to wait for the answer to a progress request. */
  readonly limit: Timestamp;
  /** Returns a promise if a response with this timestamp cannot be sent now. The caller must then ask again. */
  blocker(ts: Timestamp): Promise<void> | undefined;
  /** Fails if the client may no longer read `store`. */
  recheck(store: KeyStore): MaybePromise<void>;
  /**
   * Fails unless the client could read the keys both before and after the commit at `ts`. If it returns no promise, the
   * answer is valid for later commits too.
   */
  checkPast(ts: Timestamp): MaybePromise<void>;
  send(response: WatchResponse): void;
  onAdvance(watcher: Watcher): void;
  onError(watcher: Watcher, error: unknown): void;
}

export interface WatcherStart {
  readonly id: bigint;
  readonly request: WatchCreateRequest;
  readonly store: KeyStore;
  readonly span: Span;
  readonly after: Timestamp;
  /** The revision in the header of the `created` response. For a watch that starts in the past, it is `after`. */
  readonly revision: number;
}

export class Watcher {
  readonly id: bigint;
  readonly request: WatchCreateRequest;
  readonly store: KeyStore;
  /** Every event at or below this timestamp has been sent. */
  position: Timestamp;
  /** The revision in the last header. */
  revision: number;
  readonly #output: WatcherOutput;
  readonly #span: Span;
  #subscription: Subscription<KeyChange>;
  /** The highest timestamp that the stream waits for this watcher to reach. */
  #wanted = TS_ZERO;
  /** The revision of a progress notification that is due. */
  #notifiesAt: number | undefined;
  readonly #unfinished: KeyChange[] = [];
  #unfinishedBytes = 0;
  /** The revisions that are being sent, and the index of the next change. */
  #batch: ChangeBatch<KeyChange> | undefined;
  #at = 0;
  /** What is charged for `#batch` and `#unfinished`, once they have had to wait for the stream. */
  #backlogBytes = 0;
  /** The last revision for which `checkPast` has had to wait. */
  #checkedTs: Timestamp | undefined;
  /** The memory of an unfinished revision, and of the next response. */
  readonly #memory: ResponseMemory;
  #isQuiet = true;
  #isClosed = false;

  constructor(output: WatcherOutput, { id, request, store, span, after, revision }: WatcherStart) {
    this.id = id;
    this.request = request;
    this.store = store;
    this.position = after;
    this.revision = revision;
    this.#output = output;
    this.#span = span;
    this.#memory = new ResponseMemory(output.memory, SMALL_BYTES);
    this.#subscription = store.feed.subscribe(span, after);
  }

  start(): void {
    this.#run();
  }

  close(): void {
    this.#isClosed = true;
    this.#subscription.close();
    this.#memory.close();
    this.#dropChanges();
  }

  /** Makes `position` reach `ts` as soon as possible, even without events. */
  catchUp(ts: Timestamp): void {
    this.#wanted = maxTimestamp(this.#wanted, ts);
    this.#subscription.wakeAt(ts);
  }

  /** Sends a progress notification, if no event has been sent since the last call. */
  notify(revision: number): void {
    const isDue = this.#isQuiet && this.request.startRevision <= revision + 1;
    this.#isQuiet = true;
    if (!isDue) return;
    this.#notifiesAt = revision;
    this.catchUp(revision as Timestamp);
  }

  /** An event that can be sent at once takes no promise, because thousands of watchers may receive it. */
  readonly #run = (): void => {
    try {
      this.#deliver()?.then(this.#run, this.#fail);
    } catch (error) {
      this.#fail(error);
    }
  };

  readonly #fail = (error: unknown): void => {
    if (!this.#isClosed) this.#output.onError(this, error);
  };

  /** Sends what is ready. Returns a promise if it has to wait for anything but the subscription. */
  #deliver(): Promise<unknown> | undefined {
    while (!this.#isClosed) {
      const change = this.#batch?.changes[this.#at];
      if (this.#batch === undefined) {
        const full = this.#blocker(TS_ZERO);
        if (full !== undefined) return this.#waitWithBacklog(full);
        if (!this.#reserveUnfinished()) return this.#waitForMemory();
        try {
          this.#batch = this.#pollRevisions();
        } catch (error) {
          if (isTooOld(error)) return this.#skipCollected();
          throw error;
        }
        if (this.#batch === undefined) return undefined;
        this.#at = 0;
      } else if (change === undefined) {
        this.#advance(this.#batch.resolved);
        this.#dropBatch();
      } else {
        const { changes } = this.#batch;
        this.#advance((change.ts - 1) as Timestamp);
        const blocker = this.#blocker(change.ts);
        if (blocker !== undefined) return this.#waitWithBacklog(blocker);
        const check = this.#output.recheck(this.store) ?? this.#checkPast(change.ts);
        if (isPromise(check)) return this.#hasLargeRevision ? check : this.#waitWithBacklog(check);
        if (!this.#sendNext(changes)) return this.#waitForMemory();
      }
    }
    return undefined;
  }

  #checkPast(ts: Timestamp): MaybePromise<void> {
    const checking = ts === this.#checkedTs ? undefined : this.#output.checkPast(ts);
    return checking && thenMaybe(checking, () => void (this.#checkedTs = ts));
  }

  /** Whether memory is reserved for a revision that arrives in several batches. */
  get #hasLargeRevision(): boolean {
    return this.#memory.usedBytes > 0;
  }

  /** A large revision does not wait for a slow client. As output, it takes no more memory than it has reserved. */
  #blocker(ts: Timestamp): Promise<void> | undefined {
    const output = this.#output;
    return this.#hasLargeRevision && ts <= output.limit ? undefined : output.blocker(ts);
  }

  #reserveUnfinished(): boolean {
    const [first] = this.#unfinished;
    if (first === undefined) return true;
    this.#dropBatch();
    return this.#reserve(this.#unfinishedBytes, first.ts);
  }

  /** Reserves the memory to send `bytes` up to the revision `ts`. Returns false if there is none now. */
  #reserve(bytes: number, ts: Timestamp): boolean {
    const needed = memoryToSend(bytes);
    if (bytes > REVISION_BYTES_MAX || needed > this.#output.memory.responseBytesMax)
      throw new Compacted(ts + 1);
    return this.#isClosed || this.#memory.growTo(needed);
  }

  #waitForMemory(): Promise<unknown> {
    this.#resubscribe(this.position);
    return this.#memory.wait();
  }

  #waitWithBacklog(until: Promise<void>): Promise<void> {
    this.#memory.clear();
    if (this.#isClosed || this.#backlogBytes > 0) return until;
    const bytes = sizeOfChanges(this.#batch?.changes ?? []) + this.#unfinishedBytes;
    if (bytes === 0 || this.#output.memory.backlogs.take(bytes, false)) this.#backlogBytes = bytes;
    else this.#resubscribe(this.position);
    return until;
  }

  #dropBatch(): void {
    this.#batch = undefined;
    this.#output.memory.backlogs.giveBack(this.#backlogBytes);
    this.#backlogBytes = 0;
  }

  #dropChanges(): void {
    this.#dropBatch();
    this.#takeUnfinished();
    this.#memory.clear();
  }

  #resubscribe(after: Timestamp): void {
    this.#subscription.close();
    this.#subscription = this.store.feed.subscribe(this.#span, after);
    this.position = after;
    this.#dropChanges();
    this.#subscription.wakeAt(this.#wanted);
  }

  /** Returns the next whole revisions, without the events that the filters exclude. */
  #pollRevisions(): ChangeBatch<KeyChange> | undefined {
    const batch = this.#subscription.poll(this.#run);
    if (batch === undefined) return undefined;
    const { filters } = this.request;
    const { changes, resolved } = batch;
    const wanted =
      filters.length === 0
        ? changes
        : changes.filter(({ isDelete }) => !filters.includes(isDelete ? 'NODELETE' : 'NOPUT'));
    return { changes: this.#wholeRevisions(wanted, resolved), resolved };
  }

  /** Keeps the beginning of a revision that continues in the next batch, and returns the whole ones. */
  #wholeRevisions(changes: readonly KeyChange[], resolved: Timestamp): readonly KeyChange[] {
    const end = changes.findLastIndex(({ ts }) => ts <= resolved) + 1;
    if (end === changes.length && this.#unfinished.length === 0) return changes;
    let whole: readonly KeyChange[] = changes.slice(0, end);
    if ((this.#unfinished[0]?.ts ?? TS_MAX) <= resolved)
      whole = this.#takeUnfinished().concat(whole);
    for (const change of changes.slice(end)) {
      this.#unfinished.push(change);
      this.#unfinishedBytes += change.bytes;
    }
    return whole;
  }

  #takeUnfinished(): KeyChange[] {
    this.#unfinishedBytes = 0;
    return this.#unfinished.splice(0);
  }

  async #skipCollected(): Promise<void> {
    const after = await this.store.reads.history.skipCollected(this.position);
    if (!this.#isClosed) this.#resubscribe(after);
  }

  /** Sends the next revision, and later ones that fit. Returns false if there is no memory for that now. */
  #sendNext(changes: readonly KeyChange[]): boolean {
    const from = this.#at;
    let end = from;
    let bytes = 0;
    let ts = must(changes[from]).ts;
    // ACCESS-2: if the privileges have changed since this revision, the next one needs its own check.
    const limit = ts === this.#checkedTs ? ts : this.#output.limit;
    for (; end < changes.length; end++) {
      const change = must(changes[end]);
      if (change.ts !== ts && (bytes + change.bytes > RESPONSE_BYTES.value || change.ts > limit))
        break;
      bytes += change.bytes;
      ts = change.ts;
    }
    if (!this.#reserve(bytes, ts)) return false;
    const parts = this.#fragmentsOf(changes, from, end);
    this.#at = end;
    this.revision = ts;
    // From here on, the response is charged as output.
    this.#memory.clear();
    const header = { revision: ts };
    for (const events of parts)
      this.#output.send({ header, watchId: this.id, events, fragment: events !== parts.at(-1) });
    this.#isQuiet = false;
    this.#notifiesAt = undefined;
    return true;
  }

  #fragmentsOf(changes: readonly KeyChange[], from: number, end: number): KeyEvent[][] {
    const { prevKv, fragment } = this.request;
    const parts: KeyEvent[][] = [[]];
    for (let at = from, bytes = 0; at < end; at++) {
      const change = must(changes[at]);
      if (fragment && at > from && bytes + change.bytes > RESPONSE_BYTES.value) {
        parts.push([]);
        bytes = 0;
      }
      must(parts.at(-1)).push(prevKv ? change.eventWithPrevious : change.event);
      bytes += change.bytes;
    }
    return parts;
  }

  #advance(ts: Timestamp): void {
    if (this.#isClosed) return;
    this.position = maxTimestamp(this.position, ts);
    const due = this.#notifiesAt;
    if (due !== undefined && due <= this.position) {
      this.#notifiesAt = undefined;
      if (due >= this.revision && this.#output.blocker(due as Timestamp) === undefined) {
        this.revision = due;
        this.#output.send({ header: { revision: due }, watchId: this.id });
      }
    }
    this.#output.onAdvance(this);
  }
}
