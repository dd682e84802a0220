/** The changes of etcd's keys as watch events. The watchers of a node share one feed, and the event objects. */
import { must } from '../../../base/assert.ts';
import type { FeedChange } from '../../../base/kv/kv-feed.ts';
import type { ChangeSource, KeyedChange } from '../../../base/kv/shared-feed/change-source.ts';
import { SharedFeed } from '../../../base/kv/shared-feed/shared-feed.ts';
import { nextSteadily } from '../../../base/kv/steady-feed.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { KeyEvent } from './key-requests.ts';
import { NO_BYTES, type KeyTables } from './key-tables.ts';
import type { StorePorts } from './store-ports.ts';
import { threshold } from '../../../base/thresholds.ts';
import { tablePrefix } from '../../../base/kv/keyspace.ts';
import { pointSpan } from '../../../base/span.ts';

const BUFFER_BYTES = threshold('key-feed.BUFFER_BYTES', 16 * 2 ** 20, 1024);
/** Limit on the buffer, as a fraction of the SQL budget. The buffer counts twice, for the encodings of its events. */
const BUFFER_FRACTION = 1 / 16;
/** The estimated memory of the feed of a watch that is behind the buffer. */
const PRIVATE_FEED_BYTES = 4 * 2 ** 20;
/** The memory of a change and its events, apart from the keys and values. */
const CHANGE_BYTES = 512;

/** A change is decoded when a watcher first needs it. */
export class KeyChange implements KeyedChange {
  readonly key: Key;
  readonly ts: Timestamp;
  readonly bytes: number;
  readonly #tables: KeyTables;
  readonly #change: FeedChange;
  #event: KeyEvent | undefined;
  #eventWithPrevious: KeyEvent | undefined;

  constructor(tables: KeyTables, change: FeedChange) {
    const { key, ts, value, old } = change;
    this.key = key;
    this.ts = ts;
    this.bytes = CHANGE_BYTES + 2 * key.length + (value?.length ?? 0) + (old?.length ?? 0);
    this.#tables = tables;
    this.#change = change;
  }

  get isDelete(): boolean {
    return this.#change.value === undefined;
  }

  get event(): KeyEvent {
    return (this.#event ??= this.#decode());
  }

  get eventWithPrevious(): KeyEvent {
    const { old, oldTs } = this.#change;
    if (old === undefined) return this.event;
    return (this.#eventWithPrevious ??= {
      type: this.event.type,
      kv: this.event.kv,
      prevKv: this.#tables.decode(this.key, { value: old, ts: must(oldTs) }),
    });
  }

  #decode(): KeyEvent {
    const { key, ts, value } = this.#change;
    if (value !== undefined) return { type: 'PUT', kv: this.#tables.decode(key, { value, ts }) };
    const kv = {
      key: this.#tables.keyOf(key),
      createRevision: 0,
      modRevision: ts,
      version: 0,
      value: NO_BYTES,
      lease: 0n,
    };
    return { type: 'DELETE', kv };
  }
}

export function sizeOfChanges(changes: readonly KeyChange[]): number {
  return changes.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** `onSchemaChange` is called for a change of the keys' table, such as a REVOKE, before later events are delivered. */
export function keyFeedOf(
  ports: StorePorts,
  tables: KeyTables,
  onSchemaChange: () => void,
): SharedFeed<KeyChange> {
  const { kv, memory, scheduler } = ports;
  const bufferBytes = Math.min(
    BUFFER_BYTES.value,
    Math.floor(memory.budgetBytes * BUFFER_FRACTION),
  );
  const fence = tablePrefix(tables.keys.fence.tableId);
  const open = (after: Timestamp, signal: AbortSignal, span?: Span): ChangeSource<KeyChange> => {
    const spans = [pointSpan(fence), span ?? tables.keys.span];
    const purpose = span === undefined ? 'etcd watches' : 'etcd watch that is catching up';
    const feed = kv.feed({
      spans,
      after,
      wantsOld: true,
      wantsFences: true,
      isPrompt: true,
      purpose,
      signal,
    });
    let position = after;
    // Watches that exist must go on, so a feed opens even if its memory cannot be charged. Their number is limited.
    const bytes = span === undefined ? 2 * bufferBytes : PRIVATE_FEED_BYTES;
    const pool = span === undefined ? memory.streams : memory.privateFeeds;
    const chargedBytes = pool.take(bytes, true) ? bytes : 0;
    return {
      close() {
        feed.close();
        pool.giveBack(chargedBytes);
      },
      async next() {
        // A progress request waits until the feed has reached the revision of the store.
        const { changes, resolved } = await nextSteadily({ kv, scheduler }, feed, position);
        position = resolved;
        if (changes.some(({ key }) => key === fence)) onSchemaChange();
        // A key that one transaction both creates and deletes has neither value.
        const real = changes.filter(
          ({ key, value, old }) => key !== fence && (value ?? old) !== undefined,
        );
        return { changes: real.map((change) => new KeyChange(tables, change)), resolved };
      },
    };
  };
  return new SharedFeed({
    scheduler,
    open,
    now: () => kv.now(),
    sizeOf: ({ bytes }) => bytes,
    bufferBytes,
    privateFeedsMax: Math.max(1, Math.floor(memory.privateFeeds.bytesMax / PRIVATE_FEED_BYTES)),
  });
}
