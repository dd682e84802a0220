/**
 * The row feed: the committed changes of some tables as decoded rows, in whole transactions and in commit order. It
 * reads a key-value feed over the tables and their descriptors or fences, which sort before a transaction's rows.
 *
 * - A transaction has one net change for each row. A changed primary key is a delete and an insert.
 * - Only the primary index of the descriptor counts. A new primary index, as after TRUNCATE or a new primary key, is a
 *   truncate followed by inserts of its rows. A rewrite in place is an update of each row.
 * - A schema change that writes no rows is not a change. Neither is DROP TABLE, after which the table is silent.
 * - An online rewrite is not a change either, because no descriptor has the new primary index while it is filled.
 * - Nor is a move into a partition group. Its commit changes no rows, and the key-value feed is opened again after it.
 *
 * The feed checks no privileges, and does not expand a partitioned table into its partitions.
 */
import { must } from '../../base/assert.ts';
import { isTablePrefix, TABLES_SPAN, tableIdOf, tableSpan } from '../../base/kv/keyspace.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { FeedBatch, FeedChange, FeedOptions, KvFeed } from '../../base/kv/kv-feed.ts';
import type { ScratchFiles } from '../../base/scratch.ts';
import { pointSpan, type Key } from '../../base/span.ts';
import { maxTimestamp, minTimestamp, TS_MAX, type Timestamp } from '../../base/timestamp.ts';
import { isTruncated, type TableDescriptor, storageIdOf } from '../catalog/descriptors.ts';
import { DatabaseKeys, idOfDescriptorKey } from '../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { readNoLaterThan } from './feed-snapshots.ts';
import { decodeChange, isRowChange, truncateOf, type RowChange } from './row-change.ts';
import { RowOrder } from './row-order.ts';
import { TableHistory } from './table-history.ts';
import { UniqueSwaps } from './unique-swaps.ts';

export interface RowFeedOptions extends Pick<
  FeedOptions,
  'after' | 'isPrompt' | 'purpose' | 'signal'
> {
  /** The OID of the tables' database. */
  readonly database: number;
  readonly tableIds: readonly number[];
  /** Without scratch files, a whole transaction is sorted in memory. */
  readonly scratch: ScratchFiles | undefined;
  /**
   * Finds schema changes by the tables' fences, and reports them in `RowBatch.schemaChangeTs`. The feed then does not
   * follow the catalog's range, which a prompt feed would have to close for every change.
   */
  readonly followsFences?: boolean;
}

export interface RowBatch {
  /**
   * In the order of `row-order.ts`. Changes above `resolved` belong to a transaction that continues in the next batch.
   */
  readonly changes: readonly RowChange[];
  /** Every commit at or below this timestamp is complete with this batch. A new feed can start from here. */
  readonly resolved: Timestamp;
  /** With `followsFences`, a transaction that changes a schema has batches of its own. This is its timestamp. */
  readonly schemaChangeTs?: Timestamp | undefined;
}

type DescriptorReader = (tableId: number, ts: Timestamp) => Promise<Uint8Array | undefined>;

type SourceOpener = (storageIds: Iterable<number>, after: Timestamp) => KvFeed;

type FeedSource = Pick<KvClient, 'begin' | 'feed' | 'now'>;

export class RowFeed {
  readonly #openSource: SourceOpener;
  #source: KvFeed;
  /** The OID for every storage id that the tables have had. */
  readonly #oids: Map<number, number>;
  /** The timestamp of a move. `#source` lacks the table's later changes. */
  #movedTs: Timestamp | undefined;
  #wantedTs: Timestamp | undefined;
  readonly #tables: ReadonlyMap<number, TableHistory>;
  readonly #order: RowOrder;
  readonly #swaps: UniqueSwaps;
  readonly #readDescriptor: DescriptorReader;
  /** The timestamps of the fences that were received and are not resolved yet, in order. */
  readonly #schemaChanges: Timestamp[] = [];
  /** Every commit at or below `#received` is in `#order`, or was delivered. Those up to `#resolved` were delivered. */
  #received: Timestamp;
  #resolved: Timestamp;
  #isClosed = false;

  /** Throws 72000 if a table did not exist at `options.after`. The feed and this call can also throw `KvError`. */
  static async open(kv: FeedSource, options: RowFeedOptions): Promise<RowFeed> {
    const { database, isPrompt = false, followsFences = false, purpose, signal } = options;
    const ids = [...new Set(options.tableIds)].sort((a, b) => a - b);
    const catalog = new DatabaseKeys(database);
    const keys = ids.map((id) => catalog.descriptor(id));
    const read = (
      at: Timestamp,
      some: readonly Key[],
    ): Promise<{ ts: Timestamp; values: readonly (Uint8Array | undefined)[] }> =>
      readNoLaterThan(kv, at, signal, async (txn, ts) => ({
        ts,
        values: await txn.getMany(some, undefined),
      }));
    const { ts, values } = await read(options.after, keys);
    const tables = ids.map((id, i) => requireTable(id, values[i]));
    const wanted = { wantsOld: true, wantsFences: followsFences };
    const openSource: SourceOpener = (storageIds, after) => {
      const rows = [...storageIds].sort((a, b) => a - b).map(tableSpan);
      const spans = [...(followsFences ? [] : keys.map(pointSpan)), ...rows];
      return kv.feed({ spans, after, ...wanted, isPrompt, purpose, signal });
    };
    const readDescriptor: DescriptorReader = async (id, at) =>
      (await read(at, [catalog.descriptor(id)])).values[0];
    return new RowFeed(openSource, { tables, ts }, readDescriptor, options);
  }

