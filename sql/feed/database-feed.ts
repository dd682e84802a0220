/**
 * The row changes of a changing set of tables in one database, with the guarantees of `row-feed.ts`. The order is the
 * same too, except for updates that are split (`SPLIT_IN_PLACE`). It also has transient rows (`transient-changes.ts`).
 *
 * It follows all descriptors of the database in the same key-value feed as the rows. A commit that changes descriptors
 * is applied only when everything before it has been delivered, so each batch is decoded by the catalog as of its
 * commits (FEED-7). If that commit adds or moves a table or gives one a new primary index, the key-value feed is opened
 * again just before it, with the new spans.
 */
import { must } from '../../base/assert.ts';
import { TABLES_SPAN, MESSAGES_SPAN, CATALOG_SPAN } from '../../base/kv/keyspace.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { type FeedChange, type FeedOptions, type KvFeed, RANK } from '../../base/kv/kv-feed.ts';
import { nextSteadily, type SteadyFeedPorts } from '../../base/kv/steady-feed.ts';
import type { ScratchFiles } from '../../base/scratch.ts';
import { spanContains, type Span } from '../../base/span.ts';
import {
  addMs,
  justBefore,
  maxTimestamp,
  minTimestamp,
  TS_ZERO,
  type Timestamp,
} from '../../base/timestamp.ts';
import { isTruncated, type TableDescriptor, storageIdOf } from '../catalog/descriptors.ts';
import { messagesOf, decodeMessageRow } from '../catalog/replication/message-rows.ts';
import { TransientKeys } from '../catalog/replication/transient-rows.ts';
import { DatabaseKeys, idOfDescriptorKey } from '../catalog/store/catalog-keys.ts';
import type { LogicalMessage } from '../functions/session-hooks.ts';
import { readNoLaterThan } from './feed-snapshots.ts';
import {
  coverSpans,
  FollowedTables,
  type Descriptors,
  type TableSelector,
} from './followed-tables.ts';
import { decodeChange, isRowChange, truncateOf, type RowChange } from './row-change.ts';
import { RowOrder } from './row-order.ts';
import { TransientChanges } from './transient-changes.ts';
import { SPLIT_IN_PLACE, UniqueSwaps } from './unique-swaps.ts';

export interface DatabaseFeedPorts extends SteadyFeedPorts {
  readonly kv: Pick<KvClient, 'advanceClock' | 'begin' | 'feed' | 'now'>;
  readonly scratch: ScratchFiles | undefined;
}

export interface DatabaseFeedOptions<Route> extends Pick<
  FeedOptions,
  'after' | 'paceMs' | 'purpose' | 'signal'
> {
  readonly database: number;
  readonly selector: TableSelector<Route>;
  readonly wantsMessages?: boolean;
  /** Whether the consumer can take a delete and an insert in place of an update (`unique-swaps.ts`). */
  readonly maySplitUpdates: (route: Route) => boolean;
}

/** A logical decoding message. It precedes the deletes, updates and inserts with the same timestamp. */
export interface FeedMessage extends LogicalMessage {
  readonly kind: 'message';
  readonly ts: Timestamp;
}

export interface DatabaseBatch {
  /** Changes above `resolved` belong to a transaction that continues in the next batch. */
  readonly changes: readonly (RowChange | FeedMessage)[];
  readonly resolved: Timestamp;
}

/**
 * A feed that is further behind than this may be reading from disk, where each new feed scans its spans again. It first
 * reads ahead in the catalog, so that one feed covers all schema changes of its backlog.
 */
const BACKLOG_MS = 2000;

/** Reads all descriptors of a database, at `ts` or else at a current snapshot that is lower. */
export function readDescriptors(
  kv: DatabaseFeedPorts['kv'],
  { database, signal }: { readonly database: number; readonly signal: AbortSignal },
  ts: Timestamp,
): Promise<{ rows: KvRow[]; asOf: Timestamp }> {
  return readNoLaterThan(kv, ts, signal, async (txn, asOf) => {
    const rows: KvRow[] = [];
    const cursor = txn.scan(new DatabaseKeys(database).span('descriptors'), undefined);
    for (let batch = await cursor.next(); batch !== undefined; batch = await cursor.next())
      for (const row of batch) rows.push(row);
    return { rows, asOf };
  });
}

export class DatabaseFeed<Route> {
  readonly #ports: DatabaseFeedPorts;
  readonly #options: DatabaseFeedOptions<Route>;
  readonly #catalogSpan: Span;
  readonly #tables: FollowedTables<Route>;
  readonly #order: RowOrder;
  readonly #swaps: UniqueSwaps;
  readonly #transientKeys: TransientKeys;
  readonly #transients: TransientChanges;
  /** The timestamp of `#tables`, and the previous versions of the tables that the commit at it has changed. */
  #catalogTs: Timestamp;
  #replaced = new Map<number, TableDescriptor>();
  /** Undefined while a new key-value feed has to be opened. */
  #source: KvFeed | undefined;
  #spans: readonly Span[] = [];
  /** The changes that `#source` has returned and that were not examined yet, and its resolved timestamp. */
  #fetched: readonly FeedChange[] = [];
  #fetchedTs: Timestamp;
  /** Every commit at or below `#received` is in `#order`, or was delivered. Those up to `#resolved` were delivered. */
  #received: Timestamp;
  #resolved: Timestamp;
  #wantedTs = TS_ZERO;
  #isClosed = false;

