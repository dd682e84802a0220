/**
 * The feed that all watches of one set of tables share on a node. It outlives their calls. The cursor of a client that
 * is catching up is parked between its calls, so that the next call does not start the scan again.
 */
import { LINGER_MS, type Timer } from '../../../base/kv/shared-feed/change-source.ts';
import { SharedFeed } from '../../../base/kv/shared-feed/shared-feed.ts';
import { minTimestamp, TS_MAX, TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import { spanOfPrefixes, WatchCursor, type CursorPorts, type Prefixes } from './watch-cursor.ts';
import { cannotResume } from './watch-errors.ts';
import type { WatchEvent } from './watch-event.ts';
import { WatchMemory } from './watch-memory.ts';
import { WatchSource, type WatchPorts } from './watch-source.ts';
import { readTrees } from './watched-trees.ts';
import { threshold } from '../../../base/thresholds.ts';

const BUFFER_BYTES_MAX = threshold('watch-feed.BUFFER_BYTES_MAX', 4 << 20, 512);
/** On a small node, the buffer of one feed takes at most this part of the SQL budget. */
const BUFFER_FRACTION = 1 / 100;
const PARKED_MAX = threshold('watch-feed.PARKED_MAX', 64, 1);

export type WatchFeedPorts = WatchPorts & Pick<CursorPorts, 'scheduler'>;

export class WatchFeed {
  readonly #ports: WatchFeedPorts;
  readonly #database: number;
  readonly #tableIds: readonly number[];
  readonly #shared: SharedFeed<WatchEvent>;
  readonly #sources = new Set<WatchSource>();
  readonly #parked = new Map<WatchCursor, Timer>();
  /** The number of cursors that calls are using. */
  #callCount = 0;
  /** All tables are known to have existed at this timestamp. */
  #existsSince = TS_MAX;
  #wantedTs = TS_ZERO;

  /** `onIdle` is called when the feed has had no cursor for a while. */
  constructor(
    ports: WatchFeedPorts,
    database: number,
    tableIds: readonly number[],
    onIdle: () => void,
  ) {
    this.#ports = ports;
    this.#database = database;
    this.#tableIds = tableIds;
    const bufferBytes = Math.floor(
      Math.min(BUFFER_BYTES_MAX.value, ports.memory.bytesMax * BUFFER_FRACTION),
    );
    this.#shared = new SharedFeed<WatchEvent>({
      scheduler: ports.scheduler,
      bufferBytes,
      sizeOf: ({ bytes }) => bytes,
      now: () => ports.kv.now(),
      // Only a private feed has a span, and it fills no buffer.
      open: (after, signal, span) => this.#openSource(after, signal, span ? 0 : bufferBytes),
      onIdle,
    });
  }

  get isInUse(): boolean {
    return this.#callCount > 0;
  }

  /** Returns a cursor at `after`, which the caller must pass to `release`. */
  acquire(prefixes: Prefixes, after: Timestamp): WatchCursor {
    this.#callCount++;
    for (const [cursor, timer] of this.#parked) {
      const isSelected =
        cursor.position === after &&
        this.#tableIds.every((id) => cursor.prefixes.get(id) === prefixes.get(id));
      if (!isSelected) continue;
      timer.cancel();
      this.#parked.delete(cursor);
      return cursor;
    }
    const ports = {
      subscription: this.#shared.subscribe(spanOfPrefixes(prefixes), after),
      memory: new WatchMemory(this.#ports.memory),
      scheduler: this.#ports.scheduler,
      resolveSoon: this.#resolveSoon,
    };
    return new WatchCursor(ports, prefixes, after);
  }

  /** `isReusable` is false after an error. */
  release(cursor: WatchCursor, isReusable: boolean): void {
    this.#callCount--;
    if (!isReusable || !cursor.isCatchingUp) {
      cursor.close();
      return;
    }
    const [oldest] = this.#parked.keys();
    if (oldest !== undefined && this.#parked.size >= PARKED_MAX.value) this.#discard(oldest);
    const timer = this.#ports.scheduler.after(LINGER_MS, () => this.#discard(cursor));
    this.#parked.set(cursor, timer);
  }

  /**
   * Fails with 72000 unless all tables existed at `after`. A cursor must not wait before this check. The shared buffer
   * may start at the cursor's position, and would then fail for all cursors.
   */
  requireTablesAt(after: Timestamp, signal: AbortSignal): Promise<void> | undefined {
    return after >= this.#existsSince ? undefined : this.#checkTablesAt(after, signal);
  }

  close(): void {
    for (const cursor of this.#parked.keys()) this.#discard(cursor);
    this.#shared.close();
  }

  async #checkTablesAt(after: Timestamp, signal: AbortSignal): Promise<void> {
    const { kv } = this.#ports;
    const ts = minTimestamp(after, kv.now());
    const past = { kv, database: this.#database, signal };
    // A read at timestamp 0 would return the newest descriptors.
    const trees = ts === TS_ZERO ? undefined : await readTrees(past, this.#tableIds, ts);
    if (trees?.size !== this.#tableIds.length)
      throw cannotResume(after, 'A watched table did not exist at that revision.');
    this.#existsSince = minTimestamp(this.#existsSince, ts);
  }

  #openSource(after: Timestamp, signal: AbortSignal, keptBytesMax: number): WatchSource {
    const source = new WatchSource(this.#ports, {
      database: this.#database,
      tableIds: this.#tableIds,
      after,
      signal,
      keptBytesMax,
      wantedTs: () => this.#wantedTs,
      onClose: (closed) => this.#sources.delete(closed),
    });
    this.#sources.add(source);
    return source;
  }

  readonly #resolveSoon = (ts: Timestamp): void => {
    if (ts <= this.#wantedTs) return;
    this.#wantedTs = ts;
    for (const source of this.#sources) source.resolveSoon(ts);
  };

  #discard(cursor: WatchCursor): void {
    this.#parked.get(cursor)?.cancel();
    this.#parked.delete(cursor);
    cursor.close();
  }
}