  private constructor(
    openSource: SourceOpener,
    { tables, ts }: { readonly tables: readonly TableDescriptor[]; readonly ts: Timestamp },
    readDescriptor: DescriptorReader,
    { after, scratch }: RowFeedOptions,
  ) {
    this.#oids = new Map(tables.map((table) => [storageIdOf(table), table.id]));
    this.#openSource = openSource;
    this.#source = openSource(this.#oids.keys(), ts);
    this.#tables = new Map(tables.map((table) => [table.id, new TableHistory(table)]));
    this.#readDescriptor = readDescriptor;
    this.#order = new RowOrder(scratch);
    this.#swaps = new UniqueSwaps(this.#order);
    this.#received = after;
    this.#resolved = after;
  }

  /** Waits until there are changes or the resolved timestamp has risen. Calls must not overlap. */
  async next(): Promise<RowBatch> {
    while (this.#received <= this.#resolved) await this.#receive(await this.#source.next());
    const nextTs = this.#schemaChanges[0] ?? TS_MAX;
    const schemaChangeTs = nextTs === this.#resolved + 1 ? nextTs : undefined;
    const upTo = minTimestamp(this.#received, schemaChangeTs ?? ((nextTs - 1) as Timestamp));
    const taken = await this.#order.take(upTo);
    // A closed spool looks empty, which must not pass for the end of a transaction.
    if (this.#isClosed) throw new KvError('cancelled', 'the feed was closed');
    const changes = taken.changes.map((change) => this.#decode(change));
    this.#resolved = taken.resolved;
    for (const history of this.#tables.values()) history.trim(this.#resolved);
    if (nextTs <= this.#resolved) this.#schemaChanges.shift();
    return { changes, resolved: this.#resolved, schemaChangeTs };
  }

  resolveSoon(ts: Timestamp): void {
    this.#wantedTs = maxTimestamp(this.#wantedTs ?? ts, ts);
    this.#source.resolveSoon(ts);
  }

  /** Frees the feed's memory and scratch files. It must also be called after an error or a cancellation. */
  close(): void {
    this.#isClosed = true;
    this.#source.close();
    this.#order.close();
  }

  async #receive(batch: FeedBatch): Promise<void> {
    let { resolved } = batch;
    for (const change of batch.changes) {
      if (this.#movedTs !== undefined && change.ts > this.#movedTs) break;
      if (change.key < TABLES_SPAN.start)
        this.#receiveDescriptor(idOfDescriptorKey(change.key), change);
      else if (isTablePrefix(change.key)) await this.#receiveFence(change);
      else if (change.ts > this.#resolved) this.#receiveRow(change);
    }
    if (this.#movedTs !== undefined && resolved >= this.#movedTs) {
      resolved = this.#movedTs;
      this.#reopenSource(resolved);
    }
    this.#swaps.finishUpTo(resolved);
    await this.#order.flush();
    this.#received = maxTimestamp(this.#received, resolved);
  }

  #reopenSource(after: Timestamp): void {
    if (this.#isClosed) return;
    this.#movedTs = undefined;
    this.#source.close();
    this.#source = this.#openSource(this.#oids.keys(), after);
    if (this.#wantedTs !== undefined) this.#source.resolveSoon(this.#wantedTs);
  }

  async #receiveFence({ key, ts }: FeedChange): Promise<void> {
    const id = this.#oidAt(key);
    this.#receiveDescriptor(id, { ts, value: await this.#readDescriptor(id, ts) });
    if (ts > (this.#schemaChanges.at(-1) ?? this.#resolved)) this.#schemaChanges.push(ts);
  }

  #receiveDescriptor(id: number, { ts, value }: Pick<FeedChange, 'ts' | 'value'>): void {
    const history = must(this.#tables.get(id));
    const before = history.before(ts);
    const after = value && requireTable(id, value);
    history.add(ts, after);
    if (after === undefined) return;
    const storageId = storageIdOf(after);
    if (!this.#oids.has(storageId)) this.#movedTs = ts;
    this.#oids.set(storageId, id);
    if (isTruncated(before, after) && ts > this.#resolved)
      this.#order.push(truncateOf(storageId, ts));
  }

  #receiveRow(change: FeedChange): void {
    const table = this.#historyOf(change.key).after(change.ts);
    if (table !== undefined && isRowChange(table, change)) this.#swaps.add(table, change);
  }

  #decode(change: FeedChange): RowChange {
    const history = this.#historyOf(change.key);
    return decodeChange(change, must(history.after(change.ts)), must(history.before(change.ts)));
  }

  #historyOf(key: Key): TableHistory {
    return must(this.#tables.get(this.#oidAt(key)));
  }

  #oidAt(key: Key): number {
    return must(this.#oids.get(must(tableIdOf(key))));
  }
}

function requireTable(id: number, value: Uint8Array | undefined): TableDescriptor {
  if (value === undefined) {
    throw new SqlError(
      SQLSTATE.SNAPSHOT_TOO_OLD,
      `the table with OID ${id} did not exist at the start of the feed`,
      { hint: 'Start the feed after the table was created or restored.' },
    );
  }
  const found = decodeDescriptor(value);
  if (found.kind === 'table') return found;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `the object with OID ${id} is not a table`);
}