  static async open<Route>(
    ports: DatabaseFeedPorts,
    options: DatabaseFeedOptions<Route>,
  ): Promise<DatabaseFeed<Route>> {
    const { rows, asOf } = await readDescriptors(ports.kv, options, options.after);
    const tables = new FollowedTables(options.selector);
    tables.apply(rows);
    return new DatabaseFeed(ports, options, tables, asOf);
  }

  private constructor(
    ports: DatabaseFeedPorts,
    options: DatabaseFeedOptions<Route>,
    tables: FollowedTables<Route>,
    catalogTs: Timestamp,
  ) {
    this.#ports = ports;
    this.#options = options;
    this.#catalogSpan = new DatabaseKeys(options.database).span('descriptors');
    this.#tables = tables;
    this.#order = new RowOrder(ports.scratch);
    this.#swaps = new UniqueSwaps(this.#order, SPLIT_IN_PLACE);
    const keys = (this.#transientKeys = new TransientKeys(options.database));
    const { signal } = options;
    this.#transients = new TransientChanges({ kv: ports.kv, keys, order: this.#order, signal });
    this.#catalogTs = this.#fetchedTs = catalogTs;
    this.#received = this.#resolved = options.after;
  }

  /** The catalog as of the commits in the last batch. */
  get descriptors(): Descriptors {
    return this.#tables.descriptors;
  }

  /** The timestamp of the last commit that changed `descriptors`, or else of the start. */
  get catalogTs(): Timestamp {
    return this.#catalogTs;
  }

  /** Returns what the selector chose for a table of the last batch. */
  routeOf(tableId: number): Route {
    return must(this.#tables.get(tableId)).route;
  }

  /** Waits until there are changes or the resolved timestamp has risen. Calls must not overlap. */
  async next(): Promise<DatabaseBatch> {
    // Changes arrive in the order of delivery, so a large transaction is usually passed on before its end is known.
    while (this.#received <= this.#resolved && (this.#order.isEmpty || this.#isOrderOpen))
      await this.#receive();
    const upTo = (this.#received + Number(!this.#isOrderOpen)) as Timestamp;
    const { changes, resolved } = await this.#order.take(upTo);
    // A closed spool looks empty, which must not pass for the end of a transaction.
    this.#checkOpen();
    this.#resolved = minTimestamp(resolved, this.#received);
    return { changes: changes.map((change) => this.#decode(change)), resolved: this.#resolved };
  }

  /** Reaches a published timestamp within a few round trips. */
  resolveSoon(ts: Timestamp): void {
    this.#wantedTs = maxTimestamp(this.#wantedTs, ts);
    this.#source?.resolveSoon(ts);
  }

  /** Frees the feed's memory and scratch files. It must also be called after an error or a cancellation. */
  close(): void {
    this.#isClosed = true;
    this.#source?.close();
    this.#order.close();
  }

  /** Whether later changes of an unfinished transaction may precede some that are in `#order`. */
  get #isOrderOpen(): boolean {
    return this.#swaps.isPending || this.#transients.lastTs > this.#received;
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new KvError('cancelled', 'the feed was closed');
  }

  /** Moves changes into `#order`, up to the next schema change. It is called only when all of those were delivered. */
  async #receive(): Promise<void> {
    if (this.#fetched.length === 0 && this.#fetchedTs <= this.#received) await this.#fetch();
    const fetched = this.#fetched;
    let count = 0;
    for (const change of fetched) {
      if (change.key >= TABLES_SPAN.start) this.#receiveRow(change);
      else if (change.key >= MESSAGES_SPAN.start) this.#receiveMessage(change);
      else if (change.ts > this.#catalogTs) break;
      count++;
    }
    this.#fetched = fetched.slice(count);
    const schemaChange = fetched[count];
    const upTo = schemaChange === undefined ? this.#fetchedTs : justBefore(schemaChange.ts);
    this.#swaps.finishUpTo(upTo);
    if (!this.#transients.isEmpty) await this.#transients.flush();
    await this.#order.flush();
    this.#received = maxTimestamp(this.#received, upTo);
    if (schemaChange !== undefined && upTo <= this.#resolved)
      await this.#changeSchema(schemaChange.ts);
  }

  #receiveMessage(change: FeedChange): void {
    if (change.value === undefined || change.ts <= this.#resolved) return;
    const rowKey = this.#transientKeys.rowKeyOf(change.key);
    if (rowKey === undefined) {
      if (change.old === undefined) this.#order.push(change, RANK.catalog);
      return;
    }
    const followed = this.#tables.at(rowKey);
    if (followed !== undefined) this.#transients.add(followed.table, rowKey, change);
  }

  #receiveRow(change: FeedChange): void {
    const followed = this.#tables.at(change.key);
    if (followed === undefined || change.ts <= this.#resolved) return;
    if (!isRowChange(followed.table, change)) return;
    if (this.#options.maySplitUpdates(followed.route)) this.#swaps.add(followed.table, change);
    else this.#order.push(change);
  }

  async #fetch(): Promise<void> {
    const source = this.#source ?? (await this.#openSource());
    const { changes, resolved } = await nextSteadily(this.#ports, source, this.#fetchedTs);
    this.#fetched = changes;
    this.#fetchedTs = resolved;
  }

  /** Applies the descriptors of the commit at `ts`. They sort before its rows, and may fill several batches. */
  async #changeSchema(ts: Timestamp): Promise<void> {
    let writes: FeedChange[] = [];
    for (;;) {
      const found = this.#fetched.filter((each) => each.ts === ts && each.key < CATALOG_SPAN.end);
      writes = writes.concat(found);
      this.#fetched = this.#fetched.slice(found.length);
      if (this.#fetched.length > 0 || this.#fetchedTs >= ts) break;
      await this.#fetch();
    }
    const tables = this.#tables;
    const olds = writes.map(({ key }) => tables.descriptors.get(idOfDescriptorKey(key)));
    this.#replaced = new Map(olds.flatMap((old) => (old?.kind === 'table' ? [[old.id, old]] : [])));
    const needed = tables.spansOf(tables.apply(writes));
    this.#catalogTs = ts;
    const truncated = [...this.#replaced.values()].filter((old) =>
      isTruncated(old, tables.get(old.id)?.table ?? old),
    );
    if (ts > this.#resolved)
      for (const id of truncated.map(storageIdOf).sort((a, b) => a - b))
        this.#order.push(truncateOf(id, ts));
    // Messages have the rank of truncates, but lower keys.
    this.#order.cut();
    if (needed.every(({ start }) => this.#spans.some((span) => spanContains(span, start)))) return;
    this.#source?.close();
    this.#source = undefined;
    this.#fetched = [];
    this.#fetchedTs = justBefore(ts);
  }

  async #openSource(): Promise<KvFeed> {
    const { database, wantsMessages, paceMs, purpose, signal } = this.#options;
    this.#spans = coverSpans([...this.#tables.spansOf(), ...(await this.#upcomingSpans())]);
    this.#checkOpen();
    const spans = [
      this.#catalogSpan,
      wantsMessages ? messagesOf(database) : this.#transientKeys.span,
      ...this.#spans,
    ];
    const after = this.#fetchedTs;
    const options = { spans, after, isPrompt: true, paceMs, purpose, signal };
    this.#source = this.#ports.kv.feed({ ...options, wantsOld: true, isByRank: true });
    this.#source.resolveSoon(this.#wantedTs);
    return this.#source;
  }

  /** Returns the spans that the schema changes in a long backlog will add. */
  async #upcomingSpans(): Promise<Span[]> {
    const { kv } = this.#ports;
    const horizon = addMs(kv.now(), -BACKLOG_MS);
    let position = this.#catalogTs;
    if (position >= horizon) return [];
    const tables = this.#tables.copy();
    const found = new Map<string, Span>();
    const { signal } = this.#options;
    const feed = kv.feed({ spans: [this.#catalogSpan], after: position, isPrompt: true, signal });
    try {
      let writes: FeedChange[] = [];
      const apply = (): void => {
        for (const span of tables.spansOf(tables.apply(writes))) found.set(span.start, span);
        writes = [];
      };
      while (position < horizon && !this.#isClosed) {
        const { changes, resolved } = await nextSteadily(this.#ports, feed, position);
        for (const change of changes) {
          if (change.ts !== writes[0]?.ts) apply();
          writes.push(change);
        }
        position = resolved;
        if ((writes[0]?.ts ?? position) <= position) apply();
      }
    } finally {
      feed.close();
    }
    return [...found.values()];
  }

  #decode(change: FeedChange): RowChange | FeedMessage {
    const { key, ts, value } = change;
    if (key < TABLES_SPAN.start) {
      const rowKey = this.#transientKeys.rowKeyOf(key);
      if (rowKey === undefined)
        return { kind: 'message', ts, ...decodeMessageRow({ key, value: must(value) }) };
      const { table } = must(this.#tables.at(rowKey));
      const isTransient = this.#transientKeys.isEarlier(key) || value !== undefined;
      return { ...decodeChange({ ...change, key: rowKey }, table, table), isTransient };
    }
    const { table } = must(this.#tables.at(change.key));
    const replaced = change.ts === this.#catalogTs ? this.#replaced.get(table.id) : undefined;
    return decodeChange(change, table, replaced ?? table);
  }
}
